"""The gauges of what kills have shown, with the figures of ``chaosd report``.

They are gauges over the history, not counters. So they survive a restart, have the first kill of a
workload too, and reach further back than Prometheus keeps samples.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import date
from itertools import islice
from statistics import median_low

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.progress import ServiceStatus
from chaosd.evidence.fleet.report import Evidence, KindSummary, summarize_kinds
from chaosd.evidence.fleet.tally import Tally
from chaosd.evidence.fleet.weekly_kills import Week
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.weakness_table import NOT_SERVED
from chaosd.ledger.shown import Weakness
from chaosd.outputs.metrics import overview_series, service_series
from chaosd.outputs.metrics.declared import Declared
from chaosd.outputs.metrics.owner_index import OwnerIndex
from chaosd.outputs.metrics.rows import (
    MAX_ROWS,
    WORKLOAD,
    Series,
    Table,
    as_label,
    owned_labels,
    weakness_labels,
)

_READ_AT = Declared(
    "chaosd_evidence_timestamp_seconds",
    "When the gauges of workloads and weeks were read.",
)
_GAPS = Declared(
    "chaosd_evidence_gaps",
    "How many things could not be read, or were lost. Above 0, the gauges of workloads and weeks"
    " may be incomplete, and `chaosd report` says why.",
)
_WORKLOADS = Declared(
    "chaosd_workloads{status}",
    "For your own queries: the counts of `chaosd_services`, with older names for three statuses.",
)
_UNNAMED = Declared(
    "chaosd_workloads_unnamed",
    "For your own queries: how many workloads no series names, because they have not opted in and"
    " no kill has hit them. The totals count them, and `chaosd report` lists them.",
)
_BY_FAILURE = Declared(
    "chaosd_failure_workloads{failure,outcome}",
    "All services by their result for a kind of failure. One that failed once counts as failed.",
)
_BY_DEAD_NODE = Declared(
    "chaosd_dead_node_workloads{failure,outcome}",
    "Like `chaosd_failure_workloads`, for only the reboots and terminations without a drain. The"
    " other gauges count those together with the ones after a drain.",
)
_OWNED = f"{WORKLOAD},owner"
_KILLS = Declared(
    f"chaosd_workload_kills{{{_OWNED},failure,outcome}}",
    "For your own queries: the kills that count for a workload, which are those of the last 90"
    " days since its setup changed.",
)
_RECOVERY = Declared(
    f"chaosd_workload_recovery_seconds{{{_OWNED},failure}}",
    "The median recovery from the kills that count for a workload.",
)
_TESTED_AT = Declared(
    f"chaosd_workload_tested_timestamp_seconds{{{_OWNED},failure}}",
    "The time of the newest kill that counts for a workload.",
)
_UNTESTED = Declared(
    f"chaosd_workload_untested{{{_OWNED},opted_in}}",
    "For your own queries: 1 for an untested service. It may have a risk from the nightly scan.",
)
_WEAKNESS = Declared(
    f"chaosd_workload_weakness{{{_OWNED},weakness,problem,fix}}",
    "1 for each weakness that kills or the nightly scan have shown.",
)
_BY_OWNER = Declared(
    "chaosd_owner_weaknesses{owner}",
    "For your own queries: how many weaknesses all workloads of an owner have.",
)
_WEEK_KILLS = Declared(
    "chaosd_week_kills{week,outcome}",
    "For your own queries: the kills of a week.",
)
_WEEK_RECOVERY = Declared(
    "chaosd_week_recovery_seconds{week,statistic}",
    "How long the recoveries of a week took, of those that were within their deadline.",
)
_WEEK_REQUESTS = Declared(
    "chaosd_week_requests{week}",
    "The test requests and connections of a week's kills.",
)
_WEEK_FAILED = Declared(
    "chaosd_week_failed_requests{week}", "How many of `chaosd_week_requests` failed."
)
DECLARED = (
    _READ_AT,
    _GAPS,
    *overview_series.DECLARED,
    *service_series.DECLARED,
    _WORKLOADS,
    _UNNAMED,
    _BY_FAILURE,
    _BY_DEAD_NODE,
    _KILLS,
    _RECOVERY,
    _TESTED_AT,
    _UNTESTED,
    _WEAKNESS,
    _BY_OWNER,
    _WEEK_KILLS,
    _WEEK_RECOVERY,
    _WEEK_REQUESTS,
    _WEEK_FAILED,
)
_OLDER_NAMES = {
    ServiceStatus.NEEDS_FIX: "weak",
    ServiceStatus.PASSED: "survived",
    ServiceStatus.UNJUDGED: "unmeasured",
}
"""The statuses that ``chaosd_workloads`` names differently, for the queries that people have."""
_OPT_INS = {True: "true", None: "unknown", False: "false"}
"""The values of the label, in the order in which they are listed."""

type HasOptedIn = Callable[[str], bool | None]
"""Whether a workload has opted in; None if that is unknown."""


class EvidenceSeries(Struct, frozen=True):
    """All that scrapes need of the evidence: its gauges, and the owner of each workload."""

    series: Series
    owners: OwnerIndex


def list_evidence(
    evidence: Evidence, weeks: Mapping[date, Week], has_opted_in: HasOptedIn
) -> EvidenceSeries:
    """Turn the evidence into gauges. Its workloads come worst first, so the caps keep the worst."""
    series = Series()
    series.set(_READ_AT, evidence.now.timestamp(), {})
    series.set(_GAPS, len(evidence.unread) + (not evidence.owners_complete), {})
    named = [judged for judged in evidence.workloads if _may_name(judged, has_opted_in)]
    overview_series.add_overview(series, evidence, {judged.workload for judged in named})
    series.set(_UNNAMED, len(evidence.workloads) - len(named), {})
    service_series.add_services(series, named)
    _add_totals(series, evidence)
    _add_tested(series, evidence)
    _add_untested(series, named, has_opted_in)
    _add_weaknesses(series, evidence, named)
    for monday, week in sorted(weeks.items()):
        _add_week(series, monday, week)
    return EvidenceSeries(series, OwnerIndex(evidence.workloads))


def _may_name(judged: Judgement, has_opted_in: HasOptedIn) -> bool:
    """Whether a workload has opted in or was hit. Anybody may read the metrics."""
    return bool(judged.kills or judged.changed or has_opted_in(judged.workload))


def _add_totals(series: Series, evidence: Evidence) -> None:
    for status in ServiceStatus:
        if status is not ServiceStatus.FORGOTTEN:
            labels = {"status": _OLDER_NAMES.get(status, status)}
            series.set(_WORKLOADS, evidence.overview.counts[status], labels)
    merged = (tally for judged in evidence.counted for tally in _by_action(judged))
    _add_outcomes(series, _BY_FAILURE, summarize_kinds(merged, evidence.services))
    _add_outcomes(series, _BY_DEAD_NODE, (it for it in evidence.by_action if it.without_drain))


def _add_outcomes(series: Series, gauge: Declared, kinds: Iterable[KindSummary]) -> None:
    for kind in kinds:
        for outcome, count in kind.counts.items():
            series.set(gauge, count, {"failure": kind.action, "outcome": outcome})


def _by_action(judged: Judgement) -> Iterable[Tally]:
    """Add up a workload's kills with and without a drain, since they share the label ``failure``.

    Other figures are those of the newer tally.
    """
    merged: dict[str, Tally] = {}
    for tally in judged.by_action:
        other = merged.setdefault(tally.action, tally)
        if other is not tally:
            merged[tally.action] = replace(
                max(tally, other, key=lambda each: each.last),
                survived=tally.survived + other.survived,
                failed=tally.failed + other.failed,
                unmeasured=tally.unmeasured + other.unmeasured,
                only_recovered=tally.only_recovered + other.only_recovered,
            )
    return [replace(tally, without_drain=False) for tally in merged.values()]


def _add_tested(series: Series, evidence: Evidence) -> None:
    rows = [(judged, tally) for judged in evidence.workloads for tally in _by_action(judged)]
    # What a weak workload survived must not push out what another one failed.
    rows.sort(key=lambda row: not row[1].failed)
    series.count_rows(Table.TESTED, len(rows))
    for judged, tally in rows[: MAX_ROWS[Table.TESTED]]:
        labels = {**owned_labels(judged), "failure": tally.action}
        series.set(_KILLS, tally.survived, {**labels, "outcome": Outcome.SURVIVED})
        series.set(_KILLS, tally.failed, {**labels, "outcome": Outcome.FAILED})
        series.set(_KILLS, tally.only_recovered, {**labels, "outcome": Outcome.RECOVERED})
        series.set(_KILLS, tally.missing, {**labels, "outcome": Outcome.UNMEASURED})
        series.set(_RECOVERY, tally.typical, labels)
        series.set(_TESTED_AT, tally.last.timestamp(), labels)


def _add_untested(series: Series, named: Sequence[Judgement], has_opted_in: HasOptedIn) -> None:
    untested = (judged for judged in named if judged.needs_test)
    rows = [(judged, has_opted_in(judged.workload)) for judged in untested]
    order = list(_OPT_INS)
    rows.sort(key=lambda row: order.index(row[1]))
    series.count_rows(Table.UNTESTED, len(rows))
    for judged, opted_in in rows[: MAX_ROWS[Table.UNTESTED]]:
        series.set(_UNTESTED, 1, {**owned_labels(judged), "opted_in": _OPT_INS[opted_in]})


def _add_weaknesses(series: Series, evidence: Evidence, named: Sequence[Judgement]) -> None:
    weak = [judged for judged in named if judged.weaknesses]
    # The nightly scan can find thousands. Those of workloads that were killed come first.
    weak.sort(key=lambda judged: not judged.kills)
    series.count_rows(Table.WEAKNESSES, sum(1 for _ in _own_weaknesses(weak)))
    for judged, weakness in islice(_own_weaknesses(weak), MAX_ROWS[Table.WEAKNESSES]):
        labels = weakness_labels(_as_published(weakness), judged.workload)
        series.set(_WEAKNESS, 1, owned_labels(judged) | labels)
    of_all = _own_weaknesses(evidence.workloads)
    by_owner = Counter(as_label(judged.owner_or_namespace) for judged, _ in of_all)
    series.count_rows(Table.OWNERS, len(by_owner))
    for owner, count in by_owner.most_common(MAX_ROWS[Table.OWNERS]):
        series.set(_BY_OWNER, count, {"owner": owner})


def _as_published(weakness: Weakness) -> Weakness:
    """Keep a failure's deciding clause. The others can name callers that have not opted in."""
    if weakness.code != NOT_SERVED:
        return weakness
    return replace(weakness, said=weakness.said.partition("; ")[0])


def _own_weaknesses(weak: Iterable[Judgement]) -> Iterator[tuple[Judgement, Weakness]]:
    """A stuck caller's weakness counts for the caller, and not for its backend as well."""
    return ((judged, each) for judged in weak for each in judged.weaknesses if not each.caller)


def _add_week(series: Series, monday: date, week: Week) -> None:
    labels = {"week": monday.isoformat()}
    for outcome in Outcome:
        if outcome is not Outcome.PENDING:
            series.set(_WEEK_KILLS, week.outcomes[outcome], {**labels, "outcome": outcome})
    if seconds := week.recovery_seconds:
        series.set(_WEEK_RECOVERY, median_low(seconds), {**labels, "statistic": "median"})
        series.set(_WEEK_RECOVERY, max(seconds), {**labels, "statistic": "max"})
    if week.requests:
        series.set(_WEEK_REQUESTS, week.requests, labels)
        series.set(_WEEK_FAILED, week.failed_requests, labels)
