"""``chaosd risks --zone`` on pods that are placed by hand. tests/real has the real scheduler."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from chaosd.findings import Risks
from chaosd.risks.cluster import HOSTNAME, ZONE
from chaosd.risks.pod_template import REQUIRED
from chaosd.risks.rules import RULES
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.scenarios import add, node
from tests.cli.support import Answer, chaosd, config
from tests.contract.manifests import Json, deployment
from tests.daemon.reading import Page
from tests.daemon.served import FILE, served, shop
from tests.risks.scans import DUE, watching
from tests.risks.zones.placements import in_zones, spread, terms
from tests.support.sandbox import Denial, SandboxServer

HONOR: Json = {"nodeTaintsPolicy": "Honor"}
CLAIM: Json = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
CONTROL_PLANE = {"node-role.kubernetes.io/control-plane": ""}
UNREACHABLE = {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute"}


class Region:
    """Nodes whose names start with the letter of their zone. No controller runs."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.environ = {"KUBECONFIG": str(folder / "kubeconfig"), "COLUMNS": "300"}
        self.cluster = Cluster(lambda: datetime.now(UTC), seed=1)
        self.server = SandboxServer(self.cluster, controllers=None)

    def nodes(self, names: str = "a b c", **options: Any) -> None:
        for name in names.split():
            node(self.cluster, name, zone=f"zone-{name[0]}", **options)

    def pods(
        self, app: str, nodes: str, kind: str = "ReplicaSet", namespace: str = "shop", **spec: Any
    ) -> None:
        """A Ready pod on each of the nodes. Those of a ReplicaSet get their Deployment."""
        manifest = deployment(app, len(nodes.split()), **spec)
        labels = {"app": app, "pod-template-hash": "1"}
        if kind == "ReplicaSet":
            manifest["metadata"]["labels"] = {"team": f"{app}-team"}
            add(self.cluster, "deployments.apps", namespace, app, manifest)
        for number, name in enumerate(nodes.split()):
            owner = {"apiVersion": "apps/v1", "kind": kind, "uid": app, "controller": True}
            owner["name"] = {"ReplicaSet": f"{app}-1", "Node": name}.get(kind, app)
            pod = {
                "metadata": {"ownerReferences": [owner]},
                "spec": {**manifest["spec"]["template"]["spec"], "nodeName": name},
                "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
            }
            suffix = name if kind == "Node" else number
            add(self.cluster, "pods", namespace, f"{app}-{suffix}", pod, labels)

    def volume(self, labels: Json | None = None, **spec: Any) -> None:
        spec["claimRef"] = {"namespace": "shop", "name": "data"}
        add(self.cluster, "persistentvolumes", "", "disk", {"spec": spec}, labels)

    def deny(self, plural: str) -> None:
        self.server.api.access.deny(Denial("list", "", plural))

    def ask(self, *arguments: object, zone: str = "zone-c") -> Answer:
        return chaosd("risks", "--zone", zone, *arguments, **self.environ)

    def outage(self, *arguments: object) -> Json:
        return self.ask("--output", "json", *arguments).json["forecast"]["zones"][0]

    def findings(self, *arguments: object) -> dict[str, tuple[str, str | None, int]]:
        return {
            entry["about"].rpartition("/")[2]: (entry["rule"], entry["cause"], entry["pending"])
            for entry in self.outage(*arguments)["findings"]
        }


@pytest.fixture
def region(tmp_path: Path) -> Iterator[Region]:
    region = Region(tmp_path)
    with region.server:
        region.server.kubeconfig(tmp_path / "kubeconfig")
        yield region


def requests(**resources: Json) -> Json:
    return {"containers": [{"name": "main", "image": "web", "resources": resources}]}


def test_each_placement_gets_its_cause(region: Region) -> None:
    region.nodes()
    region.nodes("a-gpu", taints=[{"key": "gpu", "effect": "NoSchedule"}], labels={"cores": "9"})
    region.nodes("c-big", labels={"cores": "16"})
    many_cores = {"matchExpressions": [{"key": "cores", "operator": "Gt", "values": ["8"]}]}
    region.pods("fine", "a b c")
    region.pods("hard", "a b c", **spread("hard"))
    region.pods("honor", "a a b b c c", **spread("honor", **HONOR))
    region.pods("skew", "a b c", **spread("skew", maxSkew=2))
    region.pods("domains", "a b c", **spread("domains", minDomains=3, **HONOR))
    region.pods("hosts", "a b c", **spread("hosts", topologyKey=HOSTNAME))
    region.pods("apart", "a b c", affinity={"podAntiAffinity": terms("apart", ZONE)})
    region.pods("loner", "a b", affinity={"podAntiAffinity": terms("shunned", ZONE)})
    region.pods("shunned", "c")
    region.pods("together", "c c", affinity={"podAffinity": terms("together", ZONE)})
    region.pods("follower", "c", affinity={"podAffinity": terms("leader", HOSTNAME)})
    region.pods("leader", "c")
    region.pods("pinned", "c c", nodeSelector={ZONE: "zone-c"})
    affinity = {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [many_cores]}}}
    region.pods("cores", "c-big", affinity=affinity)
    region.pods("stays", "a c", tolerations=[UNREACHABLE])
    region.pods("leaves", "a c", tolerations=[{**UNREACHABLE, "tolerationSeconds": 300}])
    region.pods("device", "a c", **requests(limits={"example.com/gpu": "1"}))
    region.pods("large", "a b c", **requests(requests={"cpu": "5"}))
    region.pods("db", "c c", "StatefulSet")
    region.pods("queue", "a b c", "StatefulSet")
    region.pods("agent", "a b c", "DaemonSet")
    assert region.findings() == {
        "hard": ("zone-pending", "spread", 1),
        "domains": ("zone-pending", "spread", 1),
        "hosts": ("zone-pending", "spread", 1),
        "apart": ("zone-pending", "antiAffinity", 1),
        "shunned": ("zone-down", "antiAffinity", 1),
        "together": ("zone-down", "affinity", 2),
        "follower": ("zone-all-pods", None, 0),
        "leader": ("zone-all-pods", None, 0),
        "pinned": ("zone-down", "nodeSelector", 2),
        "cores": ("zone-down", "taints", 1),
        "stays": ("zone-pending", "toleration", 0),
        "device": ("zone-pending", "capacity", 1),
        "large": ("zone-pending", "capacity", 1),
        "db": ("zone-down", "statefulSet", 0),
    }
    assert region.outage()["waiting"] == ["shop/StatefulSet/queue (1 of 3)"]


def test_workloads_that_share_a_constraint_count_each_other(region: Region) -> None:
    region.nodes()
    everyone = {"matchLabels": {"pod-template-hash": "1"}}
    for number in range(12):
        region.pods(
            f"app{number}", "abc"[number % 3], **spread("", labelSelector=everyone, maxSkew=5)
        )
    assert sum(pending for _, _, pending in region.findings().values()) == 2


def test_pods_are_not_spread_away_from_their_data(region: Region) -> None:
    region.nodes()
    region.pods("free", "c c")
    region.pods("local", "c c", volumes=[{"name": "data", "hostPath": {"path": "/srv"}}])
    free, local = region.outage()["findings"]
    assert free["change"]
    assert (local["change"], "hostPath" in local["check"]) == ([], True)


def test_a_patch_warns_if_its_rollout_stops_all_pods(region: Region) -> None:
    region.nodes()
    region.pods("recreated", "c c")
    region.pods("rolling", "c c")
    with region.cluster.edit("deployments.apps", "shop", "recreated") as edited:
        edited["spec"]["strategy"] = {"type": "Recreate"}
    recreated, rolling = region.outage()["findings"]
    assert recreated["change"]
    assert "stops all its pods at once" in recreated["check"]
    assert not rolling["check"]


@pytest.mark.parametrize(("image", "is_patched"), [("web", True), ("redis:7", False)])
def test_no_patch_restarts_a_lone_store(region: Region, image: str, is_patched: bool) -> None:
    region.nodes()
    region.pods("peers", "a b")
    containers = [{"name": "main", "image": image}]
    region.pods("lone", "c", containers=containers, **spread("lone"))
    for name in ("peers-0", "peers-1"):  # they count for its spread
        with region.cluster.edit("pods", "shop", name) as peer:
            peer["metadata"]["labels"]["app"] = "lone"
    (finding,) = region.outage()["findings"]
    assert (finding["cause"], bool(finding["change"])) == ("spread", is_patched)
    assert ("its only pod" in finding["check"]) is not is_patched


def test_a_patch_is_offered_only_if_it_helps(region: Region) -> None:
    region.nodes()
    region.pods("hard", "a b c", **spread("hard", minDomains=3))
    region.pods("large", "a b c", **spread("large"), **requests(requests={"cpu": "5"}))
    hard, large = region.outage()["findings"]
    assert hard["change"][0]["spec"]["template"]["spec"] == spread("hard", minDomains=2, **HONOR)
    assert (large["change"], "no room" in large["check"]) == ([], True)
    answer = region.ask()
    assert answer.code == 1
    assert "owner: hard-team" in answer.out
    assert "nodeTaintsPolicy: Honor" in answer.out
    with region.cluster.edit("deployments.apps", "shop", "large") as item:
        item["metadata"]["annotations"] = {"chaosd.io/ignore-risks": "zone-pending"}
    assert list(region.findings()) == ["hard"]
    assert region.ask("--rule", "zone-down").code == 0


@pytest.mark.parametrize(
    ("volume", "cause"),
    [
        ({"nodeAffinity": {"required": {"nodeSelectorTerms": [in_zones("zone-c")]}}}, "volume"),
        ({"labels": {ZONE: "zone-c"}}, "volume"),
        ({"labels": {ZONE: "zone-b__zone-c"}}, None),
        ({"csi": {"driver": "disk"}, "accessModes": ["ReadWriteOnce"]}, "volumeInUse"),
        ({"csi": {"driver": "nfs"}, "accessModes": ["ReadWriteMany"]}, None),
    ],
)
def test_volumes(region: Region, volume: Json, cause: str | None) -> None:
    region.nodes()
    region.volume(**volume)
    region.pods("web", "c", **CLAIM)
    assert region.findings()["web"][1] == cause


def test_unknown_placement_is_no_all_clear(region: Region) -> None:
    region.nodes()
    region.pods("web", "a c")
    assert region.ask("--strict", zone="each").code == 0
    region.pods("files", "a c", **CLAIM)
    region.pods("batch", "a c", schedulerName="volcano")
    region.deny("persistentvolumes")
    answer = region.ask()
    assert (answer.code, region.ask("--strict").code) == (0, 2)
    for words in ("in what could be checked", "Not read: persistentvolumes", "Another scheduler"):
        assert words in answer.out
    for plural in ("pods", "nodes"):
        region.deny(plural)
        answer = region.ask()
        assert (answer.code, answer.out) == (2, "")
        assert f"can't read {plural}" in answer.err


def test_one_namespace_competes_with_the_others(region: Region) -> None:
    region.nodes()
    region.pods("web", "a c", **requests(requests={"cpu": "5"}))
    region.pods("other", "b c", namespace="lab", **requests(requests={"cpu": "4"}))
    assert region.findings("-n", "shop") == {"web": ("zone-pending", "capacity", 1)}
    assert region.ask("-n", "oops").code == 2
    region.server.api.access.deny(Denial("list", "", "pods", namespace=""))
    answer = region.ask("-n", "shop", "--strict")
    assert answer.code == 2
    assert "other namespaces were not counted" in answer.out


def test_without_zones_to_choose_from(region: Region) -> None:
    assert "no node has the label" in region.ask().err
    region.nodes("c1 c2")
    assert region.findings() == {"zone-c": ("zone-only", None, 0)}
    for answer, words in (
        (region.ask(zone="mars"), "one of zone-c"),
        (region.ask("-f", "-"), "needs a cluster"),
        (region.ask("--baseline", "old.json"), "no baseline"),
        (region.ask("--rule", "no-budget"), "zone-down"),
    ):
        assert (answer.code, answer.out) == (2, "")
        assert words in answer.err


@pytest.mark.parametrize("static", [True, False])
@pytest.mark.parametrize(
    ("nodes", "is_kept"), [("a b c", True), ("a c1 c2", False), ("a c", False)]
)
def test_the_quorum_of_the_control_plane(
    region: Region, nodes: str, is_kept: bool, static: bool
) -> None:
    region.nodes(nodes, labels=CONTROL_PLANE)
    if static:
        region.pods("etcd", nodes, "Node", "kube-system")
    assert [quorum["isKept"] for quorum in region.outage()["etcd"]] == [is_kept]
    answer = region.ask()
    assert answer.code == (0 if is_kept else 1)
    assert ("were inferred" in answer.out) is not static


def test_the_quorum_of_declared_clusters(region: Region) -> None:
    region.nodes()
    region.pods("kv", "a c c", "StatefulSet")
    text = """
policies: []
etcd:
  - {name: pods, pods: {namespace: shop, labels: app=kv}}
  - {name: hosts, endpoints: ["http://a:2379", "http://10.0.0.3:2379", "http://c:2379"]}
  - {name: far, endpoints: ["http://a:4001", "http://x.example:4001", "http://c:4001"]}
"""
    region.environ["CHAOSD_FILE"] = str(config(region.folder, text))
    quorums = region.outage()["etcd"]
    kept = {quorum["about"]: quorum["isKept"] for quorum in quorums}
    assert kept == {"Etcd/pods": False, "Etcd/hosts": True, "Etcd/far": None}
    config(region.folder, "etcd: oops")
    assert region.ask().code == 2


def test_the_nightly_scan(tmp_path: Path) -> None:
    """On the page and in the ConfigMap, but not among the counts that become ``chaosd_risks``."""

    def fill(cluster: Cluster) -> None:
        shop(cluster)
        node(cluster, "far", zone="zone-far")
        spec = {"nodeName": "far", "containers": [{"name": "main", "image": "web"}]}
        add(cluster, "pods", "shop", "toolbox", {"spec": spec})

    with served(tmp_path, f"seed: x\n{FILE}", fill=fill, at=DUE + timedelta(minutes=1)) as daemon:
        daemon.ready()
        context = daemon.daemon.context
        daemon.until(lambda: context.leading, "it leads")
        watching(daemon).step()
        scanned = context.night.risks
        context.night.risks = Risks()
        watching(daemon).step()
        assert context.night.risks == scanned
        page = Page(daemon.html("/risks"))
    assert page.wrong == []
    assert "shop/Pod/toolbox It loses its only pod" in page.words
    assert scanned.counts.keys() <= RULES.keys()


def test_a_pod_with_hundreds_of_affinity_terms_is_named_and_not_checked(region: Region) -> None:
    """Each term is compared with all pods, so thousands would hold up the scan."""
    region.nodes()
    many = {REQUIRED: terms("web", ZONE)[REQUIRED] * 101}
    region.pods("web", "a c", affinity={"podAffinity": many})
    (sentence,) = region.ask("-o", "json").json["forecast"]["unjudged"]
    assert "more than 100" in sentence
    assert "shop/Deployment/web" in sentence


def test_a_pod_with_too_many_terms_keeps_its_node_affinity(region: Region) -> None:
    region.nodes()
    in_zone = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["zone-c"]}]}
    affinity = {
        "nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [in_zone]}},
        "podAntiAffinity": {REQUIRED: terms("other", ZONE)[REQUIRED] * 101},
    }
    region.pods("web", "c c", affinity=affinity)
    findings = region.ask("-o", "json").json["forecast"]["zones"][0]["findings"]
    assert (findings[0]["rule"], findings[0]["cause"]) == ("zone-down", "nodeSelector")


def test_a_stateful_set_that_loses_its_majority_is_a_finding(region: Region) -> None:
    region.nodes()
    for name, nodes in {"lost": "a c c", "half": "a b c c", "kept": "a b c", "pair": "a c"}.items():
        region.pods(name, nodes, "StatefulSet")
    assert region.findings() == dict.fromkeys(("lost", "half"), ("zone-quorum", "statefulSet", 0))
    waiting = [entry.split()[0] for entry in region.outage()["waiting"]]
    assert waiting == ["shop/StatefulSet/pair", "shop/StatefulSet/kept"]
