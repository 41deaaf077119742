"""Find the services behind a count of the report, so that a page can link each count to them.

The first line of the report counts by status, and every other count has a *group*, whose name is
part of a URL. For example, "12 services drop connections, and 3 did not survive" has the groups
``dropsConnections`` and ``dropsConnections.failed``. "Crashes: 2 did not survive" has
``crash.failed``.
"""

from collections.abc import Callable, Iterator

from chaosd.evidence.fleet.causes import Cause
from chaosd.evidence.fleet.failure_kind_status import Column, FailureKindStatus
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.overview import is_lately_fixed
from chaosd.evidence.fleet.report import Evidence

type _IsMember = Callable[[Judgement], bool]


def find_group(evidence: Evidence, group: str) -> tuple[str | None, list[Judgement]]:
    """Return a group's title and its workloads, worst first. An unknown group has neither."""
    if group == "witnesses":
        return "Test clients", [entry for entry in evidence.workloads if not entry.is_service]
    for name, title, is_member in _list_groups(evidence):
        if name == group:
            return title, list(filter(is_member, evidence.counted))
    return None, []


def _list_groups(evidence: Evidence) -> Iterator[tuple[str, str, _IsMember]]:
    """Yield the name and the title of each group of services, and the test for its members."""
    yield "fixed", "With a confirmed fix", lambda service: is_lately_fixed(service, evidence.now)
    yield "risks", "With risks in their manifests", lambda service: bool(service.risks)
    yield "oldLosses", "Lost data, and changed since", lambda service: service.has_old_loss
    for cause in evidence.overview.causes:
        yield cause.id, cause.title, _is_among(cause.workloads)
        yield f"{cause.id}.failed", f"{cause.title}: did not survive", _has_failed_for(cause)
        for origin, words in cause.origins.items():
            yield origin, f"{cause.title}: {words}", _is_from(cause, origin)
    for heading, groups in evidence.overview.groups:
        for group in groups:
            yield group.code, f"{heading}: {group.in_short}", _is_among(group.workloads)
    for column in (kind.column for kind in evidence.by_action):
        for status in FailureKindStatus:
            yield f"{column.id}.{status}", f"{column.heading}: {status}", _has(column, status)


def _is_among(workloads: tuple[str, ...]) -> _IsMember:
    names = set(workloads)
    return lambda service: service.workload in names


def _is_from(cause: Cause, origin: str) -> _IsMember:
    has_cause = _is_among(cause.workloads)

    def is_member(service: Judgement) -> bool:
        chart = cause.id_of("chart", service.chart or "")
        owner = cause.id_of("owner", service.owner_or_namespace)
        return has_cause(service) and origin in (chart, owner)

    return is_member


def _has_failed_for(cause: Cause) -> _IsMember:
    key = cause.code, cause.action
    return lambda service: any(
        fix.has_failed and fix.cause == key and not fix.backend for fix in service.to_fix
    )


def _has(column: Column, status: FailureKindStatus) -> _IsMember:
    # A service that has changed since its last such kill counts as untested.
    also = FailureKindStatus.CHANGED if status is FailureKindStatus.UNTESTED else status
    return lambda service: service.status_for(*column) in (status, also)
