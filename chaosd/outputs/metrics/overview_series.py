"""The gauges of the report by cause. Their counts include every service, whatever the caps."""

from collections.abc import Container, Iterator, Sequence
from datetime import timedelta

from chaosd.evidence.fleet.causes import Cause
from chaosd.evidence.fleet.overview import FIXED_SPAN, Overview
from chaosd.evidence.fleet.progress import ServiceStatus
from chaosd.evidence.fleet.report import Evidence
from chaosd.outputs.metrics.declared import Declared
from chaosd.outputs.metrics.rows import MAX_ROWS, Series, Table, as_label
from chaosd.text import several

_SERVICES = Declared(
    "chaosd_services{status}",
    "All services, each counted once as in the first line of `chaosd report`.",
)
_WEEK_SERVICES = Declared(
    "chaosd_week_services{week,status}",
    "Today's services by their status at the end of a week. For this week, by their status now.",
)
_CAUSE_RANK = Declared(
    "chaosd_cause_rank{cause,title,affected,fix}",
    "The position of a cause in `chaosd report`. Fix number 1 first.",
)
_CAUSE_SERVICES = Declared(
    "chaosd_cause_services{cause,failed}", "How many services need a fix for a cause."
)
_OBSTACLE_SERVICES = Declared(
    "chaosd_obstacle_services{obstacle,heading,title}",
    "How many services have no clear result, or are never killed, for one reason.",
)
_FIXED = Declared(
    "chaosd_fixed_services",
    f"How many services have a fix that a kill confirmed in the last {FIXED_SPAN.days} days.",
)
_ROUND = Declared(
    "chaosd_round_seconds{policy,failure}",
    "For your own queries: the estimated time in which a policy with `draw: evidence` could test"
    " each of its services once, also in a dry run.",
)
_NOTE_RANK = Declared(
    "chaosd_note_rank{note}",
    "The position of a sentence of `chaosd report`, such as how often each service is tested.",
)
DECLARED = (
    _SERVICES,
    _WEEK_SERVICES,
    _CAUSE_RANK,
    _CAUSE_SERVICES,
    _OBSTACLE_SERVICES,
    _FIXED,
    _ROUND,
    _NOTE_RANK,
)


def add_overview(series: Series, evidence: Evidence, named: Container[str]) -> None:
    """Add what ``chaosd report`` says about the cluster. Only ``named`` workloads may be named."""
    overview = evidence.overview
    _add_statuses(series, overview)
    # The title of a stuck caller's cause has the caller's name.
    causes = [each for each in overview.causes if not each.backends or each.workloads[0] in named]
    _add_causes(series, causes)
    for heading, groups in overview.obstacles:
        for group in groups:
            labels = {"obstacle": group.code, "heading": heading, "title": group.title}
            series.set(_OBSTACLE_SERVICES, group.services, labels)
    series.set(_FIXED, overview.fixed, {})
    for each in evidence.rounds:
        seconds = each.days * timedelta(days=1).total_seconds()
        series.set(_ROUND, seconds, {"policy": each.policy, "failure": each.action})
    for rank, note in enumerate(filter(None, _list_notes(evidence)), 1):
        series.set(_NOTE_RANK, rank, {"note": as_label(note)})


def _add_statuses(series: Series, overview: Overview) -> None:
    for status in ServiceStatus:
        if status is not ServiceStatus.FORGOTTEN:
            series.set(_SERVICES, overview.counts[status], {"status": status})
        for week in overview.weeks:
            labels = {"week": week.monday.isoformat(), "status": status}
            series.set(_WEEK_SERVICES, week.counts[status], labels)


def _add_causes(series: Series, causes: Sequence[Cause]) -> None:
    series.count_rows(Table.CAUSES, len(causes))
    for rank, cause in enumerate(causes[: MAX_ROWS[Table.CAUSES]], 1):
        labels = {
            "cause": as_label(cause.id),
            "title": as_label(cause.title),
            "affected": as_label(cause.extent),
            "fix": as_label(cause.fix),
        }
        series.set(_CAUSE_RANK, rank, labels)
        series.set(_CAUSE_SERVICES, cause.failed, {**labels, "failed": "true"})
        series.set(_CAUSE_SERVICES, cause.services - cause.failed, {**labels, "failed": "false"})


def _list_notes(evidence: Evidence) -> Iterator[str | None]:
    overview = evidence.overview
    yield overview.losses_in_short
    yield overview.witness_note
    yield overview.fixes_in_short
    yield overview.recovered_in_short
    yield overview.blind_spots_in_short
    yield from evidence.pace
    yield overview.risks_in_short
    yield evidence.not_tried
    witnesses = len(evidence.workloads) - evidence.services
    if witnesses:  # the report's sentence names them
        yield f"Not counted, as test clients: {several(witnesses, 'workload')}."
    yield evidence.not_checked
    yield evidence.not_recorded
