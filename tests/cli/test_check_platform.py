"""``chaosd check --cluster`` says what docs/platforms.md says, and ``explain`` names the cause."""

import re
from pathlib import Path

import pytest

from chaosd.config.model import Action
from chaosd.sandbox.static_pods import control_plane_node
from chaosd.victims.platforms import PLATFORMS, Feature, Platform
from tests.cli.shop import WEB, Shop
from tests.support import scenarios
from tests.support.platforms import turn_into
from tests.support.sandbox import Denial

PAGE = Path(__file__).parents[2] / "docs" / "platforms.md"


def platform_of(shop: Shop):
    return shop.say("check", shop.file, "--cluster", "-o", "json").json["platform"]


@pytest.mark.parametrize("name", ["EKS", "GKE", "AKS", "OpenShift", "k3s", "RKE2", "Talos", "kind"])
def test_it_prints_the_platforms_row(shop: Shop, name: str) -> None:
    turn_into(shop.cluster, name)
    answer = shop.say("check", shop.file, "--cluster")
    [platform] = (row for row in PLATFORMS if row.name == name)
    cells = ["; ".join(map(str, platform.entries(feature))) for feature in Feature]
    lines = "On {}: evictions {} helpers {} nodes {} etcd {} Service check {}"
    assert lines.format(name, *cells) in " ".join(answer.out.split())
    assert answer.code == 0
    assert "tested" not in "".join(cells)


@pytest.mark.parametrize("platform", PLATFORMS, ids=lambda platform: platform.name)
def test_the_docs_say_no_where_chaosd_does(platform: Platform) -> None:
    name = re.escape(platform.name.removeprefix("EKS ").removesuffix(" nodes"))
    pattern = rf"^\| ([^|]*\b{name}\b[^|]*\| .*) \|$"
    row = re.findall(pattern, PAGE.read_text(), re.MULTILINE | re.IGNORECASE)[0]
    no_nodes = platform.obstacle(Feature.NODES)
    obstacles = (
        platform.obstacle(Feature.HELPERS),
        no_nodes,
        no_nodes or platform.obstacle(Feature.NODES, Action.REBOOT),
        platform.obstacle(Feature.ETCD),
    )
    assert [cell == "no" for cell in row.split(" | ")[1:]] == [bool(why) for why in obstacles]


@pytest.mark.parametrize(
    ("node", "signs", "name"),
    [("gk3-a", "GKE", "GKE Autopilot"), ("k3d-a", "k3s", "k3d"), ("gk3-a", "kubeadm on EC2", None)],
)
def test_a_variant_needs_both_its_name_and_its_platform(shop: Shop, node, signs, name) -> None:
    scenarios.node(shop.cluster, node)
    turn_into(shop.cluster, signs, node)
    assert platform_of(shop)["name"] == name


def test_kubeadm_is_known_by_its_api_server_unless_the_nodes_say_more(shop: Shop) -> None:
    control_plane_node(shop.cluster, "cp")
    assert platform_of(shop)["name"] is None
    with shop.cluster.edit("pods", "kube-system", "kube-apiserver-cp") as pod:
        key = "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint"
        pod["metadata"]["annotations"][key] = "192.0.2.1:6443"
    assert platform_of(shop)["name"] == "kubeadm"
    turn_into(shop.cluster, "kind")
    assert [row["name"] for row in platform_of(shop)["rows"]] == ["kind"]


def test_rare_nodes_are_found_without_reading_all(shop: Shop) -> None:
    fargate = [f"fargate-{number}" for number in range(300)]
    for name in (*fargate, *(f"ip-{number}" for number in range(50)), "win"):
        scenarios.node(shop.cluster, name)
    turn_into(shop.cluster, "EKS")
    turn_into(shop.cluster, "EKS Fargate", *fargate)
    turn_into(shop.cluster, "Windows nodes", "win")
    rows = platform_of(shop)["rows"]
    assert [row["name"] for row in rows] == ["EKS", "EKS Fargate", "Windows nodes"]
    assert sum(item.path == "/api/v1/nodes" for item in shop.server.api.journal.requests) == 4


@pytest.mark.parametrize(("version", "name"), [("v1.33.4+rke2r1", "RKE2"), ("v1.33.4", None)])
def test_without_nodes_only_the_version_tells(shop: Shop, version, name) -> None:
    shop.cluster.version = version
    shop.server.api.access.deny(Denial("list", "", "nodes"))
    platform = platform_of(shop)
    assert (platform["name"], len(platform["rows"])) == (name, bool(name))
    assert "forbidden" in platform["problem"]


def test_explain_names_the_cause(shop: Shop) -> None:
    helper = f"helper: {{namespace: helpers, image: 'chaosd@sha256:{64 * 'a'}'}}\n"
    shop.file.write_text(helper + shop.file.read_text().replace("evict", "crash"))
    turn_into(shop.cluster, "EKS Fargate")
    words = " ".join(shop.say("explain", WEB, "--file", shop.file).out.split())
    assert "Fargate runs each pod alone" in words
    assert "[noHelper]" in words
