# A staging cluster: live, often, around the clock. Find weaknesses here, before production.

dryRun: false               # live
timezone: Europe/Berlin     # the time zone of all times below
cluster: staging            # the cluster's name in metrics and messages

windows:
  allow: always             # required when live; here, at any time
  deny:                     # deny wins over allow
    - name: deployment of the night
      weekly: {days: Mon-Sun, from: "23:30", to: "00:30"}   # ends on the next day

limits:                     # across all policies
  perHour: 10               # within any 60 minutes
  perDay: 150               # within any 24 hours
  concurrent: 2             # how many victims may be recovering at once

policies:
  - name: anything          # appears in metrics, logs and action ids
    target: pod             # what to kill
    action: evict           # how
    schedule:
      every: 15m            # one attempt every 15 minutes,
      jitter: 10m           # delayed by a random time of up to ten minutes
    select:                 # among workloads with the label chaosd.io/enabled=true:
      kinds: [Deployment, StatefulSet, DaemonSet]   # pods of these kinds
      minAge: 5m            # skip anything newer than this
      minReplicas: 1        # the only pod of a workload may be a victim too
    deadline: 5m            # time to recover; anything slower is reported as not recovered
    cooldown: 30m           # a workload is skipped for this long after it recovers

  - name: two-at-once       # a harder exercise, once on each working day
    target: pod
    action: evict
    schedule: {cron: "0 11 * * MON-FRI"}   # minute hour day-of-month month day-of-week
    count: 2                # two victims, of different workloads; not more than concurrent
    gracePeriodSeconds: 5   # five seconds to stop, whatever the pods ask for; spares workers, and those that keep data
    select:
      namespaces: [shop, "team-*"]         # names, or globs in quotes
      labels: "tier in (backend, frontend),!canary"   # the syntax of kubectl --selector
    deadline: 5m
    limits: {perDay: 4}     # in addition to the limits above

  - name: budgets           # does a workload cope with what its PodDisruptionBudget allows?
    target: pod
    action: evict
    pdb: exercise           # evict as many of its pods at once as the budget allows
    schedule: {cron: "0 14 * * WED"}
    deadline: 5m
