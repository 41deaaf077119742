{{- if ne (toString (.Values.serviceAccount).create) "false" }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "chaosd.serviceAccount" . | toYaml }}
  namespace: {{ toYaml .Release.Namespace }}
  labels:
    {{- include "chaosd.labels" (list .) | nindent 4 }}
  {{- with (.Values.serviceAccount).annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
# Only chaosd's own pods get a token, by requesting it in their spec.
automountServiceAccountToken: false
{{- end }}
