# Nodes: once a week one is partly drained in office hours, and returned as soon as the evicted
# pods have new nodes. This starts as a dry run: `chaosd explain --file nodes.yaml` shows which nodes it
# could drain, and why it skips the others. Label the nodes that may be drained, and the namespaces
# (or workloads) whose pods may move:
#
#   kubectl label node worker-1 chaosd.io/enabled=true pool=spot
#   kubectl label namespace shop chaosd.io/enabled=true
#
# If your pools have a label already, write that in `select.nodes` and `node.pool` instead.
#
# Any other value of chaosd.io/enabled is a veto. Without `partial`, a drain evicts pods
# that have not opted in too, and one veto spares the whole node. So does a workload that has all
# its pods there, unless it has the annotation chaosd.io/allow-outage: "true".

dryRun: true                # false is live; a dry run still returns nodes drained earlier
timezone: Europe/Berlin     # the time zone of all times below
cluster: prod-eu            # the cluster's name in metrics and messages

windows:
  allow:                    # only while someone can respond
    - name: office hours
      weekly: {days: Mon-Thu, from: "09:30", to: "16:00"}
  deny:
    - name: holidays
      holidays: {country: DE, subdivision: BE}

limits: {perHour: 1, perDay: 2, concurrent: 1}

# A reboot needs the helper pod, which runs as root on the node, in its own namespace. This key
# enables it. The chart sets the image; otherwise set it here, with a digest.
#
# helper: {namespace: chaosd-helper, image: registry.example.com/chaosd@sha256:...}

policies:
  - name: drain             # like `kubectl drain`, but with chaosd's taint instead of a cordon
    target: node
    action: drain
    schedule: {cron: "0 10 * * TUE"}     # on Tuesdays at ten
    select:
      nodes: "pool=spot"    # node labels, in addition to the opt-in label
      minAge: 1h            # skip anything newer than this
    node:
      partial: true         # move at most one pod of each workload, and never its only one
      maxUnavailable: 1     # of the selected nodes; one that is not Ready or cordoned counts
      pool: pool            # the label that names a node's pool
      minNodes: 2           # Ready nodes that must remain in the pool
      lastOfZone: false     # never the last Ready node of a zone
      controlPlane: false   # never a node of the control plane
    pdb: respect            # leave the pods that a PodDisruptionBudget protects
    spareFailed: true       # and those of workloads that didn't survive an eviction or a drain
    deadline: 30m           # for the drain, and the recovery of node and workloads
    cooldown: 1w            # for this long, skip a drained node, and a workload that lost a pod

  # - name: reboot          # drained first, then rebooted by the helper pod
  #   target: node
  #   action: reboot
  #   schedule: {cron: "0 10 * * THU"}
  #   select: {nodes: "pool=spot"}
  #   node: {pool: pool, minNodes: 2}
  #   deadline: 30m
