{{- /* The files in files/ are not templated: their braces belong to Prometheus and Grafana. */ -}}
{{- if (.Values.prometheusRule).enabled }}
{{- $rules := .Files.Get "files/alerts.yaml" }}
{{- with (.Values.prometheusRule).runbookUrl }}
{{- $rules = $rules | replace "runbook_url: docs/runbooks/" (printf "runbook_url: %s/" (trimSuffix "/" .)) }}
{{- end }}
{{- $spec := fromYaml $rules }}
{{- $overrides := .Values.prometheusRule.overrides | default dict }}
{{- $alerts := list }}
{{- range $group := $spec.groups }}
  {{- $kept := list }}
  {{- range $rule := $group.rules }}
    {{- $alerts = append $alerts $rule.alert | compact }}
    {{- $override := get $overrides ($rule.alert | default "") | default dict }}
    {{- if ne (toString $override.enabled) "false" }}
      {{- $kept = append $kept (mergeOverwrite $rule (omit $override "enabled")) }}
    {{- end }}
  {{- end }}
  {{- $_ := set $group "rules" $kept }}
{{- end }}
{{- range $name, $_ := $overrides }}
  {{- if not (has $name $alerts) }}
    {{- fail (printf "prometheusRule.overrides: there is no alert %q. Write one of %s" $name (sortAlpha $alerts | join ", ")) }}
  {{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "chaosd.place" (list . .Values.prometheusRule "") | nindent 2 }}
  labels:
    {{- include "chaosd.labels" (list . (.Values.prometheusRule).labels) | nindent 4 }}
spec:
  {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- if (.Values.dashboard).enabled }}
{{- /* One ConfigMap for each, because `kubectl apply` copies it into an annotation of at most 256 KiB. */}}
{{- range $key, $file := dict "chaosd.json" "dashboard.json" "chaosd-resilience.json" "resilience.json" }}
{{- $text := $.Files.Get (print "files/" $file) }}
{{- $dashboard := fromJson $text }}
{{- with ($.Values.prometheusRule).runbookUrl }}
{{- $dashboard = $text | replace "docs/runbooks/" (printf "%s/" (trimSuffix "/" .)) | fromJson }}
{{- $link := dict "title" "Runbooks" "type" "link" "icon" "doc" "url" . "targetBlank" true }}
{{- $_ := set $dashboard "links" (append $dashboard.links $link) }}
{{- end }}
{{- with $url := (include "chaosd.config" $ | fromYaml).pageUrl }}
{{- range $dashboard.templating.list }}
{{- if eq .name "page" }}
{{- $_ := set . "query" $url }}
{{- $_ := set . "current" (dict "text" $url "value" $url) }}
{{- end }}
{{- end }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "chaosd.place" (list $ $.Values.dashboard (trimSuffix ".json" $file | print "-")) | nindent 2 }}
  labels:
    {{- include "chaosd.labels" (list $ $.Values.dashboard.labels) | nindent 4 }}
  {{- with $.Values.dashboard.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  {{ $key }}: |
    {{- toJson $dashboard | nindent 4 }}
{{- end }}
{{- end }}
