{{/* The release name and the chart name, or only the release name if it contains the chart name. */}}
{{- define "chaosd.name" -}}
{{- $chart := .Values.nameOverride | default .Chart.Name -}}
{{- $both := contains $chart .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $chart) -}}
{{- .Values.fullnameOverride | default (include "chaosd.installedName" .) | default $both | trunc 50 | trimSuffix "-" -}}
{{- end -}}

{{/*
An installation that began with the first chart has objects named after the Helm release alone. An upgrade keeps those
names, because a cloud role may trust the ServiceAccount by name. Empty for others, and where Helm can't ask the cluster.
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

{{/* For objects outside the release's namespace, where another release may have the same name. */}}
{{- define "chaosd.awayName" -}}
{{- include "chaosd.name" . }}.{{ .Release.Namespace -}}
{{- end -}}

{{/* The name and namespace of an object that users may put elsewhere. Called with the root, its values and a suffix. */}}
{{- define "chaosd.place" -}}
{{- $root := first . -}}
{{- $namespace := (index . 1).namespace | default $root.Release.Namespace | toString -}}
{{- $name := eq $namespace $root.Release.Namespace | ternary "chaosd.name" "chaosd.awayName" -}}
name: {{ include $name $root }}{{ last . }}
namespace: {{ toYaml $namespace }}
{{- end -}}

{{- define "chaosd.serviceAccount" -}}
{{- (.Values.serviceAccount).name | default (include "chaosd.name" .) -}}
{{- end -}}

{{/* chaosd recognizes its own pods by this name, and never kills them. */}}
{{- define "chaosd.selector" -}}
app.kubernetes.io/name: chaosd
app.kubernetes.io/instance: {{ toYaml .Release.Name }}
{{- end -}}

{{/* Called with a list: the root, then maps of more labels. Helm itself adds managed-by. */}}
{{- define "chaosd.labels" -}}
{{- $root := first . -}}
{{- $labels := dict -}}
{{- $own := include "chaosd.selector" $root | fromYaml -}}
{{- $_ := set $own "app.kubernetes.io/version" $root.Chart.AppVersion -}}
{{- range append (prepend (rest .) $root.Values.commonLabels) $own -}}
  {{- range $key, $value := . -}}{{- $_ := set $labels $key (toString $value) -}}{{- end -}}
{{- end -}}
{{- toYaml $labels -}}
{{- end -}}

{{- define "chaosd.image" -}}
{{- $image := .Values.image | default dict -}}
{{- $repository := required "image.repository is empty: build the image from the Dockerfile, push it to your registry, and pass --set image.repository=..." $image.repository -}}
{{- $tag := $image.tag | default .Chart.AppVersion -}}
{{- $name := printf "%s:%v" $repository (kindIs "string" $tag | ternary $tag (int64 $tag)) -}}
{{- /* A published chart knows its image's digest. As a default of image.digest, that would override a user's tag. */ -}}
{{- $published := index .Chart.Annotations "image" | default "" | splitn "@" 2 -}}
{{- $original := $name -}}
{{- with $image.registry -}}
{{- if hasPrefix (printf "%s:" $repository) $published._0 -}}
{{- /* A mirror takes the place of the publisher's host, and serves the same digest. */ -}}
{{- $name = splitList "/" $name | rest | join "/" -}}
{{- end -}}
{{- $name = printf "%s/%s" (trimSuffix "/" .) $name -}}
{{- end -}}
{{- $digest := $image.digest | default (has $published._0 (list $name $original) | ternary $published._1 "") -}}
{{- $name }}{{ with $digest }}@{{ . }}{{ end -}}
{{- end -}}
