"""The rows of the dashboard chaosd. To add a panel, write it in its row."""

from collections.abc import Mapping

from grafana_foundation_sdk.models.common import BigValueColorMode

from chaosd.outputs.status import WhyNot
from chaosd.reasons import Code
from tools.monitoring import kill_counts, kills, results
from tools.monitoring.build import (
    BLUE,
    GREY,
    ORANGE,
    PURPLE,
    RED,
    YELLOW,
    Column,
    PanelInfo,
    Query,
    Row,
    bar_chart,
    heatmap_panel,
    line_chart,
    ranked_bars,
    stat_label,
    stat_labels,
    stat_number,
    stat_numbers,
    state_timeline,
    table_panel,
)
from tools.monitoring.etcd_row import ETCD
from tools.monitoring.promql import (
    CAN_KILL,
    CLOSED,
    CLUSTER,
    DRY_RUN,
    HALTED,
    INVALID,
    NO_DATA,
    OPEN,
    PAUSED,
    POLICY,
    POLICY_STATE,
    VICTIMS,
    aggregate,
    counter_increase,
    range_total,
    selector,
)

# The rows "Results" and "Now". The first screen says what didn't survive, and what to fix.

_CHAOS = PanelInfo(
    "Chaos",
    "Whether anything can be killed now, and if not, why. To stop it: `chaosd halt`, or with "
    "kubectl alone `kubectl -n chaosd annotate configmap chaosd-ledger chaosd.io/halt=TEXT`. "
    "`chaosd status` has all reasons.",
    width=4,
    height=5,
)
_KILLED = PanelInfo(
    "Killed",
    "The kills that `chaosd history` lists for the time range, of the policies and namespaces"
    " chosen above. The table Recent kills names each one.",
    width=4,
    height=4,
)
_RECOVERED = PanelInfo(
    "Recovered in time",
    "How often workloads recovered by their policy's deadline, in the time range. The other kills"
    " are still in progress, or missed the deadline.",
    width=5,
    height=4,
)
_LATE = PanelInfo(
    "Missed deadline",
    "How often workloads did not recover by their policy's deadline, in the time range. These "
    "workloads can't handle the loss of a pod or node. Find out why before a real failure "
    "happens.",
    width=5,
    height=4,
)
_UNRECOVERED = PanelInfo(
    "Not recovered now",
    "Workloads that have not recovered by their deadline. Nothing else is killed in their "
    "namespaces. `chaosd status` lists them, so you can fix them. `chaosd forgive WORKLOAD` stops"
    " waiting for one. See docs/runbooks/ChaosdNotRecovered.md.",
    width=5,
    height=4,
)
_NEXT = PanelInfo(
    "Next attempt",
    "When the next attempt is due, without dry runs and paused policies. `chaosd explain` says "
    "whether it can kill anything.",
    width=5,
    height=4,
)
_ALERTS = PanelInfo(
    "Alerts",
    "Alerts about chaosd that are firing, by name. Each has a runbook in docs/runbooks. This "
    "needs the alerts of deploy/monitoring/alerts.yaml in the same Prometheus; without them only "
    "lost data and a lost etcd quorum are shown.",
    width=3,
    height=5,
)
_KILLS = PanelInfo(
    "Kills",
    "Kills by when they began. `killed` includes those that may have happened (unclear), as in "
    "`chaosd history`. `refused`: by a disruption budget, or the victim was already gone. `failed`"
    " and `dryRun`: nothing happened. To stop them: `chaosd halt`.",
    width=16,
)
_VERDICTS_PANEL = PanelInfo(
    "Ready by the deadline",
    "Whether the pods were Ready again in time, which isn't a pass: recovered, notRecovered, "
    "inconclusive (something else happened, such as a rollout) or forgiven (somebody stopped "
    "waiting).",
    width=8,
)
_POLICY_STATES = PanelInfo(
    "Policy state",
    "Blue: it may kill. Grey: its windows are closed; `chaosd windows FILE --at TIME` says which"
    " rule decides. If it is halted or paused, `chaosd status` says by whom, and `chaosd resume` "
    "ends that. For an invalid file, see docs/runbooks/ChaosdConfigurationInvalid.md.",
    width=24,
    height=6,
)
_POLICY_TABLE = PanelInfo(
    "Policies",
    "What each policy may do now, its next attempt if it may kill, its last kill, "
    "and the expected time between two kills, counting only the open windows of an "
    "ordinary week. `chaosd plan FILE` lists upcoming kills.",
    width=12,
    height=7,
)
_LIMITS = PanelInfo(
    "Kills left",
    "How many more kills each limit allows now, for all policies together or for the named one. "
    "`concurrent` is 0 while a workload recovers. To allow more, change `limits`.",
    width=6,
    height=7,
)
_KILLS_BY_NAMESPACE = PanelInfo(
    "Kills by namespace",
    "Kills in the time range, by policy and namespace; nodes have no namespace. To exclude a "
    'namespace, label it `chaosd.io/enabled: "false"`.',
    width=6,
    height=7,
)

REASON_LABELS: Mapping[str, tuple[str, str]] = {
    WhyNot.NOTHING: ("ON", BLUE),
    WhyNot.DRY_RUN: ("dry run", GREY),
    WhyNot.NO_POLICY: ("no policy", GREY),
    WhyNot.UNKNOWN: ("unknown", ORANGE),
    Code.WINDOW_CLOSED: ("windows closed", GREY),
    Code.WINDOW_TOO_SHORT: ("windows closing", GREY),
    Code.LIMIT_PER_HOUR: ("hourly limit reached", GREY),
    Code.LIMIT_PER_DAY: ("daily limit reached", GREY),
    Code.MIN_GAP: ("between two kills", GREY),
    Code.AFTER_OUTAGE: ("waiting after an outage", GREY),
    Code.ALERT_FIRING: ("an alert is firing", ORANGE),
    Code.PROBE_FAILING: ("a probe is failing", ORANGE),
    Code.PROBE_NO_DATA: ("no data for a probe", ORANGE),
    Code.STOPPING: ("restarting", GREY),
    Code.HALTED: ("HALTED", ORANGE),
    Code.POLICY_PAUSED: ("paused", ORANGE),
    Code.LIMIT_CONCURRENT: ("waiting for recovery", PURPLE),
    Code.LOCKED: ("waiting for recovery", PURPLE),
    Code.UNSETTLED_INTENT: ("killing", PURPLE),
    Code.UNRECOVERED: ("not recovered", RED),
    Code.CONFIGURATION_CHANGED: ("new configuration", PURPLE),
    Code.CONFIGURATION_INVALID: ("invalid configuration", RED),
    Code.FORBIDDEN: ("missing permissions", RED),
    Code.NOT_LEADING: ("no leader", RED),
    Code.LEDGER_UNREADABLE: ("ledger unusable", RED),
    Code.LEDGER_FULL: ("ledger full", RED),
    Code.HISTORY_UNWRITABLE: ("history unwritable", RED),
    Code.CLOCK_UNKNOWN: ("clock unknown", RED),
    Code.CLOCK_BACKWARDS: ("clock went back", RED),
}
_STATE_LABELS = {
    CLOSED: ("closed", GREY),
    OPEN: ("may kill", BLUE),
    DRY_RUN: ("dry run", PURPLE),
    PAUSED: ("paused", YELLOW),
    HALTED: ("halted", ORANGE),
    INVALID: ("invalid file", RED),
    NO_DATA: ("no data", RED),
}
_RESULT_COLOURS = {
    "killed$": PURPLE,  # the later ones override it
    "^node killed$": BLUE,
    "^etcd killed$": "dark-purple",
    "refused$": YELLOW,
    "failed$": RED,
    "dryRun$": GREY,
}
_VERDICT_COLOURS = {
    "^recovered$": BLUE,
    "notRecovered": RED,
    "inconclusive": GREY,
    "forgiven": ORANGE,
}
_FIRING = 'ALERTS{alertname=~"Chaosd.+", alertstate="firing", cluster=~"|$cluster"}'
_ACTIVE_ALERTS = (
    f'max by (alert) (label_replace({_FIRING}, "alert", "$1", "alertname", "Chaosd(.+)") or'
    f' label_replace(max({selector("data_lost_writes")}) > 0, "alert", "DataLost", "", "") or'
    f' label_replace(max({selector("etcd_quorum_margin")}) < 0, "alert", "EtcdQuorumLost", "", ""))'
)
"""Firing alerts. Even without alert rules, it never says "none" while data or a quorum is lost."""
_NOT_KILLED = selector("kills_total", VICTIMS, 'result!~"killed|unclear"')
_SLOTS = selector("next_slot_timestamp_seconds", POLICY)
_UNFILLED = BigValueColorMode.VALUE
"""Beside the results, a filled tile would look like one of them."""
RESULTS = Row(
    "Results",
    (
        *results.PANELS,
        stat_label(_CHAOS, CAN_KILL, "reason", REASON_LABELS).color_mode(_UNFILLED),
        stat_labels(_ALERTS, _ACTIVE_ALERTS, "alert", RED, "none").color_mode(_UNFILLED),
        kills.TABLE,
    ),
)
NOW = Row(
    "Now",
    (
        stat_number(_KILLED, kill_counts.KILLED),
        stat_number(_RECOVERED, kill_counts.RECOVERED_IN_TIME),
        stat_number(_LATE, kill_counts.MISSED_DEADLINE, steps=((None, GREY), (1, ORANGE))),
        stat_number(
            _UNRECOVERED, Query(f"max({selector('unrecovered')})"), steps=((None, GREY), (1, RED))
        ),
        stat_number(
            _NEXT,
            Query(f"1000 * min({_SLOTS} and on (policy) ({POLICY_STATE}) <= {OPEN})"),
            unit="dateTimeFromNow",
            no_data="none",
        ),
        bar_chart(
            _KILLS,
            kill_counts.KILLS_BY_STEP,
            Query(
                f"{counter_increase('target, result', _NOT_KILLED)} > 0",
                "{{target}} {{result}}",
            ),
            colours=_RESULT_COLOURS,
        ),
        bar_chart(_VERDICTS_PANEL, kill_counts.VERDICTS_BY_STEP, colours=_VERDICT_COLOURS),
        state_timeline(
            _POLICY_STATES, Query(POLICY_STATE, "{{policy}}"), value_labels=_STATE_LABELS
        ),
        table_panel(
            _POLICY_TABLE,
            "policy",
            Column("Now", POLICY_STATE, value_labels=_STATE_LABELS),
            Column(
                "Next attempt",
                f"1000 * max by (policy) ({_SLOTS}) and on (policy) ({POLICY_STATE}) <= {OPEN}",
                "dateTimeFromNow",
            ),
            Column(
                "Last kill",
                f"1000 * {aggregate('max', 'policy', 'last_kill_timestamp_seconds')}",
                "dateTimeFromNow",
            ),
            Column(
                "Between kills",
                aggregate("max", "policy", "expected_kill_interval_seconds"),
                "s",
            ),
            sort_by="Next attempt",
            link="/d/chaosd?${datasource:queryparam}&${cluster:queryparam}"
            "&var-policy=${__value.text}&${__url_time_range}",
        ),
        stat_numbers(
            _LIMITS,
            Query(
                aggregate("min", "policy, limit", "limit_remaining", CLUSTER, 'policy=~"|$policy"'),
                "{{policy}} {{limit}}",
            ),
            steps=((None, ORANGE), (1, BLUE)),
        ),
        ranked_bars(_KILLS_BY_NAMESPACE, kill_counts.BY_NAMESPACE),
    ),
)

# The row "Recovery".

_RECOVERY_TIMES = PanelInfo(
    "Time to recover",
    "How long workloads took to recover, excluding those that missed the deadline. If this rises,"
    " look for slow image pulls, slow probes, or nodes without spare capacity.",
    width=12,
)
_RECOVERY_P90 = PanelInfo(
    "Time to recover (p90)",
    "The 90th percentile of recovery times over the last day. If this is near the policy's "
    "`deadline`, make the workload faster or the deadline longer.",
    width=12,
)
_IN_PROGRESS = PanelInfo(
    "In progress",
    "Kills whose workload has not recovered yet. Red means that the deadline has passed. If it "
    "stays red, see docs/runbooks/ChaosdNotRecovered.md.",
    width=12,
)
_NODES = PanelInfo(
    "Nodes out of service",
    "Nodes that each policy has taken out of service, since when, and how many pods are still to "
    "be evicted. `chaosd status` says which pods block; `chaosd undo NODE` returns a node to "
    "service now. See docs/runbooks/ChaosdNodeHeldLong.md.",
    width=12,
)

_HELD = f"{aggregate('max', 'policy', 'nodes_held')} > 0"
_BUCKETS = selector("recovery_seconds_bucket", VICTIMS)
_RECOVERY_P90_EXPR = f"histogram_quantile(0.9, sum by (le, policy) (increase({_BUCKETS}[1d])))"


def _peak(name: str, legend: str) -> Query:
    """Query the maximum within each step, so that short peaks are not missed."""
    return Query(f"max(max_over_time({selector(name)}[$__interval]))", legend)


RECOVERY = Row(
    "Recovery",
    (
        kills.DETAILS,
        heatmap_panel(_RECOVERY_TIMES, Query(counter_increase("le", _BUCKETS), "{{le}}"), "s"),
        line_chart(_RECOVERY_P90, Query(_RECOVERY_P90_EXPR, "{{policy}}"), unit="s", log=True),
        line_chart(
            _IN_PROGRESS,
            _peak("open_intents", "in progress"),
            _peak("unrecovered", "not recovered"),
            colours={"^in": BLUE, "^not": RED},
            stepped=True,
        ),
        table_panel(
            _NODES,
            "policy",
            Column("Nodes", _HELD),
            Column(
                "Since",
                f"1000 * {aggregate('min', 'policy', 'node_held_since_timestamp_seconds')}",
                "dateTimeFromNow",
            ),
            Column("Pods left", f"{aggregate('max', 'policy', 'drain_pods_left')} and {_HELD}"),
        ),
    ),
)

# The row "Why nothing was killed".

_SKIPS = PanelInfo(
    "Why attempts killed nothing",
    "How many attempts each reason stopped in the time range; closed windows are left out, and an"
    " attempt with two reasons counts under both. `unreadable`, `forbidden`, `clock...` and "
    "`ledger...` are faults: check the last row and the log. If it is always `disruptionBudget`, "
    "see docs/runbooks/ChaosdBudgetAlwaysRefuses.md.",
    width=12,
    height=10,
)
_CANDIDATES = PanelInfo(
    "Candidates by reason",
    "What each policy found in its last survey, by the reason why it can't be killed; `eligible`"
    " ones can. `chaosd explain` names the workloads, and docs/reasons.md says what each reason "
    "means.",
    width=12,
    height=10,
)
_SKIPPED = selector("skips_total", POLICY, 'reason!="windowClosed"')
_SELECTED_ONLY = 'reason!~".*NotSelected|notOptedIn"'
WHY_NOT = Row(
    "Why nothing was killed",
    (
        ranked_bars(
            _SKIPS, Query(range_total("policy, reason", _SKIPPED), "{{policy}}: {{reason}}"), YELLOW
        ),
        ranked_bars(
            _CANDIDATES,
            Query(
                aggregate("max", "policy, reason", "candidates", POLICY, _SELECTED_ONLY),
                "{{policy}}: {{reason}}",
            ),
        ),
    ),
)

# The row "Inside chaosd": API requests, the ledger and the processes.

_FAILED_REQUESTS = counter_increase(
    "verb, resource, code", selector("api_requests_total", CLUSTER, 'code!~"2.."')
)
_STATUS_COLOURS = {
    ".*": BLUE,  # the later ones override it
    "404$": GREY,
    "409$": PURPLE,
    "429$": YELLOW,
    "40[13]$": ORANGE,
    "(5..|notSent|unanswered)$": RED,
}
_MAX_LEDGER_BYTES = 900 * 1024

_REQUESTS = PanelInfo(
    "API requests by status",
    "Requests per second by HTTP status; notSent and unanswered have none. An occasional 409 or "
    "404 is normal, and 429 on pods/eviction means a disruption budget refused. For 401 or 403, "
    "check the token and permissions: `chaosd check FILE --cluster` names the missing RBAC rule.",
    width=8,
)
_ERRORS = PanelInfo(
    "API responses other than 2xx",
    "Failed requests, by verb and resource. chaosd doesn't kill what it can't read, so expect the"
    " skip reason `unreadable` while requests fail. See docs/runbooks/ChaosdApiErrors.md.",
    width=8,
)
_LATENCY = PanelInfo(
    "API latency",
    "The 90th and 99th percentiles of request time. If the API server is slow for all clients, "
    "check it and etcd. If it is slow only for chaosd, check chaosd's CPU limit and the network.",
    width=8,
)
_LEDGER = PanelInfo(
    "Ledger usage",
    "Size of the ConfigMap with chaosd's state (the ledger), as a share of its 900 KiB limit. "
    "When it is full, nothing is killed. Entries expire after 25 hours. See "
    "docs/runbooks/ChaosdLedgerNearLimit.md.",
    width=8,
)
_LEADERS = PanelInfo(
    "Leader",
    "Only the leader kills. If the leader changes often, check its pod. It may be restarting, "
    "short of CPU, or unable to reach the API server. See docs/runbooks/ChaosdNoLeader.md.",
    width=8,
)
_FAILURES = PanelInfo(
    "Failures inside chaosd",
    "Errors in the time range, by what chaosd was doing. When in doubt it doesn't kill, so they "
    "do no harm by themselves. `kubectl -n chaosd logs deployment/chaosd` has each with its "
    "error.",
    width=8,
)
_PROCESSES = PanelInfo(
    "Processes",
    "Each chaosd pod: whether its configuration is valid, when it last loaded one, and whether it"
    " can read the ledger. A changed ConfigMap takes up to two minutes to arrive. See "
    "docs/runbooks/ChaosdLedgerUnusable.md.",
    width=12,
    height=6,
)
_BUILD = PanelInfo(
    "Versions",
    "Processes by version. If there are two for longer than a rollout takes, the Deployment is "
    "stuck: `kubectl -n chaosd rollout status deployment/chaosd`.",
    width=4,
    height=6,
)
_MISSED = PanelInfo(
    "Missed attempts",
    "Attempts in the time range that were dropped, because they couldn't start within 30 s of "
    "their scheduled time. chaosd gets too little CPU, the API server is slow, or too many are "
    "scheduled at once.",
    width=8,
    height=6,
)


def _latency(quantile: float, name: str) -> Query:
    buckets = selector("api_request_duration_seconds_bucket")
    rates = f"sum by (le) (rate({buckets}[$__rate_interval]))"
    return Query(f"histogram_quantile({quantile}, {rates})", name)


_REQUEST_RATE = f"sum by (code) (rate({selector('api_requests_total')}[$__rate_interval]))"


def _by_pod(name: str) -> str:
    return aggregate("max", "pod", name, CLUSTER)


INSIDE = Row(
    "Inside chaosd",
    (
        line_chart(
            _REQUESTS, Query(_REQUEST_RATE, "{{code}}"), unit="reqps", colours=_STATUS_COLOURS
        ),
        bar_chart(
            _ERRORS,
            Query(f"{_FAILED_REQUESTS} > 0", "{{verb}} {{resource}}: {{code}}"),
            colours=_STATUS_COLOURS,
        ),
        line_chart(
            _LATENCY,
            _latency(0.9, "p90"),
            _latency(0.99, "p99"),
            unit="s",
            colours={"p90": BLUE, "p99": PURPLE},
        ),
        line_chart(
            _LEDGER,
            Query(f"max({selector('ledger_bytes')}) / {_MAX_LEDGER_BYTES}", "ledger"),
            colours={"ledger": BLUE},
            unit="percentunit",
            maximum=1,
        ),
        state_timeline(
            _LEADERS,
            Query(_by_pod("leader"), "{{pod}}"),
            value_labels={0: ("standby", GREY), 1: ("leader", BLUE)},
        ),
        ranked_bars(
            _FAILURES, Query(range_total("what", selector("failures_total")), "{{what}}"), YELLOW
        ),
        table_panel(
            _PROCESSES,
            "pod",
            Column(
                "Configuration",
                _by_pod("configuration_valid"),
                value_labels={0: ("INVALID", RED), 1: ("valid", BLUE)},
            ),
            Column(
                "Loaded",
                f"1000 * {_by_pod('configuration_last_load_success_timestamp_seconds')}",
                "dateTimeFromNow",
            ),
            Column(
                "Ledger",
                _by_pod("ledger_usable"),
                value_labels={0: ("UNUSABLE", RED), 1: ("usable", BLUE)},
            ),
        ),
        stat_numbers(
            _BUILD,
            Query(f"count by (version) ({selector('build_info')})", "{{version}}"),
            steps=((None, BLUE),),
        ),
        ranked_bars(
            _MISSED,
            Query(range_total("policy", selector("slots_missed_total", POLICY)), "{{policy}}"),
            YELLOW,
        ),
    ),
    collapsed=True,
)

ROWS = (RESULTS, NOW, RECOVERY, WHY_NOT, ETCD, INSIDE)
"""Collapsed rows must come last."""
