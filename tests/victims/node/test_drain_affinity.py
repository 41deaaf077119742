"""A drain doesn't begin if an affinity, a topology spread or a volume would leave a pod Pending."""

import pytest

from chaosd.k8s.pods import REQUIRED
from chaosd.k8s.scheduling import CORDON
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.scenarios import add
from tests.support import scenarios
from tests.support.scenes.drains import begun, shop, taints
from tests.support.scenes.scene import codes
from tests.support.tables import named_rows

HOST, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"


@pytest.mark.parametrize(("allowed", "is_drained"), [(["n1"], False), (["n1", "n3"], True)])
def test_a_node_is_drained_only_if_the_affinity_of_its_pods_allows_another(
    allowed: list[str], is_drained: bool
) -> None:
    def fill(cluster: Cluster) -> None:
        shop(cluster)
        rule = {"key": "kubernetes.io/hostname", "operator": "In", "values": allowed}
        terms = {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}
        with cluster.edit("pods", "shop", "db-0") as pod:
            pod["spec"]["affinity"] = {"nodeAffinity": {REQUIRED: terms}}

    scene, process = begun(fill)
    ended = process.attempt(policy="nodes")
    assert (Code.NO_CAPACITY in codes(ended)) is not is_drained
    assert bool(taints(scene)) is is_drained


def avoids(app: str, key: str = HOST, **more):
    term = {"labelSelector": {"matchLabels": {"app": app}}, "topologyKey": key, **more}
    return {"affinity": {"podAntiAffinity": {REQUIRED: [term]}}}


def spreads(**more):
    rule = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": HOST, "maxSkew": 1}
    return {"topologySpreadConstraints": [{**rule, "whenUnsatisfiable": "DoNotSchedule", **more}]}


def why_spared(fill) -> str | None:
    scene, process = begun(fill)
    ended = process.attempt(policy="nodes")
    assert bool(taints(scene)) is not bool(ended.reasons)
    return str(ended.reasons) if ended.reasons else None


@named_rows(
    ("rules", "neighbor", "taken", "fits"),
    {
        "two free nodes for two pods": (avoids("web"), "web", ["n2"], True),
        "one free node for two pods": (avoids("web"), "web", ["n2", "n3"], False),
        "one zone for two pods": (avoids("web", ZONE), "web", [], False),
        "another workload everywhere": (avoids("cache"), "cache", ["n2", "n3", "n4"], False),
        "another workload on some": (avoids("cache"), "cache", ["n2", "n3"], True),
        "other namespaces": (avoids("web", namespaces=["x"]), "web", ["n2", "n3", "n4"], True),
        "spread": (spreads(), "web", ["n2"], True),
        "the empty node counts": (spreads(), "web", ["n2", "n3"], False),
        "the taint counts": (spreads(nodeTaintsPolicy="Honor"), "web", ["n2", "n3"], True),
        "another release": (
            spreads(matchLabelKeys=["pod-template-hash"]),
            "web",
            ["n2", "n3"],
            True,
        ),
        "preferred": (spreads(whenUnsatisfiable="ScheduleAnyway"), "web", ["n2", "n3"], True),
    },
)
def test_other_pods_can_close_the_other_nodes(rules, neighbor, taken, fits) -> None:
    def fill(cluster: Cluster) -> None:
        shop(cluster)
        for name in [pod["metadata"]["name"] for pod in cluster.all("pods")]:
            if name.startswith("web-"):
                with cluster.edit("pods", "shop", name) as pod:
                    pod["spec"].update(rules)
        for node in cluster.all("nodes"):
            if node["spec"].get("unschedulable"):  # Kubernetes adds this taint to a cordon
                with cluster.edit("nodes", "", node["metadata"]["name"]) as cordoned:
                    cordoned["spec"]["taints"] = [{"key": CORDON.key, "effect": CORDON.effect}]
        for node in taken:
            labels, spec = {"app": neighbor}, {"nodeName": node}
            scenarios.pod(cluster, "shop", f"on-{node}", pod_labels=labels, pod_spec=spec)

    why = why_spared(fill)
    assert why is None if fits else "anti-affinity or topology spread" in str(why)


@pytest.mark.parametrize("is_reserved", [False, True])
def test_a_pod_needs_a_node_in_the_zone_of_its_volume(is_reserved: bool) -> None:
    def fill(cluster: Cluster) -> None:
        shop(cluster)
        scenarios.node(cluster, "elsewhere", zone="b")
        in_a = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["a"]}]}
        spec = {
            "nodeAffinity": {"required": {"nodeSelectorTerms": [in_a]}},
            "claimRef": {"namespace": "shop", "name": "data"},
        }
        add(cluster, "persistentvolumes", "", "data", {"spec": spec})
        with cluster.edit("pods", "shop", "db-0") as pod:
            pod["spec"]["volumes"] = [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]
        for name in ("n2", "n3", "n4") if is_reserved else ():
            with cluster.edit("nodes", "", name) as node:
                node["spec"]["taints"] = [{"key": "gpu", "effect": "NoSchedule"}]

    why = why_spared(fill)
    assert "the zone of its volumes" in str(why) if is_reserved else why is None


@pytest.mark.parametrize("is_read_only", [False, True])
def test_only_a_writable_host_path_spares_the_node(is_read_only: bool) -> None:
    def fill(cluster: Cluster) -> None:
        shop(cluster)
        with cluster.edit("pods", "shop", "db-0") as pod:
            pod["spec"]["volumes"] = [{"name": "v", "hostPath": {"path": "/etc/localtime"}}]
            mount = {"name": "v", "mountPath": "/x", "readOnly": is_read_only}
            pod["spec"]["containers"][0]["volumeMounts"] = [mount]

    why = why_spared(fill)
    assert why is None if is_read_only else "writable hostPath" in str(why)
