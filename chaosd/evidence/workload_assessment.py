"""What one kill proved about one workload, so that the report can judge each workload apart.

:mod:`chaosd.evidence.assessment` builds a :class:`WorkloadAssessment` for each workload that a kill
hit, so a drain can give several. Results, the report and the choice of victims then ask it: did
``cart`` fail, which *weaknesses* (known problems, each with a fix) explain that, and does this kill
clear one that an earlier kill found? The answers come from chaosd's own *checks*, such as its test
requests, and from any *witness*, the owner's own test client.

A result holds only for one *setup*: the probes, hooks and resources that the workload had then. The
functions at the end split a workload's assessments wherever that changed.
"""

from collections.abc import Iterable, Iterator
from datetime import datetime

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.checks.combined import CombinedChecks
from chaosd.evidence.coverage import Coverage
from chaosd.evidence.fixes.patches import with_custom_resource_note
from chaosd.evidence.interference import find_doubtful_weaknesses
from chaosd.evidence.measurement import Measurement
from chaosd.evidence.node_outages import explain_outage, explain_sudden_outage
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.survival import has_withstood
from chaosd.evidence.tested_container import Aim, aim_of
from chaosd.evidence.traffic_findings import with_doubt
from chaosd.evidence.traffic_rule import is_harm_repeated, lacks_harm_of
from chaosd.evidence.weakness_table import (
    CALLER_STAYS,
    FAILS,
    KEEPS_FAILING,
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
from chaosd.evidence.witness import witness_weaknesses
from chaosd.history.kinds import nouns
from chaosd.history.revision import has_new_setup
from chaosd.ledger.changes import Change
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.ledger.shown import Served, Shown, Weakness
from chaosd.ledger.witnessed import Witnessed
from chaosd.ledger.worker import Worker

_REAL_HARM = (FAILS, KEEPS_FAILING)


class WorkloadAssessment(Struct, frozen=True, gc=False):
    """What one kill proved about one of the workloads that it hit."""

    workload: str
    at: datetime
    kind: FailureKind
    outcome: Outcome
    measurement: Measurement
    """The combined results of the workload's checks and its witness."""
    recovered: bool = False
    """Whether its pods were Ready again by the deadline."""
    stayed_down: bool = False
    """Whether it is known to have missed the deadline. Both are false if nobody can tell."""
    revision: Revision = UNKNOWN
    """The release and the setup that it had."""
    recovery_seconds: int | None = None
    """How long the recovery took; None if there was none, or the kill was aimed at another."""
    why: str = ""
    """Why it didn't recover, and which probes failed."""
    shown: Shown = Shown()
    """The kill's stored figures and weaknesses. Empty unless it was aimed at this workload."""
    policy: str = ""
    kill_id: str | None = None
    has_failed_probe: bool = False
    """Whether a query or URL from chaosd's configuration failed during the kill."""
    keeps_data: bool = False
    is_only_loss_known: bool = False
    """Whether it lost data in a kill of which nothing else is certain, not even the recovery."""
    is_forgiven: bool = False
    """Whether somebody ran ``chaosd forgive`` to stop the wait for its recovery."""
    has_found_no_node: bool = False
    """Whether the scheduler had found no node for its new pod by the deadline."""
    interference: Change | None = None
    """Somebody else's change, because of which nothing that was measured counts."""
    last_pods_lost: int = 0
    """How many pods it lost with a node, if it had no other."""
    needs_longer_deadline: bool = False
    """Whether it is inconclusive only because Kubernetes held back the new pod for too long."""

    @property
    def checks(self) -> CombinedChecks:
        """The results of chaosd's own checks, without the witness."""
        return self.measurement.checks

    @property
    def witnessed(self) -> Witnessed | None:
        """What the workload's witness showed; None if it had none."""
        return self.measurement.witnessed

    @property
    def worker(self) -> Worker | None:
        """How a queue worker exited or hung; None for a server, or if a failover is judged."""
        return self.checks.main.result.worker

    @property
    def has_lost_data(self) -> bool:
        """Whether the witness missed writes that were acknowledged."""
        return bool(self.witnessed and self.witnessed.lost)

    @property
    def witness_failures(self) -> tuple[Weakness, ...]:
        """The weaknesses for which the witness failed the workload: lost data, a long outage."""
        if not self.failed:
            return ()
        weaknesses = tuple(
            witness_weaknesses(self.witnessed, self.kind, keeps_data=self.keeps_data)
        )
        # The loss comes first. Unlike an outage, it counts whatever else happened.
        return weaknesses[:1] if self.is_only_loss_known else weaknesses

    @property
    def failures(self) -> tuple[Weakness, ...]:
        """The reasons for which the workload failed, as far as they have a fix. None is stored."""
        # Where the witness decides, chaosd's own checks are only reported.
        if not (self.failed and self.measurement.is_check_judged):
            return self.witness_failures
        return (*self.witness_failures, *filter(None, [self.node_outage]), *self.checks.failures)

    @property
    def node_outage(self) -> Weakness | None:
        """The weakness of a workload that stopped serving when it lost all its pods with a node."""
        pods = self.last_pods_lost
        if not (pods and self.failed and self.checks.main.result.served is Served.NO):
            return None
        if self.without_drain:
            return explain_sudden_outage(self.workload, pods, keeps_data=self.keeps_data)
        return explain_outage(pods, keeps_data=self.keeps_data)

    @property
    def without_drain(self) -> bool:
        """Whether the workload's pods went down with their machine, which wasn't drained first."""
        return self.checks.main.shown.without_drain

    @property
    def is_cluster_dns(self) -> bool:
        """Whether this is cluster DNS, and lost all its pods. That is the worst kind of outage."""
        return self.checks.main.shown.cluster_dns == self.workload

    @property
    def nouns(self) -> tuple[str, str]:
        """The name of the failure that the workload met, such as ("eviction", "evictions")."""
        return nouns(self.kind, without_drain=self.without_drain)

    @property
    def dependency(self) -> str | None:
        """The dependency that the workload was cut off from; None for other kinds of failure."""
        return self.checks.main.subject

    @property
    def aim(self) -> Aim:
        """Which container the kill hit, and whether that is the application."""
        return aim_of(self.checks.main)

    @property
    def stored_weaknesses(self) -> tuple[Weakness, ...]:
        """The weaknesses in the kill's record that count. A kill that passed can have them too."""
        # Somebody else's rollout or scale-down may have caused these.
        ignored = find_doubtful_weaknesses(self.checks.main)
        # Where the witness decides, a Service without endpoints is only reported.
        if not self.measurement.is_check_judged:
            ignored |= {NO_READY_ENDPOINT}
        weaknesses = []
        for stored in self.shown.weaknesses:
            if stored.code in ignored:
                continue
            weakness = with_custom_resource_note(stored, self.workload)
            if self.may_be_chance(weakness.code):
                weakness = with_doubt(weakness, self.shown.traffic.get(self.workload))
            weaknesses.append(weakness)
        return tuple(weaknesses)

    @property
    def weaknesses(self) -> tuple[Weakness, ...]:
        """All weaknesses that the kill showed, lost data first."""
        return (*self.failures, *self.stored_weaknesses)

    def may_be_chance(self, code: str) -> bool:
        """Whether a weakness is harm in real traffic that no failure or repeat has confirmed."""
        if self.failed or not facts_of_weakness(code).needs_repeat:
            return False
        counted = self.shown.traffic.get(self.workload)
        return not (counted and is_harm_repeated(counted))

    @property
    def has_real_harm(self) -> bool | None:
        """Whether real traffic showed harm, or ruled it out; None if it couldn't be judged.

        Noise, missing counts, another kill or a rollout can each leave that open. Such a kill
        neither confirms the harm of an earlier one, nor clears it.
        """
        if any(weakness.code in _REAL_HARM for weakness in self.stored_weaknesses):
            return True
        return False if any(code in self.shown.passed for code in _REAL_HARM) else None

    def lacks_real_harm_of(self, earlier: WorkloadAssessment) -> bool:
        """Whether real traffic would have shown the harm of an ``earlier`` kill, and didn't."""
        now, then = (each.shown.traffic.get(each.workload) for each in (self, earlier))
        return bool(now and then and self.kind is earlier.kind and lacks_harm_of(now, then))

    def rules_out(self, weakness: Weakness, earlier: WorkloadAssessment) -> bool:
        """Whether this kill is the retest that clears a weakness which an ``earlier`` one found."""
        # A gentler test, or one of another container, clears nothing.
        if not self.aim.retests(earlier.aim):
            return False
        # Confirmed harm needs a calm kill. What may be chance needs less.
        is_doubted = weakness.code in _REAL_HARM and earlier.may_be_chance(weakness.code)
        if is_doubted and self.lacks_real_harm_of(earlier):
            return True
        facts = facts_of_weakness(weakness.code)
        # The kill must have looked for this very weakness, and stored that it is absent.
        if facts.retest is not Retest.PASSES:
            return (facts.ruled_out_with or weakness.key) in self.shown.passed
        # Otherwise the same test must pass, and neither show the weakness nor leave it open.
        is_repeat = (self.kind, self.dependency) == (earlier.kind, earlier.dependency)
        suspected = {*self.shown.unknown, *(shown.key for shown in self.weaknesses)}
        return is_repeat and self.has_withstood and weakness.key not in suspected

    @property
    def coverage(self) -> Coverage:
        """How the workload was measured, and what that can't see."""
        return self.measurement.coverage

    @property
    def is_decided(self) -> bool:
        """Whether the workload failed, or passed all its checks."""
        is_measured = self.measurement.served is not Served.NOT_MEASURED
        return self.failed or (self.recovered and is_measured)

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
        """For how long the witness or the test requests failed; 0 unless the workload failed."""
        if not self.failed:
            return 0.0
        return self.witnessed.outage if self.witnessed else self.checks.result.seconds

    @property
    def is_callers_fault(self) -> bool:
        """Whether the workload failed only because a real client stayed on its frozen pod."""
        codes = {weakness.code for weakness in self.failures}
        return codes == {CALLER_STAYS} and not self.stayed_down

    @property
    def has_own_failure(self) -> bool:
        """Whether the workload failed for a reason that its own owner has to fix."""
        return self.failed and not self.is_callers_fault

    @property
    def failure_code(self) -> str:
        """The weakness code under which a failure is reported: that of its worst reason."""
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
        """The weakness code under which the workload is reported if it stayed down."""
        return NO_CAPACITY if self.has_found_no_node else NOT_RECOVERED

    @property
    def causes(self) -> tuple[Weakness, ...]:
        """The weaknesses of this kill that can explain why test requests failed."""
        # Any other code names a cause already.
        if not self.failed or self.failure_code != NOT_SERVED:
            return ()
        return tuple(
            weakness
            for weakness in self.stored_weaknesses
            if facts_of_weakness(weakness.code).explains is not Explains.NOTHING
        )

    @property
    def fix_place(self) -> FixPlace:
        """Where the fix of the failure lies. If its causes differ, the setup has to change."""
        codes = [cause.code for cause in self.causes] or [self.failure_code]
        places = {facts_of_weakness(code).fix_place for code in codes}
        return places.pop() if len(places) == 1 else FixPlace.SETUP


def since_last_change(
    assessments: Iterable[WorkloadAssessment], setup: Revision = UNKNOWN
) -> list[WorkloadAssessment]:
    """Return the assessments of one workload that still count for this setup, newest first.

    An unknown setup is assumed to be unchanged.
    """
    return next(by_setup(assessments, setup))[1]


def by_setup(
    assessments: Iterable[WorkloadAssessment], setup: Revision = UNKNOWN
) -> Iterator[tuple[Revision, list[WorkloadAssessment]]]:
    """Yield each setup that one workload has had, with its assessments, all newest first.

    The first is the present ``setup``, which may have none.
    """
    of_setup: list[WorkloadAssessment] = []
    for assessed in sorted(assessments, key=lambda assessed: assessed.at, reverse=True):
        revision = assessed.revision
        if has_new_setup(revision, setup):
            yield setup, of_setup
            of_setup = []
        # A setup has two hashes, and an old kill may lack the better, stable one. If the other
        # hash matches, it takes the stable one from the kill after it.
        if not revision.stable_setup and revision.setup == setup.setup:
            revision = replace(revision, stable_setup=setup.stable_setup)
            of_setup.append(replace(assessed, revision=revision))
        else:
            of_setup.append(assessed)
        if revision.setup:
            setup = revision
    yield setup, of_setup
