# A fleet of about 300 services: evictions, then crashes, then freezes. See docs/production.md.
#
# As it stands, this file is a dry run. To begin, set dryRun to false. Each workload that has opted
# in then moves on by itself, when it has survived the step before. That takes a page in its
# annotation chaosd.io/check-path. A worker, and a workload that keeps data, need a witness or their
# owner's consent: see docs/databases.md.

dryRun: true                # false makes it live
timezone: UTC               # of the window and the schedules

windows:
  allow:
    - name: office hours    # while people can watch
      weekly: {days: Mon-Fri, from: "09:00", to: "17:00"}

limits:                     # what the schedules below need, and room for `chaosd attempt`
  perHour: 6                # within any 60 minutes
  perDay: 36                # within any 24 hours
  concurrent: 2             # so that one slow recovery doesn't cost the next kill

# prometheus:               # nothing is killed while a serious alert is firing there
#   url: http://prometheus.monitoring:9090

# Crashes and freezes need the helper pod, which runs as root on the node (docs/security.md#the-helper-pod).
helper:
  namespace: chaosd-helper  # admits only helper pods
  # With the chart, remove this key, and set the chart's image.digest. Otherwise write your image's digest.
  image: registry.example.com/chaosd@sha256:0000000000000000000000000000000000000000000000000000000000000000

policies:
  - name: evict             # 16 a day are 320 in four weeks
    target: pod
    action: evict           # one pod shuts down gracefully, as in a node upgrade
    schedule: {cron: "0,30 9-16 * * MON-FRI"}  # twice an hour
    draw: evidence          # possible fixes, then untested workloads, then the oldest tests
    # For other kinds, list them in each policy, and in the chart's rbac.customResources:
    # select: {kinds: [Deployment, StatefulSet, Rollout]}

  - name: crash             # 8 a day
    target: pod
    action: crash           # one container is killed without warning, as when it runs out of memory
    after: evict            # only workloads that survived their last eviction
    schedule: {cron: "10 9-16 * * MON-FRI"}  # once an hour
    draw: evidence          # its own queue

  - name: freeze            # 8 a day
    target: pod
    action: freeze          # one container hangs, and its probe and its callers have to notice
    hold: 45s               # a caller that stays on the frozen pod can lose all its requests for this long
    after: [evict, crash]   # only those that survived both
    schedule: {cron: "40 9-16 * * MON-FRI"}  # once an hour
    draw: evidence          # its own queue
