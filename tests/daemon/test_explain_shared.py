"""A command's shared lists give the answers of the daemon, which reads each object by itself."""

import re
from dataclasses import replace
from datetime import timedelta
from itertools import groupby

import pytest

from chaosd.config.model import Configuration, Select
from chaosd.daemon.explain import Explainer, PolicyExplained, explain
from chaosd.daemon.wiring import Connection
from chaosd.kill.survey import survey
from chaosd.ledger.ledger import Ledger
from chaosd.loading.load import load_text
from chaosd.outputs.pages.page import text as render
from chaosd.sandbox.cluster import Cluster
from chaosd.victims.target import Scope
from tests.measure.kills import PROBED, web
from tests.support import scenarios
from tests.support.sandbox import Denial, Rule
from tests.support.scenes.scene import Scene, configured, policy

POLICIES = """
policies:
  - {name: all, target: pod, action: evict, schedule: {every: 1h}, select: {minAge: 0s}}
  - {name: role, target: pod, action: evict, schedule: {every: 1h}, select: {labels: role=primary}}
  - {name: label, target: pod, action: evict, schedule: {every: 1h}, select: {labels: app=app-1}}
  - {name: not, target: pod, action: evict, schedule: {every: 1h}, select: {labels: app!=app-1}}
  - {name: glob, target: pod, action: evict, schedule: {every: 1h}, select: {namespaces: ["*-1"]}}
  - {name: one, target: pod, action: evict, schedule: {every: 1h}, select: {namespaces: [team-2]}}
  - {name: name, target: pod, action: evict, schedule: {every: 1h}, select: {names: ^db}}
  - {name: harsh, target: pod, action: evict, schedule: {every: 1h}, gracePeriodSeconds: 1}
  - name: kinds
    target: pod
    action: evict
    schedule: {every: 1h}
    select: {kinds: [Pod, CronJob, DaemonSet], minReplicas: 1}
"""
NODES = "  - {name: drain, target: node, action: drain, schedule: {every: 1h}}\n"
NAMESPACED = "seed: abc\nnamespaces: [shop, team-0, team-1, team-2]\n"


def fill(cluster: Cluster) -> None:
    web(2, PROBED)(cluster)
    with cluster.backdated(timedelta(days=1)):
        for number in range(6):
            scenarios.node(cluster, f"worker-{number}", labels={"chaosd.io/enabled": "true"})
        scenarios.namespace(cluster, "team-0", labels={"chaosd.io/enabled": "true"})
        for number in range(24):
            namespace, name = f"team-{number % 4}", f"app-{number}"
            opt_in = ({"opt_in": True}, {"pod_opt_in": True}, {})[number % 3]
            scenarios.deployment(cluster, namespace, name, 1 + number % 5, **opt_in)
            if number % 7 == 0:
                scenarios.pdb(cluster, namespace, name, min_available=5)
        for number in range(6):
            scenarios.stateful_set(cluster, f"team-{number % 3}", f"db{number}", 3, opt_in=True)
        scenarios.pod(cluster, "team-1", "bare", pod_opt_in=True)
        scenarios.settle(cluster)
    with cluster.edit("pods", "team-1", "db1-0") as pod:
        pod["metadata"]["labels"]["role"] = "primary"


def load(text: str) -> Configuration:
    loaded = load_text(text, {})
    assert loaded.configuration, loaded.problems
    return loaded.configuration


def crowd(configuration: Configuration) -> Configuration:
    """Add so many policies that none may judge a workload which it doesn't select."""
    idle = replace(configuration.policies[0], select=Select(namespaces=("nowhere",)))
    more = (replace(idle, name=f"idle-{number}") for number in range(1_000))
    return replace(configuration, policies=(*configuration.policies, *more))


@pytest.fixture
def scene() -> Scene:
    return Scene(configured(policy()), fill)


@pytest.mark.parametrize(
    ("text", "denied"),
    [
        pytest.param(POLICIES + NODES, None, id="all permissions"),
        pytest.param(NAMESPACED + POLICIES, None, id="namespaced"),
        pytest.param(POLICIES, Denial("list", "", "nodes"), id="nodes only by name"),
        pytest.param(POLICIES, Denial("list", "apps", "statefulsets"), id="a kind is denied"),
    ],
)
def test_the_explanation_is_the_same(scene: Scene, text: str, denied: Denial | None) -> None:
    configuration = load(text)
    daemon = scene.leader(without=("plan",)).connection
    if denied:
        scene.sandbox.api.access.deny(denied)
    against = {each.name: () for each in configuration.policies}
    journal = scene.sandbox.journal

    def ask(connection: Connection) -> tuple[object, list[str]]:
        journal.clear()
        answer = explain("", connection, configuration, Ledger(), against, {})
        assert any(each.eligible for each in answer.policies)
        return answer, [request.path for request in journal.requests if request.verb == "list"]

    expected, single_lists = ask(daemon)
    shared, lists = ask(daemon.for_command(configuration))
    assert shared == expected
    assert len(lists) < len(single_lists) / 3
    if configuration.namespaces:
        assert all("/namespaces/" in path for path in lists)


def test_counting_the_unselected_loses_no_candidate(scene: Scene) -> None:
    configuration = load(POLICIES)
    crowded = crowd(configuration)
    daemon = scene.leader(without=("plan",)).connection
    command = daemon.for_command(crowded)
    for each in configuration.policies:
        scope = Scope(configuration, each, scene.now())
        expected, shared = (survey(scope, it.targets[each.target]) for it in (daemon, command))
        assert (shared.candidates, shared.selected) == (expected.candidates, expected.selected)
        assert shared.counts.get("eligible") == expected.counts.get("eligible")
        assert shared.selected, each.name


def test_a_workload_with_one_selected_pod_counts_as_selected(scene: Scene) -> None:
    """Its other pods don't match, but what spares it is the budget of the one that does."""
    scenarios.pdb(scene.cluster, "team-1", "db1", min_available=3)
    scene.settle()
    configuration = load(POLICIES)
    crowded = crowd(configuration)
    command = scene.leader(without=("plan",)).connection.for_command(crowded)

    def ask(target: str) -> PolicyExplained:
        return explain(target, command, configuration, Ledger(), {"role": ()}, {}).policies[0]

    (with_primary,) = ask("team-1/StatefulSet/db1").workloads
    (without,) = ask("team-1/StatefulSet/db4").workloads
    assert (with_primary.is_selected, without.is_selected) == (True, False)
    assert ask("").counts["disruptionBudget"] == 1


def test_the_summary_reads_one_namespace_after_the_other(scene: Scene) -> None:
    """Each return to a namespace would decode all its Services again."""
    configuration = load(POLICIES)
    daemon = scene.leader(without=("plan",)).connection
    journal = scene.sandbox.journal
    journal.clear()
    explain("", daemon, configuration, Ledger(), {"all": ()}, {}, deep=3)
    paths = [it.path for it in journal.requests if re.search("team.*/endpointslices", it.path)]
    assert len(paths) > len(set(paths)) > 1
    assert len(list(groupby(paths))) <= len(set(paths)) + 2  # two of them precede the summary


def test_policies_for_pods_leave_the_nodes_their_checks(scene: Scene) -> None:
    """Most reasons against a node are only found in detail."""
    lines = (
        f"  - {{name: p{number}, target: pod, action: evict, schedule: {{every: 1h}}}}\n"
        for number in range(21)
    )
    configuration = load(f"policies:\n{''.join(lines)}{NODES}")
    with scene.cluster.backdated(timedelta(days=1)):
        for number in range(6):
            scenarios.node(scene.cluster, f"spare-{number}", labels={"chaosd.io/enabled": "true"})
    command = scene.leader(without=("plan",)).connection.for_command(configuration)

    def ask(*names: str) -> tuple[PolicyExplained, ...]:
        against = dict.fromkeys(names, ())
        return explain("", command, configuration, Ledger(), against, {}, deep=3).policies

    *_, last_for_pods, drain = ask(*(each.name for each in configuration.policies))
    assert sum(bool(it.victims) for it in last_for_pods.workloads) == 1
    assert sum(bool(it.victims) for it in drain.workloads) == 3
    assert (drain,) == ask("drain")


@pytest.mark.parametrize("target", ["", "shop/Deployment/web"])
def test_a_workload_whose_check_failed_is_not_eligible(scene: Scene, target: str) -> None:
    daemon = scene.leader(without=("plan",)).connection
    scene.sandbox.api.faults.add(Rule("status", path="/poddisruptionbudgets", status=500))
    answer = explain(target, daemon, load(POLICIES), Ledger(), {"all": ()}, {})
    (explained,) = answer.policies
    assert "500" in explained.unread
    assert not explained.eligible
    assert "can kill now" not in render(
        "explain.txt", scene.now(), "UTC", {"explanation": answer, "etcd": ()}
    )


def test_a_list_that_is_cut_keeps_the_victim(scene: Scene) -> None:
    """Otherwise the table would say that the policy can't kill."""
    scenarios.pdb(scene.cluster, "shop", "web", min_available=2)
    scene.settle()
    daemon = scene.leader(without=("plan",)).connection
    configuration = load(POLICIES)
    crowded = replace(configuration, policies=configuration.policies[:1] * 20_000)
    explainer = Explainer(
        crowded, daemon.targets, daemon.guards, Ledger(), {"all": ()}, daemon.clock
    )
    explainer.targets = daemon.targets  # these copies only crowd the answer: don't survey for them
    (listed,) = next(explainer.everything()).workloads
    assert listed.victims
