{{/*
A role with the rules of files/rights.json (chaosd/victims/rights.py) and of rbac.customResources for one
scope, and its binding.

where: which rows to include. policies: the policies that need them, from chaosd.needs. kills: the
policies whose victims are in this scope. namespace: "" for the whole cluster.
*/}}
{{- define "chaosd.grant" -}}
{{- $rows := .root.Files.Get "files/rights.json" | fromJsonArray -}}
{{- range (.root.Values.rbac).customResources | default list | uniq -}}
  {{- $rows = append $rows (dict "where" "read" "resource" . "verbs" (list "get" "list") "why" "selecting a custom kind (rbac.customResources)") -}}
{{- end -}}
{{- $rules := list -}}
{{- range $row := $rows -}}
  {{- $where := $row.where | default "victims" -}}
  {{- $wanted := and (not $row.when) (or (ne $where "victims") $.kills) -}}
  {{- range $policy := eq $where "victims" | ternary $.kills $.policies -}}
    {{- range $row.when -}}
      {{- $unmet := splitList " " . -}}
      {{- range $policy.facts -}}{{- $unmet = without $unmet . -}}{{- end -}}
      {{- $wanted = or $wanted (empty $unmet) -}}
    {{- end -}}
  {{- end -}}
  {{- if and $wanted (has $where $.where) -}}{{- $rules = append $rules $row -}}{{- end -}}
{{- end -}}
{{- $kind := empty .namespace | ternary "ClusterRole" "Role" -}}
{{- if $rules }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ .name }}
  {{- with .namespace }}
  namespace: {{ toYaml . }}
  {{- end }}
  labels:
    {{- include "chaosd.labels" (list .root) | nindent 4 }}
rules:
  {{- range $rules }}
  {{- $parts := splitn "." 2 .resource }}
  # For {{ .why }}.
  - apiGroups: [{{ $parts._1 | default "" | quote }}]
    resources: [{{ $parts._0 }}]
    {{- with .name }}
    resourceNames: [{{ eq . "chaosd-config" | ternary (printf "%s-config" (include "chaosd.name" $.root)) . }}]
    {{- end }}
    verbs: [{{ join ", " .verbs }}]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ .name }}
  {{- with .namespace }}
  namespace: {{ toYaml . }}
  {{- end }}
  labels:
    {{- include "chaosd.labels" (list .root) | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ .name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "chaosd.serviceAccount" .root | toYaml }}
    namespace: {{ toYaml .root.Release.Namespace }}
{{- end }}
{{- end -}}
