{{- range $kind, $endpoints := dict "PodMonitor" "podMetricsEndpoints" "ServiceMonitor" "endpoints" }}
{{- $values := get $.Values (untitle $kind) | default dict }}
{{- if $values.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: {{ $kind }}
metadata:
  name: {{ include "chaosd.name" $ }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "chaosd.labels" (list $ $values.labels) | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "chaosd.selector" $ | nindent 6 }}
  {{ $endpoints }}:
    - port: http
      path: /metrics
      # Keep the victim's `namespace` label. Otherwise it would become `exported_namespace`.
      honorLabels: true
      interval: {{ $values.interval | default "30s" }}
      {{- with $values.relabelings }}
      relabelings:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      metricRelabelings:
        {{- with $values.metricRelabelings }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        # Mimir drops a series with over 30 labels. Remove two constant ones from the widest metric:
        # the regex has no group, so the default replacement is empty.
        {{- range list "container" "endpoint" }}
        - action: replace
          sourceLabels: [__name__]
          regex: chaosd_kill_outcome_timestamp_seconds
          targetLabel: {{ . }}
        {{- end }}
{{- end }}
{{- end }}
