"""``chaosd attempt`` and ``chaosd forgive``, over HTTP."""

from datetime import timedelta

import pytest

from chaosd.cli.attempt import describe_failure
from chaosd.cli.requests import Answer
from chaosd.config.model import Action
from chaosd.ledger.ledger import Ledger, Request, Result, Verdict, workload_hash
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness
from chaosd.ledger.witnessed import Loss
from chaosd.ledger.worker import Worker
from tests.cli.shop import WEB, Shop, leading
from tests.evidence.stuck import FRONTEND, WAITS, froze


def test_an_attempt_kills_one_pod(shop: Shop) -> None:
    """The leader kills, and the answer names the victim; another pod comes in its place."""
    before = shop.pods("web")
    with leading(shop):
        answer = shop.say("attempt", "web", "--target", WEB, "-o", "json")
    assert (answer.code, answer.json["result"]) == (0, "killed")
    name = answer.json["victim"].removeprefix("shop/")
    assert name in before
    assert shop.ledger().find(answer.json["intent"]) is not None


def test_a_dry_run_is_fine_too(shop: Shop) -> None:
    """Exit 0, and all pods stay."""
    before = shop.pods("web")
    with leading(shop):
        answer = shop.say("attempt", "mean", "--target", WEB)
    assert answer.code == 0
    assert "dry run: would have killed pod shop/web-" in answer.out
    assert shop.pods("web") == before


def test_a_skipped_attempt_prints_its_reasons(shop: Shop) -> None:
    """A workload that the policy does not choose from: exit 1 with the reasons."""
    with leading(shop):
        answer = shop.say("attempt", "web", "--target", "shop/Deployment/api")
    assert answer.code == 1
    reason, step = answer.err.splitlines()[-2:]
    assert reason.startswith("chaosd: skipped, so nothing was killed: its name is not selected")
    assert reason.endswith("[nameNotSelected]")
    assert step == "  next step: use a policy that selects its name"


def test_an_unknown_policy_is_an_error(shop: Shop) -> None:
    """Only the running chaosd knows its policies, and it says so."""
    with leading(shop):
        answer = shop.say("attempt", "wbe", "-o", "json")
    assert (answer.code, answer.json["result"]) == (1, "skipped")
    detail = "the configuration has no policy named wbe (its policies: web, mean)"
    assert answer.json["reasons"][0]["detail"] == detail


def test_a_halt_says_how_to_go_on(shop: Shop) -> None:
    with leading(shop):
        shop.say("halt")
        outputs = (
            shop.say("attempt", "web").err,
            shop.say("attempt", "web", "--verdict").out,
            shop.say("explain", "--file", shop.file).out,
        )
    assert [text for text in outputs if "run `chaosd resume`" not in text] == []


def test_only_a_certain_refusal_says_that_nothing_was_killed(shop: Shop) -> None:
    def describe(result: Result | None) -> str:
        request = Request("1", "web", "ann", shop.now, shop.now, answer=result or "")
        return describe_failure(Answer(request, shop.intent(-50, steps=(), result=result)))

    assert "nothing was killed" in describe(Result.REFUSED)
    assert "nothing was killed" not in describe(Result.UNCLEAR) + describe(None)


def test_an_attempt_without_a_leader(shop: Shop) -> None:
    """It is said at once, and no request is left behind."""
    shop.write(shop.holding())
    answer = shop.say("attempt", "web")
    assert answer.code == 1
    assert "no leader in namespace chaosd" in answer.err
    assert shop.ledger().requests == {}


def test_forgive_unblocks_a_workload(shop: Shop) -> None:
    """Its intent is closed, with who said so."""
    shop.write(shop.unrecovered())
    answer = shop.say("forgive", WEB, "-o", "json")
    assert answer.code == 0
    assert answer.json["by"] == "ann@laptop"
    assert shop.ledger().intents == {}
    (closed,) = shop.ledger().outcomes.values()
    assert "ann@laptop" in closed.seen


def test_forgiving_a_worker_that_did_not_exit_cleanly(shop: Shop) -> None:
    at = shop.now - timedelta(seconds=30)
    check = ServiceCheck(Served.NO_SERVICE, worker=Worker(exit_code=1))
    shown = Shown((Weakness("dropsWork", "it exited with code 1"),), checks={WEB: check})
    ended = {"settled_at": at, "verdict_at": at, "closed_at": at, "steps": ()}
    kill = shop.intent(-50, result=Result.KILLED, verdict=Verdict.RECOVERED, shown=shown, **ended)
    shop.write(Ledger(outcomes={kill.id: kill}))
    assert "1 needs a fix" in shop.say("report").out
    assert f"may evict {WEB} again" in shop.say("forgive", WEB).out
    assert "1 awaits a retest" in shop.say("report").out
    assert shop.say("forgive", WEB).code == 1


def test_forgiving_a_workload_that_recovered_and_did_not_survive(shop: Shop) -> None:
    """A policy may spare it. Afterwards there is nothing left to forgive."""
    at = shop.now - timedelta(seconds=30)
    failed = Shown(checks={WEB: ServiceCheck(Served.NO, "web", Method.ENDPOINTS, seconds=20)})
    ended = {"settled_at": at, "verdict_at": at, "closed_at": at, "steps": ()}
    kill = shop.intent(-50, result=Result.KILLED, verdict=Verdict.RECOVERED, shown=failed, **ended)
    shop.write(Ledger(outcomes={kill.id: kill}))
    answer = shop.say("forgive", WEB)
    assert (answer.code, [*shop.ledger().forgiven]) == (0, [workload_hash(WEB)])
    assert "no longer spares" in answer.out
    assert "1 awaits a retest" in shop.say("report").out
    # An older chaosd withdrew nothing, so there is still something to do after it.
    shop.write(Ledger(outcomes={kill.id: kill}, forgiven=shop.ledger().forgiven))
    assert "1 needs a fix" in shop.say("report").out
    assert "withdrawn from the report" in shop.say("forgive", WEB).out
    assert shop.say("forgive", WEB).code == 1


@pytest.mark.parametrize(("workload", "effect"), [(WEB, WEB), (FRONTEND, "one backend of")])
def test_forgiving_a_stuck_caller_or_its_backend(shop: Shop, workload: str, effect: str) -> None:
    at = shop.now - timedelta(seconds=30)
    ended = {"settled_at": at, "verdict_at": at, "closed_at": at, "steps": ()}
    freeze = {"action": Action.FREEZE, "shown": froze(0, WAITS).shown}
    kill = shop.intent(-50, result=Result.KILLED, verdict=Verdict.RECOVERED, **freeze, **ended)
    shop.write(Ledger(outcomes={kill.id: kill}))
    assert f"chaosd may freeze {effect}" in shop.say("forgive", workload).out
    assert shop.say("forgive", workload).code == 1


def test_forgiving_a_workload_that_lost_data(shop: Shop) -> None:
    """Others that lost data stay spared."""
    other = {"shop/StatefulSet/db": Loss(shop.now, 1)}
    shop.write(Ledger(losses={WEB: Loss(shop.now, 3), **other}))
    answer = shop.say("forgive", WEB)
    assert (answer.code, shop.ledger().losses) == (0, other)
    assert "the data that it lost" in answer.out
    assert shop.say("forgive", WEB).code == 1


def test_forgiving_a_workload_that_is_not_blocked(shop: Shop) -> None:
    """Exit 1, and the workloads that could be meant."""
    shop.write(shop.unrecovered())
    answer = shop.say("forgive", "shop/Deployment/api")
    assert answer.code == 1
    assert f"unrecovered: {WEB}" in answer.err
    assert len(shop.ledger().intents) == 1


def test_forgiving_with_an_empty_ledger(shop: Shop) -> None:
    """Nothing to forgive is said, not done."""
    shop.write(Ledger())
    assert shop.say("forgive", WEB).code == 1
