"""A partial drain moves one pod of a workload, so its pass says nothing about a full drain."""

from datetime import UTC, datetime, timedelta

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.selection.past_kills import summarize_kill
from chaosd.evidence.selection.prerequisites import unearned_reasons
from chaosd.evidence.wording.account import tell
from chaosd.history.records import Kill, Piece
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.partial_drain import PartialDrain, SomeWorkloads
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from chaosd.ledger.worker import Worker
from tests.evidence.sparing import open_failures
from tests.support.scenes.scene import policy

WEB = "shop/Deployment/web"
START = datetime(2026, 3, 2, tzinfo=UTC)


def drain(day, words):
    extent, result, setup = words.split()
    failed = 50 if result == "fails" else 0
    check = ServiceCheck(
        Served.NO if failed else Served.YES,
        tries=200,
        failed=failed,
        seconds=failed / 10,
        method=Method.PATH,
        path="/orders",
        setup=setup,
    )
    at = START + timedelta(days=day)
    return Kill(
        str(day),
        at,
        "nodes",
        Action.DRAIN,
        "Node/n1",
        "n1",
        ended=at,
        verdict="recovered",
        seconds=60,
        planned=Action.DRAIN,
        others={WEB: ("web-1",)},
        shown=Shown(
            checks={WEB: check}, partial_drain=PartialDrain(5) if extent == "partial" else None
        ),
    )


@pytest.mark.parametrize(
    ("drains", "standing"),
    [
        (["full fails a", "partial passes a"], Standing.OPEN),
        (["full fails a", "partial passes b"], Standing.UNCONFIRMED),
        (["full fails a", "partial fails a", "partial passes b"], Standing.UNCONFIRMED),
        (["full fails a", "partial fails a", "full passes b"], Standing.FIXED),
        (["partial fails a", "partial passes b"], Standing.FIXED),
    ],
)
def test_only_a_full_drain_clears_the_failure_of_one(drains, standing):
    kills = [*Piece(0).plus(drain(day, words) for day, words in enumerate(drains)).kills()]
    progress = Progress.of_kills(WEB, kills, START + timedelta(days=9))
    assert progress.standing_of_failure(FailureKind.DRAIN) is standing
    assert ((WEB, FailureKind.DRAIN) in open_failures(kills)) is (standing is not Standing.FIXED)


def test_the_failures_of_a_full_and_a_partial_drain_are_both_told():
    kills = [drain(day, words) for day, words in enumerate(["full fails a", "partial fails a"])]
    progress = Progress.of_kills(WEB, kills, START + timedelta(days=9))
    assert len([*progress.weaknesses("UTC")]) == 2


@pytest.mark.parametrize(
    ("drains", "is_earned"),
    [
        (["partial passes a"], True),
        (["partial fails a", "partial passes b"], True),
        (["full fails a", "partial passes a"], False),
        (["full fails a", "partial passes b"], False),
        (["full fails a", "full passes b", "partial passes b"], True),
    ],
)
def test_a_partial_pass_earns_nothing_after_a_failed_full_drain(drains, is_earned):
    kills = (drain(day, words) for day, words in enumerate(drains))
    past = [each for kill in kills for each in summarize_kill(kill) if each.workload == WEB]
    now = START + timedelta(days=9)
    harsher = policy(after=("drain",))
    reasons = unearned_reasons(harsher, past, past[-1].revision, now, is_asked=False)
    assert (not reasons) is is_earned


@pytest.mark.parametrize("taken_down", [0, 1])
def test_a_warning_about_a_full_drain_follows_no_all_clear(taken_down):
    kill = drain(0, "partial passes a")
    partial = PartialDrain(5, taken_down=SomeWorkloads(count=taken_down))
    account = tell(replace(kill, shown=replace(kill.shown, partial_drain=partial)))
    assert ("nothing to fix" in account.next_step) is (taken_down == 0)


def test_the_result_names_the_worker_whose_jobs_were_not_checked():
    kill = drain(0, "partial passes a")
    kill.shown.checks[WEB] = ServiceCheck(Served.NO_SERVICE, worker=Worker())
    assert f"Not tested for {WEB}: whether it lost any work in progress." in str(tell(kill))
