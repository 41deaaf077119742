# A production cluster: rarely, in office hours, never in blackouts or on holidays, one at a time.

dryRun: false               # live; CHAOSD_DRY_RUN=true in the environment overrides it
timezone: Europe/Berlin     # the time zone of all times below
cluster: prod-eu            # the cluster's name in metrics and messages
seed: null                  # default: the UID of the namespace kube-system
surveyEvery: 5m             # how often workloads are read, for per-workload schedules
halted: false               # true stops all kills; a halt that you can keep in version control

optIn:                      # how a workload, its pods or its namespace opt in
  label: chaosd.io/enabled  # the label,
  value: "true"             # and its value; any other value is a veto

windows:
  allow:                    # not on Fridays, and not before people have arrived
    - name: office hours
      weekly: {days: Mon-Thu, from: "09:30", to: "16:00"}
  deny:                     # deny wins over allow
    - name: year end        # both days are included; without a year, it repeats
      dates: {first: 12-18, last: 01-04}
    - name: holidays        # public holidays of the state of Berlin
      holidays: {country: DE, subdivision: BE}

limits:                     # across all policies; the counts survive restarts
  perHour: 3                # within any 60 minutes
  perDay: 10                # within any 24 hours
  concurrent: 1             # one workload must have recovered before the next kill

# prometheus:               # nothing is killed while a serious alert is firing there
#   url: http://prometheus.monitoring:9090

policies:
  - name: web               # appears in metrics, logs and action ids
    target: pod             # what to kill
    action: evict           # how: by the Eviction API
    gracePeriodSeconds: null   # default: the pod's own
    schedule:
      meanTimeBetweenKills: 10d   # each workload loses a pod every ten days on average
      minGap: 3d            # and never twice within three days
    count: 1                # one victim for each attempt
    select:
      namespaces: [shop, "team-*"]       # names, or globs in quotes
      labels: "tier in (backend, frontend)"   # labels of the workload or its pods
      kinds: [Deployment]   # only pods of Deployments
      minAge: 30m           # skip anything newer than this
      minReplicas: 3        # Ready replicas
    pdb: respect            # obey PodDisruptionBudgets; bypass ignores them
    deadline: 10m           # time to recover; no kill starts if the window closes sooner
    cooldown: 4h            # a workload is skipped for this long after it recovers

  - name: stores            # StatefulSets are slower: rarer, and with more time to recover
    target: pod
    action: evict
    schedule: {meanTimeBetweenKills: 30d, minGap: 1w}
    select:
      kinds: [StatefulSet]
      names: "^(cache|queue)-"           # a regular expression on the workload's name
      minReplicas: 3
    deadline: 30m
    cooldown: 1d
    limits: {perDay: 1}     # in addition to the limits above

  - name: newcomers         # a team that wants to watch before it joins
    target: pod
    action: evict
    dryRun: true            # only this policy is a dry run
    schedule: {meanTimeBetweenKills: 10d, minGap: 3d}
    select: {namespaces: [search]}
    windows:                # only narrows the windows above
      allow:
        - weekly: {days: Tue, from: "10:00", to: "12:00"}
