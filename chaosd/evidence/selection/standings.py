"""Keep the standings of each workload's findings between draws, in little memory.

Sparing, a policy's ``after`` and the queue have no rules of their own about what earlier kills
mean. They ask :meth:`Standings.judge`, which unpacks a workload's stored kills and follows its
findings as the report does. For example, web failed an eviction on Monday, and passed one on
Tuesday without any change. That failure's *standing* is "fails sometimes": web may be evicted
again, but earns no crash.

A *setup* is a workload's probes, hooks, resources and so on, and a *release* is any other rollout.
"""

from collections.abc import Container, Iterator, Mapping, Sequence
from enum import IntEnum

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.fleet.finding import Finding, list_findings
from chaosd.evidence.fleet.recent_assessments import RecentAssessments
from chaosd.evidence.fleet.standing import (
    Findings,
    Standing,
    TrackedFinding,
    list_in_order,
    list_worst,
)
from chaosd.evidence.selection.past_kills import PastKill, unpack_records
from chaosd.evidence.weakness_table import DROPS_WORK
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.revision import has_new_release, has_new_setup
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Weakness


class RetestReason(IntEnum):
    """Why a workload may skip the queue. The more likely fix is the lower one."""

    SETUP = 0
    FORGIVEN = 1
    """Somebody has withdrawn the failure with ``chaosd forgive``."""
    RELEASE = 2
    NONE = 3
    """Nothing has changed, but harm in real traffic or another workload's fall may be chance."""
    PATH = 4
    """Its owner has named a path that the last kill didn't test."""


type Retests = tuple[tuple[FailureKind, RetestReason], ...]
"""The kinds of kill that could settle a finding, each with the reason to think so."""


class Unsettled(Struct, frozen=True):
    """The findings of one workload that still count, or would after a rollback."""

    findings: Sequence[TrackedFinding] = ()
    due_before: Mapping[str, Retests] = {}
    """The retests that were due when each kill began, by its ID."""


_NOTHING = Unsettled()


class Standings:
    """Keeps the last judgement of each workload.

    A judgement takes milliseconds. A draw may need one for every workload with a finding, though
    only one workload was killed since the last draw.
    """

    def __init__(self) -> None:
        self._known: dict[str, tuple[object, Unsettled]] = {}
        """By workload, the inputs of the last judgement, and that judgement."""

    def judge(self, kills: Sequence[PastKill], withdrawals: Sequence[int]) -> Unsettled:
        """Follow the findings of one workload through its kills that still count, oldest first.

        ``withdrawals`` are the times at which it was forgiven, in Unix seconds.
        """
        if not any(kill.has_finding for kill in kills):
            return _NOTHING  # as for most of a fleet, whose records can stay packed
        workload, inputs = kills[0].workload, (tuple(kills), tuple(withdrawals))
        known = self._known.get(workload)
        judgement = known[1] if known and known[0] == inputs else _replay(kills, withdrawals)
        self._known[workload] = inputs, judgement
        return judgement

    def keep_only(self, workloads: Container[str]) -> None:
        """Drop the cached judgements of all workloads except these."""
        self._known = {name: known for name, known in self._known.items() if name in workloads}


def list_retests(findings: Sequence[TrackedFinding], present: Revision) -> Retests:
    """List the retests that are worth a place at the head of the queue, in this revision."""
    retests = (
        (tracked.kind, reason)
        for tracked in list_worst([it for it in findings if it.is_listed], present)
        for reason in _list_reasons(tracked, present)
    )
    return tuple(dict.fromkeys(retests))


def _list_reasons(tracked: TrackedFinding, present: Revision) -> Iterator[RetestReason]:
    standing = tracked.standing_in(present)
    if standing.is_settled:
        return
    if standing is Standing.WITHDRAWN:
        yield RetestReason.FORGIVEN
    if standing is Standing.MAY_BE_CHANCE:
        yield RetestReason.NONE
    # A change is worth one clear retest, and a rollback to the finding's own revision none.
    tested = tracked.revision, tracked.last_tested
    if all(has_new_setup(then, present) for then in tested):
        yield RetestReason.SETUP
    elif all(has_new_release(then, present) for then in tested):
        yield RetestReason.RELEASE


def _replay(kills: Sequence[PastKill], withdrawals: Sequence[int]) -> Unsettled:
    # As of the oldest kill, none has expired. The newest wouldn't do, because a wrong clock may
    # have dated it.
    recent = RecentAssessments(unpack_records(kills), kills[0].at)
    workload = kills[0].workload
    assessments = {it.kill_id: it for it in list_in_order(recent.of(workload))}
    findings, due_before = Findings(withdrawals), {}
    for kill in kills:
        findings.forgive_until(kill.at)
        if due := list_retests([tracked for tracked, _ in findings.all], kill.revision):
            due_before[kill.id] = due
        if assessed := assessments.get(kill.id):
            # Share the summary's copies, which the daemon keeps anyway.
            revision = kill.revision if kill.revision == assessed.revision else assessed.revision
            assessed = replace(assessed, kill_id=kill.id, at=kill.at, revision=revision)
            findings.add(assessed, _list_unlisted_harm(kill, assessed))
    findings.forgive_until()
    return Unsettled([it for it, _ in findings.all if not it.is_settled], due_before)


def _list_unlisted_harm(kill: PastKill, assessed: WorkloadAssessment) -> Iterator[Finding]:
    """Yield a finding for harm that spares a workload, but is too uncertain for the report."""
    if kill.failure and not assessed.has_own_failure:
        yield Finding(assessed)
    if kill.unclean_exit and not any(it.is_unclean_exit for it in list_findings(assessed)):
        yield Finding(assessed, Weakness(DROPS_WORK, kill.unclean_exit.summary))
