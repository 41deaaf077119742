# From evictions to the failures that cause real outages, in six steps.
#
# As it stands, this file is a dry run. To begin, set the global dryRun to false: only step 1 is then
# live. When `chaosd report` shows that your workloads survive a step, remove `dryRun: true` from
# the next one. Until then, `chaosd explain` and `chaosd history` show what that step would do.
#
# After every kill, chaosd also names other workloads that lost readiness or restarted meanwhile.
# That needs no configuration.

dryRun: true                # false makes step 1 live
timezone: UTC               # of the windows and schedules

windows:
  allow:
    - name: office hours    # while people can watch
      weekly: {days: Mon-Fri, from: "09:00", to: "16:00"}

limits:                     # each pod counts, so steps 4 and 5 skip workloads that need more than this
  perHour: 6                # pods within any 60 minutes
  perDay: 12                # pods within any 24 hours
  concurrent: 6             # pods that are down at once

# Steps 2 and 6 need the helper pod, which runs as root on the node: read docs/security.md#the-helper-pod first. With
# the chart, remove `image` and set the chart's image.digest. Otherwise write your image's digest here.
helper:
  namespace: chaosd-helper  # admits only helper pods
  image: registry.example.com/chaosd@sha256:0000000000000000000000000000000000000000000000000000000000000000

policies:
  # Step 1: one pod shuts down gracefully, as in a node upgrade.
  - name: evict
    target: pod
    action: evict
    schedule: {cron: "0 10 * * MON-FRI"}  # one pod each working day
    select: {namespaces: [shop]}  # of the workloads there that opted in
    draw: evidence          # prefer workloads that this failure hasn't tested yet

  # Step 2: one pod hangs. It accepts connections and answers nothing, until its probe notices.
  # A worker, and a workload that keeps data, need their owner's consent: see docs/databases.md.
  - name: freeze
    dryRun: true            # remove this to take the step
    target: pod
    action: freeze          # stop all processes of one container
    hold: 1m                # the helper thaws it after this long, even if chaosd dies
    tolerance: 30s          # callers may fail for this long; the hold must be clearly longer
    schedule: {cron: "0 14 * * MON"}  # Mondays at 14:00
    select: {namespaces: [shop]}  # of the workloads there that opted in
    draw: evidence          # untested workloads first

  # Step 3: the leader goes. chaosd reports how long it took until another pod led.
  - name: leader
    dryRun: true            # remove this to take the step
    target: pod
    action: evict
    member: leader          # the pod that holds a Lease; workloads without one are skipped
    # leader: {labels: role=primary}    # or, for a database, the pod that has this label
    schedule: {cron: "0 14 * * TUE"}  # Tuesdays at 14:00
    select: {namespaces: [shop]}  # of the workloads there that opted in
    draw: evidence          # untested workloads first

  # Step 4: half of the pods go together, if the workload's disruption budget allows that.
  - name: half
    dryRun: true            # remove this to take the step
    target: pod
    action: evict
    take: 50%               # or a number of pods
    schedule: {cron: "0 14 * * WED"}  # Wednesdays at 14:00
    select: {namespaces: [shop], minReplicas: 4}  # so that half is at least two pods
    draw: evidence          # untested workloads first

  # Step 5: all pods go, and start cold. This is an outage, so each owner must agree to it:
  #
  #   kubectl --namespace shop annotate deployment/web chaosd.io/allow-outage=true
  - name: cold-start
    dryRun: true            # remove this to take the step
    target: pod
    action: evict
    take: all               # every pod of one workload
    pdb: bypass             # no budget allows that
    schedule: {cron: "0 14 * * THU"}  # Thursdays at 14:00
    select: {namespaces: [shop]}  # of the workloads there that opted in
    draw: evidence          # untested workloads first

  # Step 6: a dependency stops answering one pod. Each owner lists the Services to cut, and a path that needs them:
  #
  #   kubectl --namespace shop annotate deployment/web chaosd.io/cut=postgres:5432,dns chaosd.io/check-path=/orders
  - name: cut
    dryRun: true            # remove this to take the step
    target: pod
    action: cut             # for 40 seconds; the kernel ends it
    schedule: {cron: "0 11 * * THU"}  # Thursdays at 11:00
    select: {namespaces: [shop]}  # of the workloads there that opted in
    draw: evidence          # untested workloads first
