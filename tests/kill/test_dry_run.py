"""Dry runs decide everything, change nothing, and have their own limits."""

from datetime import timedelta
from typing import Any

import pytest

from chaosd.config.model import Configuration, Limits
from chaosd.kill.attempt import SKIPPED
from chaosd.ledger.ledger import Result
from chaosd.reasons import Code
from chaosd.schedule.times import Every
from tests.support.scenes import troubles as on
from tests.support.scenes.scene import LEASE, LEDGER, Scene, codes, configured, policy

MINUTELY = Every(timedelta(minutes=1))


def test_a_dry_run_writes_only_its_config_maps_lease_and_events() -> None:
    """From the start to SIGTERM, with a lost answer in between: no other object is written."""
    scene = Scene(configured(policy(schedule=MINUTELY, dry_run=True)), on.shop)
    scene.fault(do="lost", when="after", verbs=("patch",), path="configmaps", skip=3, count=1)
    process = scene.process()
    scene.run(300)
    process.stop()
    allowed = {f"patch {LEDGER}", f"patch {LEASE}"}
    allowed |= {f"patch {LEDGER.replace('ledger', 'history-sums')}"}  # how far it has no gaps
    allowed |= {f"create {path.rpartition('/')[0]}" for path in (LEDGER, LEASE)}
    others = {write for write in scene.writes() if write not in allowed}
    assert {other.split("/")[-1] for other in others} == {"events"}
    assert scene.sandbox.removals() == []
    assert scene.events("ChaosDryRun")
    assert not scene.events("ChaosKilled")
    assert [ended.result for ended in process.ended].count("dryRun") >= 4


def test_a_dry_run_names_its_victim() -> None:
    """The outcome names the victim, is closed at once, and holds no lock."""
    scene = Scene(configured(policy(dry_run=True)), on.web(3, opt_in=True))
    ended = scene.leader().attempt()
    ledger = scene.ledger()
    (outcome,) = ledger.outcomes.values()
    assert (ended.result, ledger.intents) == ("dryRun", {})
    assert (outcome.result, outcome.locks, outcome.closed_at) == (Result.DRY_RUN, (), scene.now())
    assert scene.cluster.get("pods", "shop", outcome.victim.name)


@pytest.mark.parametrize("when", ["before", "after"])
def test_a_dry_run_whose_reservation_has_no_answer_is_made_once(when: str) -> None:
    """If it is in the ledger it was one, and else it is written again."""
    scene = Scene(configured(policy(dry_run=True)), on.web(3, opt_in=True))
    process = scene.leader()
    scene.fault(do="lost", when=when, verbs=("patch",), path="configmaps", count=1)
    ended = process.attempt()
    written = [intent.result for intent in scene.ledger().all_intents()]
    assert (ended.result, written) == ("dryRun", [Result.DRY_RUN])
    assert process.context.work.executing == set()


def both(**limits: Any) -> Configuration:
    return configured(policy(), policy("dry", dry_run=True), limits=Limits(**limits))


@pytest.mark.parametrize("limit", ["per_hour", "per_day", "concurrent"])
@pytest.mark.parametrize(("first", "second"), [("web", "dry"), ("dry", "web")])
def test_dry_runs_and_kills_count_apart(first: str, second: str, limit: str) -> None:
    """Neither takes from the limits of the other."""
    scene = Scene(both(**{limit: 1}), on.shop)
    process = scene.leader()
    results = [process.attempt(policy=name).result for name in (first, second)]
    assert set(results) == {"killed", "dryRun"}


def test_dry_runs_are_limited_by_the_same_rules() -> None:
    """What would not be killed is not said to be."""
    scene = Scene(both(per_hour=1), on.shop)
    process = scene.leader()
    process.attempt(policy="dry")
    scene.clock.advance(1)
    ended = process.attempt(policy="dry")
    assert (ended.result, codes(ended)) == (SKIPPED, {Code.LIMIT_PER_HOUR})


@pytest.mark.parametrize("dry", [True, False])
def test_dry_runs_and_kills_have_separate_cooldowns(dry: bool) -> None:
    """A dry run begins a cooldown for dry runs, a kill one for kills."""
    rest = timedelta(hours=1)
    scene = Scene(
        configured(policy(cooldown=rest), policy("dry", cooldown=rest, dry_run=True)),
        on.web(3, opt_in=True),
    )
    process = scene.leader()
    own, other = ("dry", "web") if dry else ("web", "dry")
    process.attempt(policy=own)
    scene.run(10)
    again = process.attempt(policy=own)
    assert again.result == SKIPPED
    assert "cooldown 1" in again.reasons[0].detail
    assert process.attempt(policy=other).result != SKIPPED
