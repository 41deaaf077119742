policies:
  - name: web
    target: pod
    action: evict
    schedule: {every: 1h}
    select:
      kinds:
        - deployments  # ! policies[0].select.kinds[0] | write it as in manifests, Deployment
        - statefulset  # ! policies[0].select.kinds[1] | StatefulSet
        - my-kind  # ! policies[0].select.kinds[2] | 'my-kind' is not a kind: write it as in manifests, in the singular and starting with a capital,
        - "!DaemonSet"  # ! policies[0].select.kinds[3] | kinds can't be excluded. List the ones you want
        - Rollout
