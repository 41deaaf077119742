# What `chaosd sandbox --scenario control-plane` runs. The daemon reads this file again when it changes.
cluster: sandbox
dryRun: false                     # live: it is only a sandbox
timezone: UTC
pauseAfterOutage: 0s              # nothing else has to come back first
windows: {allow: always}
limits: {perHour: 100, perDay: 1000, concurrent: 1}
helper: {namespace: chaosd-helper, image: sandbox/chaosd@sha256:1111111111111111111111111111111111111111111111111111111111111111}
policies:
  - name: control-plane           # SIGKILL for an API server, or a leading scheduler or controller manager
    target: controlPlane
    action: crash
    schedule: {every: 3m, jitter: 20s}
    select: {minAge: 1m}
    deadline: 2m
    cooldown: 1m
