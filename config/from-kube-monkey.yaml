# Replaces a kube-monkey installation. Workloads keep their labels. See docs/migrating.md.
#
#   kube-monkey (config.toml)                  here
#   dry_run = true                             dryRun
#   time_zone = "America/New_York"             timezone
#   run_days, start_hour = 10, end_hour = 16   windows.allow
#   run_hour = 8                               not needed: attempts are scheduled continuously
#   graceperiod_sec = 5                        policies[].gracePeriodSeconds
#   whitelisted_namespaces = ["shop"]          policies[].select.namespaces
#   blacklisted_namespaces = ["search"]        policies[].select.namespaces: ["!search"]
#
#   kube-monkey (labels of a workload)
#   kube-monkey/enabled: enabled               optIn, below
#   kube-monkey/mtbf: "30"                     keeps working, down to schedule.meanTimeBetweenKills
#   kube-monkey/kill-mode: fixed, "1"          count: 1 (for several pods, see policies[].take)
#   kube-monkey/identifier                     not needed: chaosd follows owner references

dryRun: true                    # kube-monkey's default too; false once `chaosd explain` looks right
timezone: America/New_York      # the time zone of all times below

optIn:                          # reuse kube-monkey's opt-in label; on pods it doesn't count
  label: kube-monkey/enabled
  value: enabled

windows:
  allow:                        # kube-monkey kills from Monday to Friday, from 10:00 to 16:00
    - weekly: {days: Mon-Fri, from: "10:00", to: "16:00"}

limits:                         # kube-monkey has none; these limit the damage on a bad day
  perHour: 6                    # within any 60 minutes
  perDay: 20                    # within any 24 hours
  concurrent: 1                 # one workload recovers before the next kill

policies:
  - name: monkey                # appears in metrics, logs and action ids
    target: pod                 # what to kill
    action: evict               # how
    # gracePeriodSeconds: 5     # graceperiod_sec; workers, and workloads that keep data, then need consent
    schedule:
      # kube-monkey counts working days: mtbf "5" is one week. chaosd counts calendar time, so use
      # 7/5 of the smallest mtbf. Each workload's own mtbf can only make kills less frequent.
      meanTimeBetweenKills: 7d
      minGap: 1d                # never twice within a day, as with an mtbf of a day or more
    select:
      namespaces: [shop, search]    # whitelisted_namespaces
      kinds: [Deployment, StatefulSet, DaemonSet]   # the kinds that kube-monkey knows
      minReplicas: 2            # 1 includes workloads with one pod, as kube-monkey does
    pdb: respect                # bypass ignores PodDisruptionBudgets, as kube-monkey does
