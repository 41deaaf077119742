"""A daemon whose machine was suspended gets back to the attempts that are due."""

from datetime import timedelta

from chaosd.daemon.planner import Planner
from chaosd.kill.admission import MAX_LATE
from chaosd.schedule.times import Every
from tests.support.scenes.scene import Scene, configured, policy


def test_only_the_newest_missed_slots_are_queued():
    scene = Scene(configured(policy(schedule=Every(timedelta(minutes=1)))))
    process = scene.leader(without=("plan",))
    planner = Planner(process.context)
    planner.step()
    scene.clock.advance(timedelta(days=1))
    process.step("lead")  # before the planner can notice that the Lease had expired
    ages = [process.context.clock.now() - slot.at for slot in planner.step().slots]
    assert sum(age > MAX_LATE for age in ages) == 100
    assert max(ages) < timedelta(minutes=102)
    assert min(ages) < timedelta(0)
