"""Nodes, their taints, pods and volumes, and pods that name their node."""

import os
from collections.abc import Iterator
from typing import Any

import msgspec
import pytest

from chaosd.api_client.cluster import FENCED, ClusterClient
from chaosd.calls import Conflict, Invalid, NotFound
from chaosd.k8s.drain_mark import DRAIN_MARK, DrainMark
from chaosd.k8s.meta import LONG_AGO, ObjectMeta
from chaosd.k8s.nodes import DRAIN_TAINT, Node
from chaosd.k8s.pods import Pod, PodSpec, Volume
from chaosd.k8s.quantity import Resources
from chaosd.ledger.ledger import Victim
from tests.contract.manifests import Json, pod
from tests.contract.site import MERGE, Answer, Place
from tests.support.waiting import until

OPERATIONS = "application/json-patch+json"
OTHERS = {
    "key": "contract.example/other",
    "value": "x",
    "effect": "NoExecute",
    "timeAdded": "2026-01-05T09:00:00Z",
}
"""Keeps everybody else's pods away, too."""


@pytest.fixture
def name(place: Place) -> Iterator[str]:
    """A node of one's own, Ready, with somebody's taint."""
    name = f"node-{os.urandom(3).hex()}"
    room = {"cpu": "3920m", "memory": "15Gi", "pods": "58"}
    ready = {"type": "Ready", "status": "True", "reason": "KubeletReady", "message": ""}
    manifest = {
        "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
        "spec": {"taints": [OTHERS], "providerID": f"contract:///{name}"},
        "status": {"conditions": [ready], "allocatable": room, "capacity": room},
    }
    place.admin.ok("POST", "/api/v1/nodes", manifest)
    until(lambda: settled(place, name))
    yield name
    place.admin.ok("DELETE", f"/api/v1/nodes/{name}")


def settled(place: Place, name: str) -> bool:
    """Whether the cluster has taken notice of the node."""
    result = facts(place, name)
    return result.ready and [taint.key for taint in result.taints] == [OTHERS["key"]]


@pytest.fixture
def reads(place: Place) -> ClusterClient:
    return ClusterClient(place.admin.api)


def facts(place: Place, name: str) -> Node:
    result = ClusterClient(place.admin.api).node(name)
    assert result is not None
    return result


def victim(node: Node, **changes: Any) -> Victim:
    result = Victim("", node.name, node.uid, node.resource_version, kind="Node")
    return msgspec.structs.replace(result, **changes)


def raw(place: Place, name: str) -> Json:
    result: Json = place.admin.ok("GET", f"/api/v1/nodes/{name}")
    return result


def tainted(place: Place, name: str, value: str = "intent-a") -> Node:
    """Taint it, again when it has changed meanwhile: nodes do by themselves."""
    reads = ClusterClient(place.admin.api)

    def once() -> bool:
        try:
            reads.taint(victim(facts(place, name)), value, 10.0, mark=DrainMark("chaosd", value))
        except Conflict:
            return False
        return True

    until(once)
    return facts(place, name)


def untainted(place: Place, name: str, value: str = "intent-a") -> Node:
    reads = ClusterClient(place.admin.api)

    def once() -> bool:
        try:
            reads.untaint(facts(place, name), value)
        except Conflict:
            return False
        return True

    until(once)
    return facts(place, name)


def operate(place: Place, name: str, uid: str, version: str, *more: Json) -> Answer:
    same = [
        {"op": "replace", "path": "/metadata/uid", "value": uid},
        {"op": "replace", "path": "/metadata/resourceVersion", "value": version},
    ]
    path = f"/api/v1/nodes/{name}"
    return place.admin.call("PATCH", path, [*same, *more], kind=OPERATIONS, timeout="10s")


LABEL = {"op": "add", "path": "/metadata/labels/contract", "value": "yes"}


def test_node_fields_are_decoded(place: Place, name: str, reads: ClusterClient) -> None:
    """Alone or in a list, by its labels too."""
    result = facts(place, name)
    assert result.allocatable == Resources(3920, 15 << 30, 58)
    assert result.spec.provider_id == f"contract:///{name}"
    assert (result.spec.unschedulable, result.deleting, result.drained_by) == (False, False, "")
    pages = list(reads.nodes(f"kubernetes.io/hostname={name}"))
    assert [item.uid for page in pages for item in page] == [result.uid]
    assert name in {item.name for page in reads.nodes("") for item in page}


def test_a_taint_comes_and_goes(place: Place, name: str) -> None:
    """Beside somebody else's, which stays to the letter."""
    result = tainted(place, name)
    assert result.drained_by == "intent-a"
    own = {"key": DRAIN_TAINT, "value": "intent-a", "effect": "NoSchedule"}
    assert raw(place, name)["spec"]["taints"] == [OTHERS, own]
    assert untainted(place, name, "intent-b").drained_by == "intent-a"
    assert untainted(place, name).drained_by == ""
    assert raw(place, name)["spec"]["taints"] == [OTHERS]


def test_the_first_taint_and_the_last(place: Place, name: str) -> None:
    """A node without taints has no list of them, before and after."""
    body = {"spec": {"taints": None}}
    place.admin.ok("PATCH", f"/api/v1/nodes/{name}", body, kind=MERGE)
    assert len(tainted(place, name).taints) == 1
    assert untainted(place, name).taints == ()


def test_the_mark_of_a_node_without_annotations(place: Place, name: str) -> None:
    body = {"metadata": {"annotations": None}}
    place.admin.ok("PATCH", f"/api/v1/nodes/{name}", body, kind=MERGE)
    assert tainted(place, name).drain_mark == DrainMark("chaosd", "intent-a")
    assert DRAIN_MARK not in untainted(place, name).annotations


def test_the_fence_of_a_node(place: Place, name: str, reads: ClusterClient) -> None:
    """A late taint finds it changed; another node of that name, or none, is known apart."""
    chosen = victim(facts(place, name))
    seen = reads.fence_node(chosen, "intent a")
    assert seen.annotations[FENCED] == "intent a"
    assert seen.resource_version != chosen.resource_version
    with pytest.raises(Conflict):
        reads.taint(chosen, "intent-a", 10.0)
    late = operate(place, name, chosen.uid, chosen.resource_version, LABEL)
    assert late.refusal[:2] == (409, "Conflict")
    with pytest.raises(Invalid):
        reads.fence_node(victim(seen, uid="another"), "intent a")
    with pytest.raises(NotFound):
        reads.fence_node(victim(seen, name="nobody"), "intent a")
    assert FENCED not in untainted(place, name).annotations


def test_a_fence_sent_again_changes_nothing(place: Place, name: str, reads: ClusterClient) -> None:
    """The same annotation raises no version."""
    chosen = victim(facts(place, name))

    def same() -> bool:
        first = reads.fence_node(chosen, "intent a")
        return reads.fence_node(chosen, "intent a").resource_version == first.resource_version

    until(same)


def test_patch_operations_on_a_named_node(place: Place, name: str) -> None:
    """200 for the very node as it is."""

    def once() -> bool:
        meta = raw(place, name)["metadata"]
        return operate(place, name, meta["uid"], meta["resourceVersion"], LABEL).status == 200

    until(once)
    assert raw(place, name)["metadata"]["labels"]["contract"] == "yes"


def test_operations_with_an_old_version(place: Place, name: str) -> None:
    """409, and nothing changes."""
    meta = raw(place, name)["metadata"]
    body = {"metadata": {"labels": {"other": "yes"}}}
    place.admin.ok("PATCH", f"/api/v1/nodes/{name}", body, kind=MERGE)
    answer = operate(place, name, meta["uid"], meta["resourceVersion"], LABEL)
    assert answer.refusal[:2] == (409, "Conflict")
    assert "the object has been modified" in answer.refusal[2]
    assert "contract" not in raw(place, name)["metadata"]["labels"]


def test_operations_on_another_uid(place: Place, name: str) -> None:
    """Refused, and nothing changes."""

    def refused() -> Answer | None:
        version = raw(place, name)["metadata"]["resourceVersion"]
        answer = operate(place, name, "another", version, LABEL)
        return None if "the object has been modified" in answer.refusal[2] else answer

    answer = until(refused)
    message = (
        f'Node "{name}" is invalid: metadata.uid: Invalid value: "another": field is immutable'
    )
    assert answer.refusal == (422, "Invalid", message)
    assert "contract" not in raw(place, name)["metadata"]["labels"]


def test_operations_that_do_not_fit(place: Place, name: str) -> None:
    """422, whatever version they name: they are tried before it is checked."""
    uid = raw(place, name)["metadata"]["uid"]
    remove = {"op": "remove", "path": "/spec/taints/7"}
    assert operate(place, name, uid, "1", remove).refusal[:2] == (422, "Invalid")
    nowhere = {"op": "remove", "path": "/metadata/annotations/nothing"}
    assert operate(place, name, uid, "1", nowhere).refusal[:2] == (422, "Invalid")


def on(node: str, name: str, **spec: Any) -> Json:
    """A pod that its maker has bound to a node."""
    tolerations = [{"operator": "Exists"}]
    return pod(name, nodeName=node, tolerations=tolerations, **spec)


def running(place: Place, name: str) -> Json | None:
    pods = place.get("pods", name)
    assert pods is not None
    return pods if pods["status"].get("phase") == "Running" else None


def test_pods_on_a_node(place: Place, name: str, reads: ClusterClient) -> None:
    """Selected by the server, with their size as the scheduler counts it."""
    limits = {"name": "main", "image": "i", "resources": {"limits": {"cpu": "0.5"}}}
    place.make("pods", on(name, "limited", containers=[limits]))
    place.make("pods", pod("elsewhere"))
    until(lambda: running(place, "limited"))
    [result] = [item for page in reads.pods_on(name) for item in page]
    assert (result.namespace, result.name, result.node) == (place.name, "limited", name)
    assert result.spec.requests == Resources(500, 0, 1)
    assert reads.pod(place.name, "limited") is not None
    assert list(reads.pods_on("nobody")) == []


def test_a_helper_pod(place: Place, name: str, reads: ClusterClient) -> None:
    """Bound by its maker; a second of its name is refused, and only that very one is removed."""
    manifest = on(name, "helper", restartPolicy="Never")
    reads.make_pod(place.name, manifest, 10.0)
    with pytest.raises(Conflict) as refused:
        reads.make_pod(place.name, manifest, 10.0)
    assert refused.value.reason == "AlreadyExists"
    made = reads.pod(place.name, "helper")
    assert made is not None
    assert made.node == name
    reads.remove_pod(place.name, "helper", "another")
    still = reads.pod(place.name, "helper")
    assert still is not None
    assert (still.uid, still.deleting) == (made.uid, False)
    reads.remove_pod(place.name, "helper", made.uid)
    # With its own grace: its kubelet has to see the end of it.
    until(lambda: reads.pod(place.name, "helper") is None)
    reads.remove_pod(place.name, "helper", made.uid)


def volume(place: Place, claim: str, **spec: Any) -> str:
    """Make a PersistentVolume for a claim of the place; its name."""
    name = f"{place.name}-{claim}"
    ref = {"kind": "PersistentVolumeClaim", "namespace": place.name, "name": claim}
    common = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "claimRef": ref}
    manifest = {"metadata": {"name": name}, "spec": {**common, "storageClassName": "x", **spec}}
    place.admin.ok("POST", "/api/v1/persistentvolumes", manifest)
    return name


def near(key: str) -> Json:
    values = {"key": key, "operator": "In", "values": ["here"]}
    return {"required": {"nodeSelectorTerms": [{"matchExpressions": [values]}]}}


def test_volumes_that_are_attached_to_a_node(place: Place, reads: ClusterClient) -> None:
    """But for those of pods that stay there, which their claims name."""
    driver = {"driver": "csi.example", "volumeHandle": "v"}
    names = [volume(place, claim, csi=driver) for claim in ("left", "stays", "elsewhere")]
    path = "/apis/storage.k8s.io/v1/volumeattachments"
    for name, node in zip(names, (place.name, place.name, "another"), strict=True):
        spec = {"attacher": "x", "nodeName": node, "source": {"persistentVolumeName": name}}
        place.admin.ok("POST", path, {"metadata": {"name": name}, "spec": spec})
    assert reads.attached(place.name, ()) == sorted(names[:2])
    assert reads.attached(place.name, {f"{place.name}/stays"}) == names[:1]
    for name in names:
        place.admin.ok("DELETE", f"{path}/{name}")
        place.admin.ok("DELETE", f"/api/v1/persistentvolumes/{name}")
    assert reads.attached(place.name, ()) == []


def test_volumes_that_live_on_one_node(place: Place, reads: ClusterClient, name: str) -> None:
    """By their kind, or by the nodes that can reach them."""
    host, zone = near("kubernetes.io/hostname"), near("topology.kubernetes.io/zone")
    driver = {"driver": "csi.example", "volumeHandle": "v"}
    names = [
        volume(place, "local", local={"path": "/disk"}, nodeAffinity=host),
        volume(place, "path", hostPath={"path": "/disk"}),
        volume(place, "near", csi=driver, nodeAffinity=host),
        volume(place, "zone", csi=driver, nodeAffinity=zone),
        volume(place, "far", csi=driver),
        volume(place, "own-key", csi=driver, nodeAffinity=near("topology.topolvm.io/node")),
    ]
    claims = [each.removeprefix(f"{place.name}-") for each in names]
    mounts = tuple(Volume(persistent_volume_claim={"claimName": claim}) for claim in claims)
    user = Pod(ObjectMeta("user", LONG_AGO, place.name), PodSpec(volumes=mounts))

    def read_local() -> set[str]:
        claims = reads.local_claims(reads.volumes_of([user]))
        return {claim.partition("/")[2] for claim in claims}

    labels = {"topology.kubernetes.io/zone": "here", "topology.topolvm.io/node": "here"}
    place.admin.ok("PATCH", f"/api/v1/nodes/{name}", {"metadata": {"labels": labels}}, kind=MERGE)
    assert read_local() == {"local", "path", "near", "own-key", "zone"}
    second = {"name": f"{name}-b", "labels": {"topology.kubernetes.io/zone": "here"}}
    place.admin.ok("POST", "/api/v1/nodes", {"metadata": second, "spec": {"taints": [OTHERS]}})
    assert read_local() == {"local", "path", "near", "own-key"}
    place.admin.ok("DELETE", f"/api/v1/nodes/{name}-b")
    for each in names:
        place.admin.ok("DELETE", f"/api/v1/persistentvolumes/{each}")
