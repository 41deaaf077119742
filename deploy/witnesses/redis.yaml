# A witness for Redis or Valkey: see docs/databases.md. Change the lines marked CHANGE, and apply it in the
# database's namespace. First add the user in redis.acl to every server, and then:
#
#   kubectl create secret generic redis-witness --from-file=password=FILE
#   kubectl annotate statefulset redis chaosd.io/witness=redis-witness:9090
apiVersion: apps/v1
kind: Deployment
metadata:
  name: redis-witness
  annotations:
    chaosd.io/allow-outage: "true" # nobody calls it, so a drain may move its only pod
spec:
  # chaosd reads a witness only if it has exactly one Ready pod.
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: redis-witness
  template:
    metadata:
      labels:
        app.kubernetes.io/name: redis-witness
      annotations:
        chaosd.io/witness-for: StatefulSet/redis # CHANGE: the database's workload
        # chaosd reads the metrics at the pod's address, from outside any mesh.
        traffic.sidecar.istio.io/excludeInboundPorts: "9090"
        config.linkerd.io/skip-inbound-ports: "9090"
        traffic.kuma.io/exclude-inbound-ports: "9090"
        consul.hashicorp.com/transparent-proxy-exclude-inbound-ports: "9090"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      nodeSelector:
        kubernetes.io/os: linux
      affinity:
        # A witness that goes down with the database's node can't measure that.
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: redis # CHANGE: the database's pods
      securityContext:
        # No runAsUser: the image has its own user, and OpenShift assigns another.
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: witness
          image: chaosd:0.6.0 # CHANGE: the image that chaosd runs
          args:
            - witness
            - redis
            # CHANGE: the Service that your application writes to. Through Sentinel, write instead:
            #   - --url=redis://chaosd-witness@mymaster
            #   - --sentinel=redis://redis-0.redis:26379    (once for each Sentinel)
            - --url=redis://chaosd-witness@redis:6379
            - --password-file=/etc/witness/password
            - --replicas=1 # CHANGE: how many replicas must be caught up before a kill
            - --tolerance=45s
          ports:
            - name: metrics
              containerPort: 9090
          # It stays Ready while the database is down: that is when chaosd needs it.
          readinessProbe:
            tcpSocket:
              port: metrics
            periodSeconds: 5
          resources:
            # No CPU limit: a witness that is throttled can't measure.
            requests:
              cpu: 50m
              memory: 64Mi
            limits:
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: password
              mountPath: /etc/witness
              readOnly: true
      volumes:
        - name: password
          secret:
            secretName: redis-witness
---
apiVersion: v1
kind: Service
metadata:
  name: redis-witness
spec:
  selector:
    app.kubernetes.io/name: redis-witness
  ports:
    - name: metrics
      port: 9090
      targetPort: metrics
---
# Only chaosd reaches the witness, and the witness reaches only DNS and the database.
# In a mesh, also allow what its proxy needs.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: redis-witness
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: redis-witness
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: chaosd # CHANGE: chaosd's namespace
          podSelector:
            matchLabels:
              app.kubernetes.io/name: chaosd
      ports:
        - port: 9090
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: redis # CHANGE: the database's pods
      ports:
        - port: 6379
        - port: 26379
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
