"""The leader plans every slot once, for the current workloads."""

from collections.abc import Iterable
from datetime import datetime, timedelta
from itertools import pairwise

import pytest

from chaosd.config.model import Limits, Select
from chaosd.kill.forecast import policy_slots
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.schedule.times import Cron, Every, MeanTime, Rate
from tests.support import scenarios
from tests.support.rates import survey_rates
from tests.support.scenes import troubles as on
from tests.support.scenes.process import Process
from tests.support.scenes.scene import START, Scene, codes, configured, policy

MINUTE = timedelta(minutes=1)
WEB_ALONE = Select(min_age=timedelta(0), kinds=("Deployment",))
OFTEN = MeanTime(timedelta(minutes=40), timedelta(minutes=2))


def attempted(process: Process) -> list[str]:
    return [action_id for action_id, _, _ in process.tape.attempts]


def due(scene: Scene, until: datetime, workloads: Iterable[str] = ()) -> list[str]:
    """What the pure schedule says, as action ids."""
    rates = {"web": [Rate(name, OFTEN.mean, OFTEN.min_gap) for name in workloads]}
    slots = policy_slots(scene.configuration, "scene", rates, scene.start, until)
    return [slot.action_id(0) for slot in slots]


# ------------------------------------------------------------------ every slot once


@pytest.mark.slow
def test_every_slot_is_attempted_once_in_its_order() -> None:
    """The steps of the planner leave nothing out and do nothing twice."""
    scene = Scene(
        configured(
            policy(schedule=Every(7 * MINUTE, 3 * MINUTE)),
            policy("cron", schedule=Cron("*/5 * * * *")),
            survey_every=2 * MINUTE,
        ),
        on.shop,
    )
    process = scene.process(dozes=True).start()
    scene.run(3600)
    assert attempted(process) == due(scene, scene.now())
    assert len(attempted(process)) > 18


@pytest.mark.slow
def test_a_new_leader_takes_slots_from_that_moment_on() -> None:
    """A new leader takes none of the past, none twice, and none that is not its own."""
    scene = Scene(configured(policy(schedule=Every(MINUTE))), on.shop)
    first, second = scene.process("a"), scene.process("b")
    scene.run(605)
    first.stop()
    scene.run(600)
    assert attempted(first) + attempted(second) == due(scene, scene.now())
    assert len(attempted(second)) >= 9


def test_a_process_that_loses_the_lease_drops_its_slots() -> None:
    """What it had planned ahead is not attempted by a follower."""
    scene = Scene(configured(policy(schedule=Every(MINUTE))), on.shop)
    process = scene.process()
    scene.run(100)
    assert process.planned
    scene.fault(do="lost", path="/leases/", count=50)
    seen = len(attempted(process))
    scene.run(90)
    assert process.planned == []
    assert len(attempted(process)) <= seen + 1


def test_a_stopping_process_plans_nothing_more() -> None:
    """SIGTERM has come: its slots are dropped."""
    scene = Scene(configured(policy(schedule=Every(MINUTE))), on.shop)
    process = scene.process()
    scene.run(30)
    process.context.work.stopping = True
    scene.run(5)
    assert process.planned == []


@pytest.mark.slow
def test_a_slot_that_was_planned_late_runs_only_if_it_is_still_on_time() -> None:
    """The cluster could not be surveyed for a while: slots of then are counted, and not run."""
    scene = Scene(configured(policy(schedule=OFTEN), survey_every=MINUTE), on.shop)
    process = scene.process(dozes=True).start()
    scene.fault(do="status", status=500, path="^/apis/apps/v1/deployments$", skip=6)
    scene.run(3600)
    scene.sandbox.api.faults.clear()
    seen = len(process.tape.attempts)
    while len(process.tape.attempts) < seen + 6:
        scene.run(600)
    assert attempted(process) == due(scene, scene.now(), [on.WEB, on.CART])
    afterwards = [reasons for _, _, reasons in process.tape.attempts[seen:]]
    late = [
        reasons for reasons in afterwards if Code.TOO_LATE in {reason.code for reason in reasons}
    ]
    assert late == afterwards[: len(late)]
    assert 0 < len(late) < len(afterwards)


@pytest.mark.slow
def test_a_policy_that_cannot_be_surveyed_holds_up_no_other() -> None:
    """The others go on at their times, and it does too when the cluster can be read again."""
    sets = Select(min_age=timedelta(0), kinds=("StatefulSet",))
    mean = policy("mean", schedule=OFTEN, select=sets)
    every = policy("every", schedule=Every(timedelta(seconds=30)), select=WEB_ALONE)
    scene = Scene(configured(mean, every, survey_every=MINUTE), on.shop)
    process = scene.process(dozes=True)
    scene.fault(do="status", status=500, path="/statefulsets$")
    scene.run(1800)
    assert any("plan policy mean" in failure for failure in process.tape.failures)
    assert attempted(process) == due(scene, scene.now())
    assert set(process.context.plan.next_slots) == {"every"}
    scene.sandbox.api.faults.clear()
    scene.run(30)
    assert set(process.context.plan.next_slots) == {"mean", "every"}


# ------------------------------------------------------------------ workloads' own schedules


def test_mean_time_slots_name_their_workload_and_follow_the_pure_schedule() -> None:
    """Each workload that opted in has slots of its own, at the very seconds."""
    scene = Scene(configured(policy(schedule=OFTEN)), on.shop)
    process = scene.process(dozes=True).start()
    scene.run(3600)
    assert attempted(process) == due(scene, scene.now(), [on.WEB, on.CART])
    assert any(on.WEB in item for item in attempted(process))
    assert any(on.CART in item for item in attempted(process))


def test_a_workload_that_opts_in_later_is_planned_from_the_next_survey_on() -> None:
    """Labelling it is enough."""
    scene = Scene(configured(policy(schedule=OFTEN), survey_every=5 * MINUTE), late_comer)
    process = scene.process(dozes=True).start()
    scene.run(1000)
    assert attempted(process) == []
    with scene.cluster.edit("deployments.apps", "shop", "web") as item:
        item["metadata"]["labels"] = {"chaosd.io/enabled": "true"}
    labelled = scene.now()
    scene.run(4000)
    expected = [
        item for item in due(scene, scene.now(), [on.WEB]) if at(item) > labelled + 6 * MINUTE
    ]
    assert expected
    assert attempted(process)[-len(expected) :] == expected


def late_comer(cluster: Cluster) -> None:
    scenarios.deployment(cluster, "shop", "web", 3)


def at(action_id: str) -> datetime:
    return datetime.fromisoformat(action_id.rpartition("/")[2].partition("#")[0])


def test_a_workload_that_went_away_is_gone_at_its_slot() -> None:
    """It was planned before it was deleted."""
    scene = Scene(configured(policy(schedule=OFTEN)), on.web(3, opt_in=True))
    process = scene.process(dozes=True)
    while not process.planned:
        scene.run(60)
    scene.cluster.remove("deployments.apps", "shop", "web")
    scene.run(300)
    assert process.ended
    assert codes(process.ended[-1]) == {Code.NO_CANDIDATE, Code.GONE}
    assert "gone 1" in process.ended[-1].reasons[0].detail


def annotated(cluster: Cluster) -> None:
    for name, mean in (("web", "80m"), ("bad", "1m")):
        scenarios.deployment(cluster, "shop", name, 3, opt_in=True)
        with cluster.edit("deployments.apps", "shop", name) as item:
            item["metadata"]["annotations"] = {"chaosd.io/mean-time-between-kills": mean}


def test_annotations_lower_the_rate_and_never_raise_it() -> None:
    """Half as often as the policy says; more often than it says is not planned at all."""
    scene = Scene(configured(policy(schedule=OFTEN)), annotated)
    process = scene.process(dozes=True).start()
    scene.run(3600)
    slower = [Rate(on.WEB, 2 * OFTEN.mean, OFTEN.min_gap)]
    slots = policy_slots(scene.configuration, "scene", {"web": slower}, START, scene.now())
    assert attempted(process) == [slot.action_id(0) for slot in slots]


def with_hours(cluster: Cluster) -> None:
    """Web may only be killed from 12:00 on, and everything in its namespace until 14:00."""
    on.shop(cluster)
    with cluster.edit("deployments.apps", "shop", "web") as item:
        item["metadata"]["annotations"] = {"chaosd.io/windows": "12:00-18:00"}
    with cluster.edit("namespaces", "", "shop") as item:
        item["metadata"]["annotations"] = {"chaosd.io/windows": "Wed 09:00-14:00 UTC"}


@pytest.mark.slow
def test_team_windows_are_planned_ahead() -> None:
    """A plan made while they are closed has the kills of when they are open, and no others."""
    scene = Scene(configured(policy(schedule=OFTEN)), with_hours)
    process = scene.process(dozes=True).start()
    rates = survey_rates(scene.configuration, process.context.targets, scene.now())
    until = START + timedelta(hours=5)
    slots = [*policy_slots(scene.configuration, "scene", rates, scene.now(), until)]
    scene.run((until - scene.now()).total_seconds())
    assert attempted(process) == [slot.action_id(0) for slot in slots]
    assert min(slot.at.hour for slot in slots if slot.workload == on.WEB) >= 12
    assert min(slot.at.hour for slot in slots) < 12
    assert max(slot.at.hour for slot in slots) == 13


@pytest.mark.slow
def test_the_gap_holds_between_the_kills_of_a_workload() -> None:
    """A slot within the gap of the workload's last kill is skipped for it."""
    close = MeanTime(timedelta(minutes=10), timedelta(minutes=6))
    scene = Scene(
        configured(policy(schedule=close), limits=Limits(concurrent=5)), on.web(4, opt_in=True)
    )
    process = scene.process(dozes=True).start()
    scene.run(2 * 3600)
    kills = [removal.at for removal in scene.sandbox.removals()]
    assert len(kills) > 5
    assert min(b - a for a, b in pairwise(kills)) >= close.min_gap
    skipped = [ended for ended in process.ended if ended.result != "killed"]
    assert skipped
    assert all("minGap 1" in ended.reasons[0].detail for ended in skipped)


# ------------------------------------------------------------------ what is shown


def test_the_next_slot_of_each_policy_is_shown_and_never_lies_in_the_past() -> None:
    """Shown right after leading begins, and again when one has passed."""
    scene = Scene(
        configured(policy(schedule=Every(3 * MINUTE)), policy("cron", schedule=Cron("0 12 * * *"))),
        on.shop,
    )
    process = scene.process()
    for _ in range(20):
        scene.run(30)
        shown = process.context.plan.next_slots
        assert set(shown) == {"web", "cron"}
        assert all(when > scene.now() - timedelta(seconds=3) for when in shown.values())
    assert shown["cron"] == START + timedelta(hours=2)
