policies:
  - name: anywhere
    target: pod
    action: evict
    member: leader
    leader: {lease: kube-system/lock}  # ! policies[0].leader.lease | exactly one name in select.namespaces
    select: {namespaces: ["team-*"]}
    schedule: {every: 1d}
