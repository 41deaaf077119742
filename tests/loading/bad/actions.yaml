policies:
  - name: a
    target: node
    action: evict  # ! policies[0].action | evict doesn't work with target: node: write drain or reboot or terminate, or target: pod
    schedule: {every: 1d}
  - name: b
    target: pod
    action: drain  # ! policies[1].action | write evict or crash or freeze or cut, or target: node
    schedule: {every: 1d}
  - name: c
    target: node
    action: kill  # ! policies[2].action | kill doesn't work with target: node: write drain or reboot or terminate, or target: etcd
    schedule: {every: 1d}
  - name: d
    target: etcd
    action: evict  # ! policies[3].action | evict doesn't work with target: etcd: write kill or moveLeader, or target: pod
    schedule: {every: 1d}
  - name: e
    target: example.com/database  # ! policies[4].target | no installed package provides example.com/database: install it, or write pod or node or etcd
    action: stop
    options: {a: 1}
    schedule: {every: 1d}
  - name: f
    target: pod
    action: evict
    options: {a: 1}  # ! policies[5].options | only works with a plug-in's target: remove it
    schedule: {every: 1d}
  - name: g
    target: node
    action: drain
    pdb: exercise  # ! policies[6].pdb | exercise only works with target: pod and action: evict: write respect
    schedule: {every: 1d}
  - name: h
    target: node
    action: drain
    pdb: bypass
    node: {switchover: true}  # ! policies[7].node.switchover | doesn't work with pdb: bypass: remove one of them
    schedule: {every: 1d}
  - name: i
    target: node
    action: drain
    pdb: bypass
    node: {partial: true}  # ! policies[8].node.partial | doesn't work with pdb: bypass: remove one of them
    schedule: {every: 1d}
  - name: j
    target: node
    action: drain
    node: {partial: true, switchover: true}  # ! policies[9].node.partial | doesn't work with node.switchover: remove one of them
    schedule: {every: 1d}
  - name: k
    target: node
    action: terminate
    node: {partial: true}  # ! policies[10].node.partial | only works with action: drain, since the other pods stay on the node: remove it
    schedule: {every: 1d}
