"""What a configuration can do to a cluster, in plain words."""

from collections.abc import Callable

import pytest

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import TargetKind
from chaosd.loading.load import load_text
from chaosd.outputs.pages.outlook import Outlook, list_warnings, outlook
from chaosd.sandbox.cluster import Cluster
from chaosd.victims.node.target import NodeTarget
from chaosd.victims.pod.target import PodTarget
from tests.support import scenarios
from tests.support.lab import Lab

POLICY = "{name: web, target: pod, action: evict, schedule: {every: 1h}}"


def file(policies: str = f"[{POLICY}]", top: str = "dryRun: false") -> str:
    return f"{top}\nseed: abc\nwindows: {{allow: always}}\npolicies: {policies}\n"


def looked(text: str, fill: Callable[[Cluster], None] | None = None) -> Outlook:
    lab = Lab()
    with lab.filled() as cluster:
        (fill or shop)(cluster)
    loaded = load_text(text, {})
    assert loaded.configuration, loaded.problems
    targets = {TargetKind.POD: PodTarget(lab.reads)}
    return outlook(loaded.configuration, targets, lab.clock.now())


def shop(cluster: Cluster) -> None:
    for name in ("web", "api", "cart"):
        scenarios.deployment(cluster, "shop", name, 3, opt_in=True)
    scenarios.deployment(cluster, "shop", "one", 1, opt_in=True)
    scenarios.deployment(cluster, "shop", "slow", 3, opt_in=True, min_ready_seconds=3600)
    scenarios.deployment(cluster, "shop", "not", 3, opt_in=False)


def test_workloads_are_counted_and_kills_expected() -> None:
    """Of five that opted in three are big and quick enough; every hour is 140 a week under the
    day's 20."""
    result = looked(file())
    (policy,) = result.policies
    assert (policy.workloads, policy.eligible) == (5, 3)
    assert policy.counts["tooFewReplicas"] == 1
    assert policy.a_week == pytest.approx(168)
    assert result.kills_a_week == pytest.approx(140)
    words = "\n".join(result.says)
    assert "web: kills one pod every 1h, within PodDisruptionBudgets, about 168 times" in words
    assert (
        "Candidates now: at most 3 of 5 workloads; 1 can't recover by the deadline"
        " [deadlineTooShort], 1 has too few replicas [tooFewReplicas]." in words
    )


def test_workloads_vetoed_by_another_label_value_are_counted() -> None:
    """A label that classifies says no to what somebody else opted in; the way out is named."""

    def fill(cluster: Cluster) -> None:
        for name in ("test", "prod"):
            scenarios.deployment(
                cluster, "shop", name, 3, labels={"env": name}, pod_labels={"env": "test"}
            )

    result = looked(file(top="dryRun: false\noptIn: {label: env, value: test}"), fill)
    words = "\n".join(result.says)
    assert "A value of env other than test vetoes 1 of them" in words
    assert "write optIn.otherValues: ignore" in words


def test_mean_times_count_each_workload() -> None:
    """Three at a week each are three a week. Each attempt on the other two would be refused."""
    text = file(f"[{POLICY.replace('every: 1h', 'meanTimeBetweenKills: 1w, minGap: 12h')}]")
    result = looked(text)
    assert result.kills_a_week == pytest.approx(3)
    assert "web: kills one pod of each workload every 1w on average" in "\n".join(result.says)


@pytest.mark.parametrize(
    ("every", "kills"),
    [("1w", "about 1 kill a week"), ("4d", "about 1.8 kills a week"), ("1d", "about 7 kills a w")],
)
def test_one_kill_is_written_in_the_singular(every: str, kills: str) -> None:
    """As people say it."""
    once = file(f"[{POLICY.replace('1h', every)}]")
    assert f"Expect {kills}" in looked(once).says[0]


def test_bypassing_budgets_is_highlighted() -> None:
    """In the line of the policy that does it."""
    rough = POLICY.replace("web", "rough").replace("}}", "}, pdb: bypass}")
    words = looked(file(f"[{POLICY}, {rough}]")).says
    (shouted,) = (line for line in words if "BYPASSING PodDisruptionBudgets" in line)
    assert shouted.startswith("rough: ")


def test_a_dry_run_says_that_nothing_is_touched() -> None:
    """No kill is expected of it, and its own sentence is in the conditional."""
    result = looked(file(top="dryRun: true"))
    assert result.kills_a_week == 0
    assert result.says[0].startswith("Every policy is a dry run: nothing is touched")
    assert "web: DRY RUN, would kill one pod" in result.says[1]


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (file("[]"), "There is no policy: nothing will ever be killed."),
        (file(top="dryRun: false\nhalted: true"), "halted: true, so nothing is killed"),
    ],
)
def test_a_policy_that_never_kills_says_so(text: str, words: str) -> None:
    """No policy, and a halt in the file."""
    assert words in looked(text).says[0]


def test_a_cluster_in_which_nothing_opted_in() -> None:
    """It is said, and no kill is expected."""
    result = looked(file(), lambda _: None)
    assert result.kills_a_week == 0
    assert "There is no workload that opted in." in "\n".join(result.says)


def nodes_looked(policy: str) -> Outlook:
    """What is said of nodes: two of four opted in, one of these is cordoned."""
    lab = Lab()
    with lab.filled() as cluster:
        for name, opted, cordoned in (
            ("n1", True, False),
            ("n2", True, True),
            ("n3", None, False),
        ):
            scenarios.node(cluster, name, opt_in=opted)
            with cluster.edit("nodes", "", name) as item:
                item["spec"]["unschedulable"] = cordoned
    loaded = load_text(file(f"[{policy}]"), {})
    assert loaded.configuration, loaded.problems
    targets = {TargetKind.NODE: NodeTarget(ClusterClient(lab.api))}
    return outlook(loaded.configuration, targets, lab.clock.now())


@pytest.mark.parametrize(
    ("keys", "words"),
    [
        ("action: drain", "nodes: drains one node every 1h, within PodDisruptionBudgets"),
        ("action: drain, dryRun: true", "nodes: DRY RUN, would drain one node every 1h"),
        ("action: terminate, pdb: bypass", "nodes: terminates one node every 1h, BYPASSING"),
    ],
)
def test_node_policies_are_worded_for_their_action(keys: str, words: str) -> None:
    """Nodes that never opted in are not counted among those that did."""
    asked = "node: {maxUnavailable: 3}, select: {minAge: 0s}"
    nodes = nodes_looked(f"{{name: nodes, target: node, {keys}, {asked}, schedule: {{every: 1h}}}}")
    (policy,) = nodes.policies
    text = "\n".join(nodes.says)
    assert policy.workloads == 2
    assert words in text
    assert "of 2 nodes" in text
    assert "1 is unschedulable" in text
    assert "notOptedIn" not in text


def test_the_outlook_says_what_bounds_a_policy_and_whether_it_bypasses_budgets() -> None:
    (plain,) = looked(file()).policies
    assert not plain.bypasses
    bounded = POLICY.replace("}}", "}, pdb: bypass, limits: {perDay: 2}}")
    (policy,) = looked(file(f"[{bounded}]")).policies
    assert policy.bypasses
    assert (policy.expected.asked, policy.expected.most) == pytest.approx((168, 14))


@pytest.mark.parametrize(
    ("policies", "warned"),
    [
        (["evict", "crash, after: [evict]", "freeze, after: [evict, crash]"], []),
        (["evict", "freeze, after: [evict, crash]"], ["p1"]),
        (["evict, after: [evict]"], ["p0"]),
        (["evict, after: [crash]", "crash, after: [evict]"], ["p0", "p1"]),
        (["evict, dryRun: true", "crash, after: [evict]"], ["p1"]),
        (["evict, dryRun: true", "crash, after: [evict], dryRun: true"], []),
        (["evict", "crash, after: [evictAll]"], ["p1"]),
        (["evict, take: 2", "crash, after: [evictSeveral]"], []),
    ],
)
def test_an_after_that_no_policy_can_meet_gets_a_warning(policies, warned):
    listed = "".join(
        f"\n- {{name: p{number}, target: pod, schedule: {{every: 1h}}, action: {rest}}}"
        for number, rest in enumerate(policies)
    )
    top = f"dryRun: false\nhelper: {{namespace: h, image: 'chaosd@sha256:{64 * 'a'}'}}"
    loaded = load_text(file(listed, top + "\nlimits: {concurrent: 2}"), {})
    assert loaded.configuration, loaded.problems
    assert [line.split()[2] for line in list_warnings(loaded.configuration)] == warned
