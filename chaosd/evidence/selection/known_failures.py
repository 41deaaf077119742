"""Find which workloads are known not to survive which kind of failure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import datetime
from zoneinfo import ZoneInfo

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.assessment import assess
from chaosd.evidence.codes import FixPlace
from chaosd.evidence.hit import Aim
from chaosd.evidence.wording.measurement import describe_failure
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.kinds import nouns
from chaosd.history.records import Kill
from chaosd.history.revision import has_new_release, has_new_setup
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision


class Failure(Struct, frozen=True):
    """A kill that a workload didn't survive, or that hurt its callers until a probe ended it.

    ``summary`` follows its name, like "did not recover from the crash on 3 December". ``policy`` is
    the one that caused it. ``is_retested``: another release of that setup has had its retest.
    """

    at: datetime
    revision: Revision
    summary: str
    policy: str
    fix_place: FixPlace = FixPlace.SETUP
    is_retested: bool = False

    @property
    def awaits_release(self) -> bool:
        """Whether a new release would earn a retest."""
        is_in_release = self.fix_place is FixPlace.RELEASE
        return is_in_release and bool(self.revision.release) and not self.is_retested

    def may_be_fixed_in(self, revision: Revision) -> bool:
        """Whether the workload has changed enough to meet this failure again."""
        is_released = self.awaits_release and has_new_release(self.revision, revision)
        return is_released or has_new_setup(self.revision, revision)


class LastResult(Struct, frozen=True, gc=False):
    """One of a workload's last results of one kind. ``subject`` is the dependency of a cut."""

    workload: str
    kind: FailureKind
    subject: str | None
    at: datetime
    revision: Revision
    failure: Failure | None
    is_decided: bool
    aim: Aim


def open_failures(
    kills: Iterable[Kill], zone: str = "UTC"
) -> dict[tuple[str, FailureKind], Failure]:
    """The newest failure of each workload and kind, unless it passed a later one of that kind.

    The kills can come in any order, and twice. One whose serving was not measured clears nothing.
    Nor does a cut from another dependency, or a fault in a sidecar.
    """
    return failures_among(last_results(kills, zone))


def last_results(kills: Iterable[Kill], zone: str) -> Iterable[LastResult]:
    """Return the results from the newest pass on, for each workload, kind and dependency.

    That is all that :func:`failures_among` needs of these kills.
    """
    results = (
        LastResult(
            workload,
            each.kind,
            each.subject,
            each.at,
            each.revision,
            failure,
            each.is_decided,
            each.aim,
        )
        for kill in kills
        for workload, each in assess(kill).workloads.items()
        if (failure := _failure_of(kill, each, zone)) or each.outcome.is_conclusive
    )
    return [result for series in _since_last_pass(results) for result in series]


def failures_among(results: Iterable[LastResult]) -> dict[tuple[str, FailureKind], Failure]:
    """Find the open failures in the results of several parts of the history.

    The rules are those of :func:`open_failures`.
    """
    failures = [
        ((series[0].workload, series[0].kind), failure)
        for series in _since_last_pass(results)
        if (failure := _newest_failure(series))
    ]
    return dict(sorted(failures, key=lambda pair: pair[1].at))


def _newest_failure(series: Sequence[LastResult]) -> Failure | None:
    """Find the newest failure. A retest that wasn't measured is used up too: it did the harm."""
    failures = [result.failure for result in series if result.failure]
    if not failures:
        return None
    newest = failures[-1]
    of_setup = (each for each in failures if not has_new_setup(each.revision, newest.revision))
    first = next((each for each in of_setup if each.revision.release), newest)
    aim = next(result.aim for result in series if result.failure is newest)
    later = (each.revision for each in series if each.at > first.at and each.aim.retests(aim))
    return replace(newest, is_retested=any(has_new_release(first.revision, each) for each in later))


def _failure_of(kill: Kill, assessment: WorkloadAssessment, zone: str) -> Failure | None:
    if assessment.has_own_failure:
        summary = describe_failure(assessment, zone)
    elif kill.ended_by_probe and assessment.recovered and _has_hurt_callers(assessment):
        day = assessment.at.astimezone(ZoneInfo(zone))
        fault = f"the {nouns(assessment.kind)[0]} on {day.day} {day:%B}"
        summary = f'failed its callers in {fault}, which the probe "{kill.ended_by_probe}" ended'
    else:
        return None
    place = assessment.fix_place if assessment.has_own_failure else FixPlace.SETUP
    return Failure(assessment.at, assessment.revision, summary, assessment.policy, place)


def _has_hurt_callers(assessment: WorkloadAssessment) -> bool:
    """Whether the kill's own measurement saw failures. A probe alone can fail for any reason."""
    cut, pod = assessment.shown.cut, assessment.shown.cut_pod
    if cut and cut.packets == 0:
        return False
    has_outage = assessment.witnessed and assessment.witnessed.outage
    failed = assessment.checks.result.failed or assessment.checks.main.result.failed
    return bool(failed or (pod and pod.hung) or has_outage)


def _since_last_pass(results: Iterable[LastResult]) -> Iterable[Sequence[LastResult]]:
    by_test: dict[tuple[str, FailureKind, str | None], list[LastResult]] = {}
    # Times are in whole seconds. Within one second, the failure wins.
    for result in sorted(results, key=lambda result: (result.at, result.failure is not None)):
        series = by_test.setdefault((result.workload, result.kind, result.subject), [])
        if result.is_decided and not result.failure:
            series[:] = (each for each in series if not result.aim.retests(each.aim))
        series.append(result)
    return by_test.values()
