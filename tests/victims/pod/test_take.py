"""``take`` takes all its pods together or none, and an outage only with the owner's consent."""

from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from typing import Any

import msgspec
import pytest

from chaosd.config.model import BudgetMode, Limits, Policy
from chaosd.config.take import Take
from chaosd.k8s.owner_keys import ALLOW_OUTAGE
from chaosd.kill.forecast import forecast
from chaosd.kill.limits import Reservations
from chaosd.ledger.action_state import Group
from chaosd.ledger.ledger import Ledger, Result, Verdict
from chaosd.ledger.rules import put_intent
from chaosd.probes.judge import State
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import Timings
from tests.support import scenarios
from tests.support.scenes import troubles as on
from tests.support.scenes.probe_scene import Watched, probed
from tests.support.scenes.process import Hook, Process, die
from tests.support.scenes.scene import LEDGER, START, Scene, configured, only, policy
from tests.support.tables import named_rows

SLOW = Timings(schedule=(0, 0), start=(20, 20), stop=(2, 2))
HALF = Take(50, is_percent=True)
ALL = Take(100, is_percent=True)
DELETES = "DELETE /api/v1/namespaces/shop/pods/"


def takes(take: Take, pdb: BudgetMode = BudgetMode.RESPECT) -> Policy:
    return policy(take=take, pdb=pdb)


EVERYTHING = takes(ALL, BudgetMode.BYPASS)


def shop(allowed: int | None = None, consent: str | None = None) -> Callable[[Cluster], None]:
    """Six pods, of which a budget lets ``allowed`` go."""

    def fill(cluster: Cluster) -> None:
        scenarios.deployment(cluster, "shop", "web", 6, opt_in=True)
        if allowed is not None:
            scenarios.pdb(cluster, "shop", "web", min_available=6 - allowed)
        if consent:
            with cluster.edit("deployments.apps", "shop", "web") as item:
                item["metadata"].setdefault("annotations", {})[ALLOW_OUTAGE] = consent

    return fill


def scene_of(
    taking: Policy, fill: Callable[[Cluster], None], limits: Limits | None = None, **options: Any
) -> tuple[Scene, Process]:
    configuration = configured(taking, limits=limits) if limits else configured(taking)
    scene = Scene(configuration, fill, SLOW)
    return scene, scene.leader(**options)


@pytest.mark.parametrize(
    ("taking", "fill", "group"),
    [
        (takes(Take(2)), shop(2), Group(2)),
        (takes(HALF), shop(), Group(3)),
        (takes(Take(10, is_percent=True)), shop(1), Group(1)),
        (takes(HALF, BudgetMode.BYPASS), shop(3), Group(3)),
        (takes(HALF, BudgetMode.BYPASS), shop(1, "true"), Group(3, is_outage=True)),
        (EVERYTHING, shop(1, "true"), Group(6, is_all=True, is_outage=True)),
    ],
)
def test_all_pods_are_killed_within_one_attempt(
    taking: Policy, fill: Callable[[Cluster], None], group: Group
) -> None:
    scene, process = scene_of(taking, fill)
    assert process.attempt().result == "killed"
    assert len(set(scene.victims())) == group.pods
    scene.run(30)
    intent = only(scene)
    assert [f"shop/{name}" for name in intent.pods_taken] == scene.victims()
    assert (intent.group, intent.took_all) == (group, group.is_all)
    assert intent.verdict is Verdict.RECOVERED
    assert len(Reservations(scene.ledger()).times(dry_run=False, policy=None)) == group.pods


def one_vetoed(cluster: Cluster) -> None:
    shop(None, "true")(cluster)
    scenarios.settle(cluster)
    name = cluster.all("pods", "shop")[0]["metadata"]["name"]
    with cluster.edit("pods", "shop", name) as item:
        item["metadata"]["labels"]["chaosd.io/enabled"] = "false"


@named_rows(
    ("taking", "fill", "limits", "why"),
    {
        "over the budget": (
            takes(HALF),
            shop(2, "true"),
            None,
            "its budget lets only 2 pods go at once",
        ),
        "bypass without consent": (
            takes(HALF, BudgetMode.BYPASS),
            shop(2),
            None,
            "more than its budget allows",
        ),
        "all without consent": (EVERYTHING, shop(), None, "outageNotAllowed"),
        "misspelled consent": (EVERYTHING, shop(None, "yes"), None, "outageNotAllowed"),
        "all without bypass": (takes(Take(6)), shop(None, "true"), None, "needs pdb: bypass"),
        "more than there are": (
            takes(Take(7)),
            shop(),
            None,
            "takes 7 pods, and the workload has 6",
        ),
        "one vetoed": (EVERYTHING, one_vetoed, None, "takes 6 pods, and only 5 may be killed"),
        "hourly limit": (takes(HALF), shop(), Limits(per_hour=2), "limitPerHour"),
        "daily limit": (takes(HALF), shop(), Limits(per_day=2), "limitPerDay"),
        "concurrent limit": (
            takes(HALF),
            shop(),
            Limits(concurrent=2),
            "takes 3 pods, and limits.concurrent is 2",
        ),
    },
)
def test_no_pod_is_killed_unless_all_may_be(
    taking: Policy, fill: Callable[[Cluster], None], limits: Limits | None, why: str
) -> None:
    scene, process = scene_of(taking, fill, limits)
    reasons = [str(reason) for reason in process.attempt().reasons]
    assert why in str(reasons)
    assert len(set(reasons)) == len(reasons)
    assert (scene.victims(), list(scene.ledger().all_intents())) == ([], [])


@pytest.mark.parametrize("limits", [Limits(concurrent=5), Limits(per_hour=5), Limits(per_day=5)])
def test_each_pod_counts_in_every_limit(limits: Limits) -> None:
    scene, process = scene_of(takes(HALF), shop(), limits)
    scenarios.deployment(scene.cluster, "shop", "cart", 6, opt_in=True)
    scene.run(30)
    process.attempt()
    scene.run(1)
    assert "and this would take 3" in str(process.attempt().reasons)
    assert len(scene.victims()) == 3


def withdraws_consent(scene: Scene, process: Process) -> None:
    with scene.cluster.edit("deployments.apps", "shop", "web") as item:
        del item["metadata"]["annotations"][ALLOW_OUTAGE]


def takes_two_now(scene: Scene, process: Process) -> None:
    scene.file.write(configured(takes(Take(2), BudgetMode.BYPASS)), "second")


@pytest.mark.parametrize(
    ("trouble", "why"),
    [
        (on.halted, "release"),
        (on.annotated, "annotation"),
        (on.paused, "release"),
        (withdraws_consent, ALLOW_OUTAGE),
        (takes_two_now, "takes fewer pods now"),
    ],
)
def test_it_stops_after_the_third_of_six(
    trouble: Callable[[Scene, Process], None], why: str
) -> None:
    """The result says what was really taken, and the others are given back to the limits."""
    hook = Hook(DELETES, lambda: trouble(scene, process), on_request=3)
    scene, process = scene_of(EVERYTHING, shop(1, "true"), through=hook)
    process.attempt()
    scene.run(30)
    intent = only(scene)
    assert (len(scene.victims()), len(intent.pods_taken), intent.took_all) == (3, 3, False)
    assert (intent.result, intent.kills_counted) == (Result.KILLED, 3)
    assert why in intent.detail


def test_a_failing_probe_stops_it() -> None:
    def fails() -> None:
        watched.monitoring.state = State.FAILS
        scene.clock.advance(10)
        watched.watch.step()

    scene = Scene(configured(EVERYTHING, probes=probed().probes), shop(1, "true"), SLOW)
    watched = Watched(scene, through=Hook(DELETES, fails, on_request=2))
    watched.process.attempt()
    watched.says(State.FAILS, 40)
    assert (len(scene.victims()), only(scene).result) == (2, Result.KILLED)


def test_it_stops_when_another_pod_goes_down() -> None:
    """Without a budget, nothing else would keep the last pods from being taken."""

    def another_fails() -> None:
        name = scene.cluster.all("pods", "shop")[-1]["metadata"]["name"]
        victim = only(scene).victim.name
        first = scene.cluster.all("pods", "shop")[0]["metadata"]["name"]
        scenarios.set_pod_ready(scene.cluster, "shop", first if name == victim else name, False)

    scene, process = scene_of(takes(Take(5)), shop(), through=Hook("/eviction ", another_fails))
    process.attempt()
    assert (len(scene.victims()), only(scene).detail) == (
        1,
        "another of its pods has gone down",
    )


def test_pods_that_were_replaced_meanwhile_were_not_down_together() -> None:
    scene = Scene(configured(EVERYTHING), shop(None, "true"))
    scene.leader(through=Hook(DELETES, scene.settle, on_request=2)).attempt()
    intent = only(scene)
    assert (len(intent.pods_taken), intent.took_all) == (6, False)


@pytest.mark.parametrize("nth", range(1, 7))
def test_the_daemon_dies_at_each_write(nth: int) -> None:
    """The next leader takes no pod twice, no replacement, and no more than three."""
    hook = Hook(f"PATCH {LEDGER}", die, on_request=None)
    scene, process = scene_of(takes(HALF), shop(3), through=hook)
    before = {f"shop/{pod['metadata']['name']}" for pod in scene.cluster.all("pods", "shop")}
    hook.arm(on_request=nth)
    process.live("web", 0)
    assert not hook.left
    scene.process("b")
    scene.run(70)
    gone = scene.victims()
    assert len(gone) == len(before.intersection(gone)) <= 3
    assert scene.ledger().intents == {}
    assert sum(intent.kills_counted for intent in scene.ledger().all_intents()) >= len(gone)


@pytest.mark.parametrize("take", [Take(2), ALL])
def test_a_forged_group_takes_no_more_than_policy_and_owner_allow(take: Take) -> None:
    """The ledger says that five pods are no outage. The budget lets two go."""
    hook = Hook(f"PATCH {LEDGER}", die, on_request=None)
    scene, process = scene_of(takes(Take(2), BudgetMode.BYPASS), shop(2), through=hook)
    hook.arm(on_request=3)
    process.live("web", 0)

    def forge(ledger: Ledger) -> Ledger:
        return put_intent(ledger, msgspec.structs.replace(only(scene), group=Group(5)))

    scene.rewrite(forge)
    scene.file.write(configured(takes(take, BudgetMode.BYPASS)), "second")
    scene.process("b")
    scene.run(40)
    assert len(scene.victims()) <= 2


def test_the_forecast_counts_each_pod() -> None:
    hourly = replace(takes(Take(3)), limits=Limits(per_day=7))
    kills = [*forecast(configured(hourly), "seed", {}, START, START + timedelta(hours=12))]
    assert [kill.failure for kill in kills] == ["take 3"] * 2


@pytest.mark.parametrize(("pods", "kills"), [(3, 2), (7, 1), (8, 0)])
def test_the_forecast_counts_a_percentage_of_the_real_workload(pods: int, kills: int) -> None:
    hourly = replace(takes(HALF), limits=Limits(per_day=7))
    until = START + timedelta(hours=12)
    assert (
        len([*forecast(configured(hourly), "s", {}, START, until, None, {hourly.name: pods})])
        == kills
    )
