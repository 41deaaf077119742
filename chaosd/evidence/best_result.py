"""Tells an owner before any kill whether it could end in SURVIVED, so that no kill is wasted.

A workload only gets SURVIVED if chaosd can test what its users get. Otherwise the best result is
RECOVERED (its pods came back) or NOT MEASURED. To find out which, ``chaosd explain`` makes up the
figures of a kill in which nothing goes wrong, and this module judges them by the rules of real
kills. For example, a database without a *witness* (its owner's own test client) is "at best
recovered", and the advice is to run one.
"""

from datetime import datetime

from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.config.model import Action
from chaosd.evidence.assessment import assess
from chaosd.evidence.coverage import describe_next_step
from chaosd.evidence.next_steps import Step
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.checks.combined import CombinedWording
from chaosd.evidence.wording.long_form import explain_unmeasured
from chaosd.history.records import Kill
from chaosd.ledger.callers import RealCallers
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Verdict
from chaosd.ledger.shown import CheckCause, Failover, Shown
from chaosd.ledger.witnessed import Counters, Witnessed
from chaosd.text import as_sentence


class BestResult(Struct, frozen=True, rename="camel"):
    """The best that one kind of kill could show of one workload. Its fields appear in JSON."""

    outcome: Outcome | None
    """The outcome if nothing goes wrong; None if chaosd could not find out."""
    advice: str | None = None
    """Sentences with the one step that would show more, or why nothing would be measured."""
    load_balancer: str | None = None
    """How the workload's load balancer would be checked, or why not; None if none is known."""
    real_callers: str | None = None
    """What a freeze asks of the workload's real clients; None if it judges none."""
    step: str | None = None
    """The owner's next step alone, as a clause."""
    doubt: str | None = None
    """Why chaosd may be unable to reach the workload."""
    command: str | None = None
    """The shell command that takes the ``step``, if one can."""

    @property
    def text(self) -> str:
        """The outcome and the advice, as a line that follows "at best"."""
        words = {None: "unknown", Outcome.UNMEASURED: "not measured"}
        word = words.get(self.outcome, str(self.outcome))
        return f"{word}. {self.advice}" if self.advice else word


def judge_best_case(
    kind: FailureKind,
    workload: str,
    shown: Shown,
    witness: Counters | None,
    now: datetime,
    *,
    keeps_data: bool,
) -> BestResult:
    """Judge a made-up kill of a workload in which nothing goes wrong.

    ``shown`` has the figures that chaosd's test requests would give at best. ``witness`` is a
    reading of the workload's witness, if it has one.
    """
    # If the kill hits a leader, a new one comes at once.
    shown = replace(shown, failover=Failover(seconds=0))
    # The witness loses nothing, but it can only vouch for what it has metrics for: lost writes
    # (``lost``), and replicas that have caught up (``safe``).
    if witness:
        has_safe = witness.safe is not None
        witnessed = Witnessed(
            ok=1,
            outage=1.0 if facts_of(kind.action).hangs else 0.0,  # it called the frozen pod
            lost=None if witness.lost is None else 0,
            is_read_back=True,
            checks_replicas=has_safe,
            is_final=True,
            is_safe=True if has_safe else None,
            was_unsafe=has_safe,
        )
        shown = replace(shown, witnesses={workload: witnessed})
    kill = Kill(
        id="",
        at=now,
        policy="",
        action=Action(kind),
        workload=workload,
        victim="",
        verdict=Verdict.RECOVERED.word,
        shown=shown,
        with_data=(workload,) if keeps_data else (),
    )
    assessment = assess(kill).workloads[workload]
    # Callers aren't judged in a kill that must cost an outage, such as that of a leader.
    callers = None if kind.costs_an_outage else _describe_callers(shown.callers)
    balancer = None
    if door := shown.front_door:
        balancer = f"checked through {door.route}"
        if door.why:
            balancer = f"not checked, because {door.why}"
    if assessment.outcome is Outcome.UNMEASURED:
        why = explain_unmeasured(assessment.measurement)
        advice = as_sentence(why)
        # Nothing went wrong, so to repeat the test would end the same way.
        step = CombinedWording(assessment.checks).step_to_measure or Step.FIX_CAUSE.text(why=why)
        if assessment.checks.main.result.cause is CheckCause.NETWORK_POLICY:
            advice += f" To check callers, {step}."
        return BestResult(assessment.outcome, advice, balancer, callers, step)
    # The blind spots are what the kill wouldn't test, most important first. Advise on the first
    # that the owner can do something about.
    spots = assessment.coverage.blind_spots
    first = next((spot for spot in spots if spot.step), None)
    best = BestResult(assessment.outcome, describe_next_step(spots), balancer, callers)
    return replace(best, step=first.step, command=first.command) if first else best


def _describe_callers(callers: RealCallers | None) -> str | None:
    """Say what a freeze would ask of the frozen pod's real clients; None if it judges none."""
    if callers is None or not callers.is_judged:
        return None
    if callers.why:
        return "not checked"  # the advice says what to do
    return f"gRPC channels that use the frozen pod must let go of it within {callers.limit:g} s"
