{{- $lasting := false }}
{{- range (include "chaosd.needs" . | fromJson).policies }}
  {{- $lasting = or $lasting (has "node" .facts) (has "freeze" .facts) (has "cut" .facts) }}
{{- end }}
{{- if and $lasting (ne (toString .Values.undoOnDelete) "false") }}
# Return drained nodes to service and thaw frozen pods before the uninstall. Afterwards, nothing would.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "chaosd.name" . }}-undo
  namespace: {{ toYaml .Release.Namespace }}
  labels:
    {{- include "chaosd.labels" (list .) | nindent 4 }}
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 1
  # Below the five minutes that Helm waits for a hook.
  activeDeadlineSeconds: 280
  template:
    metadata:
      {{- $noMesh := include "chaosd.noMesh" . | fromYaml }}
      annotations:
        {{- toYaml $noMesh.annotations | nindent 8 }}
      labels:
        {{- include "chaosd.labels" (list $ .Values.podLabels $noMesh.labels (dict "app.kubernetes.io/component" "undo")) | nindent 8 }}
    spec:
      {{- include "chaosd.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: undo
          image: {{ include "chaosd.image" . }}
          imagePullPolicy: {{ (.Values.image).pullPolicy }}
          # The halt keeps the running pods from draining another node, or freezing another pod.
          args: [undo, --all, --halt, --reason=helm uninstall, --timeout=100]
          env:
            {{- include "chaosd.env" . | nindent 12 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- include "chaosd.containerSecurity" . | nindent 12 }}
      {{- with include "chaosd.placement" . | trim }}
      {{- . | nindent 6 }}
      {{- end }}
{{- end }}
