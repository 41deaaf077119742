"""Scenes in which other controllers act on node n1 while chaosd drains it."""

from msgspec.structs import replace

from chaosd.config.model import Limits
from chaosd.history.records import whole_record
from chaosd.k8s.nodes import KARPENTER_POOL
from chaosd.ledger.rules import note_shown
from chaosd.ledger.shown import Shown
from tests.support import scenarios
from tests.support.inprocess import InProcessTransport
from tests.support.scenes.partial_drains import on_n1
from tests.support.scenes.results import CHECKS
from tests.support.scenes.scene import Scene, configured, policy

NODE = "Node/n1"
WEB, API, BOOKS = "shop/Deployment/web", "shop/Deployment/api", "bank/Deployment/books"
MAIL = "tools/Deployment/mail"


def runs(workload, replicas=2, **options):
    """A Deployment that has opted in, unless ``options`` say otherwise."""
    namespace, _, name = workload.split("/")

    def fill(cluster):
        if cluster.get("namespaces", "", namespace) is None:
            scenarios.namespace(cluster, namespace)
        scenarios.deployment(cluster, namespace, name, replicas, **{"opt_in": True, **options})

    return fill


def of_karpenter(cluster):
    with cluster.edit("nodes", "", "n1") as node:
        node["metadata"]["labels"][KARPENTER_POOL] = "default"


def scene_with(node_policy, *fills, unrecovered=None, **options):
    """A leader that attempts nothing by itself. The policy ``web`` evicts pods."""
    limits = Limits(per_hour=100, per_day=1000, concurrent=10, unrecovered=unrecovered)

    def fill(cluster):
        on_n1(*fills)(cluster)
        scenarios.node(cluster, "n3", zone="a", opt_in=True)

    scene = Scene(configured(node_policy, policy(), limits=limits), fill)
    return scene, scene.leader(without=("plan",), **options)


def begin(scene, process):
    ended = process.attempt(policy="nodes", workload=NODE)
    assert ended.result == "begun", ended


def pod_names(scene, workload, node="n1"):
    namespace, _, app = workload.split("/")
    return sorted(
        pod["metadata"]["name"]
        for pod in scene.cluster.all("pods", namespace)
        if pod["metadata"]["labels"]["app"] == app and node in (None, pod["spec"].get("nodeName"))
    )


def evict_by_others(scene, workload):
    """Delete a workload's pods on n1, and return their names."""
    names = pod_names(scene, workload)
    for name in names:
        path = f"/api/v1/namespaces/{workload.partition('/')[0]}/pods/{name}"
        InProcessTransport(scene.sandbox.api).send("DELETE", path, (), {}, None, 5)
    return names


def remove_node(scene):
    scene.cluster.remove("nodes", "", "n1")


def keep_unready(scene, workload):
    """Let none of a workload's new pods become Ready, without a rollout. Returns the cure."""
    namespace, _, app = workload.split("/")
    spoiled = []

    def spoil(change):
        meta = change.new["metadata"] if change.resource == "pods" and not change.old else {}
        if spoiled is not None and meta.get("labels", {}).get("app") == app:
            meta.setdefault("annotations", {})["sandbox.chaosd.io/never-ready"] = "true"
            spoiled.append(meta["name"])

    def cure():
        nonlocal spoiled
        names, spoiled = spoiled, None
        for name in names:
            scene.cluster.remove("pods", namespace, name)

    scene.cluster.subscribe(spoil)
    return cure


def drain_of(scene):
    """The oldest intent on a node."""
    of_nodes = (each for each in scene.ledger().all_intents() if each.workload == NODE)
    return min(of_nodes, key=lambda intent: intent.reserved_at)


def measure(scene, outcomes=None):
    """Give the drain's workloads these checks, and the others a pass. Returns its record."""
    intent = drain_of(scene)
    checks = dict.fromkeys(intent.taken, CHECKS["survived"]) | (outcomes or {})
    scene.rewrite(lambda ledger: note_shown(ledger, intent.id, Shown(checks=checks)))
    return whole_record(drain_of(scene))


def outage(seconds):
    return replace(CHECKS["failed"], seconds=seconds)
