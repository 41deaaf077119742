# Right: no `one-replica` for checkout-canary. The chart is not rendered, yet its plain Service is read, and the
#        three pods of its Deployment are behind that Service too.
apiVersion: apps/v1
kind: Deployment
metadata: {name: checkout-canary}
spec:
  replicas: 1
  selector: {matchLabels: {app: checkout, track: checkout-canary}}
  template:
    metadata: {labels: {app: checkout, track: checkout-canary}}
    spec:
      containers:
        - name: app
          image: registry.example/checkout:next
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: /ready, port: http}}
