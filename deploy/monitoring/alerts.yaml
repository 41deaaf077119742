# Prometheus alerting rules for chaosd. The chart turns this file into a PrometheusRule
# (prometheusRule.enabled). See docs/monitoring.md, and docs/runbooks for what to do.
#
# The rules group by cluster, namespace and job, which Prometheus adds when it scrapes. They also work
# if one of those labels is missing. `namespace` is chaosd's own, except in ChaosdDataLost and
# ChaosdKillFailed.
# Without honor_labels, as on OpenShift, a workload's namespace arrives as `exported_namespace`.
#
# If two alerts have the same cause, the first suppresses the second (`unless ... ALERTS`), so it must
# come earlier in this file.
groups:
  - name: chaosd
    rules:
      # Since when each policy that is meant to kill now has been silent, and why. chaosd decides that
      # from its ledger. While it restarts, the rule repeats its own last result, for 10 minutes at most.
      # A missing permission may keep chaosd from writing the ledger. So the second part is for a leader
      # that can't run at all, which needs no missed kill, only 15 minutes.
      - record: policy:chaosd_silent_since_timestamp_seconds:active
        expr: |
          (
            (
              min by (cluster, namespace, job, policy, reason, victim_reason, fix)
                (chaosd_silent_since_timestamp_seconds)
              or on (cluster, namespace, job, policy)
              0 * max by (cluster, namespace, job, policy) (chaosd_dry_run)
                * on (cluster, namespace, job) group_left (reason)
                topk by (cluster, namespace, job) (
                  1,
                  chaosd_can_kill{reason=~"configurationChanged|forbidden|unreadable|historyUnwritable"}
                  and chaosd_can_kill offset 5m and chaosd_can_kill offset 10m and chaosd_can_kill offset 15m
                  and ignoring (reason) chaosd_leader == 1
                )
            )
            unless on (cluster, namespace, job, policy)
              (chaosd_window_open == 0 or chaosd_paused == 1 or chaosd_dry_run == 1)
            unless on (cluster, namespace, job) chaosd_halted == 1
          )
          or on (cluster, namespace, job, policy)
          (
            policy:chaosd_silent_since_timestamp_seconds:active
            unless on (cluster, namespace, job) chaosd_ledger_usable == 1
            and on (cluster, namespace, job) max_over_time(chaosd_ledger_usable[10m]) == 1
          )

      # When each freeze that chaosd hasn't seen end should be over. While no chaosd can read the
      # ledger, the rule repeats its own last result, for a day at most.
      - record: victim_pod:chaosd_frozen_until_timestamp_seconds:last
        expr: |
          max by (cluster, namespace, job, victim_namespace, victim_pod) (
            chaosd_frozen_until_timestamp_seconds
            or (
              victim_pod:chaosd_frozen_until_timestamp_seconds:last > time() - 86400
              unless on (cluster, namespace, job) chaosd_ledger_usable == 1
            )
          )

      - alert: ChaosdAbsent
        expr: absent(chaosd_build_info)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: chaosd is not running
          description: Prometheus has not scraped chaosd for 10 minutes. Nothing is killed, but earlier
            kills are not watched either.
          runbook_url: docs/runbooks/ChaosdAbsent.md

      - alert: ChaosdLedgerUnusable
        expr: min by (cluster, namespace, job) (chaosd_ledger_usable) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'chaosd can''t use its ledger'
          description: The ledger has been unusable for 5 minutes. Nothing is
            killed, and earlier kills are not watched.
          runbook_url: docs/runbooks/ChaosdLedgerUnusable.md

      - alert: ChaosdNoLeader
        expr: |
          sum by (cluster, namespace, job) (chaosd_leader) == 0
          unless on (cluster, namespace, job) ALERTS{alertname="ChaosdLedgerUnusable"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: chaosd has no leader
          description: chaosd is running, but has had no leader for 5 minutes. Nothing is killed, and
            earlier kills are not watched.
          runbook_url: docs/runbooks/ChaosdNoLeader.md

      - alert: ChaosdConfigurationInvalid
        expr: min by (cluster, namespace, job) (chaosd_configuration_valid) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The chaosd configuration is invalid
          description: The configuration has had errors for 5 minutes. Nothing new is killed until
            they are corrected. `chaosd check FILE` lists them.
          runbook_url: docs/runbooks/ChaosdConfigurationInvalid.md

      - alert: ChaosdNotRecovered
        expr: max by (cluster, namespace, job) (chaosd_unrecovered) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} workload(s) did not recover from a chaosd kill'
          description: '{{ $value }} workload(s) lost a pod to chaosd and did not recover by the
            deadline. `chaosd status` names them.'
          runbook_url: docs/runbooks/ChaosdNotRecovered.md

      # Here, `namespace` is the workload's, so that the alert can be routed to its owner.
      - alert: ChaosdDataLost
        expr: |
          max by (cluster, namespace, exported_namespace, job, workload_type, workload, owner) (
            label_replace(chaosd_data_lost_writes, "namespace", "$1", "exported_namespace", "(.+)")
          ) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.workload }} lost data in a chaosd kill'
          description: 'It lost {{ $value }} acknowledged write(s) of its witness, so it may have lost
            writes of its users too. chaosd spares it until it is forgiven. `chaosd status` has the
            commands.'
          runbook_url: docs/runbooks/ChaosdDataLost.md

      # One alert for each kill and each workload that failed it, with the workload's `namespace`. It
      # ends after an hour. Until then, `last_over_time` keeps it firing through a change of leader.
      # Lost data has the alert above.
      - alert: ChaosdKillFailed
        expr: |
          time() - max by (
            cluster, namespace, exported_namespace, job, workload_type, workload, owner, policy, kill_id, result
          ) (
            label_replace(
              last_over_time(chaosd_failed_kill_timestamp_seconds{result!="lostData"}[1h]),
              "namespace", "$1", "exported_namespace", "(.+)"
            )
          ) < 3600
        labels:
          severity: warning
        annotations:
          summary: '{{ if $labels.owner }}{{ $labels.namespace }}/{{ end }}{{ $labels.workload_type }}/{{
            $labels.workload }} failed a chaosd kill'
          description: 'It did not {{ if eq $labels.result "notRecovered" }}recover in time from{{ else
            }}survive{{ end }} a test by policy {{ $labels.policy }}. The same can happen in a real
            failure. `chaosd report WORKLOAD` says what to fix, and the status page has the timeline at
            /kills/{{ $labels.kill_id }}.'
          runbook_url: docs/runbooks/ChaosdKillFailed.md

      - alert: ChaosdPodMayBeFrozen
        expr: time() - victim_pod:chaosd_frozen_until_timestamp_seconds:last > 60
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Pod {{ $labels.victim_namespace }}/{{ $labels.victim_pod }} may still be frozen'
          description: 'Its freeze should have ended {{ $value | humanizeDuration }} ago, but chaosd
            has not seen the thaw. A frozen pod can be Ready and answer nothing. `chaosd undo --all`
            thaws it, even if chaosd is not running.'
          runbook_url: docs/runbooks/ChaosdPodMayBeFrozen.md

      # A node is returned by the policy's deadline at the latest. Raise the threshold if you have a
      # deadline of more than an hour.
      - alert: ChaosdNodeHeldLong
        expr: |
          time()
            - min by (cluster, namespace, job, policy) (chaosd_node_held_since_timestamp_seconds)
            > 3600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: chaosd has not returned a node to service
          description: 'A node has been out of service for {{ $value | humanizeDuration }}. It was
            drained by {{ if $labels.policy }}policy {{ $labels.policy }}{{ else }}a chaosd whose
            ledger was lost{{ end }}. `chaosd undo` says which node, and `chaosd undo NODE` returns
            it to service.'
          runbook_url: docs/runbooks/ChaosdNodeHeldLong.md

      - alert: ChaosdHaltedLong
        expr: max by (cluster, namespace, job, source) (chaosd_halted) == 1
        for: 1d
        labels:
          severity: info
        annotations:
          summary: chaosd has been halted for a day
          description: 'The halt by {{ $labels.source }} has been active for a day. `chaosd
            status` says who halted, and why.'
          runbook_url: docs/runbooks/ChaosdHaltedLong.md

      - alert: ChaosdPausedLong
        expr: max by (cluster, namespace, job, policy) (chaosd_paused) == 1
        for: 1d
        labels:
          severity: info
        annotations:
          summary: 'Policy {{ $labels.policy }} of chaosd has been paused for a day'
          description: '`chaosd status` says who paused policy {{ $labels.policy }}, and why.'
          runbook_url: docs/runbooks/ChaosdPausedLong.md

      # A silent policy raises one of the next three alerts, by its cause. They have no `for`, because a
      # window may be open for only a few minutes.
      - alert: ChaosdBudgetAlwaysRefuses
        expr: |
          policy:chaosd_silent_since_timestamp_seconds:active{
            victim_reason=~"disruptionBudget|severalBudgets|budgetStale"
          }
        labels:
          severity: warning
        annotations:
          summary: 'Disruption budgets refuse every kill of policy {{ $labels.policy }}'
          description: 'Policy {{ $labels.policy }} has missed every kill since {{ $value |
            humanizeTimestamp }}, the last because of a PodDisruptionBudget. Such a budget also blocks
            node drains and upgrades. `chaosd status` names it.'
          runbook_url: docs/runbooks/ChaosdBudgetAlwaysRefuses.md

      - alert: ChaosdNoCandidates
        expr: |
          policy:chaosd_silent_since_timestamp_seconds:active{reason="noCandidate"}
          unless on (cluster, namespace, job, policy) ALERTS{alertname="ChaosdBudgetAlwaysRefuses"}
        labels:
          severity: warning
        annotations:
          summary: 'Policy {{ $labels.policy }} of chaosd finds nothing to kill'
          description: 'Policy {{ $labels.policy }} has missed every kill since {{ $value |
            humanizeTimestamp }}. Its last attempt found nothing that it may kill{{ with
            $labels.victim_reason }} [{{ . }}]{{ end }}. Next step: {{ $labels.fix }}'
          runbook_url: docs/runbooks/ChaosdNoCandidates.md

      - alert: ChaosdSilent
        expr: policy:chaosd_silent_since_timestamp_seconds:active{reason!="noCandidate"}
        labels:
          severity: warning
        annotations:
          summary: 'Policy {{ $labels.policy }} of chaosd kills nothing'
          description: 'Policy {{ $labels.policy }} {{ if $value }}has missed every kill since {{ $value |
            humanizeTimestamp }}{{ else }}has been unable to run for 15 minutes{{ end }} [{{
            $labels.reason }}]. Next step: {{ or $labels.fix "run `chaosd status` to see why" }}'
          runbook_url: docs/runbooks/ChaosdSilent.md

      - alert: ChaosdApiErrors
        expr: |
          sum by (cluster, namespace, job)
            (rate(chaosd_api_requests_total{code=~"5..|401|403|notSent|unanswered"}[10m]))
          / sum by (cluster, namespace, job) (rate(chaosd_api_requests_total[10m]))
          > 0.05
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Requests from chaosd to the API server are failing
          description: '{{ $value | humanizePercentage }} of the requests fail. chaosd kills nothing
            that it can''t read.'
          runbook_url: docs/runbooks/ChaosdApiErrors.md

      - alert: ChaosdLedgerNearLimit
        expr: max by (cluster, namespace, job) (chaosd_ledger_bytes) / 921600 > 0.8
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The chaosd ledger is nearly full
          description: 'The ledger has reached {{ $value | humanizePercentage }} of its limit. When
            it is full, nothing new is killed.'
          runbook_url: docs/runbooks/ChaosdLedgerNearLimit.md

      # Uses the process that sees the most members. If no member answers, the margin is unknown, which is
      # just as bad. That case needs a working API server, or chaosd may not know the members' addresses.
      - alert: ChaosdEtcdQuorumLost
        expr: |
          max by (cluster, namespace, job, etcd) (chaosd_etcd_quorum_margin) < 0
          or
          (
            time() - (max by (cluster, namespace, job, etcd) (chaosd_etcd_seen_timestamp_seconds) > 0) > 60
            and on (cluster, namespace, job)
              max by (cluster, namespace, job) (chaosd_ledger_usable) == 1
          )
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: 'etcd cluster {{ $labels.etcd }} has lost its quorum'
          description: 'Too few members of etcd cluster {{ $labels.etcd }} answer, so it accepts no
            writes. If it is the etcd of Kubernetes, the API server fails too.'
          runbook_url: docs/runbooks/ChaosdEtcdQuorumLost.md

      # A member that is restarted or killed is back within minutes.
      - alert: ChaosdEtcdUnhealthy
        expr: |
          max by (cluster, namespace, job, etcd) (chaosd_etcd_members{state="unhealthy"}) > 0
          unless on (cluster, namespace, job, etcd) ALERTS{alertname="ChaosdEtcdQuorumLost"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'A member of etcd cluster {{ $labels.etcd }} is unhealthy'
          description: '{{ $value }} voter(s) of etcd cluster {{ $labels.etcd }} have not answered
            for 15 minutes. chaosd kills none of its members meanwhile.'
          runbook_url: docs/runbooks/ChaosdEtcdUnhealthy.md

      # Always fires for a cluster with fewer than three voters.
      - alert: ChaosdEtcdNoMargin
        expr: |
          min by (cluster, namespace, job, etcd) (chaosd_etcd_quorum_margin) < 1
          unless on (cluster, namespace, job, etcd)
            ALERTS{alertname=~"ChaosdEtcdQuorumLost|ChaosdEtcdUnhealthy"}
        for: 1h
        labels:
          severity: info
        annotations:
          summary: 'etcd cluster {{ $labels.etcd }} can''t lose a member'
          description: 'For an hour, etcd cluster {{ $labels.etcd }} has been one failure away from
            losing its quorum. The next failure may stop it. chaosd kills none of its members.'
          runbook_url: docs/runbooks/ChaosdEtcdNoMargin.md

      # chaosd checks each cluster every 15 seconds.
      - alert: ChaosdEtcdUnseen
        expr: |
          time() - max by (cluster, namespace, job, etcd) (chaosd_etcd_seen_timestamp_seconds) > 600
          unless on (cluster, namespace, job, etcd) ALERTS{alertname="ChaosdEtcdQuorumLost"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'No member of etcd cluster {{ $labels.etcd }} answers chaosd'
          description: 'No member of etcd cluster {{ $labels.etcd }} has answered chaosd for 10
            minutes. chaosd kills none of them, and nothing that could take one down.'
          runbook_url: docs/runbooks/ChaosdEtcdUnseen.md

      # An unknown age has no series, and counts as too old.
      - alert: ChaosdEtcdBackupOld
        expr: |
          (
            max by (cluster, namespace, job, etcd) (chaosd_etcd_backup_age_seconds)
              > max by (cluster, namespace, job, etcd) (chaosd_etcd_backup_max_age_seconds)
          )
          or
          (
            max by (cluster, namespace, job, etcd) (chaosd_etcd_backup_max_age_seconds)
              unless max by (cluster, namespace, job, etcd) (chaosd_etcd_backup_age_seconds)
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The newest backup of etcd cluster {{ $labels.etcd }} is too old'
          description: 'The newest backup of etcd cluster {{ $labels.etcd }} is older than
            backup.maxAge, or its age is unknown. chaosd kills none of its members meanwhile.'
          runbook_url: docs/runbooks/ChaosdEtcdBackupOld.md

      # A check that failed is repeated every five minutes.
      - alert: ChaosdEtcdSnapshotFailing
        expr: max by (cluster, namespace, job, etcd) (chaosd_etcd_snapshot_failing) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'Snapshots of etcd cluster {{ $labels.etcd }} fail'
          description: 'For 15 minutes, chaosd could not read a valid snapshot of etcd cluster
            {{ $labels.etcd }}. Its backups may fail too. chaosd kills none of its members
            meanwhile.'
          runbook_url: docs/runbooks/ChaosdEtcdSnapshotFailing.md

      # Also 0 if the drill never ran, didn't report, or ran too long ago.
      - alert: ChaosdRestoreDrillFailing
        expr: max by (cluster, namespace, job) (chaosd_restore_drill_passing) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The etcd restore drill has not passed'
          description: 'The newest etcd backup failed the restore drill, or there is no recent
            result. You may be unable to restore this cluster. `chaosd status` says why.'
          runbook_url: docs/runbooks/ChaosdRestoreDrillFailing.md
