{{/* Identity and security settings, shared by the Deployment and the pre-delete Job. */}}
{{- define "chaosd.pod" -}}
serviceAccountName: {{ include "chaosd.serviceAccount" . | toYaml }}
automountServiceAccountToken: true
# A Service whose name begins with chaosd would put CHAOSD_* variables into the pod.
enableServiceLinks: false
{{- with .Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- $security := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- with .Values.runAsUser }}
{{- $_ := set $security "runAsUser" . }}
{{- $_ := set $security "runAsGroup" . }}
{{- end }}
{{- range $key, $value := .Values.podSecurityContext }}
{{- $_ := set $security $key $value }}
{{- end }}
securityContext:
  {{- toYaml $security | nindent 2 }}
{{- end -}}

{{/* Keeps a Job's pod out of meshes: a sidecar can outlive it, or block its init containers. */}}
{{- define "chaosd.noMesh" -}}
labels:
  sidecar.istio.io/inject: "false"
  istio.io/dataplane-mode: none
  kuma.io/sidecar-injection: disabled
annotations:
  linkerd.io/inject: disabled
  consul.hashicorp.com/connect-inject: "false"
{{- end -}}

{{- define "chaosd.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end -}}

{{- define "chaosd.env" -}}
- name: POD_NAME
  valueFrom:
    fieldRef:
      fieldPath: metadata.name
- name: POD_NAMESPACE
  valueFrom:
    fieldRef:
      fieldPath: metadata.namespace
{{- $helper := (include "chaosd.config" . | fromYaml).helper }}
{{- if and $helper (not $helper.image) }}
# Helper pods run from the same image.
- name: CHAOSD_HELPER__IMAGE
  value: {{ include "chaosd.image" . }}
{{- end }}
{{- if and (.Values.restoreDrill).enabled (not (include "chaosd.config" . | fromYaml).restoreDrill) }}
# Report the result of the restore drill.
- name: CHAOSD_RESTORE_DRILL__MAX_AGE
  value: 26h
{{- end }}
{{- range .Values.extraEnv }}
{{- $variable := deepCopy . }}
{{- if and (hasKey . "value") (not (kindIs "string" .value)) }}
{{- $_ := set $variable "value" (toJson .value) }}
{{- end }}
{{ toYaml (list $variable) }}
{{- end }}
{{- end -}}

{{- define "chaosd.placement" -}}
nodeSelector:
  {{- merge dict (.Values.nodeSelector | default dict) (dict "kubernetes.io/os" "linux") | toYaml | nindent 2 }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.affinity }}
affinity:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}
