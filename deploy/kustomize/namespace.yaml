apiVersion: v1
kind: Namespace
metadata:
  name: chaosd
  labels:
    pod-security.kubernetes.io/enforce: restricted
