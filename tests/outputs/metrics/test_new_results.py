"""The counter of results: each kill once, by one process, in the word of its account."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.evidence.result import KillResult
from chaosd.evidence.wording.account import WORDS, tell_intent
from chaosd.ledger.ledger import Intent, Ledger, Result, Verdict
from chaosd.ledger.shown import Shown
from chaosd.outputs.metrics.new_results import NewResults
from tests.evidence.every_kill import GOOD, KILLS, NOW
from tests.evidence.outputs import gauge_labels, ledger_of
from tests.outputs.scene import Scene
from tests.outputs.stories import START

LATER = NOW + timedelta(hours=2)


def counted(*versions: Intent) -> list[KillResult]:
    results = NewResults(Ledger(), START)
    return [result for kill in versions for _, result in results.take(ledger_of(kill), LATER)]


def scrape(scene: Scene) -> dict[str, float]:
    [family] = (family for family in scene.metrics.collect() if family.name == "chaosd_results")
    assert {sample.labels["namespace"] for sample in family.samples} == {"shop"}
    return {sample.labels["result"]: sample.value for sample in family.samples}


@pytest.mark.parametrize("name", [name for name in KILLS if KILLS[name].verdict])
def test_the_counter_and_the_gauge_have_the_word_of_the_account(name: str) -> None:
    [result] = counted(KILLS[name], KILLS[name])
    assert WORDS[result][0] == tell_intent(KILLS[name]).word
    labels = gauge_labels(KILLS[name])
    assert labels["result"] == ("pending" if labels["outcome"] == "pending" else result)


def test_what_killed_nothing_is_not_counted() -> None:
    untouched = replace(GOOD, steps=(), verdict=None, verdict_at=None)
    assert counted(replace(untouched, dry_run=True, result=Result.DRY_RUN)) == []
    assert counted(replace(untouched, result=Result.REFUSED)) == []


def test_only_a_new_failure_counts_again() -> None:
    loss = replace(GOOD, shown=KILLS["loss"].shown)
    assert counted(GOOD, loss, replace(loss, seen="more")) == ["survived", "lostData"]
    late = KILLS["healed"]
    assert counted(late, replace(late, verdict=Verdict.FORGIVEN)) == ["notRecovered"]


def test_a_new_leader_counts_only_what_the_last_one_could_not() -> None:
    done = ledger_of(GOOD)
    assert NewResults(done, LATER).take(done, LATER) == []
    assert NewResults(done, START).take(done, LATER) == [(GOOD, "survived")]
    assert GOOD.verdict_at
    measuring = ledger_of(replace(GOOD, shown=Shown()))
    results = NewResults(measuring, GOOD.verdict_at)
    assert results.take(measuring, GOOD.verdict_at) == []
    assert [result for _, result in results.take(measuring, LATER)] == ["notMeasured"]


def test_the_first_scrape_has_zeros_and_only_the_leader_counts() -> None:
    scene = Scene()
    scene.attempt()
    scene.watch(3)
    scene.watch(150)  # until no measurement can come
    zeros = dict.fromkeys(set(KillResult) - {KillResult.PENDING, KillResult.NOT_KILLED}, 0)
    assert scrape(scene) == zeros
    entry, scene.context.leader.entry = scene.context.leader.entry, None
    scene.observe()
    assert scrape(scene) == zeros
    scene.context.leader.entry = entry
    scene.watch(3)
    assert scrape(scene) == zeros | {KillResult.NOT_MEASURED: 1}


def test_a_row_names_the_caller_to_fix() -> None:
    step = gauge_labels(KILLS["caller keeps sending"])["next_step"]
    assert step == "Permit pings in the server, then turn on client keepalive in shop/cart"
    assert gauge_labels(GOOD)["next_step"] == ""
