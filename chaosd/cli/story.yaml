# What `chaosd sandbox --demo` runs.
cluster: sandbox
dryRun: false                     # live: it is only a sandbox
timezone: UTC
pauseAfterOutage: 0s              # nothing else has to come back first
windows:
  allow:
    - weekly: {days: Mon-Fri, from: "09:00", to: "17:00"}
limits: {perHour: 10, perDay: 20, concurrent: 4}
policies:
  - name: evict
    target: pod
    action: evict
    schedule: {cron: "0 14 * * MON-FRI"}  # long after the demo, which asks for each kill itself
    draw: evidence
    select: {minAge: 0s}          # so that a fix is tested at once
    cooldown: 0s
