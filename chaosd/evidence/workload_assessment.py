"""What one kill proved about one workload, so that the report can judge each workload apart.

A drain of a node with five workloads gives one assessment for each. From the stored measurements
(``shown``), it derives the answers that others need. For example: did ``cart`` fail, which
weaknesses explain that, and does this kill clear one that an earlier kill found?
:mod:`chaosd.evidence.assessment` builds it.

A result holds only for one *setup*: the probes, hooks and resources that the workload had then. The
functions at the end split a workload's assessments wherever that changed.
"""

from collections.abc import Iterable, Iterator
from datetime import datetime

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.checks.combined import CombinedChecks
from chaosd.evidence.codes import (
    CALLER_STAYS,
    LOSES_DATA,
    NO_CAPACITY,
    NO_READY_ENDPOINT,
    NOT_RECOVERED,
    NOT_SERVED,
    Explains,
    FixPlace,
    Retest,
    facts_of_weakness,
)
from chaosd.evidence.coverage import Coverage
from chaosd.evidence.fixes.patches import for_kind_of
from chaosd.evidence.hit import Aim, aim_of
from chaosd.evidence.interference import doubtful_weaknesses
from chaosd.evidence.measurement import Measurement
from chaosd.evidence.outages import explain_outage, explain_sudden_outage
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.survival import has_withstood
from chaosd.evidence.traffic_findings import with_doubt
from chaosd.evidence.witness import witness_weaknesses
from chaosd.history.kinds import nouns
from chaosd.history.revision import has_new_setup
from chaosd.ledger.changes import Change
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.ledger.shown import Served, Shown, Weakness
from chaosd.ledger.witnessed import Witnessed
from chaosd.ledger.worker import Worker


class WorkloadAssessment(Struct, frozen=True, gc=False):
    """What one kill proved about one of the workloads that it hit.

    ``stayed_down``: it is known to have missed its deadline. ``seconds`` is how long the recovery
    took, and ``why`` explains one that didn't happen.
    ``shown`` is empty unless the kill was aimed at this workload. ``is_only_loss_known``: it lost
    data in a kill that has no clear verdict.
    """

    workload: str
    at: datetime
    kind: FailureKind
    outcome: Outcome
    measurement: Measurement
    recovered: bool = False
    stayed_down: bool = False
    revision: Revision = UNKNOWN
    seconds: int | None = None
    why: str = ""
    shown: Shown = Shown()
    policy: str = ""
    kill_id: str | None = None
    has_failed_probe: bool = False
    keeps_data: bool = False
    is_only_loss_known: bool = False
    is_forgiven: bool = False
    has_found_no_node: bool = False
    interference: Change | None = None
    """Somebody else's change, because of which nothing that was measured counts."""
    last_pods_lost: int = 0
    """How many pods it lost with a node, if it had no other."""

    @property
    def checks(self) -> CombinedChecks:
        """Its checks, without its witness."""
        return self.measurement.checks

    @property
    def witnessed(self) -> Witnessed | None:
        """What its witness showed; None if it had none."""
        return self.measurement.witnessed

    @property
    def worker(self) -> Worker | None:
        """What the kill showed of a worker; None for a server, or if a failover is judged."""
        return self.checks.main.result.worker

    @property
    def has_lost_data(self) -> bool:
        """Whether its witness missed writes that were acknowledged."""
        return bool(self.witnessed and self.witnessed.lost)

    @property
    def witness_failures(self) -> tuple[Weakness, ...]:
        """The weaknesses for which its witness failed it. Only a loss needs no clear verdict."""
        of_witness = witness_weaknesses(self.witnessed, self.kind, keeps_data=self.keeps_data)
        weaknesses = tuple(of_witness) if self.failed else ()
        return weaknesses[:1] if self.is_only_loss_known else weaknesses

    @property
    def failures(self) -> tuple[Weakness, ...]:
        """The reasons for which it failed, as far as they have a fix. These are never stored."""
        if self.failed and self.measurement.is_check_judged:
            of_node = filter(None, [self.node_outage])
            return (*self.witness_failures, *of_node, *self.checks.failures)
        return self.witness_failures

    @property
    def node_outage(self) -> Weakness | None:
        """The weakness of a workload that stopped serving when it lost all its pods with a node."""
        if not (
            self.last_pods_lost and self.failed and self.checks.main.result.served is Served.NO
        ):
            return None
        if self.without_drain:
            return explain_sudden_outage(
                self.workload, self.last_pods_lost, keeps_data=self.keeps_data
            )
        return explain_outage(self.last_pods_lost, keeps_data=self.keeps_data)

    @property
    def without_drain(self) -> bool:
        """Whether its pods went down with their machine."""
        return self.checks.main.shown.without_drain

    @property
    def is_cluster_dns(self) -> bool:
        """Whether it is cluster DNS, and lost all its pods. That is worse than any other outage."""
        return self.checks.main.shown.cluster_dns == self.workload

    @property
    def nouns(self) -> tuple[str, str]:
        """Name the failure that it met, in the singular and the plural."""
        return nouns(self.kind, without_drain=self.without_drain)

    @property
    def subject(self) -> str | None:
        """The dependency that it had to do without, if its kind of failure has one."""
        return self.checks.main.subject

    @property
    def aim(self) -> Aim:
        """Which container the kill hit, and whether that is the application."""
        return aim_of(self.checks.main)

    @property
    def stored_weaknesses(self) -> tuple[Weakness, ...]:
        """The weaknesses in ``shown`` that count. Beside a witness, endpoints are only reported."""
        ignored = doubtful_weaknesses(self.checks.main)
        if not self.measurement.is_check_judged:
            ignored |= {NO_READY_ENDPOINT}
        counted = (weakness for weakness in self.shown.weaknesses if weakness.code not in ignored)
        return tuple(self._qualify(for_kind_of(weakness, self.workload)) for weakness in counted)

    def _qualify(self, weakness: Weakness) -> Weakness:
        if self.failed or not facts_of_weakness(weakness.code).needs_repeat:
            return weakness
        return with_doubt(weakness, self.shown.traffic.get(self.workload))

    @property
    def weaknesses(self) -> tuple[Weakness, ...]:
        """All weaknesses that the kill showed, lost data first."""
        return (*self.failures, *self.stored_weaknesses)

    def rules_out(self, weakness: Weakness, earlier: WorkloadAssessment) -> bool:
        """Whether this kill is the retest that clears a weakness which an ``earlier`` one found."""
        if not self.aim.retests(earlier.aim):
            return False
        facts = facts_of_weakness(weakness.code)
        if facts.retest is not Retest.PASSES:
            return (facts.ruled_out_with or weakness.key) in self.shown.passed
        is_repeat = (self.kind, self.subject) == (earlier.kind, earlier.subject)
        suspected = {*self.shown.unknown, *(shown.key for shown in self.weaknesses)}
        return is_repeat and self.has_withstood and weakness.key not in suspected

    @property
    def coverage(self) -> Coverage:
        """How it was measured, and what that can't see."""
        return self.measurement.coverage

    @property
    def is_decided(self) -> bool:
        """Whether it failed, or passed all that there was to check. Either ends an old failure."""
        return self.failed or (
            self.recovered and self.measurement.served is not Served.NOT_MEASURED
        )

    @property
    def has_withstood(self) -> bool:
        """Whether a test that could have failed saw no harm. A health check is such a test."""
        if self.outcome is Outcome.RECOVERED:
            return has_withstood(self.measurement)
        return self.outcome is Outcome.SURVIVED

    @property
    def failed(self) -> bool:
        """Whether the workload is known not to have survived."""
        return self.outcome is Outcome.FAILED

    @property
    def failed_seconds(self) -> float:
        """For how long its witness or its test requests failed, if it didn't survive."""
        if not self.failed:
            return 0.0
        return self.witnessed.outage if self.witnessed else self.checks.result.seconds

    @property
    def is_callers_fault(self) -> bool:
        """Whether it failed only because a caller stayed on its frozen pod."""
        codes = {weakness.code for weakness in self.failures}
        return codes == {CALLER_STAYS} and not self.stayed_down

    @property
    def has_own_failure(self) -> bool:
        """Whether it failed for a reason that its own owner has to fix."""
        return self.failed and not self.is_callers_fault

    @property
    def failure_code(self) -> str:
        """The weakness code under which its failure is reported."""
        if self.has_lost_data:
            return LOSES_DATA
        if self.stayed_down:
            return self.recovery_code
        if self.failures:
            return self.failures[0].code
        main = self.checks.main  # real traffic can fail a kill whose failover was quick
        return main.failure_code if main.result.served is Served.NO else NOT_SERVED

    @property
    def recovery_code(self) -> str:
        """The weakness code under which it is reported if it stayed down."""
        return NO_CAPACITY if self.has_found_no_node else NOT_RECOVERED

    @property
    def causes(self) -> tuple[Weakness, ...]:
        """The weaknesses of this kill that can explain why test requests failed."""
        if not self.failed or self.failure_code != NOT_SERVED:
            return ()
        return tuple(
            weakness
            for weakness in self.stored_weaknesses
            if facts_of_weakness(weakness.code).explains is not Explains.NOTHING
        )

    @property
    def fix_place(self) -> FixPlace:
        """Where the fix of its failure lies. If its causes differ, the setup has to change."""
        codes = [cause.code for cause in self.causes] or [self.failure_code]
        places = {facts_of_weakness(code).fix_place for code in codes}
        return places.pop() if len(places) == 1 else FixPlace.SETUP


def since_last_change(
    assessments: Iterable[WorkloadAssessment], setup: Revision = UNKNOWN
) -> list[WorkloadAssessment]:
    """The assessments that still count for a workload with this setup, newest first.

    An unknown setup is assumed to be unchanged.
    """
    return next(by_setup(assessments, setup))[1]


def by_setup(
    assessments: Iterable[WorkloadAssessment], setup: Revision = UNKNOWN
) -> Iterator[tuple[Revision, list[WorkloadAssessment]]]:
    """Split assessments at each change of setup, newest first.

    The present ``setup`` may have none.
    """
    same: list[WorkloadAssessment] = []
    for assessment in sorted(assessments, key=lambda assessment: assessment.at, reverse=True):
        if has_new_setup(assessment.revision, setup):
            yield setup, same
            same = []
        same.append(_with_stable_setup(assessment, setup))
        setup = same[-1].revision if assessment.revision.setup else setup
    yield setup, same


def _with_stable_setup(assessment: WorkloadAssessment, later: Revision) -> WorkloadAssessment:
    """Give a kill without a stable hash that of the next one, if their setups match."""
    revision = assessment.revision
    if revision.stable_setup or revision.setup != later.setup:
        return assessment
    return replace(assessment, revision=replace(revision, stable_setup=later.stable_setup))
