# What `chaosd sandbox --scenario nodes` runs. The daemon reads this file again when it changes.
cluster: sandbox
dryRun: false                     # live: it is only a sandbox
timezone: UTC
pauseAfterOutage: 0s              # nothing else has to come back first
windows: {allow: always}
limits: {perHour: 100, perDay: 1000, concurrent: 1}
helper: {namespace: chaosd-helper, image: sandbox/chaosd@sha256:1111111111111111111111111111111111111111111111111111111111111111}
policies:
  - name: drain                   # a taint, evictions within every budget, a hold, and back
    target: node
    action: drain
    schedule: {every: 3m, jitter: 20s}
    select: {minAge: 10s}
    node: {pool: pool, minNodes: 2}
    hold: 30s
    deadline: 5m
    cooldown: 1m
  - name: reboot                  # drained first; the machine comes back with another boot ID
    target: node
    action: reboot
    schedule: {every: 7m, jitter: 20s}
    select: {minAge: 10s, nodes: pool=spot}
    node: {pool: pool, minNodes: 2}
    deadline: 5m
    cooldown: 1m
  - name: crash                   # SIGKILL for the main process of a container
    target: pod
    action: crash
    schedule: {every: 5m, jitter: 20s}
    select: {namespaces: [shop], names: "^(web|api|cart)$", minAge: 10s}
    deadline: 2m
    cooldown: 1m
