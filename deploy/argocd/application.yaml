# Installs the chart with config/fleet.yaml. It needs Argo CD 3.3 or newer: see docs/deploy.md#argo-cd.

# Helper pods run as root on nodes, and the chart doesn't create their namespace. Put nothing else into it.
apiVersion: v1
kind: Namespace
metadata:
  name: chaosd-helper
  labels:
    pod-security.kubernetes.io/enforce: privileged
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: chaosd                  # also the name of the Helm release
  namespace: argocd
  annotations:
    # Defaults that the API server adds, as to the admission policy, don't count as drift.
    argocd.argoproj.io/compare-options: ServerSideDiff=true
  finalizers:
    - resources-finalizer.argocd.argoproj.io   # deleting the Application uninstalls chaosd
spec:
  project: default              # it must allow cluster-wide objects, and both namespaces
  source:
    repoURL: https://git.example.com/platform/chaosd.git   # your copy of this repository
    targetRevision: main
    path: deploy/chart
    helm:                       # paths are relative to the chart
      valueFiles:
        - ../argocd/values.yaml
      fileParameters:
        - name: configFile
          path: ../../config/fleet.yaml
  destination:
    server: https://kubernetes.default.svc
    namespace: chaosd
  syncPolicy:
    automated:
      prune: true               # removes roles that the configuration no longer needs
      selfHeal: true            # reverts edits of the configuration, but never `chaosd halt`
    syncOptions:
      # Argo CD doesn't delete a namespace that it creates this way, so the ledger and the history stay.
      - CreateNamespace=true
      - ServerSideApply=true
