"""Scenes with a policy that cuts a pod off from a dependency."""

from dataclasses import replace
from typing import Any

from msgspec import structs

from chaosd.config.model import Action, Policy
from chaosd.ledger.action_state import Cut, CutAim
from chaosd.ledger.cut_shown import CutPod
from chaosd.ledger.ledger import Intent, Result
from chaosd.ledger.shown import Shown
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.scenes.freezes import FREEZE
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, only

CUT = replace(FREEZE, action=Action.CUT)


def allow_cuts(cluster: Cluster, entries: str, namespace: str = "shop") -> None:
    with cluster.edit("deployments.apps", namespace, "web") as web:
        web["metadata"].setdefault("annotations", {})["chaosd.io/cut"] = entries


def put_service(cluster: Cluster, path: str, addresses: list[str], **spec: Any) -> None:
    """A Service without a selector, whose port https (443) leads to 6443 of these addresses."""
    namespace, name = path.split("/")
    metadata = {"namespace": namespace, "name": name}
    ports = [{"name": "https", "port": 443}, {"name": "quic", "port": 444, "protocol": "UDP"}]
    spec = {"clusterIP": "10.96.0.1", "ports": ports} | spec
    cluster.add("services", {"metadata": dict(metadata), "spec": spec})
    part = {
        "metadata": metadata
        | {"name": f"{name}-own", "labels": {"kubernetes.io/service-name": name}},
        "endpoints": [{"addresses": [address]} for address in addresses],
        "ports": [{"name": "https", "port": 6443}],
    }
    cluster.add("endpointslices.discovery.k8s.io", part)


def scene_of(entries: str = "dns", policy: Policy = CUT, **web: Any) -> tuple[Scene, Process]:
    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True, **web)
        allow_cuts(cluster, entries)

    scene = Scene(configured(policy, helper=HELPER), fill)
    return scene, scene.leader()


def cut_scene() -> tuple[Scene, Process]:
    scene, process = scene_of()
    process.attempt()
    scene.run(8)
    assert is_cut(scene)
    assert only(scene).result is Result.KILLED
    return scene, process


def is_cut(scene: Scene) -> bool:
    scene.settle()
    return any(cut.holds(scene.now()) for cut in scene.cluster.cuts.values())


def as_cut(intent: Intent) -> Intent:
    """The same intent as a cut from DNS, after which its pod was well in 3 s."""
    cut = Cut(60, intent.reserved_at, aim=CutAim("dns"), packets=12)
    shown = Shown(cut_pod=CutPod(100, well_after=3))
    return structs.replace(intent, action=Action.CUT, freeze=None, role=None, cut=cut, shown=shown)
