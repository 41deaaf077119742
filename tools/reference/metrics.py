"""The reference of all metrics, written from the registry itself (docs/metrics.md)."""

import re
from collections.abc import Iterable

from chaosd.config.model import Action, TargetKind
from chaosd.daemon.evidence_watch import MAX_AGE_SECONDS
from chaosd.evidence.fleet.obstacles import Unjudged
from chaosd.evidence.fleet.report import COMMON_FAILURES
from chaosd.evidence.result import KillResult
from chaosd.ledger.ledger import KEEP, Result
from chaosd.outputs.metrics.declared import Declared
from chaosd.outputs.metrics.expected_kills import MAX_COUNTED, MAX_TIMED
from chaosd.outputs.metrics.kill_series import UNCLEAR, Comeback
from chaosd.outputs.metrics.metrics import DECLARED, HALT_SOURCES
from chaosd.outputs.metrics.rows import MAX_ROWS, MAX_TEXT_LENGTH, Table
from chaosd.reasons import Spared

_HEAD = """\
# Metrics

<!-- Generated from chaosd/outputs/metrics/metrics.py by `make docs`. Do not edit. -->

chaosd serves its metrics at `/metrics`. Most people need only these eight:
"""

_MOST_NEEDED = {
    "chaosd_kills_total": "How many kills were there?",
    "chaosd_results_total": "Did the workloads survive them?",
    "chaosd_recovery_seconds": "How long did they take to recover?",
    "chaosd_unrecovered": "How many missed their deadline, and are still down?",
    "chaosd_can_kill": "Can chaosd kill now? If not, why?",
    "chaosd_skips_total": "Why did an attempt kill nothing?",
    "chaosd_window_open": "Do the windows allow kills now? It is 0 during a blackout.",
    "chaosd_halted": "Is chaosd halted?",
}

_COUNTING = f"""\
## Count kills

```text
sum by (namespace) (increase(chaosd_kills_total{{result="killed"}}[1d]))
```

`increase` misses the first event of a series that Prometheus never saw at zero. So chaosd starts
this counter, the failures in `chaosd_results_total`, and `chaosd_attempts_total` at zero. That
covers each namespace that a policy names. Within about half an hour of an opt-in, it also covers up
to {MAX_COUNTED} other pairs of a policy and a namespace, and {MAX_TIMED} for \
`chaosd_recovery_seconds`. Most other
series begin with their first event.

## All metrics

chaosd also serves `process_*` and `python_*`. Timestamps are Unix time. If the configuration has a
`cluster`, every series has it as a label. A gauge has no series while there is nothing to measure,
or its value is unknown.

With several replicas, take the `sum` of counters, because only one process counts each kill. Take
the `max` (or `min`) of gauges. While the
ledger can't be used, gauges keep what was last read in it.
"""

_TABLES = {
    Table.KILLS: ("a kill and a workload that it hit", "open ones, then the newest"),
    Table.FAILURES: ("a kill of the last hour and a workload that failed it", "the newest"),
    Table.TESTED: ("a workload and a kind of failure", "those that failed"),
    Table.UNTESTED: ("a workload", "those that opted in"),
    Table.WEAKNESSES: ("a weakness", "those of workloads that failed a kill"),
    Table.OWNERS: ("an owner", "those with the most weaknesses"),
    Table.SERVICES: ("a service", "those that need a fix; last, those left out on purpose"),
    Table.CAUSES: ("a cause", "the first in `chaosd report`"),
    Table.OWNER_CAUSES: (
        "a series of `chaosd_owner_cause_services`",
        "those of the worst services",
    ),
}
_CAPS = "\n".join(
    f"| `{table}` | {row} | {MAX_ROWS[table]:,} | {kept} |"
    for table, (row, kept) in _TABLES.items()
)
_LISTS = f"""\
## Kills and workloads by name

Only the leader has the gauges of kills, services, causes, workloads and weeks, and a restart loses
none of them. Scrape them with [`honor_labels: true`](monitoring.md#installation).

**Kills** are served until {KEEP.total_seconds() / 3600:.0f} hours after they ended. \
A kill has a row for each workload that it
hit, so a team also finds the drain that evicted its pods. `primary="true"` selects one row for each
kill. Dry runs, placebo runs and refused kills have no row. The labels of
`chaosd_kill_outcome_timestamp_seconds` change as a kill goes on. This query gives the last result
of each kill of a week:

```promql
topk by (cluster, kill_id) (1,
  max_over_time(chaosd_kill_outcome_timestamp_seconds{{primary="true"}}[7d]))
```

**Workloads and weeks** have the figures of [`chaosd report`](report.md), which cover 90 days
however long Prometheus keeps samples. The leader reads them after its first scrape, after each
kill (later in a large cluster), and every {MAX_AGE_SECONDS / 60:.0f} minutes.

These tables have caps, but the totals count every workload:

| table | a row is | cap | kept first |
| --- | --- | --- | --- |
{_CAPS}

Labels with free text are put on one line, and cut after {MAX_TEXT_LENGTH} characters. Their wording
can change in any release, so select by codes such as `status`, `cause` and `obstacle`.
"""

_NAMES = ("policy", "workload", "etcd", "victim_namespace", "victim_pod", "victim_node")
_IN_WORDS = ("title", "heading", "note", "why", "affected")
_LABELS: dict[str, str] = {
    **dict.fromkeys(_NAMES, "a name"),
    "target": "{targets}; `unknown` when the slot could not begin",
    "namespace": "the namespace of the victim or workload; empty for a node or an etcd cluster",
    "workload_type": "`deployment`, `statefulset` and so on, as kube-prometheus writes it; for"
    " kills also `node`, `etcd` and `controlplane`",
    "action": "{actions}",
    "result": "[the result of a kill](results.md#the-words): {kill_results} (only in the gauge)."
    " In `chaosd_kills_total` and `chaosd_attempts_total`, whether it happened: {results}",
    "cost": "the second line of a result: what happened; empty while it is pending",
    "next_step": "the title of the first fix, or else what would show more; may be empty",
    "reason": "[why nothing was killed](reasons.md); for candidates also `eligible`; of a silent"
    " policy also `refused` and `failed`",
    "victim_reason": "with `noCandidate`, the [reason](reasons.md) against the first victim drawn",
    "verdict": "[whether the pods came back](output.md#results-and-other-fields); of a recent kill"
    " also `pending` and `{unclear}`",
    "source": "{sources}",
    "scope": "`all` (policies together) or `policy`",
    "limit": "`perHour`, `perDay`, `minGap`, `concurrent`",
    "what": "what chaosd was doing, without names in it; at most 50 values, then `other`",
    "verb": "`get`, `list`, `create`, `update`, `patch`, `delete`",
    "resource": "a resource in the plural, with its subresource: `pods/eviction`",
    "code": "an HTTP status, `notSent` or `unanswered`",
    "version": "chaosd's version",
    "rule": "a [rule of `chaosd risks`](risk-rules.md)",
    "failure": "a [kind of failure](results.md#kinds-of-failure)",
    "outcome": "[a coarser form of the result](result-reference.md#outcomes-and-exit-codes):"
    " `survived`, `recovered`, `failed`, `inconclusive`; in gauges also `unmeasured`, `pending`"
    " and `untested`",
    "state": "of an etcd member: `healthy`, `unhealthy`, `learner`; of a killed workload:"
    " {comebacks}",
    "member": "the name of an etcd member, or its id if the name isn't unique",
    "alarm": "`NOSPACE`, `CORRUPT`, `other`",
    "kill_id": "the id of a kill; the [status page](api.md#one-kill) shows it at `/kills/ID`",
    "primary": "`true` for what a kill was aimed at, `false` for the other workloads that it hit",
    "victim": "the pod, node or etcd member that a kill was aimed at",
    "pods": "the pods that a workload lost, with commas between them",
    "owner": "the [owner](risks.md#owners) of a workload; empty for a node, and while unknown",
    "weakness": "the code of a weakness or a risk rule. Of a kill that showed none: `probeFailed`"
    " if a [probe](probes.md) failed, else empty",
    "problem": "what was seen, in a sentence; a probe that failed comes first",
    "fix": "the title of the suggested fix, or where to read it. `chaosd report` has the patch.",
    "status": "[as in the report](output.md#results-and-other-fields). In `chaosd_workloads`:"
    " `weak` for `needsFix`, `survived` for `passed`, and `unmeasured` for `unjudged`",
    "cause": "the code of a weakness; `notServed-crash` and so on for failed requests that no"
    " weakness explains",
    **dict.fromkeys(_IN_WORDS, "text from `chaosd report`"),
    "failed": "`true` for services that did not survive a kill that showed the cause, else `false`",
    "obstacle": "why a service has no clear result: {unjudged}; why it is never killed: {spared}",
    "chart": "the Helm chart of a service, if it names one",
    **dict.fromkeys((*COMMON_FAILURES, "other_failures"), "the results of those kills, in words"),
    "opted_in": "`true`, `false` or `unknown`, by the labels of the workload, its pod template and"
    " its namespace",
    "week": "the date of a Monday in the last 90 days, in the configured time zone",
    "statistic": "`median`, `max`",
    "table": "one of [the capped tables](#kills-and-workloads-by-name)",
}


def markdown() -> str:
    """The text of docs/metrics.md."""
    tables = map(_table, ("counter", "histogram", "gauge"))
    return "\n".join([_HEAD, _most_needed(), _COUNTING, *tables, _LISTS, _labels(DECLARED)])


def _most_needed() -> str:
    series = {metric.name: metric.series for metric in DECLARED}
    rows = [f"| {question} | `{series[name]}` |" for name, question in _MOST_NEEDED.items()]
    return "\n".join(["| question | metric |", "| --- | --- |", *rows, ""])


def _table(kind: str) -> str:
    rows = [_row(metric) for metric in DECLARED if metric.kind == kind]
    return "\n".join(
        [f"### {kind.title()}s", "", "| metric | meaning |", "| --- | --- |", *rows, ""]
    )


def _row(metric: Declared) -> str:
    # That note only marks the metrics that no panel or alert uses.
    meaning = re.sub("^For your own queries[a-z ]*: ", "", metric.meaning)
    return f"| `{metric.series}` | {meaning[0].upper()}{meaning[1:]} |"


def _labels(declared: tuple[Declared, ...]) -> str:
    values = {
        "targets": _codes(TargetKind),
        "actions": _codes(Action),
        "kill_results": _codes(it for it in KillResult if it is not KillResult.NOT_KILLED),
        "results": _codes(Result),
        "sources": _codes(HALT_SOURCES),
        "unclear": UNCLEAR,
        "comebacks": _codes(Comeback),
        "unjudged": _codes(Unjudged),
        "spared": _codes(Spared),
    }
    by_meaning: dict[str, list[str]] = {}
    for label in sorted({label for metric in declared for label in metric.labels}):
        by_meaning.setdefault(_LABELS[label].format(**values), []).append(label)
    rows = [f"| {_codes(labels)} | {meaning} |" for meaning, labels in by_meaning.items()]
    table = ["| label | values |", "| --- | --- |", *rows]
    return "\n".join(["## Labels", "", *table, ""])


def _codes(words: Iterable[str]) -> str:
    return ", ".join(f"`{word}`" for word in words)
