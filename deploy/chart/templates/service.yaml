{{- if ne (toString (.Values.service).enabled) "false" }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "chaosd.name" . }}
  namespace: {{ toYaml .Release.Namespace }}
  labels:
    {{- include "chaosd.labels" (list .) | nindent 4 }}
  {{- with (.Values.service).annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  selector:
    {{- include "chaosd.selector" . | nindent 4 }}
  ports:
    - name: http
      port: {{ (.Values.http).port | default 8080 }}
      targetPort: http
      protocol: TCP
    {{- with .Values.page }}
    {{- if .names }}
    - name: page
      port: {{ .port | default 8081 }}
      targetPort: page
      protocol: TCP
    {{- end }}
    {{- end }}
{{- end }}
