"""``draw: evidence``: which workload is killed next."""

from collections import Counter
from datetime import timedelta
from itertools import pairwise

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.k8s.charts import chart_of
from chaosd.k8s.meta import Object, ObjectMeta
from chaosd.ledger.rules import withdraw_failures
from chaosd.ledger.shown import ServiceCheck
from chaosd.sandbox.cluster import Cluster
from chaosd.schedule.times import Every
from tests.evidence.kills import DOWN
from tests.evidence.services import DAY, Fleet
from tests.support import scenarios
from tests.support.scenes.results import change_setup, show
from tests.support.scenes.scene import START, Scene, configured, policy
from tools.fleet.manifests import count_release

NAMES = ("api", "cart", "pay", "web")
SELDOM = Every(timedelta(days=300))  # each attempt is begun by the test


def shop(cluster: Cluster) -> None:
    """Four workloads in their first release."""
    for name in NAMES:
        scenarios.deployment(cluster, "shop", name, 2, opt_in=True)


def release(scene: Scene, name: str) -> None:
    count_release(scene.cluster, "shop", name)
    scene.settle()


def drawn(scene, process, times):
    names = []
    for _ in range(times):
        ended = process.attempt()
        assert ended.intent, ended
        names.append(ended.intent.workload.rpartition("/")[2])
        scene.run(10)
    return names


@pytest.mark.parametrize("dry_run", [False, True])
def test_the_least_tested_workload_comes_next(dry_run: bool) -> None:
    """Each once, then in the same order, but for one with a new release; also once the ledger has
    forgotten them, and only the history knows."""
    scene = Scene(configured(policy(draw="evidence", dry_run=dry_run, schedule=SELDOM)), shop)
    process = scene.leader()
    order = drawn(scene, process, 4)
    assert sorted(order) == [*NAMES]
    assert drawn(scene, process, 3) == order[:3]
    release(scene, order[1])
    assert drawn(scene, process, 2) == [order[1], order[3]]
    if not dry_run:
        outcomes = scene.ledger().outcomes.values()
        process.context.history.record(outcomes, scene.now(), print)
        process.stop()
        process = scene.process("b").start()
        scene.rewrite(lambda ledger: replace(ledger, outcomes={}))
        assert drawn(scene, process, 4) == [order[0], order[2], order[1], order[3]]


def test_a_changed_setup_is_tested_first_only_after_a_finding():
    scene = Scene(configured(policy(draw="evidence", schedule=SELDOM)), shop)
    process = scene.leader()
    order = drawn(scene, process, 4)
    show(scene, f"shop/Deployment/{order[3]}", "failed")
    for name in order[:2]:  # a new setup is a release too
        release(scene, name)
    for name in order[2:]:
        change_setup(scene, name)
    assert drawn(scene, process, 2) == [order[3], order[0]]


def test_a_release_ages_a_test_three_times_as_fast():
    fleet = Fleet(["a/old", "a/released"])
    fleet.kill("a/old")
    fleet.now += 20 * DAY
    fleet.kill("a/released")
    fleet.release("a/released")
    fleet.now += 9 * DAY
    assert fleet.first() == "a/old"
    fleet.now += 2 * DAY
    assert fleet.first() == "a/released"


def test_a_test_that_has_expired_counts_as_none():
    fleet = Fleet(["a/old", "a/released"])
    fleet.kill("a/old")
    fleet.now += 40 * DAY
    fleet.kill("a/released")
    fleet.release("a/released")
    fleet.now += 51 * DAY
    assert fleet.first() == "a/old"


def test_new_workloads_come_before_a_test_until_it_has_expired():
    fleet = Fleet(["a/old", "previews/new"])
    fleet.kill("a/old")
    fleet.now += 89 * DAY
    assert fleet.first() == "previews/new"
    fleet.now += 2 * DAY
    assert fleet.first() == "a/old"


def test_an_old_workload_that_was_never_tested_comes_before_an_expired_test():
    fleet = Fleet(["a/expired", "a/never"])
    fleet.created["a/never"] = fleet.now
    fleet.kill("a/expired")
    fleet.now += 91 * DAY
    assert fleet.first() == "a/never"


def after_a_round(names, weak):
    """The weak ones were tested last, so it isn't their turn for a long time."""
    fleet = Fleet(names, weak=weak)
    for name in names:
        fleet.now += 50 * DAY if name == weak[0] else timedelta(0)
        fleet.kill(name)
    fleet.now += 9 * DAY  # into a new month
    return fleet


def test_retests_get_a_third_of_the_kills():
    weak = [f"a/weak-{number}" for number in range(9)]
    fleet = after_a_round([*(f"a/good-{number}" for number in range(20)), *weak], weak)
    for name in weak:
        fleet.fix(name)
    assert [fleet.kill() in weak for _ in range(9)] == [True, False, False] * 3


@pytest.mark.parametrize(("change", "days"), [(Fleet.tweak, 7), (Fleet.release, 14)])
def test_a_workload_that_always_changes_is_retested_seldom(change, days):
    fleet = after_a_round([*(f"a/good-{number}" for number in range(200)), "b/busy"], ["b/busy"])
    retested = []
    for day in range(15):
        change(fleet, "b/busy")
        retested += (day for _ in range(3) if fleet.kill() == "b/busy")
        fleet.now += DAY
    assert retested == [*range(0, 15, days)]


@pytest.mark.parametrize("is_by_chart", [True, False])
def test_a_fix_of_many_services_does_not_hold_up_another(is_by_chart):
    many = [f"team-{number if is_by_chart else 0}/many-{number}" for number in range(10)]
    fleet = after_a_round(
        [*(f"a/good-{number}" for number in range(20)), *many, "b/one"], [*many, "b/one"]
    )
    for name in (*many, "b/one"):
        fleet.fix(name)
        fleet.charts[name] = "base" if is_by_chart and name in many else name
    killed = [fleet.kill() for _ in range(4)]
    assert [name for name in killed if "good" not in name] == [many[0], "b/one"]


@pytest.mark.slow
def test_in_half_a_year_nobody_starves_and_fixes_are_confirmed_soon():
    """A fifth releases daily and a fifth never. Most have a weakness, and each week fixes one."""
    names = [f"team-{number % 7}/service-{number}" for number in range(60)]
    fleet = Fleet(names, weak=names[5:50])
    waits = []
    fixed = {}
    for day in range(180):
        for name in (*names[:12], *names[12 + day % 7 : 48 : 7]):
            fleet.release(name)
        if day >= 30 and day % 7 == 0:
            fleet.fix(name := names[day // 7 + 5])
            fixed[name] = day
        killed = [fleet.kill() for _ in range(3)]
        waits += (day - fixed.pop(name) for name in killed if name in fixed)
        fleet.now += DAY
    assert not fixed
    assert max(waits) <= 1
    counts = Counter(kill.workload for kill in fleet.kills)
    assert len(counts) == len(names)
    for workload in counts:
        times = [kill.at for kill in fleet.kills if kill.workload == workload]
        assert max(later - at for at, later in pairwise([*times, fleet.now])) <= 75 * DAY


@pytest.mark.parametrize(
    ("labels", "chart"),
    [
        ({"helm.sh/chart": "base-service-1.2.3"}, "base-service"),
        ({"helm.sh/chart": "k8s-3-api-v0.10.0-rc.1_build7", "chart": "other"}, "k8s-3-api"),
        ({"chart": "web"}, "web"),
        ({"helm.sh/chart": ""}, None),
    ],
)
def test_a_chart_is_named_without_its_version(labels, chart):
    assert (
        chart_of(Object(metadata=ObjectMeta(name="web", creation_timestamp=START, labels=labels)))
        == chart
    )


def test_an_attempt_knows_which_failures_come_after_its_own():
    crashes = policy("crash", action=Action.CRASH, after=("evict",), schedule=SELDOM)
    scene = Scene(configured(policy(draw="evidence", schedule=SELDOM), crashes), shop)
    process = scene.leader()
    last = drawn(scene, process, 8)[-1]
    workload = f"shop/Deployment/{last}"
    show(scene, workload, "failed", action=Action.CRASH, policy="crash")
    assert drawn(scene, process, 1) == [last]
    change_setup(scene, last)
    assert drawn(scene, process, 1) == [last]


def after_a_freeze(*, has_finding=True, after=("evict",)):
    """a/web is last in the queue of evictions, and was frozen since."""
    fleet = Fleet(["a/old", "a/web"])
    fleet.policies = [policy("freeze", action=Action.FREEZE, after=after)]
    fleet.kill("a/old")
    fleet.now += 20 * DAY
    fleet.kill("a/web")
    fleet.kill("a/web", is_weak=has_finding, action=Action.FREEZE, policy="freeze")
    return fleet


def test_the_fix_of_a_harsher_finding_gets_its_gentler_kill_first_and_once():
    fleet = after_a_freeze()
    fleet.release("a/web")
    assert fleet.first() == "a/old"
    fleet.fix("a/web")
    assert fleet.kill() == "a/web"
    fleet.now += 8 * DAY
    assert fleet.first() == "a/old"


@pytest.mark.parametrize("case", [{"has_finding": False}, {"after": ()}])
def test_a_gentler_kill_waits_for_its_turn_unless_a_fix_depends_on_it(case):
    fleet = after_a_freeze(**case)
    fleet.fix("a/web")
    assert fleet.first() == "a/old"


def test_a_lucky_pass_does_not_cost_a_later_fix_its_retest():
    fleet = Fleet(["a/old", "a/web"])
    fleet.kill("a/old")
    fleet.now += 20 * DAY
    fleet.kill("a/web", DOWN)
    fleet.kill("a/web")
    fleet.fix("a/web")
    assert fleet.kill() == "a/web"
    fleet.now += 8 * DAY
    fleet.tweak("a/web")
    assert fleet.first() == "a/old"


def test_the_first_step_of_a_chain_goes_first_until_it_has_a_clear_result():
    fleet = after_a_freeze(after=("crash",))
    fleet.policies.append(policy("crash", action=Action.CRASH, after=("evict",)))
    fleet.fix("a/web")
    assert fleet.kill(check=ServiceCheck()) == "a/web"
    assert fleet.first() == "a/old"
    fleet.now += 8 * DAY
    assert fleet.first() == "a/web"


def test_a_withdrawn_failure_is_retested_first_and_once():
    fleet = Fleet([f"shop/web-{number}" for number in range(20)])
    name = fleet.kill(check=DOWN)
    assert fleet.first() != name
    fleet.ledger = withdraw_failures(fleet.ledger, fleet.kills[0].workload, fleet.now)
    assert fleet.kill() == name
    assert name not in [fleet.kill() for _ in range(9)]
