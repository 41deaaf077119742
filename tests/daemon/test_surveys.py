"""One survey serves all policies, and nothing else waits for it."""

import json
from collections import Counter
from datetime import timedelta
from functools import partial

import pytest

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Action, Select, TargetKind
from chaosd.daemon.planner import Planner
from chaosd.daemon.preflight import Preflight
from chaosd.daemon.surveyor import Surveyor
from chaosd.k8s.selector import MAX_SENT_SELECTOR, Selector
from chaosd.kill.forecast import policy_slots
from chaosd.kill.survey import share_survey, survey
from chaosd.notify.witnesses import WitnessRoll
from chaosd.sandbox.scenarios import TemplateOptions
from chaosd.schedule.times import Every, MeanTime
from chaosd.victims.eligibility import Filter
from chaosd.victims.survey import SharedSurvey, Survey
from chaosd.victims.target import Scope
from tests.support import scenarios
from tests.support.rates import survey_rates
from tests.support.scenes import troubles as on
from tests.support.scenes.scene import START, Scene, configured, policy
from tools.benchmarks.bulk import App, add_deployment

MINUTE = timedelta(minutes=1)
RARELY = MeanTime(timedelta(days=3000), timedelta(hours=1))
BY = {
    "label": lambda number: Select(labels=Selector.parse(f"team=team-{number}")),
    "namespace": lambda number: Select(namespaces=(f"ns-{number}",)),
}


def teams(cluster, deployments=1000):
    """A hundred teams, each with a namespace and a label."""
    with cluster.backdated(timedelta(days=1)):
        scenarios.node(cluster, "node-0000", pods=100_000)
        for number in range(100):
            scenarios.namespace(cluster, f"ns-{number}")
        for number in range(deployments):
            template = TemplateOptions(pod_labels={"team": f"team-{number % 100}"})
            add_deployment(cluster, App(number, f"ns-{number % 100}", 2, 1, True, {}, template))


def for_each_team(by, schedule=RARELY):
    return [policy(f"p{number}", schedule=schedule, select=BY[by](number)) for number in range(100)]


class Meter:
    """A transport that counts the requests and bytes of lists."""

    def __init__(self):
        self.total = Counter()
        self.longest_selector = 0

    def __call__(self, transport):
        self.transport = transport
        return self

    def send(self, method, path, query, *args):
        reply = self.transport.send(method, path, query, *args)
        selector = dict(query).get("labelSelector", "")
        self.longest_selector = max(self.longest_selector, len(selector))
        if "/namespaces/chaosd/" not in path:
            self.total.update(requests=1, bytes=len(reply.body))
        if path.endswith("/deployments"):
            self.total.update(deployments=len(json.loads(reply.body)["items"]))
        return reply


def still(fill, *policies, **options):
    """A leader in a cluster whose controllers don't run, so that only its own steps take time."""
    scene = Scene(configured(*policies), fill)
    leader = scene.leader(**options)
    leader.context.leader.valid_until = float("inf")
    return scene, leader


@pytest.mark.slow
def test_an_idle_hour_costs_a_hundred_policies_at_most_twice_as_much_as_one():
    meter = Meter()
    scene, leader = still(teams, through=meter)
    surveyor = Surveyor(leader.connection, leader.context)
    surveyor.step()

    def idle_hour(name, policies):
        scene.file.write(configured(*policies), name)
        configuration = leader.context.reload().configuration
        roll = WitnessRoll(leader.context)
        meter.total = Counter()
        for _ in range(360):
            leader.step("plan")
            surveyor.step()
            roll.refresh(configuration)
            scene.clock.advance(timedelta(seconds=10))
        assert sum(map(len, leader.context.plan.rates.values())) == 1000
        return meter.total

    one = idle_hour("one", [policy(schedule=RARELY)])
    for by in BY:
        hundred = idle_hour(by, for_each_team(by))
        assert hundred["requests"] <= 2 * one["requests"], by
        assert hundred["bytes"] <= 2 * one["bytes"], by


def test_the_start_lists_each_kind_once():
    """The check of permissions lists no workload, so that no undo waits for a survey."""
    policies = for_each_team("label", Every(timedelta(days=300)))
    scene, leader = still(partial(teams, deployments=100), *policies)

    def lists(step):
        scene.asked()
        step()
        paths = (request.path for request in scene.asked() if request.verb == "list")
        return Counter(path.rpartition("/")[2] for path in paths if "/chaosd/" not in path)

    assert "deployments" not in lists(Preflight(leader.connection, leader.context).step)
    surveyed = lists(Surveyor(leader.connection, leader.context).step)
    assert surveyed == {"namespaces": 1, "deployments": 1, "statefulsets": 1, "pods": 2}
    assert leader.context.work.surveys["p99"].counts == {"eligible": 1, "labelsNotSelected": 99}


@pytest.mark.parametrize("unnamed", [(), ("app-3",)])
def test_a_label_on_pods_costs_only_their_own_workloads(unnamed):
    """A workload without its pods' name label is still found, in the list of its namespace."""

    def fill(cluster):
        for namespace in ("even", "odd"):
            scenarios.namespace(cluster, namespace)
        for number in range(20):
            name, namespace = f"app-{number}", "odd" if number % 2 else "even"
            pod_labels = {"chaosd.io/enabled": "true"} if number < 4 else {}
            scenarios.deployment(cluster, namespace, name, 2, pod_labels=pod_labels)
            with cluster.edit("deployments.apps", namespace, name) as item:
                item["metadata"]["labels"] = {} if name in unnamed else {"app": name}

    meter = Meter()
    scene, leader = still(fill, policy(schedule=RARELY), through=meter)
    (rates,) = survey_rates(scene.configuration, leader.context.targets, scene.now()).values()
    assert sorted(rate.workload.rpartition("/")[2] for rate in rates) == [
        f"app-{n}" for n in range(4)
    ]
    assert meter.total["deployments"] == 4 - len(unnamed) + 10 * len(unnamed)


def test_long_name_labels_make_no_selector_that_a_proxy_may_refuse():
    """One refused list would fail the survey of every namespace."""

    def fill(cluster):
        scenarios.namespace(cluster, "shop")
        for number in range(40):
            labels = {"app.kubernetes.io/name": f"{number:063}"}
            scenarios.deployment(
                cluster, "shop", f"app-{number}", 2, pod_labels=labels, pod_opt_in=True
            )

    meter = Meter()
    scene, leader = still(fill, policy(schedule=RARELY), through=meter)
    (rates,) = survey_rates(scene.configuration, leader.context.targets, scene.now()).values()
    assert len(rates) == 40
    assert meter.longest_selector <= MAX_SENT_SELECTOR


def relabel(scene, namespace, team):
    pod = next(it for it in scene.cluster.all("pods") if it["metadata"]["namespace"] == namespace)
    with scene.cluster.edit("pods", namespace, pod["metadata"]["name"]) as item:
        item["metadata"]["labels"] = {**item["metadata"]["labels"], "team": team}


@pytest.mark.slow
def test_a_label_that_no_pod_has_changed_is_checked_again_after_an_hour():
    """From then on, each survey follows the pods."""
    scene, leader = still(partial(teams, deployments=200), *for_each_team("label"))

    def selected():
        targets = share_survey(leader.context.targets)
        return len(survey_rates(scene.configuration, targets, scene.now())["p0"])

    assert selected() == 2
    relabel(scene, "ns-99", "team-0")
    scene.clock.advance(60 * MINUTE)
    assert selected() == 3
    relabel(scene, "ns-98", "team-0")
    assert selected() == 4


SELECTS = [
    Select(),
    Select(names="7$"),
    Select(namespaces=("ns-1*", "!ns-11")),
    Select(namespaces=("ns-3", "ns-4"), labels=Selector.parse("team=team-3")),
    Select(namespace_labels=Selector.parse("chaosd.io/enabled=true")),
    Select(kinds=("StatefulSet", "Pod")),
    Select(annotations=Selector.parse("tier=gold")),
    *(
        Select(labels=Selector.parse(text))
        for text in ("team in (team-0,team-1)", "team!=team-0", "team", "team=team-0,app", "role=a")
    ),
]


def test_the_index_finds_what_each_policy_would_find_by_itself():
    def fill(cluster):
        teams(cluster, 150)
        scenarios.namespace(cluster, "zone", opt_in=True)
        scenarios.stateful_set(cluster, "zone", "db", 2, pod_labels={"role": "a"})
        scenarios.deployment(cluster, "zone", "web", 2)
        scenarios.pod(cluster, "zone", "bare")

    policies = [policy(f"p{n}", schedule=RARELY, select=it) for n, it in enumerate(SELECTS)]
    scene, leader = still(fill, *policies)
    relabel(scene, "ns-99", "team-0")
    targets = leader.context.targets
    shared = share_survey(targets)
    for each in policies:
        scope = Scope(scene.configuration, each, scene.now())
        alone, together = (survey(scope, it[TargetKind.POD]) for it in (targets, shared))
        assert (together.candidates, together.rates) == (alone.candidates, alone.rates), each.select
        assert together.counts.get("eligible") == alone.counts.get("eligible"), each.select


def test_no_attempt_waits_for_a_survey_that_does_not_end():
    often = MeanTime(2 * MINUTE, timedelta(seconds=1))
    policies = policy("mean", schedule=often), policy("every", schedule=Every(MINUTE))
    scene, leader = still(on.shop, *policies)
    rates = survey_rates(scene.configuration, leader.context.targets, START)
    surveys = []
    planner = Planner(leader.context, surveys.append)
    planned = [*planner.step().slots]
    assert {slot.policy for slot in planned} == {"every"}
    surveys.pop()()
    while scene.now() < START + 20 * MINUTE:
        slots = planner.step().slots
        assert all(slot.at >= scene.now() for slot in slots)
        planned += slots
        scene.clock.advance(timedelta(seconds=5))
    assert len(surveys) == 1
    assert set(policy_slots(scene.configuration, "scene", rates, START, scene.now())) <= {*planned}


def test_candidates_are_counted_before_an_attempt_and_at_most_once_an_hour():
    every = policy(schedule=Every(10 * MINUTE), dry_run=True, cooldown=timedelta(days=1))
    scene, leader = still(on.shop, every)
    surveyor = Surveyor(leader.connection, leader.context)
    surveyor.step()
    assert leader.context.work.surveys["web"].counts == {"eligible": 2}
    leader.attempt()
    counted = {}
    while scene.now() < START + 100 * MINUTE:
        scene.clock.advance(timedelta(seconds=15))
        leader.step("plan")
        surveyor.step()
        newest = leader.context.work.surveys["web"]
        counted.setdefault(newest.at, leader.context.plan.next_slots["web"])
    _, (at, next_slot) = counted.items()
    assert at >= START + 60 * MINUTE
    assert next_slot - at <= MINUTE
    assert newest.counts == {"eligible": 1, "cooldown": 1}


def test_policies_that_agree_about_a_workload_keep_one_candidate():
    actions = (Action.EVICT, Action.CRASH) * 2
    policies = [policy(f"p{number}", action=action) for number, action in enumerate(actions)]
    scene, leader = still(partial(teams, deployments=3), *policies)
    pods = share_survey(leader.context.targets)[TargetKind.POD]
    scopes = (Scope(scene.configuration, each, scene.now()) for each in policies)
    kept = [candidate for scope in scopes for candidate in pods.candidates(scope, None)]
    assert (len(kept), len(set(map(id, kept)))) == (12, 6)


def test_a_single_policy_gets_its_candidates_as_they_arrive():
    only = policy()
    scene, leader = still(partial(teams, deployments=3), only)
    found = []

    def run(scopes):
        for each in Survey(ClusterClient(leader.connection.api), [*map(Filter, scopes)], {}):
            found.append(each)
            yield each

    candidates = SharedSurvey(run, [only]).candidates(Scope(scene.configuration, only, scene.now()))
    assert [len(found) for _ in candidates] == [1, 2, 3]


@pytest.mark.parametrize(("max_bytes", "surveys"), [(100_000, [3]), (2_000, [3, 1, 1, 1])])
def test_what_is_too_large_to_keep_is_surveyed_for_each_policy(max_bytes, surveys):
    policies = [policy(f"p{least}", select=Select(min_replicas=least)) for least in (2, 3, 4)]
    scene, leader = still(partial(teams, deployments=5), *policies)
    served = []

    def run(scopes):
        served.append(len(scopes))
        return Survey(ClusterClient(leader.connection.api), [*map(Filter, scopes)], {})

    shared = SharedSurvey(run, max_bytes=max_bytes)
    for each in policies:
        scope = Scope(scene.configuration, each, scene.now())
        alone = leader.context.targets[TargetKind.POD].candidates(scope, None)
        assert [*shared.candidates(scope)] == [*alone]
    assert served == surveys
