# Right: one-replica without a doubt, as for the image `routes`. "-with-TRACER" names a client library, not a store.
apiVersion: apps/v1
kind: Deployment
metadata: {name: routes}
spec:
  replicas: 1
  selector: {matchLabels: {app: routes, track: routes}}
  template:
    metadata: {labels: {app: routes, track: routes}}
    spec:
      containers:
        - name: app
          image: registry.example/routes-with-jaeger:7
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: /ready, port: http}}
---
apiVersion: v1
kind: Service
metadata: {name: routes}
spec:
  selector: {app: routes}
  ports: [{name: http, port: 80, targetPort: http}]
