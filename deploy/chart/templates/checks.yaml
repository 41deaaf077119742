{{- /* Checks that values.schema.json can't express. */ -}}
{{- if eq (toString .Values.enabled) "false" }}
{{- fail "enabled=false does nothing here: it is for the `condition` of a chart that depends on this one. To stop chaosd, use --set config.halted=true" }}
{{- end }}
{{- $file := .Values.configFile | default "" | fromYaml }}
{{- if not $file.Error }}
{{- include "chaosd.checkKeys" (list $file (.Files.Get "files/keys.json" | fromJson) "") }}
{{- end }}
{{- if and (.Values.podMonitor).enabled (.Values.serviceMonitor).enabled }}
{{- fail "podMonitor.enabled and serviceMonitor.enabled would read each metric twice: choose one" }}
{{- end }}
{{- if and (.Values.serviceMonitor).enabled (eq (toString (.Values.service).enabled) "false") }}
{{- fail "serviceMonitor.enabled needs service.enabled: turn it on, or choose podMonitor.enabled" }}
{{- end }}
{{- /* The first pattern is the schema's, because an installer can skip the schema. */ -}}
{{- range (.Values.rbac).customResources }}
{{- if or (not (regexMatch `^[a-z][-a-z0-9]*(\.[a-z0-9][-a-z0-9]*){2,}$` (toString .))) (regexMatch `\.(k8s|kubernetes)\.io$` (toString .)) }}
{{- fail (printf "rbac.customResources: %q is not a custom resource. Write the name of a CRD outside k8s.io and kubernetes.io, such as rollouts.argoproj.io" (toString .)) }}
{{- end }}
{{- end }}
{{- if .Release.IsInstall }}
{{- range (lookup "apps/v1" "Deployment" .Release.Namespace "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- $other := get $labels "app.kubernetes.io/instance" }}
{{- if and (eq (get $labels "app.kubernetes.io/name") "chaosd") (ne $other $.Release.Name) }}
{{- fail (printf "release %s is already in namespace %s, and two releases would share one ledger and one Lease. Upgrade that release, or install into another namespace" $other $.Release.Namespace) }}
{{- end }}
{{- end }}
{{- end }}
{{- $helper := (include "chaosd.config" . | fromYaml).helper | default dict }}
{{- if and $helper.namespace (not $helper.image) (not (contains "@" (include "chaosd.image" .))) }}
{{- fail "helper pods need image.digest, because they run as root on nodes and a tag can be moved to a different image. To get the digest, run: docker inspect --format '{{index .RepoDigests 0}}' IMAGE" }}
{{- end }}
