apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "chaosd.name" . }}-config
  namespace: {{ toYaml .Release.Namespace }}
  labels:
    {{- include "chaosd.labels" (list .) | nindent 4 }}
data:
  chaosd.yaml: |
    {{- include "chaosd.config" . | nindent 4 }}
