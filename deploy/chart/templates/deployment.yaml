{{- $host := (.Values.http).host | default "0.0.0.0" }}
{{- $port := (.Values.http).port | default 8080 }}
{{- $page := .Values.page | default dict }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "chaosd.name" . }}
  namespace: {{ toYaml .Release.Namespace }}
  labels:
    {{- include "chaosd.labels" (list .) | nindent 4 }}
  annotations:
    # A gap is safe: nothing is killed while chaosd is down.
    chaosd.io/ignore-risks: one-replica,no-budget
spec:
  replicas: {{ kindIs "invalid" .Values.replicaCount | ternary 1 .Values.replicaCount }}
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      {{- include "chaosd.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "chaosd.labels" (list . .Values.podLabels) | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "chaosd.pod" . | nindent 6 }}
      # chaosd needs up to 25 s to settle actions in progress and release its Lease.
      terminationGracePeriodSeconds: 30
      containers:
        - name: chaosd
          image: {{ include "chaosd.image" . }}
          imagePullPolicy: {{ (.Values.image).pullPolicy }}
          args:
            - run
            - /etc/chaosd/chaosd.yaml
            - --listen={{ contains ":" $host | ternary (printf "[%s]" $host) $host }}:{{ $port }}
            - --page-port={{ $page.port | default 8081 }}
            {{- range $page.names }}
            - --page-name={{ . }}
            {{- end }}
          env:
            # Nothing is killed while the file differs from this ConfigMap.
            - name: POD_CONFIG_MAP
              value: {{ if include "chaosd.hasOwnFile" . }}""{{ else }}{{ include "chaosd.name" . }}-config{{ end }}
            {{- include "chaosd.env" . | nindent 12 }}
          ports:
            - name: http
              containerPort: {{ $port }}
              protocol: TCP
            - name: page
              containerPort: {{ $page.port | default 8081 }}
              protocol: TCP
          # Startup can take minutes if the API server doesn't respond.
          startupProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 100
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- include "chaosd.containerSecurity" . | nindent 12 }}
          volumeMounts:
            # Mount the whole folder: a subPath mount would never see a change.
            - name: config
              mountPath: /etc/chaosd
              readOnly: true
            {{- range .Values.etcdSecrets }}
            - name: etcd-{{ . }}
              mountPath: /etc/chaosd/etcd/{{ . }}
              readOnly: true
            {{- end }}
            {{- if .Values.messagesSecret }}
            - name: messages
              mountPath: /etc/chaosd/messages
              readOnly: true
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      # All optional: a missing Secret would keep the pod from starting, and it may have a node to return
      # to service. chaosd reports what is missing.
      volumes:
        - name: config
          configMap:
            name: {{ include "chaosd.name" . }}-config
            optional: true
        {{- range .Values.etcdSecrets }}
        - name: etcd-{{ . }}
          secret:
            secretName: {{ . }}
            optional: true
        {{- end }}
        {{- with .Values.messagesSecret }}
        - name: messages
          secret:
            secretName: {{ . }}
            optional: true
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "chaosd.selector" . | nindent 14 }}
        {{- end }}
      {{- with include "chaosd.placement" . | trim }}
      {{- . | nindent 6 }}
      {{- end }}
