{{- range $kind, $endpoints := dict "PodMonitor" "podMetricsEndpoints" "ServiceMonitor" "endpoints" }}
{{- $values := get $.Values (untitle $kind) | default dict }}
{{- if $values.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: {{ $kind }}
metadata:
  {{- include "chaosd.place" (list $ $values "") | nindent 2 }}
  labels:
    {{- include "chaosd.labels" (list $ $values.labels) | nindent 4 }}
spec:
  namespaceSelector:
    matchNames: [{{ toYaml $.Release.Namespace }}]
  # A namespace has only one release. Argo CD may overwrite the Service's instance label.
  selector:
    matchLabels:
      {{- omit (include "chaosd.selector" $ | fromYaml) "app.kubernetes.io/instance" | toYaml | nindent 6 }}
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
