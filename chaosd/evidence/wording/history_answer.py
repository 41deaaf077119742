"""Adds a result to each kill that ``chaosd history`` and the HTTP API list.

The history stores only figures, and no results, so that an old kill is judged by today's rules.
This module takes the ``Answer`` to a query of the history, and returns the same with each kill
judged. For example, a record with 9 failed test connections gets the result ``notSurvived``, and
its *account*: the three lines that people read. The fields are public JSON.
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
    """The record of a kill, with what it proved by today's rules."""

    kill_result: KillResult
    outcome: Outcome
    """A coarser form of ``kill_result``: lost data, for example, is just ``failed``."""
    measured_by: str | None
    """How the kill was checked, such as "test connections to the Service"."""
    blind_spots: tuple[BlindSpot, ...]
    """What that method can't see, such as lost data."""
    account: Account


class JudgedAnswer(Answer, frozen=True):
    __doc__ = Answer.__doc__

    kills: tuple[JudgedKill, ...]


def judge_kills(answer: Answer, ledger: Ledger, now: datetime) -> JudgedAnswer:
    """Judge each kill of an answer. The ``ledger`` says which are still being measured."""
    measuring = kills_being_measured(ledger, now)
    kills = tuple(
        judge_kill(kill, answer.target, is_measuring=kill.id in measuring) for kill in answer.kills
    )
    # The closest kill of something else gets no result, but its figures follow today's rules too.
    nearest = answer.nearest and with_judged_figures(answer.nearest)
    return JudgedAnswer(**{**structs.asdict(answer), "kills": kills, "nearest": nearest})


def judge_kill(kill: Kill, target: str = "", *, is_measuring: bool = False) -> JudgedKill:
    """Judge one kill. ``target`` is what the reader asked about.

    ``is_measuring``: a measurement that decides may still come, so the result may be ``pending``.
    """
    # Who asks about one workload of a drain gets the account of that workload, even if its pod left
    # without chaosd's eviction. The other fields are about the whole kill.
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
