"""Tells an owner before any kill whether it could end in SURVIVED, so that no kill is wasted.

``chaosd explain`` makes up a kill in which nothing goes wrong, and judges it by the rules of real
kills. For example, a database without a witness (its owner's test client) is "at best recovered",
and the advice is to run one.
"""

from datetime import datetime

from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.config.model import Action
from chaosd.evidence.assessment import assess
from chaosd.evidence.coverage import next_step
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.steps import Step
from chaosd.evidence.wording.checks.combined import CombinedWording
from chaosd.evidence.wording.measurement import explain_unmeasured
from chaosd.history.records import Kill
from chaosd.ledger.callers import RealCallers
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Verdict
from chaosd.ledger.shown import CheckCause, DoorResult, Failover, Shown
from chaosd.ledger.witnessed import Counters, Witnessed
from chaosd.text import as_sentence


class BestResult(Struct, frozen=True, rename="camel"):
    """The ``outcome`` of a kill if nothing goes wrong; None if chaosd could not find out.

    ``advice`` has the one step that would show more, or why there would be no measurement.
    ``load_balancer`` says how that would be checked, or why not; None if chaosd knows of none.
    ``step`` is the next step alone. ``doubt`` says why chaosd may be unable to reach the workload.
    """

    outcome: Outcome | None
    advice: str | None = None
    load_balancer: str | None = None
    real_callers: str | None = None
    """What a freeze asks of real callers; None if it judges no callers."""
    step: str | None = None
    doubt: str | None = None
    command: str | None = None
    """Takes the next ``step``, if one command can."""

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
    """Judge flawless measurements. A new leader comes at once, and a witness loses nothing."""
    shown = replace(shown, failover=Failover(seconds=0))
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
    callers = _describe_callers(shown.callers) if not kind.costs_an_outage else None
    door = _describe_door(shown.front_door) if shown.front_door else None
    if assessment.outcome is Outcome.UNMEASURED:
        why = explain_unmeasured(assessment.measurement)
        advice = as_sentence(why)
        # Nothing went wrong, so to repeat the test would end the same way.
        step = CombinedWording(assessment.checks).step_to_measure or Step.FIX_CAUSE.text(why=why)
        if assessment.checks.main.result.cause is CheckCause.NETWORK_POLICY:
            advice += f" To check callers, {step}."
        return BestResult(assessment.outcome, advice, door, callers, step)
    spots = assessment.coverage.blind_spots
    first = next((spot for spot in spots if spot.step), None)
    best = BestResult(assessment.outcome, next_step(spots), door, callers)
    return replace(best, step=first.step, command=first.command) if first else best


def _describe_callers(callers: RealCallers | None) -> str | None:
    if callers is None or not callers.is_judged:
        return None
    if callers.why:
        return "not checked"  # the advice says what to do
    return f"gRPC channels that use the frozen pod must let go of it within {callers.limit:g} s"


def _describe_door(door: DoorResult) -> str:
    return f"not checked, because {door.why}" if door.why else f"checked through {door.route}"
