# Replaces a chaoskube installation. See docs/migrating.md.
#
#   chaoskube (flags)                          here
#   --no-dry-run                               dryRun: false
#   --timezone=Europe/Berlin                   timezone
#   --interval=10m                             policies[].schedule.every
#   --namespaces=shop,search                   policies[].select.namespaces
#   --namespaces='!search'                     the same
#   --labels='app=web,tier!=cache'             policies[].select.labels
#   --annotations=...                          policies[].select.annotations
#   --kinds=ReplicaSet (a pod's own owner)     policies[].select.kinds (its workload: Deployment)
#   --included-pod-names='^web-'               policies[].select.names (of workloads)
#   --excluded-pod-names='^web-canary'         the same, as in the expression below
#   --minimum-age=6h                           policies[].select.minAge
#   --excluded-weekdays=Sat,Sun                windows.deny, weekly
#   --excluded-times-of-day=22:00-08:00        windows.deny, weekly
#   --excluded-days-of-year=Dec24,Dec25        windows.deny, dates without a year
#   --max-kill=1                               policies[].count, and limits
#   --grace-period=30s                         policies[].gracePeriodSeconds
#   --metrics-address=:8080                    always on
#
# Unlike chaoskube, chaosd kills only what has opted in. Label the namespaces that chaoskube
# targeted:
#
#   kubectl label namespace shop search chaosd.io/enabled=true

dryRun: true                    # chaoskube's default too; false once `chaosd explain` looks right
timezone: Europe/Berlin         # --timezone

windows:
  allow: always                 # at any time except those below, as in chaoskube
  deny:
    - name: weekends            # --excluded-weekdays=Sat,Sun
      weekly: {days: "Sat,Sun", from: "00:00", to: "24:00"}
    - name: nights              # --excluded-times-of-day=22:00-08:00; ends on the next day
      weekly: {days: Mon-Sun, from: "22:00", to: "08:00"}
    - name: Christmas           # --excluded-days-of-year=Dec24,Dec25; both days are included
      dates: {first: 12-24, last: 12-25}

limits:                         # chaoskube has only --max-kill
  perHour: 6                    # one kill every ten minutes
  perDay: 84                    # for fourteen hours a day
  concurrent: 1                 # a workload recovers before the next kill

policies:
  - name: chaos                 # appears in metrics, logs and action ids
    target: pod                 # what to kill
    action: evict               # how; chaoskube deletes
    gracePeriodSeconds: 30      # --grace-period=30s; leave it out for -1s, the pod's own
    schedule: {every: 10m}      # --interval=10m
    count: 1                    # --max-kill=1
    cooldown: 1h                # a workload is spared this long after it recovers; chaoskube has 0s
    select:
      namespaces: [shop, search]        # --namespaces=shop,search
      labels: "app=web,tier!=cache"     # --labels
      kinds: [Deployment]       # --kinds=ReplicaSet
      names: "^web($|-(?!canary))"      # both flags for pod names; the pods of `web` are web-...
      minAge: 6h                # --minimum-age=6h
      minReplicas: 1            # includes workloads with one pod, as in chaoskube
    pdb: respect                # bypass ignores PodDisruptionBudgets, as chaoskube does
