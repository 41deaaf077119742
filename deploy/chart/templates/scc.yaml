{{- $namespace := ((include "chaosd.config" . | fromYaml).helper).namespace }}
{{- if and $namespace (.Capabilities.APIVersions.Has "security.openshift.io/v1") (ne (toString (.Values.rbac).create) "false") }}
{{- $name := printf "%s-scc" (include "chaosd.awayName" .) }}
# OpenShift admits hostPID and a helper's capabilities only under this SCC. A Role limits it to this namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ toYaml $namespace }}
  labels:
    {{- include "chaosd.labels" (list .) | nindent 4 }}
rules:
  - apiGroups: [security.openshift.io]
    resources: [securitycontextconstraints]
    resourceNames: [privileged]
    verbs: [use]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ toYaml $namespace }}
  labels:
    {{- include "chaosd.labels" (list .) | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
# The account of the pods, not chaosd's: a person's thaw and a network plug-in's update need the SCC too.
subjects:
  - kind: ServiceAccount
    name: default
    namespace: {{ toYaml $namespace }}
{{- end }}
