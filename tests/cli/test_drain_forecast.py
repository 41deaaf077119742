"""What the commands say about a drain before it happens."""

import pytest

from tests.cli.shop import Shop, leading
from tests.support import scenarios
from tests.support.loopback import Exchange, serving
from tests.support.rollouts import add_rollout
from tests.support.sandbox import Denial

DRAINS = """
dryRun: true
windows: {allow: always}
policies:
  - {name: drain, target: node, action: drain, schedule: {every: 1d}, pdb: bypass}
"""
WITH_OUTAGES = DRAINS.replace("bypass}", "bypass, node: {allowOutage: true}}")
SINGLE = "shop/Deployment/single"


@pytest.fixture
def node(shop: Shop) -> str:
    """The node of a single pod. Both nodes have opted in, and run a Rollout."""
    cluster = shop.cluster
    with cluster.lock:
        add_rollout(cluster)
        scenarios.deployment(cluster, "shop", "single", 1)
        for name in ("node-a", "node-b"):
            with cluster.edit("nodes", "", name) as item:
                item["metadata"]["labels"]["chaosd.io/enabled"] = "true"
        scenarios.settle(cluster)
    shop.file.write_text(DRAINS)
    return "Node/" + cluster.get("pods", "shop", shop.pods("single")[0])["spec"]["nodeName"]


def words(shop: Shop, *args: object) -> str:
    return " ".join(shop.say(*args).out.split())


def test_explain_and_the_dry_run_name_whom_it_takes_down(shop: Shop, node: str) -> None:
    shop.file.write_text(WITH_OUTAGES)
    line = f"would take down {SINGLE}: its only Ready pod is on this node"
    assert words(shop, "explain", "--file", shop.file).count(line) == 1
    assert line in words(shop, "explain", node, "--file", shop.file)
    with leading(shop):
        assert f"no Ready pod of {SINGLE}" in words(shop, "attempt", "drain", "--target", node)


def test_check_names_the_nodes_that_lack_consent(shop: Shop, node: str) -> None:
    answer = words(shop, "check", shop.file, "--cluster")
    assert f"drain: {node}: a drain would leave {SINGLE} without a Ready pod" in answer
    missing = shop.say("check", shop.file, "--cluster", "-o", "json").json["missingConsent"]
    assert node in [each["workload"] for each in missing["spared"]]
    shop.file.write_text(WITH_OUTAGES)
    assert "consent" not in words(shop, "check", shop.file, "--cluster").lower()


@pytest.mark.usefixtures("node")
def test_check_names_the_custom_resources_that_a_drain_needs(shop: Shop) -> None:
    value = "rbac.customResources has rollouts.argoproj.io."
    assert value in words(shop, "check", shop.file, "--cluster")
    shop.server.api.access.deny(Denial("get", "argoproj.io", "rollouts"))
    answer = words(shop, "check", shop.file, "--cluster")
    assert "chaosd may not get rollouts.argoproj.io" in answer
    assert value in answer
    assert "all the permissions" not in answer


def test_outside_its_pod_explain_asks_no_cloud(shop: Shop, node: str) -> None:
    shop.file.write_text(DRAINS.replace("action: drain", "action: terminate"))
    with shop.cluster.edit("nodes", "", node.removeprefix("Node/")) as item:
        item["spec"]["providerID"] = "aws:///eu-west-1a/i-0abc"
    asked: list[Exchange] = []
    with serving(asked.append) as cloud:
        names = ("AWS_ENDPOINT_URL", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
        answer = shop.say("explain", node, "--file", shop.file, **dict.fromkeys(names, cloud))
    said = " ".join(answer.out.split())
    assert (asked, "its cloud instance was not checked from here" in said) == ([], True)


def test_explain_has_a_row_for_each_workload_of_a_node(shop: Shop, node: str) -> None:
    row = f"{SINGLE} 1 evicted; no other pod is Ready"
    refused = words(shop, "explain", node, "--file", shop.file)
    assert "workload pods if the node were eligible " + row in refused
    shop.file.write_text(WITH_OUTAGES)
    assert "workload pods what would happen " + row in words(
        shop, "explain", node, "--file", shop.file
    )
