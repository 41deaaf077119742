{{- $drill := .Values.restoreDrill | default dict }}
{{- if $drill.enabled }}
{{- $name := printf "%s-restore-drill" (include "chaosd.name" . | trunc 38 | trimSuffix "-") }}
{{- $image := required "restoreDrill.etcdImage is empty: name the image that your cluster's etcd runs, such as registry.k8s.io/etcd:3.6.8-0" $drill.etcdImage }}
{{- if not $drill.volume }}
{{- fail "restoreDrill.volume is empty: say where the backups are, such as {persistentVolumeClaim: {claimName: etcd-backups}}" }}
{{- end }}
{{- if not (semverCompare ">=1.29-0" .Capabilities.KubeVersion.Version) }}
{{- fail "restoreDrill.enabled needs Kubernetes 1.29 or newer, for sidecar containers. On older clusters, run `chaosd check-backup` after your backup job" }}
{{- end }}
{{- /* Not chaosd's own name: its Service, NetworkPolicy and monitors select pods by that. */}}
{{- $selector := dict "app.kubernetes.io/name" "chaosd-restore-drill" "app.kubernetes.io/instance" .Release.Name }}
{{- $labels := include "chaosd.labels" (list .) }}
{{- $timeout := int ($drill.timeoutSeconds | default 600) }}
{{- /* Time to pull images, and to report. */}}
{{- $deadline := add $timeout 300 }}
{{- $sidecar := "127.0.0.1:23790" }}
# The drill writes its result into this, and chaosd reads it. Upgrades keep what it holds.
apiVersion: v1
kind: ConfigMap
metadata:
  name: chaosd-restore-drill
  namespace: {{ toYaml .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ toYaml .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
  {{- with $drill.serviceAccountAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- if ne (toString (.Values.rbac).create) "false" }}
{{- range list
  (dict "kind" "ClusterRole" "name" (printf "%s-restore-drill" (include "chaosd.awayName" .)) "account" $name "resource" "namespaces" "object" "kube-system" "verbs" "get")
  (dict "kind" "Role" "name" $name "account" $name "resource" "configmaps" "object" "chaosd-restore-drill" "verbs" "get, patch")
  (dict "kind" "Role" "name" (printf "%s-result" $name) "account" (include "chaosd.serviceAccount" .) "resource" "configmaps" "object" "chaosd-restore-drill" "verbs" "get")
}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ .kind }}
metadata:
  name: {{ .name }}
  {{- if eq .kind "Role" }}
  namespace: {{ toYaml $.Release.Namespace }}
  {{- end }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [{{ .resource }}]
    resourceNames: [{{ .object }}]
    verbs: [{{ .verbs }}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ .kind }}Binding
metadata:
  name: {{ .name }}
  {{- if eq .kind "Role" }}
  namespace: {{ toYaml $.Release.Namespace }}
  {{- end }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ .kind }}
  name: {{ .name }}
subjects:
  - kind: ServiceAccount
    name: {{ toYaml .account }}
    namespace: {{ toYaml $.Release.Namespace }}
{{- end }}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  namespace: {{ toYaml .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  schedule: {{ $drill.schedule | default "0 5 * * *" | quote }}
  timeZone: {{ $drill.timeZone | default "Etc/UTC" | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A bad backup is as bad the second time.
      backoffLimit: 0
      activeDeadlineSeconds: {{ $deadline }}
      template:
        metadata:
          {{- $noMesh := include "chaosd.noMesh" . | fromYaml }}
          labels:
            {{- merge dict $selector $noMesh.labels (fromYaml $labels) | toYaml | nindent 12 }}
          annotations:
            {{- merge dict ($drill.podAnnotations | default dict) $noMesh.annotations | toYaml | nindent 12 }}
        spec:
          serviceAccountName: {{ $name }}
          automountServiceAccountToken: true
          enableServiceLinks: false
          restartPolicy: Never
          # So that `drill` can run the programs of the container `etcd`, and report how they fail.
          shareProcessNamespace: true
          {{- with .Values.imagePullSecrets }}
          imagePullSecrets:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- $security := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") }}
          {{- with .Values.runAsUser }}
          {{- $_ := set $security "runAsUser" . }}
          {{- $_ := set $security "runAsGroup" . }}
          {{- end }}
          {{- range $key, $value := $drill.podSecurityContext }}
          {{- $_ := set $security $key $value }}
          {{- end }}
          securityContext:
            {{- toYaml $security | nindent 12 }}
          initContainers:
            # From here on, a drill that doesn't report has failed.
            - name: announce
              image: {{ include "chaosd.image" . }}
              imagePullPolicy: {{ (.Values.image).pullPolicy }}
              command: [python, -m, chaosd.cli.drill_job]
              args: [announce, --within={{ $deadline }}, --namespace={{ .Release.Namespace }}]
              resources:
                {{- toYaml $drill.resources | nindent 16 }}
              securityContext:
                {{- include "chaosd.containerSecurity" . | nindent 16 }}
            # It only lends its image. That has no `sleep`, so it idles as a gateway to nowhere.
            - name: etcd
              image: {{ $image | quote }}
              restartPolicy: Always
              command: [etcd]
              args: [gateway, start, "--listen-addr={{ $sidecar }}", "--endpoints=127.0.0.1:1"]
              resources:
                requests: {cpu: 10m, memory: 32Mi}
                limits: {memory: 128Mi}
              securityContext:
                {{- include "chaosd.containerSecurity" . | nindent 16 }}
          containers:
            - name: drill
              image: {{ include "chaosd.image" . }}
              imagePullPolicy: {{ (.Values.image).pullPolicy }}
              command: [python, -m, chaosd.cli.drill_job]
              args:
                - run
                - {{ printf "/backups/%s" ($drill.path | default "") | clean | quote }}
                - --sidecar={{ $sidecar }}
                - {{ printf "--pattern=%s" ($drill.pattern | default "*") | quote }}
                - {{ printf "--prefix=%s" ($drill.prefix | default "/registry") | quote }}
                {{- with $drill.maxDataAge }}
                - {{ printf "--max-age=%s" . | quote }}
                {{- end }}
                {{- if $drill.allowUnverified }}
                - --allow-unverified
                {{- end }}
                - --work-dir=/scratch
                - --timeout={{ $timeout }}
                - --namespace={{ .Release.Namespace }}
              resources:
                {{- toYaml $drill.resources | nindent 16 }}
              securityContext:
                {{- include "chaosd.containerSecurity" . | nindent 16 }}
              volumeMounts:
                - name: backups
                  mountPath: /backups
                  readOnly: true
                - name: scratch
                  mountPath: /scratch
          volumes:
            - {{ merge (dict "name" "backups") $drill.volume | toJson }}
            - {{ merge (dict "name" "scratch") ($drill.workVolume | default (dict "emptyDir" dict)) | toJson }}
          {{- include "chaosd.placement" (dict "Values" $drill) | nindent 10 }}
{{- if (.Values.networkPolicy).enabled }}
---
# The drill's pod holds every Secret. It may reach only the API server's ports, and nothing reaches it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  namespace: {{ toYaml .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- toYaml $selector | nindent 6 }}
  policyTypes: [Ingress, Egress]
  egress:
    - ports:
        {{- range (.Values.networkPolicy).apiServerPorts | default (list 443 6443) }}
        - port: {{ . }}
          protocol: TCP
        {{- end }}
    # DNS: on some platforms, pods reach the API server by host name.
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
{{- end }}
{{- end }}
