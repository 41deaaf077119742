{{/* Old value names from release 8e440519. docs/compatibility.md lists them. */}}

{{/* `replicas` applies unless replicaCount was changed from its default. */}}
{{- define "chaosd.replicas" -}}
{{- $count := kindIs "invalid" .Values.replicaCount | ternary 1 .Values.replicaCount -}}
{{- $isOld := and (eq (int $count) 1) (not (kindIs "invalid" .Values.replicas)) -}}
{{- $isOld | ternary .Values.replicas $count -}}
{{- end -}}

{{/*
That release named its objects after the Helm release alone. An upgrade keeps those names, because a cloud
role may trust the ServiceAccount by name. Empty for other releases, and where Helm can't ask the cluster.
*/}}
{{- define "chaosd.installedName" -}}
{{- if and .Release.IsUpgrade (not .Values.nameOverride) (not (contains .Chart.Name .Release.Name)) -}}
  {{- $name := .Release.Name | trunc 50 | trimSuffix "-" -}}
  {{- $labels := ((lookup "apps/v1" "Deployment" .Release.Namespace $name).metadata).labels | default dict -}}
  {{- if and (eq (get $labels "app.kubernetes.io/name") "chaosd") (eq (get $labels "app.kubernetes.io/instance") .Release.Name) -}}
    {{- $name -}}
  {{- end -}}
{{- end -}}
{{- end -}}
