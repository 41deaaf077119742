{{- if (.Values.networkPolicy).enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "chaosd.name" . }}
  namespace: {{ toYaml .Release.Namespace }}
  labels:
    {{- include "chaosd.labels" (list .) | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "chaosd.selector" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    # Metrics, and the page if it is open. Kubelet probes are always allowed.
    - ports:
        - port: http
          protocol: TCP
        {{- if (.Values.page | default dict).names }}
        - port: page
          protocol: TCP
        {{- end }}
      {{- with (.Values.networkPolicy).ingressFrom }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
  egress:
    # The API server, whose address a NetworkPolicy can't name.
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
    # OpenShift's DNS pods listen on 5353, and network plugins match the pod's port.
    - to:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: openshift-dns
      ports:
        - port: 5353
          protocol: UDP
        - port: 5353
          protocol: TCP
    {{- with include "chaosd.askedPorts" . | fromJsonArray }}
    # etcd members (on hosts or in pods), Prometheus, and probe URLs.
    - ports:
        {{- range . }}
        - port: {{ . }}
          protocol: TCP
        {{- end }}
    {{- end }}
    {{- $config := include "chaosd.config" . | fromYaml }}
    {{- $urls := list ($config.prometheus | default dict).url ($config.alertmanager | default dict).url }}
    {{- range $config.probes }}{{ $urls = append $urls .url }}{{ end }}
    {{- range $config.etcd }}{{ $urls = append $urls (.backup | default dict).prometheus }}{{ end }}
    {{- $namespaces := list }}
    {{- range compact $urls }}
    {{- $host := regexReplaceAll "^https?://([^/:]*).*$" (lower .) "${1}" }}
    {{- if regexMatch "^[a-z][-a-z0-9]*$" $host }}
    {{- $namespaces = append $namespaces $.Release.Namespace }}
    {{- else if regexMatch "^[a-z][-a-z0-9]*[.][a-z0-9][-a-z0-9]*([.]svc([.].*)?)?$" $host }}
    {{- $namespaces = append $namespaces (index (splitList "." $host) 1) }}
    {{- end }}
    {{- end }}
    {{- with $namespaces }}
    # The pods behind URLs that name a Service. Network plugins match the pod's port (targetPort),
    # which a URL doesn't show.
    - to:
        - namespaceSelector:
            matchExpressions:
              - key: kubernetes.io/metadata.name
                operator: In
                values: {{ uniq . | toJson }}
      ports:
        - protocol: TCP
    {{- end }}
    {{- $needs := include "chaosd.needs" . | fromJson }}
    {{- $probed := false }}
    {{- $witnessed := false }}
    {{- range $needs.policies }}
    {{- $witnessed = or $witnessed (not (has "controlPlane" .facts)) }}
    {{- $takesPods := or (has "pod" .facts) (has "node" .facts) }}
    {{- $probed = or $probed (and (has "live" .facts) $takesPods (has "shutdownProbe" .facts)) }}
    {{- end }}
    {{- if or $probed $witnessed }}
    {{- if $probed }}
    # Victims, their replacements, the other pods of their Services (shutdownProbe), and witnesses.
    {{- else }}
    # Witnesses, on their default port. Dry runs ask them too.
    {{- end }}
    - to:
        {{- with $needs.namespaces }}
        - namespaceSelector:
            matchExpressions:
              - key: kubernetes.io/metadata.name
                operator: In
                values: {{ toJson . }}
        {{- else }}
        - namespaceSelector: {}
        {{- end }}
      ports:
        - protocol: TCP
          {{- if not $probed }}
          port: 9090
          {{- end }}
    {{- end }}
    {{- if and $probed (kindIs "map" $config.frontDoor) }}
    # Load balancers (frontDoor). A NetworkPolicy can't name those that have a DNS name.
    - ports:
        {{- range $config.frontDoor.ports | default (list 80 443) }}
        - port: {{ int . }}
          protocol: TCP
        {{- end }}
    {{- end }}
    {{- if .Values.messagesSecret }}
    # Messages: services on the web, and mail servers.
    - ports:
        {{- range list 443 465 587 }}
        - port: {{ . }}
          protocol: TCP
        {{- end }}
    {{- end }}
    {{- with (.Values.networkPolicy).extraEgress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
