"""Adds today's judgement to the kills that ``chaosd history`` lists, because the history has none.

It stores only figures. For example, a record with 9 failed test connections gets the result
``notSurvived`` here, and the three lines that people read.
"""

from datetime import datetime

from msgspec import structs

from chaosd.evidence.assessment import assess
from chaosd.evidence.completeness import kills_being_measured
from chaosd.evidence.coverage import BlindSpot
from chaosd.evidence.judged_figures import with_judged_figures
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.result import CODES, KillResult, result_of_kill
from chaosd.evidence.wording.account import Account, tell
from chaosd.history.answer import Answer
from chaosd.history.records import Kill
from chaosd.ledger.ledger import Ledger


class JudgedKill(Kill, frozen=True, rename="camel", kw_only=True):
    """The record of a kill, and its ``kill_result`` by today's rules. ``outcome`` is coarser.

    ``measured_by`` says how it was checked, and ``blind_spots`` what that can't see.
    """

    kill_result: KillResult
    outcome: Outcome
    measured_by: str | None
    blind_spots: tuple[BlindSpot, ...]
    account: Account


class JudgedAnswer(Answer, frozen=True):
    __doc__ = Answer.__doc__

    kills: tuple[JudgedKill, ...]


def judge_kills(answer: Answer, ledger: Ledger, now: datetime) -> JudgedAnswer:
    """Add to each kill of an answer what it proved."""
    measuring = kills_being_measured(ledger, now)
    kills = tuple(
        judge_kill(kill, answer.target, is_measuring=kill.id in measuring) for kill in answer.kills
    )
    nearest = answer.nearest and with_judged_figures(answer.nearest)
    return JudgedAnswer(**{**structs.asdict(answer), "kills": kills, "nearest": nearest})


def judge_kill(kill: Kill, target: str = "", *, is_measuring: bool = False) -> JudgedKill:
    """Add to one kill what it proved. The account is that of ``target``, if the kill hit it."""
    workload = target if target in (*kill.workloads, *kill.left) else None
    assessment = assess(kill)
    result = result_of_kill(kill, assessment, is_measuring=is_measuring)
    return JudgedKill(
        **structs.asdict(with_judged_figures(kill)),
        kill_result=result,
        outcome=CODES[result].outcome,
        measured_by=assessment.measured_by,
        blind_spots=assessment.blind_spots,
        account=tell(kill, workload, is_measuring=is_measuring, assessment=assessment),
    )
