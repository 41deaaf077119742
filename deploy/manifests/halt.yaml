# For people who may halt chaosd, and resume it, without any other right in its namespace:
#   kubectl apply -f deploy/manifests/halt.yaml
#   kubectl create rolebinding on-call-halts-chaosd -n chaosd --role=chaosd-halt --group=on-call
#
# Whoever has this role can write to the ledger. docs/security.md says what that allows.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: chaosd-halt
  namespace: chaosd
rules:
  # `kubectl annotate configmap chaosd-ledger chaosd.io/halt=why`, `chaosd halt` and `resume`.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [chaosd-ledger]
    verbs: [get, patch]
