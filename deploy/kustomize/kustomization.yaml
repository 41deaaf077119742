# Renders the chart, so that permissions follow the configuration. See docs/deploy.md.
#
#   kubectl kustomize --enable-helm deploy/kustomize
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - namespace.yaml

helmGlobals:
  chartHome: ..             # the folder that contains the chart's folder

helmCharts:
  - name: chart
    releaseName: chaosd
    namespace: chaosd       # not at the top level, which could move Roles out of their namespaces
    valuesFile: values.yaml
    kubeVersion: "1.33"     # your cluster's; from 1.30, helper pods get an admission policy
    skipHooks: true         # otherwise you would apply the uninstall Job, which halts chaosd
