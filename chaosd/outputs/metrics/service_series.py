"""The gauges in which a team finds its own services and causes.

A service has one series, with its results as labels. As values they take five series for each kind
of failure. The labels change only when the service does, or is killed.
"""

from collections import Counter
from collections.abc import Iterator, Sequence

from chaosd.evidence.fixes.fix_list import name_problem
from chaosd.evidence.fleet.causes import Cause, group_by_cause
from chaosd.evidence.fleet.failure_kind_status import Column
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.obstacles import PHRASES
from chaosd.evidence.fleet.progress import ToFix
from chaosd.evidence.fleet.report import COMMON_FAILURES
from chaosd.outputs.metrics.declared import Declared
from chaosd.outputs.metrics.rows import MAX_ROWS, WORKLOAD, Series, Table, as_label, owned_labels

_RESULTS = ",".join((*COMMON_FAILURES, "other_failures"))
_SERVICE_RANK = Declared(
    f"chaosd_service_rank{{{WORKLOAD},owner,chart,status,why,{_RESULTS}}}",
    "The position of a service among those that have opted in or were hit, where 1 is the"
    " worst. The labels have its results.",
)
_OWNER_CAUSES = Declared(
    "chaosd_owner_cause_services{namespace,owner,cause,failed}",
    "How many of an owner's services in a namespace need a fix for a cause. It counts those that"
    " `chaosd_service_rank` lists.",
)
DECLARED = (_SERVICE_RANK, _OWNER_CAUSES)


def add_services(series: Series, workloads: Sequence[Judgement]) -> None:
    """Add a row for each service, in their order, and count the causes by namespace and owner."""
    services = [each for each in workloads if each.is_service]
    series.count_rows(Table.SERVICES, len(services))
    counts = Counter[tuple[str, ...]]()
    for rank, service in enumerate(services[: MAX_ROWS[Table.SERVICES]], 1):
        causes = group_by_cause([service])
        labels = _service_labels(service, causes)
        series.set(_SERVICE_RANK, rank, labels)
        for cause in causes:
            failed = "true" if cause.failed else "false"
            counts[labels["namespace"], labels["owner"], as_label(cause.id), failed] += 1
    series.count_rows(Table.OWNER_CAUSES, len(counts))
    for key, count in list(counts.items())[: MAX_ROWS[Table.OWNER_CAUSES]]:
        series.set(_OWNER_CAUSES, count, dict(zip(_OWNER_CAUSES.labels, key, strict=True)))


def _service_labels(service: Judgement, causes: Sequence[Cause]) -> dict[str, str]:
    others = (
        f"{tally.nouns[0]}: {_describe_result(service, tally.column)}"
        for tally in sorted(service.by_action, key=lambda tally: not tally.failed)
        if tally.action not in COMMON_FAILURES
    )
    return {
        **owned_labels(service),
        "chart": as_label(service.chart or ""),
        "status": service.status,
        "why": as_label("; ".join(_list_reasons(service, causes))),
        **{kind: _describe_result(service, Column(kind)) for kind in COMMON_FAILURES},
        "other_failures": as_label("; ".join(others)),
    }


def _list_reasons(service: Judgement, causes: Sequence[Cause]) -> Iterator[str]:
    yield from (cause.title for cause in causes)
    yield from dict.fromkeys(map(_describe_retest, service.to_retest))
    if service.unjudged:
        yield f"A service {PHRASES[service.unjudged]}"
    if service.spared:
        yield f"A service {service.spared.phrase}"


def _describe_retest(cause: ToFix) -> str:
    """Name a problem that awaits a retest, and say why it does."""
    why = "may be chance" if cause.may_be_chance else "before a change"
    return f"{name_problem(cause.code, cause.action)} ({'forgiven' if cause.is_withdrawn else why})"


def _describe_result(service: Judgement, column: Column) -> str:
    """Describe a service's result for one kind of failure, as in the Workloads page's matrix."""
    tally = service.tally(*column)
    if tally is None:
        return "changed since" if service.outdated(*column) else "untested"
    if tally.failed:
        since = f", {note}" if (note := service.note_on_failures(column.action)) else ""
        return f"failed {tally.failed:,} of {tally.kills - tally.missing:,}{since}"
    if tally.measured:
        return f"survived {tally.survived:,} of {tally.measured:,}"
    if tally.only_recovered:
        return f"recovered {tally.recovered:,} of {tally.kills:,}"
    return "not measured"
