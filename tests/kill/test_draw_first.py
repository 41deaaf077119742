"""An attempt draws from names, reads only what it has drawn, and chooses as a survey would."""

from collections import Counter
from datetime import timedelta

import pytest

from chaosd.config.model import Limits, Select, TargetKind
from chaosd.k8s.selector import Selector
from chaosd.reasons import Code
from chaosd.schedule.times import EVERY_WORKLOAD, Slot
from chaosd.victims.draw import lowest
from chaosd.victims.target import Scope
from tests.support import scenarios
from tests.support.scenes.scene import Scene, codes, configured, policy

VETO = {"chaosd.io/enabled": "false"}


def started(fill, **select):
    chosen = policy(dry_run=True, select=Select(min_age=timedelta(0), **select))
    scene = Scene(configured(chosen, limits=Limits(per_hour=1000, per_day=1000)), fill)
    return scene, scene.leader(without=("plan",))


def mixed(spared):
    """Five eligible workloads, which opted in in different ways, among some that are spared."""

    def fill(cluster):
        scenarios.node(cluster, "large", pods=1000)
        scenarios.namespace(cluster, "all", opt_in=True)
        scenarios.deployment(cluster, "all", "by-namespace", 2)
        scenarios.deployment(cluster, "all", "thrice", 2, opt_in=True, pod_opt_in=True)
        scenarios.deployment(cluster, "shop", "by-label", 2, opt_in=True)
        scenarios.deployment(cluster, "shop", "by-many-pods", 12, pod_opt_in=True)
        scenarios.stateful_set(cluster, "shop", "db", 2, pod_opt_in=True)
        for number in range(spared):
            scenarios.deployment(cluster, "all", f"no-{number}", number % 2 + 1, labels=VETO)

    return fill


def first_of_survey(scene, leader, slot):
    scope = Scope(scene.configuration, scene.configuration.policies[0], scene.now())
    surveyed = leader.context.targets[TargetKind.POD].candidates(scope, None)
    eligible = (candidate for candidate in surveyed if not candidate.reasons)
    return lowest(eligible, "scene", slot.action_id(0), 1)[0].key


def draw(scene, leader):
    scene.run(2)
    return leader.attempt().intent.workload


@pytest.mark.parametrize("spared", [0, 6, 60], ids=["none spared", "some", "nearly all"])
def test_it_draws_what_a_survey_would(spared):
    """So a seed repeats a decision, whether or not the draws end in a survey."""
    scene, leader = started(mixed(spared))
    for _ in range(6):
        workload = draw(scene, leader)
        assert workload == first_of_survey(scene, leader, Slot("web", EVERY_WORKLOAD, scene.now()))


@pytest.mark.slow
def test_each_eligible_workload_is_equally_likely():
    scene, leader = started(mixed(15))
    draws = 250
    counts = Counter(draw(scene, leader) for _ in range(draws))
    assert len(counts) == 5
    chi_square = sum((count - draws / 5) ** 2 / (draws / 5) for count in counts.values())
    assert chi_square < 13.28, counts  # 1% of fair draws exceed this; the seed is fixed


def crowd(cluster):
    scenarios.node(cluster, "large", pods=1000)
    for number in range(40):
        team = {"team": f"team-{number % 20}"}
        home = f"ns-{number % 10}"
        scenarios.deployment(cluster, home, f"app-{number}", 2, pod_opt_in=True, pod_labels=team)


@pytest.mark.parametrize("labels", ["", "team=team-7"])
def test_only_the_drawn_workload_is_read(labels):
    scene, leader = started(crowd, labels=Selector.parse(labels))
    scene.asked()
    namespace, _, name = draw(scene, leader).split("/")
    paths = {request.path for request in scene.asked() if "/deployments" in request.path}
    assert paths == {
        "/apis/apps/v1/deployments",  # by the opt-in label, which none has itself
        f"/apis/apps/v1/namespaces/{namespace}/deployments/{name}",
    }
    assert not labels or name in ("app-7", "app-27")


def test_if_all_are_spared_a_survey_says_why():
    scene, leader = started(crowd, min_replicas=3)
    scene.asked()
    ended = leader.attempt()
    assert codes(ended) == {Code.NO_CANDIDATE}
    assert "[tooFewReplicas 40]" in ended.reasons[0].detail
    assert sum("/deployments/" in request.path for request in scene.asked()) == 8


def test_a_victim_ends_the_claim_that_none_is_eligible():
    scene, leader = started(crowd)
    leader.context.surveyed("web", {"rollout": 40})
    draw(scene, leader)
    assert "web" not in leader.context.work.surveys


@pytest.mark.parametrize("labels", ["team=blue", "team", "team in (blue,red),app"])
def test_a_workload_is_drawn_wherever_it_has_its_opt_in_and_the_selected_label(labels):
    blue = {"team": "blue"}

    def fill(cluster):
        scenarios.node(cluster, "large", pods=1000)
        for opt_in in ("opt_in", "pod_opt_in"):
            for place in ("labels", "pod_labels"):
                name = f"{opt_in}-{place}".replace("_", "-")
                scenarios.deployment(cluster, "shop", name, 2, **{opt_in: True, place: blue})
        scenarios.deployment(cluster, "shop", "other", 2, pod_opt_in=True)

    scene, leader = started(fill, labels=Selector.parse(labels))
    scope = Scope(scene.configuration, scene.configuration.policies[0], scene.now())
    target = leader.context.targets[TargetKind.POD]
    eligible = {it.workload for it in target.candidates(scope, None) if not it.reasons}
    assert len(eligible) == 4
    assert set(target.names(scope)) == eligible
