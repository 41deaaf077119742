"""The Prometheus metrics of one process.

To add a gauge, add a ``Declared`` entry that reads it from the status. All steps are in
docs/maintainers/recipes.md.

Here, only the gauges of kills under way have the name of a workload or pod in a label, so
that the number of series does not grow with the cluster. The gauges that list kills and workloads
are capped, in the modules ``*_series``. Names end in a base unit, as
https://prometheus.io/docs/practices/naming/ recommends.
"""

import re
from collections import Counter as Tally
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any, override

from prometheus_client import (
    CollectorRegistry,
    Counter,
    GCCollector,
    Histogram,
    Info,
    PlatformCollector,
    ProcessCollector,
    disable_created_metrics,
)
from prometheus_client.metrics_core import Metric

from chaosd.actions import facts_of
from chaosd.config.model import Action, Policy, TargetKind
from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.checks.table import check_types, checks_of_intent
from chaosd.evidence.result import CODES, CONCLUDED_OUTCOMES, FAILURES
from chaosd.evidence.wording.conclusion import has_conclusion
from chaosd.history.kinds import intended_kind, kind_of_failure
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.context import Context
from chaosd.ledger.api_reads import ApiReads
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import EtcdCost, Intent, Ledger, Result, Verdict
from chaosd.ledger.shown import Shown
from chaosd.outputs.metrics import evidence_series, failure_series, kill_series, rows
from chaosd.outputs.metrics.declared import Declared, Values, by_labels, gauge_family
from chaosd.outputs.metrics.evidence_series import EvidenceSeries
from chaosd.outputs.metrics.expected_kills import ExpectedKills
from chaosd.outputs.metrics.exposition import EncodedRows, encode, with_cluster
from chaosd.outputs.metrics.new_results import NewResults
from chaosd.outputs.metrics.owner_index import OwnerIndex
from chaosd.outputs.status import PolicyNow, State, Status
from chaosd.reasons import Code, Reasons
from chaosd.victims.etcd.backups import BackupState, BackupStates, GoodSnapshot
from chaosd.victims.etcd.drill.status import DrillStatus
from chaosd.victims.etcd.health import ClusterHealth
from chaosd.victims.kinds import kind_of

__all__ = ["DECLARED", "HALT_SOURCES", "Declared", "Metrics"]

HALT_SOURCES = ("command", "annotation", "configuration")
UNKNOWN = "unknown"
_COMMON_SKIPS = (
    Code.NO_CANDIDATE,
    Code.DISRUPTION_BUDGET,
    Code.SEVERAL_BUDGETS,
    Code.BUDGET_STALE,
)
"""The series of these skips start at zero, so that the first skip is an increase."""
_FINAL_RESULTS = tuple(result for result, codes in CODES.items() if codes.event)
_MAX_FAILURE_LABELS = 50
_ALARMS = ("NOSPACE", "CORRUPT")
_COST_BUCKETS = (0.1, 0.25, 0.5, 0.75, 1, 1.5, 2, 3, 5, 10, 15, 30, 60, 120, 300)
_COUNTED_BY_ETCD = (
    "chaosd_etcd_leader_changes_total",
    "chaosd_etcd_leaderless_seconds",
    "chaosd_etcd_read_gap_seconds",
)
_LITERAL_NAMESPACE = re.compile(r"[a-z0-9-]+")


def _per_policy(
    value: Callable[[PolicyNow], float | datetime | None],
) -> Callable[[Status], Values]:
    """Make a reader with one series for each policy that has a value."""

    def read(status: Status) -> Values:
        values = {policy.name: value(policy) for policy in status.policies}
        return {name: _number(raw) for name, raw in values.items() if raw is not None}

    return read


def _per_cluster(value: Callable[[ClusterHealth], Values]) -> Callable[[Status], Values]:
    """Make a reader with series for each declared etcd cluster."""

    return lambda status: _by_cluster(value, {health.cluster: health for health in status.etcd})


def _by_cluster(
    read: Callable[[Any], Values], clusters: Mapping[str, object]
) -> Mapping[tuple[str, ...], float]:
    """Call ``read`` for each etcd cluster, and add the cluster's name as the first label."""
    return {
        (name, *labels): value
        for name, cluster in clusters.items()
        for labels, value in by_labels(read(cluster)).items()
    }


def _number(value: float | datetime) -> float:
    return value.timestamp() if isinstance(value, datetime) else value


def _limits_left(status: Status) -> Values:
    return {
        ("policy" if use.policy else "all", use.policy, use.limit): use.left
        for use in status.limits
        if not use.dry_run
    }


def _candidates(status: Status) -> Values:
    return {
        (policy.name, code): count
        for policy in status.policies
        if policy.surveyed_at
        for code, count in {"eligible": 0, **policy.candidates}.items()
    }


def _silent_since(status: Status) -> Values:
    return {
        (policy.name, misses.reason, misses.victim_reason, misses.fix): misses.first.timestamp()
        for policy in status.policies
        if (misses := policy.silent)
    }


def _nodes_held(status: Status) -> Values:
    zeros = {policy.name: 0 for policy in status.policies if kind_of(policy.target).returns}
    return zeros | Tally(held.policy for held in status.nodes_held)


def _held_since(status: Status) -> Values:
    # Reversed, so that the node that has been held longest wins.
    return {held.policy: held.since.timestamp() for held in reversed(status.nodes_held)}


def _halt_sources(status: Status) -> Values:
    return dict.fromkeys(HALT_SOURCES, 0) | {halt.source: 1 for halt in status.halts}


def _pods_left(status: Status) -> Values:
    left = {policy.name: 0 for policy in status.policies if kind_of(policy.target).returns}
    for held in status.nodes_held:
        if held.policy:
            left[held.policy] = left.get(held.policy, 0) + (held.left or 0)
    return left


def _recovering(status: Status) -> Values:
    """Read the workloads that are recovering, with the labels that kube-prometheus uses."""
    keys = [
        WorkloadKey.parse(kill.workload)
        for kill in status.open_intents
        if kill.state is State.RECOVERING and not kill.dry_run
    ]
    return {(key.namespace, key.kind.lower(), key.name): 1 for key in keys if key.namespace}


def _members(health: ClusterHealth) -> Values:
    if not health.known:
        return None
    voters = health.voters
    healthy = health.healthy
    learners = len(health.members) - voters
    return {"healthy": healthy, "unhealthy": voters - healthy, "learner": learners}


def _sizes(health: ClusterHealth) -> Values:
    return {member.key: member.size for member in health.members if member.size}


def _alarms(health: ClusterHealth) -> Values:
    if not health.known:
        return None
    raised = Tally(
        kind
        for member in health.members
        for kind in {alarm if alarm in _ALARMS else "other" for alarm in member.alarms}
    )
    return dict.fromkeys(_ALARMS, 0) | raised


OF_PROCESS = (
    Declared(
        "chaosd_leader",
        "1 in the leader, which is the only process that kills; 0 in the others.",
        lambda status: status.leading,
    ),
    Declared(
        "chaosd_can_kill{reason}",
        "1 while a policy could kill something now, with the reason `none`. Otherwise 0, with the"
        " first reason why not, `dryRun`, `noPolicy` or `unknown`. Read it from the leader.",
        lambda status: {status.why_not: status.can_kill or False},
    ),
    Declared(
        "chaosd_configuration_valid",
        "1 while the configuration file is valid.",
        lambda status: not status.problems,
    ),
    Declared(
        "chaosd_ledger_usable",
        "1 while the ledger can be read and trusted.",
        lambda status: not status.ledger_problem,
    ),
)
OF_LEDGER = (
    Declared(
        "chaosd_ledger_bytes",
        "Size of the ledger's text; nothing is reserved above 921600 (900 KiB).",
        lambda status: status.ledger_bytes,
    ),
    Declared(
        "chaosd_open_intents",
        "Unfinished actions: under way, recovering or unrecovered.",
        lambda status: len(status.open_intents),
    ),
    Declared(
        "chaosd_unrecovered",
        "Workloads that didn't recover in time and still haven't.",
        lambda status: len(status.stuck),
    ),
    Declared(
        "chaosd_recovering{namespace,workload_type,workload}",
        "For your own queries and rules: 1 from a kill until the workload has recovered, or until"
        " the deadline.",
        _recovering,
    ),
    Declared(
        "chaosd_halted{source}",
        "1 for each source of an active [halt](operations.md#stop-it).",
        _halt_sources,
    ),
    Declared(
        "chaosd_window_open{policy}",
        "1 while the policy's windows are open.",
        _per_policy(lambda policy: policy.window.open),
    ),
    Declared(
        "chaosd_paused{policy}",
        "1 while the policy is paused.",
        _per_policy(lambda policy: policy.paused),
    ),
    Declared(
        "chaosd_dry_run{policy}",
        "1 for a policy that touches nothing.",
        _per_policy(lambda policy: policy.dry_run),
    ),
    Declared(
        "chaosd_last_kill_timestamp_seconds{policy}",
        "The time of the policy's newest real kill.",
        _per_policy(lambda policy: policy.last_kill),
    ),
    Declared(
        "chaosd_silent_since_timestamp_seconds{policy,reason,victim_reason,fix}",
        "While a policy is [silent](monitoring.md#when-a-policy-kills-nothing): when it first"
        " missed a kill, and why it missed the last.",
        _silent_since,
    ),
    Declared(
        "chaosd_limit_remaining{scope,policy,limit}",
        "How many more real kills a limit allows now.",
        _limits_left,
    ),
    Declared(
        "chaosd_candidates{policy,reason}",
        "Possible victims in the policy's newest survey: `eligible`, or by the reason against them."
        " One with two reasons counts under both. `eligible` is an upper bound, less those that the"
        " last attempts refused.",
        _candidates,
    ),
    Declared(
        "chaosd_next_slot_timestamp_seconds{policy}",
        "The time of the policy's next attempt.",
        _per_policy(lambda policy: policy.next_slot),
    ),
    Declared(
        "chaosd_expected_kill_interval_seconds{policy}",
        "Seconds of open windows to expect between two kills of the policy, if every attempt finds"
        " a victim; from the leader.",
        _per_policy(lambda policy: policy.kill_interval),
    ),
    Declared(
        "chaosd_nodes_held{policy}",
        "Nodes that the policy has out of service. Without a policy: nodes with a chaosd taint"
        " that the ledger does not know.",
        _nodes_held,
    ),
    Declared(
        "chaosd_node_held_since_timestamp_seconds{policy}",
        "Since when the policy has had a node out of service.",
        _held_since,
    ),
    Declared(
        "chaosd_drain_pods_left{policy}",
        "Pods that the policy's drains still have to evict.",
        _pods_left,
    ),
    Declared(
        "chaosd_risks{rule}",
        "For your own queries: the findings of the newest nightly risk scan, from the leader.",
        lambda status: status.risks,
    ),
    Declared(
        "chaosd_etcd_members{etcd,state}",
        "Members of a declared etcd cluster. A voter is healthy if it answers a linearizable read.",
        _per_cluster(_members),
    ),
    Declared(
        "chaosd_etcd_quorum_margin{etcd}",
        "How many healthy voters the cluster could lose and keep its quorum. A kill needs 1.",
        _per_cluster(lambda health: health.margin if health.known else None),
    ),
    Declared(
        "chaosd_etcd_seen_timestamp_seconds{etcd}",
        "When members of the cluster last answered (asked every 15 s), or 0.",
        _per_cluster(lambda health: _number(health.answered_at or 0)),
    ),
    Declared(
        "chaosd_etcd_database_bytes{etcd,member}",
        "Size of a member's database file. At its quota (2 GiB by default), writes fail.",
        _per_cluster(_sizes),
    ),
    Declared(
        "chaosd_etcd_alarms{etcd,alarm}",
        "Members that raise an alarm. While one does, no member is taken down.",
        _per_cluster(_alarms),
    ),
)
"""These appear once the ledger has been read."""


def _backup_age(state: BackupState) -> float | None:
    age = state.reading.age if state.reading else None
    return None if age is None else age.total_seconds()


def _good_snapshot(value: Callable[[GoodSnapshot], float]) -> Callable[[BackupState], Values]:
    def read(state: BackupState) -> Values:
        good = state.check.last_good if state.check else None
        return value(good) if good else None

    return read


OF_BACKUPS = (
    Declared(
        "chaosd_etcd_backup_age_seconds{etcd}",
        "Age of the newest backup, read once a minute.",
        _backup_age,
    ),
    Declared(
        "chaosd_etcd_backup_max_age_seconds{etcd}",
        "`backup.maxAge`: while the newest backup is older, no member is taken down.",
        lambda state: state.cluster.backup and state.cluster.backup.max_age.total_seconds(),
    ),
    Declared(
        "chaosd_etcd_snapshot_failing{etcd}",
        "1 if the newest snapshot check (`snapshotCheck`) failed, 0 if it passed. Only the leader"
        " has series about snapshots.",
        lambda state: state.check and state.check.error is not None,
    ),
    Declared(
        "chaosd_etcd_snapshot_success_timestamp_seconds{etcd}",
        "When a snapshot check last passed.",
        _good_snapshot(lambda good: good.at.timestamp()),
    ),
    Declared(
        "chaosd_etcd_snapshot_bytes{etcd}",
        "Size of the newest snapshot that passed.",
        _good_snapshot(lambda good: good.size),
    ),
    Declared(
        "chaosd_etcd_snapshot_seconds{etcd}",
        "How long it took to read and check the newest snapshot that passed.",
        _good_snapshot(lambda good: good.seconds),
    ),
)
"""These are read from the BackupState of each declared etcd cluster."""
OF_DRILL = (
    Declared(
        "chaosd_restore_drill_passing",
        "With `restoreDrill`: 1 while the newest drill is known to have passed recently, else 0.",
        lambda drill: drill.passed,
    ),
    Declared(
        "chaosd_restore_drill_timestamp_seconds",
        "When a restore drill last reported a result, good or bad.",
        lambda drill: drill.at and drill.at.timestamp(),
    ),
    Declared(
        "chaosd_restore_drill_data_timestamp_seconds",
        "The time of the data in the backup that was last drilled.",
        lambda drill: drill.data_at and drill.data_at.timestamp(),
    ),
)
"""These are read from the DrillStatus."""
_LAST_LOAD = Declared(
    "chaosd_configuration_last_load_success_timestamp_seconds",
    "When this process last loaded a valid configuration, or 0.",
)

_FROZEN_UNTIL = Declared(
    "chaosd_frozen_until_timestamp_seconds{victim_namespace,victim_pod}",
    "When the freeze of a pod should be over. The series lasts from the reservation until the thaw"
    " is proven.",
)
_FAULT_BUCKETS = (1, 2, 5, 10, 15, 20, 30, 45, 60, 120, 300)

COUNTED = (
    Declared(
        "chaosd_results_total{policy,namespace,result}",
        "For your own queries and alerts: real kills by [their result](results.md#the-words), once"
        " it is complete. A kill counts again if it later turns into another failure, such as"
        " lostData.",
    ),
    Declared(
        "chaosd_attempts_total{policy,target,result}",
        "For your own queries: attempts by [their end](output.md#results-and-other-fields), or"
        " skipped (nothing was tried), begun (more steps follow) or unknown (not settled yet).",
    ),
    Declared(
        "chaosd_skips_total{policy,reason}",
        "Skipped attempts by reason. One with two reasons counts under both.",
    ),
    Declared(
        "chaosd_slots_missed_total{policy}",
        "Scheduled times that were dropped, because the attempt couldn't start within 30 s."
        " If chaosd was suspended, it counts at most 100 for that gap.",
    ),
    Declared(
        "chaosd_kills_total{target,policy,namespace,action,result}",
        "Kills by [whether they happened](output.md#results-and-other-fields). The action is what"
        " was done: drain, if the reboot or termination did not follow.",
    ),
    Declared(
        "chaosd_verdicts_total{policy,verdict}",
        "Killed workloads by whether they were Ready again by the deadline.",
    ),
    Declared(
        "chaosd_recovery_seconds{policy,namespace}",
        "Seconds from the reservation of a kill (at most 10 s before it) until a recovery within"
        " the deadline.",
        buckets=(1, 2, 5, 10, 15, 30, 45, 60, 90, 120, 180, 300, 600, 900, 1800),
    ),
    Declared(
        "chaosd_conclusions_total{policy,failure,outcome}",
        "For your own queries: freezes, cuts, and kills with a witness, of a leader or of several"
        " pods, unless their recovery is inconclusive. A result that a late loss revises counts"
        " again.",
    ),
    Declared(
        "chaosd_freeze_impact_seconds{policy}",
        "For your own queries: how long test requests failed during a freeze.",
        buckets=_FAULT_BUCKETS,
    ),
    Declared(
        "chaosd_cut_recovery_seconds{policy}",
        "For your own queries: seconds from the end of a cut that dropped packets until its pod"
        " recovered in time.",
        buckets=_FAULT_BUCKETS,
    ),
    Declared(
        "chaosd_failover_seconds{policy}",
        "For your own queries: seconds from the kill of a leader until there was one again.",
        buckets=_FAULT_BUCKETS,
    ),
    Declared(
        "chaosd_kubernetes_api_stall_seconds{policy}",
        "The longest [stall](etcd.md#the-kubernetes-api) of reads from an API server on another"
        " node, in a kill of etcd or of an API server.",
        buckets=_COST_BUCKETS,
    ),
    Declared(
        "chaosd_etcd_leaderless_seconds{etcd}",
        "How long the cluster had no leader during a [measured kill](logs-and-events.md#etcd).",
        buckets=_COST_BUCKETS,
    ),
    Declared(
        "chaosd_etcd_read_gap_seconds{etcd}",
        "How long reads failed during a measured kill, at the longest.",
        buckets=_COST_BUCKETS,
    ),
    Declared(
        "chaosd_etcd_leader_changes_total{etcd}",
        "How often chaosd saw the leader change, whatever the cause. It checks every 15 s, so it"
        " can miss changes.",
    ),
    Declared(
        "chaosd_failures_total{what}",
        "Internal failures of chaosd, by what it was doing. The log has the details.",
    ),
    Declared(
        "chaosd_api_requests_total{verb,resource,code}",
        "Requests to the API server. Each attempt of a repeated one counts.",
    ),
    Declared(
        "chaosd_api_request_duration_seconds{verb,resource}",
        "How long requests to the API server took, answered or not.",
        buckets=(0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30),
    ),
)
_BUILD = Declared("chaosd_build_info{version}", "Always 1; the label has the version of chaosd.")
DECLARED = (
    *COUNTED,
    *OF_PROCESS,
    _LAST_LOAD,
    *OF_LEDGER,
    _FROZEN_UNTIL,
    *OF_BACKUPS,
    *OF_DRILL,
    *kill_series.DECLARED,
    *failure_series.DECLARED,
    *evidence_series.DECLARED,
    *rows.DECLARED,
    _BUILD,
)
"""All ``chaosd_*`` metrics."""

# The `_created` series would double the number of series.
disable_created_metrics()  # type: ignore[no-untyped-call]


class Metrics(CollectorRegistry):
    """All ``chaosd_*`` metrics, and those of the process and of Python. Thread-safe."""

    def __init__(self, version: str) -> None:
        super().__init__()
        self._status: Status | None = None
        self._instruments: dict[str, Any] = {
            declared.name: self._register_instrument(declared) for declared in COUNTED
        }
        Info("chaosd_build", _BUILD.meaning, registry=self).info({"version": version})
        for collector in (ProcessCollector, PlatformCollector, GCCollector):
            collector(registry=self)
        self._failure_labels: set[str] = set()
        self._initialized: set[object] = set()
        self._expected = ExpectedKills()
        self._opted_in: frozenset[str] = frozenset()  # namespaces, as last read
        self._expected_from: tuple[object, ...] = ()
        self._backups: BackupStates = {}
        self._drill: DrillStatus | None = None
        self._frozen_until: Mapping[tuple[str, ...], float] = {}
        self._etcd_leaders: dict[str, str | None] = {}  # of each declared cluster, as last seen
        self._loaded_fingerprint: str | None = None
        self._loaded_at = 0.0
        self._leaders_ledger: tuple[Ledger, datetime] | None = None  # with when it was read
        self._new_results: NewResults | None = None
        self._evidence: EvidenceSeries | None = None
        self._failures: rows.Series | None = None
        self._encoded = EncodedRows()
        self._accept: str | None = None  # of the last scrape
        self.was_scraped = False
        """Until then, nobody needs the figures that take work to read."""

    def _register_instrument(self, declared: Declared) -> Counter | Histogram:
        if not declared.buckets:
            return Counter(declared.name, declared.meaning, declared.labels, registry=self)
        return Histogram(
            declared.name,
            declared.meaning,
            declared.labels,
            registry=self,
            unit="seconds",
            buckets=declared.buckets,
        )

    def observed(self, context: Context) -> None:
        """Update the gauges whose values are not in the status."""
        self._backups = context.etcd.backups
        self._drill = context.etcd.drill
        if context.store.last:  # an unreadable ledger thaws nothing, so the last read counts
            self.record_freezes(context.store.last.ledger.intents.values())
        if not context.leading:
            self._leaders_ledger = None
        elif current := context.current:
            self._leaders_ledger = (current.ledger, context.clock.now())
            self._count_results(*self._leaders_ledger)
        loaded = context.loaded
        policies = loaded.configuration.policies if loaded.configuration else ()
        self._initialize_expected(policies, context.preflight.candidate_namespaces)
        for policy in policies:
            may_hit_api = policy.target in (TargetKind.ETCD, TargetKind.CONTROL_PLANE)
            shown = Shown(kubernetes_api=ApiReads() if may_hit_api else None)
            if not policy.dry_run and has_conclusion(kind := intended_kind(policy), shown):
                self._initialize_conclusions(policy.name, kind, shown)
        is_valid = loaded.configuration is not None and not loaded.problems
        if is_valid and loaded.fingerprint != self._loaded_fingerprint:
            self._loaded_at = context.clock.now().timestamp()
        self._loaded_fingerprint = loaded.fingerprint if is_valid else None

    def expect_kills_in(self, namespaces: Iterable[str]) -> None:
        """Note the namespaces with workloads that have opted in."""
        self._opted_in = frozenset(namespaces)

    def _initialize_expected(self, policies: Sequence[Policy], at_start: frozenset[str]) -> None:
        """Start the series of namespaces at zero that no policy names, before their first kill."""
        opted_in = self._opted_in
        if self._expected_from == (policies, at_start, opted_in):
            return
        self._expected_from = (policies, at_start, opted_in)
        for policy in policies:
            for namespace, is_timed in self._expected.admit(policy, at_start | opted_in).items():
                self._initialize_kills(policy, namespace, is_timed=is_timed)

    def _count_results(self, ledger: Ledger, now: datetime) -> None:
        if ledger.leader is None:
            return
        if self._new_results is None or self._new_results.since != ledger.leader.since:
            self._new_results = NewResults(ledger, ledger.leader.since)
        if self.was_scraped:  # `increase` misses a result unless Prometheus saw the zero before it
            for intent, result in self._new_results.take(ledger, now):
                self._count("chaosd_results_total", intent.policy, intent.victim.namespace, result)

    def record_failures(self, failures: rows.Series | None) -> None:
        """Serve these failed kills from now on, or none."""
        self._failures = failures

    def record_evidence(self, evidence: EvidenceSeries | None) -> None:
        """Serve these figures about workloads from now on, or none."""
        if evidence and self._accept is not None:  # now, so that no scrape has to wait for it
            self._encoded.encode(evidence.series, self._cluster, self._accept)
        self._evidence = evidence

    def record_freezes(self, intents: Iterable[Intent]) -> None:
        """Note which pods of these open intents may be frozen."""
        self._frozen_until = {
            (intent.victim.namespace, intent.victim.name): intent.freeze.until.timestamp()
            for intent in intents
            if intent.freeze and intent.owes_thaw
        }

    def _initialize_conclusions(self, policy: str, kind: FailureKind, shown: Shown) -> None:
        for outcome in CONCLUDED_OUTCOMES:
            self._instruments["chaosd_conclusions_total"].labels(policy, kind, outcome)
        for check in check_types(kind, shown):
            if check.histogram:
                self._instruments[check.histogram].labels(policy)

    def record_status(self, status: Status) -> None:
        """Read the gauges from this status from now on."""
        self._status = status
        in_ledger = {
            (kill.policy, kill.namespace) for kill in (*status.open_intents, *status.outcomes)
        }
        for policy in status.policies:
            namespaces = {namespace for name, namespace in in_ledger if name == policy.name}
            self._initialize_series(policy, frozenset({*namespaces, *_literal_namespaces(policy)}))
        self._track_etcd_clusters(status)

    def _track_etcd_clusters(self, status: Status) -> None:
        """Add series for new clusters, drop those of removed ones, and count leader changes."""
        before = self._etcd_leaders
        self._etcd_leaders = {}
        for health in status.etcd:
            for metric in _COUNTED_BY_ETCD:
                self._instruments[metric].labels(health.cluster)
            last = before.get(health.cluster)
            leader = health.leading.id if health.leading else last
            self._etcd_leaders[health.cluster] = leader
            if status.leading and last not in (None, leader):
                self._count("chaosd_etcd_leader_changes_total", health.cluster)
        for removed in before.keys() - self._etcd_leaders.keys():
            for metric in _COUNTED_BY_ETCD:
                self._instruments[metric].remove(removed)

    def _initialize_series(self, policy: PolicyNow, namespaces: frozenset[str]) -> None:
        """Start a policy's series at zero, so that its first event shows as an increase."""
        key = (policy.name, policy.target, policy.action, policy.dry_run, namespaces)
        if key in self._initialized:
            return
        self._initialized.add(key)
        self._instruments["chaosd_slots_missed_total"].labels(policy.name)
        for code in _COMMON_SKIPS:
            self._instruments["chaosd_skips_total"].labels(policy.name, code)
        for verdict in Verdict:
            self._instruments["chaosd_verdicts_total"].labels(policy.name, verdict.word)
        for result in (*_possible_results(policy), "skipped"):
            self._instruments["chaosd_attempts_total"].labels(policy.name, policy.target, result)
        for namespace in namespaces:
            self._initialize_kills(policy, namespace, is_timed=True)

    def _initialize_kills(
        self, policy: Policy | PolicyNow, namespace: str, *, is_timed: bool
    ) -> None:
        kills = self._instruments["chaosd_kills_total"]
        for result in _possible_results(policy):
            kills.labels(policy.target, policy.name, namespace, policy.action, result)
            if result is Result.KILLED and facts_of(policy.action).stops_machine:
                kills.labels(policy.target, policy.name, namespace, Action.DRAIN, result)
        if policy.dry_run:
            return
        for kill_result in _FINAL_RESULTS if is_timed else FAILURES:
            self._instruments["chaosd_results_total"].labels(policy.name, namespace, kill_result)
        if is_timed:
            self._instruments["chaosd_recovery_seconds"].labels(policy.name, namespace)

    def _count(self, name: str, *labels: str) -> None:
        self._instruments[name].labels(*labels).inc()

    def _observe(self, name: str, seconds: float, *labels: str) -> None:
        self._instruments[name].labels(*labels).observe(seconds)

    def attempted(self, policy: str, target: str, result: str, reasons: Reasons) -> None:
        """Count an attempt, and why it was skipped if it was."""
        self._count("chaosd_attempts_total", policy, target or UNKNOWN, result)
        for code in {reason.code for reason in reasons}:
            self._count("chaosd_skips_total", policy, code)

    def missed(self, policy: str) -> None:
        """Count a scheduled time that was dropped."""
        self._count("chaosd_slots_missed_total", policy)

    def settled(self, intent: Intent) -> None:
        """Count a kill by its result."""
        self._count(
            "chaosd_kills_total",
            intent.target,
            intent.policy,
            intent.victim.namespace,
            intent.performed,
            intent.result or UNKNOWN,
        )

    def judged(self, intent: Intent) -> None:
        """Count a verdict, and how long the recovery took."""
        verdict = intent.verdict.word if intent.verdict else UNKNOWN
        self._count("chaosd_verdicts_total", intent.policy, verdict)
        if (seconds := intent.recovery_seconds) is not None:
            namespace = intent.victim.namespace
            self._observe("chaosd_recovery_seconds", seconds, intent.policy, namespace)
        if intent.verdict is Verdict.FORGIVEN:
            return  # its cost was counted with the earlier verdict
        for name, cost in intent.etcd.items():
            if cost.reads:
                self.observe_cost(name, cost)

    def concluded(self, intent: Intent, outcome: str, *, is_revised: bool = False) -> None:
        """Count how a workload came through a kill, and what that cost."""
        policy = intent.policy
        self._count("chaosd_conclusions_total", policy, kind_of_failure(intent), outcome)
        if is_revised:
            return  # its costs were counted with the first result
        if assess_intent(intent).interferences:
            return  # its costs may be those of somebody else's change
        for check in checks_of_intent(intent, intent.workload):
            if check.histogram and check.seconds is not None:
                self._observe(check.histogram, check.seconds, policy)

    def observe_cost(self, cluster: str, cost: EtcdCost) -> None:
        """Count what a kill cost an etcd cluster."""
        self._observe("chaosd_etcd_leaderless_seconds", cost.leaderless, cluster)
        self._observe("chaosd_etcd_read_gap_seconds", cost.read_gap, cluster)

    def failed(self, kind: str) -> None:
        """Count a failure. ``kind`` says what chaosd was doing, and contains no name or ID."""
        if kind not in self._failure_labels and len(self._failure_labels) >= _MAX_FAILURE_LABELS:
            kind = "other"
        self._failure_labels.add(kind)
        self._count("chaosd_failures_total", kind)

    def observe_request(self, verb: str, resource: str, code: str, seconds: float) -> None:
        """Count a request to the API server; ``code`` is its HTTP status or why it has none."""
        self._count("chaosd_api_requests_total", verb, resource, code)
        self._observe("chaosd_api_request_duration_seconds", max(0.0, seconds), verb, resource)

    @property
    def _cluster(self) -> str:
        return self._status.cluster if self._status else ""

    @override
    def collect(self) -> Iterator[Metric]:
        """Yield all metrics, with the name of the cluster on each sample."""
        evidence, others = self._scrape()
        listed = evidence.series.families(caps=False) if evidence else ()
        yield from with_cluster((*listed, *others), self._cluster)

    def _scrape(self) -> tuple[EvidenceSeries | None, list[Metric]]:
        """The evidence to serve, and all other metrics.

        Only the leader lists kills and workloads, so that a standby can't add an outdated row.
        """
        metrics = [*super().collect(), *self._gauges()]
        self.was_scraped = True
        seen = self._leaders_ledger
        if seen is None:
            return None, metrics
        evidence = self._evidence
        kills = kill_series.list_kills(*seen, evidence.owners if evidence else OwnerIndex())
        if evidence:
            kills.add_caps_of(evidence.series)
        if failures := self._failures:
            kills.add_caps_of(failures)
            metrics += failures.families(caps=False)
        return evidence, [*metrics, *kills.families()]

    def _gauges(self) -> Iterator[Metric]:
        """Build the gauges for each scrape, so that a removed policy leaves no series."""
        status = self._status
        if status is None:
            return
        # A ledger that was never read says nothing about halts.
        gauges = (*OF_PROCESS, *OF_LEDGER) if status.ledger_bytes else OF_PROCESS
        for gauge in gauges:
            if gauge.read:
                yield gauge_family(gauge, by_labels(gauge.read(status)))
        yield gauge_family(_LAST_LOAD, {(): self._loaded_at})
        yield gauge_family(_FROZEN_UNTIL, self._frozen_until)
        for gauge in OF_BACKUPS:
            if gauge.read:
                yield gauge_family(gauge, _by_cluster(gauge.read, self._backups))
        drill = self._drill
        for gauge in OF_DRILL:
            if gauge.read:
                yield gauge_family(gauge, by_labels(gauge.read(drill) if drill else None))

    def render(self, accept: str = "") -> tuple[bytes, str]:
        """Return the body and its content type: OpenMetrics if ``accept`` asks for it."""
        self._accept = accept
        evidence, others = self._scrape()
        body, content_type = encode(with_cluster(others, self._cluster), accept)
        if evidence:
            body = self._encoded.encode(evidence.series, self._cluster, accept) + body
        return body, content_type


def _possible_results(policy: Policy | PolicyNow) -> Sequence[Result]:
    """A dry run has only its own result, and a live policy never has that one."""
    return [result for result in Result if policy.dry_run == (result is Result.DRY_RUN)]


def _literal_namespaces(policy: PolicyNow) -> Sequence[str]:
    """List the namespaces that a policy names without a pattern.

    For victims that have no namespace, such as nodes, the list holds one empty name.
    """
    kind = kind_of(policy.target)
    if kind.alone and kind.is_own_victim:
        return ("",)
    return [name for name in policy.namespaces if _LITERAL_NAMESPACE.fullmatch(name)]
