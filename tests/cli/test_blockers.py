"""``chaosd blockers`` as a command: on recorded clusters, with few permissions, with bad input."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.scenarios import add
from tests.cli.shop import FILE, Shop
from tests.cli.support import chaosd, config
from tests.risks.recorded import load, serving
from tests.support import scenarios
from tests.support.sandbox import Denial
from tests.support.waiting import until

EKS = {"eks.amazonaws.com/nodegroup": "main"}


@pytest.mark.parametrize(
    ("case", "days", "expected"),
    [
        ("database-alone", 0, {"Cluster/db": "no standby"}),
        ("database-with-standby", 40, {}),
        ("owner-without-scale", 0, {"InstanceManager/engine": "never allows"}),
        ("pod-never-ends", 3, {"Worker/web": "held by finalizer example.org/hold"}),
        ("pod-without-controller", 0, {"Pod/debug": "without a controller"}),
        ("node-kept", 0, {"Node/node-kept": "do-not-disrupt"}),
        ("webhook-daemonset", 0, {}),
    ],
)
def test_recorded_clusters(tmp_path: Path, case: str, days: int, expected: dict[str, str]) -> None:
    """Each of these blockers is permanent, and no patch for it is safe."""
    with serving(load(case, timedelta(days=days)), tmp_path) as served:
        answer = served.ask("blockers", "-o", "json")
        text = served.ask("blockers").out
    blockers = answer.json["outlook"]["blockers"]
    assert answer.code == bool(expected)
    assert [blocker["workload"].removeprefix(f"g-{case}/") for blocker in blockers] == [*expected]
    for blocker, words in zip(blockers, expected.values(), strict=True):
        assert words in blocker["why"]
        assert (blocker["always"], blocker["change"], blocker["run"]) == (True, [], "")
        assert blocker["check"] in " ".join(text.split())
    assert "maxUnavailable" not in text
    assert max(map(len, text.splitlines())) <= 80


def test_a_budget_over_a_job_gets_the_patch_of_risks(tmp_path: Path) -> None:
    with serving(load("budget-over-job"), tmp_path) as served:
        blockers = served.ask("blockers", "-o", "json").json["outlook"]["blockers"]
        findings = served.ask("risks", "-o", "json", "--rule", "budget-never-allows").json
    web, job = blockers
    assert (web["always"], web["pods"], job["pods"]) == (True, 3, 1)
    assert "scale subresource" in web["why"]
    assert web["change"] == findings["findings"][0]["change"] != []


@pytest.mark.parametrize(
    ("group", "plural"),
    [("policy", "poddisruptionbudgets"), ("", "pods"), ("apps", "statefulsets")],
)
def test_no_all_clear_without_the_essentials(tmp_path: Path, group: str, plural: str) -> None:
    with serving(load("unread-budgets"), tmp_path) as served:
        served.server.api.access.deny(Denial("list", group, plural))
        answer = served.ask("blockers")
    assert (answer.code, answer.out) == (2, "")
    assert f"can't read {plural}" in answer.err


def test_other_gaps_are_named_and_fail_only_if_strict(tmp_path: Path) -> None:
    with serving(load("node-kept"), tmp_path) as served:
        assert served.ask("blockers", "--strict").code == 1
        served.server.api.access.deny(Denial("list", "", "nodes"))
        answer = served.ask("blockers")
        assert served.ask("blockers", "--strict").code == 2
    assert answer.code == 0
    assert "Not checked: who upgrades the nodes" in answer.out


def test_the_advice_removes_the_blocker(shop: Shop) -> None:
    answer = shop.say("blockers", COLUMNS="80")
    assert answer.code == 1
    assert "shop/Deployment/api: budget api never allows an eviction" in answer.out
    assert "maxUnavailable: 1" in answer.out
    assert "--disable-eviction" in answer.out
    assert "Checked 8 pods of 3 workloads, 1 budget and 2 nodes." in answer.out
    assert shop.say("blockers", "--ignore", "budget").code == 0
    assert shop.say("blockers", "--namespace", "kube-system").code == 0
    with shop.cluster.edit("poddisruptionbudgets.policy", "shop", "api") as budget:
        budget["spec"] |= {"minAvailable": None, "maxUnavailable": 1}
        budget["status"] |= {"desiredHealthy": 2, "disruptionsAllowed": 1}
        budget["status"]["observedGeneration"] = budget["metadata"]["generation"]
    until(lambda: shop.say("blockers").code == 0)


def test_file_is_the_configuration_and_never_manifests(shop: Shop, tmp_path: Path) -> None:
    with shop.cluster.edit("deployments.apps", "shop", "api") as deployment:
        deployment["metadata"]["labels"]["squad"] = "payments"
    file = config(tmp_path, f"{FILE}ownerLabel: squad\n", "owners.yaml")
    assert "owner: payments" in shop.say("blockers", "-f", file).out
    manifest = config(tmp_path, "apiVersion: apps/v1\nkind: Deployment\n", "deploy.yaml")
    for path in (manifest, tmp_path):
        answer = shop.say("blockers", "-f", path)
        assert (answer.code, answer.out) == (2, "")
        assert f"chaosd risks --file {path}" in answer.err
        assert "reading" not in answer.err
    answer = shop.say("blockers", "-f", config(tmp_path, "replicas: 2\n", "values.yaml"))
    assert (answer.code, answer.out) == (2, "")
    assert "values.yaml:1" in answer.err


def test_bad_input(shop: Shop) -> None:
    assert shop.say("blockers", "--namespace", "oops").code == 2
    assert shop.say("blockers", "--ignore", "oops").code == 2
    assert chaosd("blockers").code == 2


@pytest.mark.parametrize(
    ("key", "labelled", "more_labels", "is_tied"),
    [
        pytest.param("topology.topolvm.io/node", "a", {}, True, id="a driver's own key"),
        pytest.param("topology.topolvm.io/node", "a", EKS, True, id="that, in a node group"),
        pytest.param("topology.topolvm.io/node", "ab", {}, False, id="replicated"),
        pytest.param("topology.ebs.csi.aws.com/zone", "a", {}, True, id="a zone of one node"),
        pytest.param("topology.ebs.csi.aws.com/zone", "a", EKS, False, id="a zone that can grow"),
    ],
)
def test_a_volume_that_no_other_node_can_use_means_downtime(
    tmp_path: Path, key: str, labelled: str, more_labels: dict[str, str], is_tied: bool
) -> None:
    cluster = Cluster(lambda: datetime.now(UTC), seed=1)
    scenarios.namespace(cluster, "shop")
    for name in "ab":
        labels = {key: "here" if name in labelled else "there", **more_labels}
        scenarios.node(cluster, name, labels=labels)
    mounts = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    scenarios.deployment(cluster, "shop", "db", 1, pod_spec={"volumes": mounts, "nodeName": "a"})
    scenarios.settle(cluster)
    terms = [{"matchExpressions": [{"key": key, "operator": "In", "values": ["here"]}]}]
    spec = {
        "claimRef": {"namespace": "shop", "name": "data"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": terms}},
    }
    add(cluster, "persistentvolumes", "", "data", {"spec": spec})
    with serving(cluster, tmp_path) as served:
        answer = served.ask("blockers", "-o", "json")
    assert answer.code == 0
    assert ("its volume is on that node" in answer.out) is is_tied
