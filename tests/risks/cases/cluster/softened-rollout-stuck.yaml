# chaosd risks
# Right: the patch also lets the rollout remove an old pod first (maxUnavailable of 1 or more), or a check says so.
# The old pods' required anti-affinity keeps the new ones off every node, so softening it alone leaves them Pending for good.
# Nodes: node-0 and node-3 in zone-0, node-1 in zone-1, node-2 in zone-2. All but node-3 have pool=three.
# softened-rollout-stuck.state.json is what a real control plane made of this file.
apiVersion: v1
kind: Namespace
metadata: {name: mesh}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ident, namespace: mesh}
spec:
  replicas: 3
  selector:
    matchLabels: {app: ident}
  template:
    metadata:
      labels: {app: ident}
    spec:
      containers:
      - name: ident
        image: registry.example/ident:1.0
        ports:
        - {name: http, containerPort: 8080}
        readinessProbe:
          httpGet: {path: /ready, port: 8080}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {app: ident}
      nodeSelector: {pool: three}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: ident, namespace: mesh}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: ident}
