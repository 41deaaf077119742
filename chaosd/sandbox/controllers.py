"""The sandbox's controllers: a single loop that does what is due and says when to run next.

One controller manages the pods of every kind of workload. Controllers react instantly; only the
scheduler and the kubelets take time.
"""

import hashlib
import heapq
import re
from collections import OrderedDict, deque
from collections.abc import Callable
from datetime import datetime, timedelta

import msgspec

from chaosd.sandbox.annotations import PREFIX
from chaosd.sandbox.capacity import REJECTED
from chaosd.sandbox.cluster import NAME_ALPHABET, Change, Cluster, Taken
from chaosd.sandbox.elections import Elections
from chaosd.sandbox.evictions import PDBS, reconcile_budget
from chaosd.sandbox.freeze_helpers import HELPER
from chaosd.sandbox.heartbeats import renew_heartbeats
from chaosd.sandbox.jobs import JOBS, count_success, pods_wanted
from chaosd.sandbox.objects import (
    Json,
    Key,
    Resource,
    annotations_of,
    controller_of,
    field,
    for_status,
    is_active,
    is_deleting,
    is_finished,
    is_ready,
    key_of,
    kind_of,
    labels_of,
    owner_reference,
    set_condition,
    thaw,
)
from chaosd.sandbox.pods import Kubelet, Timings
from chaosd.sandbox.requests import Target
from chaosd.sandbox.scheduler import unschedulable_reason
from chaosd.sandbox.services import SERVICE_LABEL, SERVICES, SLICES, reconcile_endpoints
from chaosd.sandbox.writes import DeleteOptions, delete

DEPLOYMENTS = "deployments.apps"
REPLICA_SETS = "replicasets.apps"
STATEFUL_SETS = "statefulsets.apps"
DAEMON_SETS = "daemonsets.apps"
HASH_LABEL = "pod-template-hash"
"""On a ReplicaSet of a Deployment and its pods: the last part of its name."""
REVISION_LABEL = "controller-revision-hash"
"""On a pod: the template that it was made from."""
_REVISION_NUMBER = "deployment.kubernetes.io/revision"
_TEMPLATE_GENERATION = "deprecated.daemonset.template.generation"
WORKLOADS = (REPLICA_SETS, STATEFUL_SETS, DAEMON_SETS, JOBS, DEPLOYMENTS)
ORDER = ("pods", "nodes", *WORKLOADS, PDBS, SERVICES)
"""Kinds are worked on in this order, so that a budget is computed once for many pods."""
_RETRY_DELAY = timedelta(seconds=1)
_MAX_REJECTED = 5
"""A workload with this many rejected pods creates no more. A real one never stops trying."""
DAEMON_SET_TOLERATIONS = [
    {"key": f"node.kubernetes.io/{name}", "operator": "Exists"}
    for name in ("unschedulable", "not-ready")
]
"""Taints that the pods of every DaemonSet tolerate."""


class Controllers:
    """Scheduler, kubelets, garbage collector, and controllers of workloads, budgets and endpoints.

    Call `step` when the time that it last returned has come, and after every other write to the
    cluster. Calling it more often does no harm.
    """

    def __init__(
        self,
        cluster: Cluster,
        timings: Timings | None = None,
        kubelet: Callable[[Cluster, Timings], Kubelet] = Kubelet,
    ) -> None:
        self.cluster = cluster
        with cluster.lock:
            self._kubelet = kubelet(cluster, timings or Timings())
            self._elections = Elections(cluster, self._kubelet.is_working)
            self._inbox: deque[Change] = deque()
            self._queues = {kind: OrderedDict.fromkeys(cluster.keys(kind)) for kind in ORDER}
            self._timers: list[tuple[datetime, str, Key]] = []
            self._unsubscribe = cluster.subscribe(self._inbox.append)

    def close(self) -> None:
        """Stop listening to the cluster, and end what runs in pods."""
        self._unsubscribe()
        self._kubelet.close()

    def step(self) -> datetime | None:
        """Do all that is due now. Returns when something is due next, or None if nothing is."""
        with self.cluster.lock:
            now = self.cluster.now()
            while True:
                while self._inbox:
                    self._receive(self._inbox.popleft())
                while self.cluster.freezer.changed_nodes:
                    pods = self.cluster.pods_on(self.cluster.freezer.changed_nodes.pop())
                    self._enqueue("pods", *map(key_of, pods), *self._kubelet.health.dependents)
                while self._timers and self._timers[0][0] <= now:
                    _, kind, key = heapq.heappop(self._timers)
                    self._queues[kind][key] = None
                kind = next((kind for kind, queue in self._queues.items() if queue), "")
                if not kind:
                    failover = self._elections.step(now)
                    renew_heartbeats(self.cluster, now)
                    if self._inbox:
                        continue
                    timer = self._timers[0][0] if self._timers else None
                    return min(filter(None, (timer, failover)), default=None)
                key, _ = self._queues[kind].popitem(last=False)
                item = self.cluster.get(kind, *key)
                due = None if item is None else self._reconcile(kind, item, now)
                if due is not None and (due, kind, key) not in self._timers:
                    heapq.heappush(self._timers, (due, kind, key))

    def _reconcile(self, kind: str, item: Json, now: datetime) -> datetime | None:
        """Advance an object by one step, and return when to check it again."""
        if kind == "pods":
            self._elections.enrol(item)
            return self._kubelet.reconcile(item, now)
        if kind == "nodes":
            return self._kubelet.reconcile_node(item, now)
        if kind == PDBS:
            return reconcile_budget(self.cluster, item, now)
        if kind == SERVICES:
            reconcile_endpoints(self.cluster, item)
            return self._kubelet.route(item, now)
        try:
            if kind == DEPLOYMENTS:
                reconcile_deployment(self.cluster, item)
            else:
                reconcile_pods(self.cluster, kind, item)
        except Taken:  # by leftovers of a deleted workload with this name, which will go away
            return now + _RETRY_DELAY
        return None

    def _enqueue(self, kind: str, *keys: Key) -> None:
        if kind in self._queues:
            self._queues[kind].update(dict.fromkeys(keys))

    def _receive(self, change: Change) -> None:
        """Queue the objects that a change may affect."""
        self._kubelet.observe(change)
        self._enqueue(change.resource, change.key)
        namespace, name = change.key
        for item in (change.old, change.new):
            owner = controller_of(item) if item is not None else None
            if owner:
                self._enqueue(kind_of(owner), (namespace, owner["name"]))
            if item is not None and change.resource == SLICES:
                self._enqueue(SERVICES, (namespace, labels_of(item).get(SERVICE_LABEL, "")))
        if change.resource in ("pods", REPLICA_SETS, DEPLOYMENTS, STATEFUL_SETS):
            self._enqueue("pods", *self._kubelet.health.dependents)
            for dependent_kind in (PDBS, SERVICES):
                keys = map(key_of, self.cluster.all(dependent_kind, namespace))
                self._enqueue(dependent_kind, *keys)
        if change.resource == "nodes":
            self._enqueue(DAEMON_SETS, *self.cluster.keys(DAEMON_SETS))
            self._enqueue("pods", *map(key_of, self.cluster.pods_on(name)))
        has_ended = change.resource == "pods" and (change.new is None or is_finished(change.new))
        if has_ended:
            count_success(self.cluster, change)
        if has_ended and change.new is not None and HELPER in labels_of(change.new):
            # It may have killed a process, which no object shows yet.
            neighbours = self.cluster.pods_on(change.new["spec"].get("nodeName", ""))
            self._enqueue("pods", *map(key_of, neighbours))
        if has_ended or change.resource == "nodes":  # there may be room now for pods that wait
            self._enqueue("pods", *map(key_of, self.cluster.pods_on("")))
        if change.new is None and change.old is not None:
            for kind_id, dependent in self.cluster.dependents(change.old["metadata"]["uid"]):
                remove(self.cluster, self.cluster.resources[kind_id], dependent)


def remove(cluster: Cluster, resource: Resource, item: Json) -> None:
    """Delete an object as its controller does: a pod with its own grace period."""
    if not is_deleting(item):
        delete(cluster, Target(resource, *key_of(item)), DeleteOptions())


def reconcile_pods(cluster: Cluster, kind: str, workload: Json) -> None:
    """Create a workload's missing pods, delete surplus and outdated ones, and write its status.

    Outdated pods are replaced one at a time, while all others are Ready.
    """
    meta = workload["metadata"]
    spec = workload["spec"]
    revision = template_hash(spec["template"])
    if kind == STATEFUL_SETS:
        revision = f"{meta['name']}-{revision}"
    pods = cluster.dependents_of(meta["uid"], "pods")
    active = [pod for pod in pods if is_active(pod)]
    count = pods_wanted(workload, pods) if kind == JOBS else spec.get("replicas", 1)
    surplus = sorted(active, key=is_ready)[: max(0, len(active) - count)]
    missing: list[dict[str, str]] = [{}] * (count - len(active))
    if kind == STATEFUL_SETS:
        names = [f"{meta['name']}-{number}" for number in range(count)]
        taken = {pod["metadata"]["name"] for pod in pods}  # terminating pods still hold their names
        missing = [{"name": name} for name in names if name not in taken]
        surplus = [pod for pod in active if pod["metadata"]["name"] not in names]
    elif kind == DAEMON_SETS:
        template = spec["template"]["spec"]
        template = {
            **template,
            "tolerations": [*template.get("tolerations", ()), *DAEMON_SET_TOLERATIONS],
        }
        taken = {pod["spec"]["nodeName"] for pod in active}
        fitting = {
            key_of(node)[1]
            for node in cluster.all("nodes")
            if not unschedulable_reason(template, node)
        }
        missing = [{"node": node} for node in sorted(fitting - taken)]
        count = len(fitting | taken)
        surplus = []
    rejected = sum(pod["status"].get("reason", "").startswith(REJECTED) for pod in pods)
    if rejected < _MAX_REJECTED:
        for placement in missing:
            create_pod(cluster, kind, workload, revision, **placement)
    if len(active) == count and all(map(is_ready, active)):
        surplus += [pod for pod in active if _revision(pod, revision) != revision][-1:]
    for pod in surplus:
        remove(cluster, cluster.resources["pods"], pod)
    _write_status(cluster, kind, workload, revision, count)


def _write_status(cluster: Cluster, kind: str, workload: Json, revision: str, count: int) -> None:
    """Write the status fields of every kind of workload; each reader picks those of its kind."""
    meta = workload["metadata"]
    pods = cluster.dependents_of(meta["uid"], "pods")
    active = [pod for pod in pods if is_active(pod)]
    ready = sum(map(is_ready, active))
    revisions = [_revision(pod, revision) for pod in active]
    status = {
        **(workload.get("status") or {}),
        # Only a StatefulSet counts a terminating pod, whose name no other can have yet.
        "replicas": len(pods if kind == STATEFUL_SETS else active),
        **dict.fromkeys(("currentNumberScheduled", "active"), len(active)),
        **dict.fromkeys(("readyReplicas", "numberReady", "ready"), ready),
        **dict.fromkeys(("availableReplicas", "numberAvailable"), ready),
        **dict.fromkeys(("updatedReplicas", "updatedNumberScheduled"), revisions.count(revision)),
        "desiredNumberScheduled": count,
        "currentRevision": next((old for old in revisions if old != revision), revision),
        "updateRevision": revision,
        "observedGeneration": meta["generation"],
    }
    if kind == DAEMON_SETS:
        is_new = field(workload, "status.updateRevision") != revision
        number = _next_number(workload, _TEMPLATE_GENERATION, is_new=is_new)
        workload = _annotated(workload, {_TEMPLATE_GENERATION: number})
    cluster.put(kind, {**workload, "status": status})


def _revision(pod: Json, newest: str) -> str:
    """The revision of a pod's template. A pod without the label counts as up to date."""
    return labels_of(pod).get(REVISION_LABEL, newest)


def reconcile_deployment(cluster: Cluster, deployment: Json) -> None:
    """Pass a Deployment's size and template on to its only ReplicaSet, and take over its status."""
    meta = deployment["metadata"]
    spec = deployment["spec"]
    replica_sets = cluster.dependents_of(meta["uid"], REPLICA_SETS)
    name = (
        key_of(replica_sets[0])[1]
        if replica_sets
        else f"{meta['name']}-{template_hash(spec['template'])}"
    )
    label = {HASH_LABEL: name.rpartition("-")[2]}
    template = thaw(spec["template"])
    selector = thaw(spec["selector"])
    template["metadata"]["labels"] |= label
    selector.setdefault("matchLabels", {}).update(label)
    wanted = {"replicas": spec["replicas"], "selector": selector, "template": template}
    number = {_REVISION_NUMBER: "1"}
    if replica_sets:
        is_new = template_hash(replica_sets[0]["spec"]["template"]) != template_hash(template)
        number[_REVISION_NUMBER] = _next_number(replica_sets[0], _REVISION_NUMBER, is_new=is_new)
        replica_set = cluster.put(
            REPLICA_SETS, _annotated({**replica_sets[0], "spec": wanted}, number)
        )
    else:
        metadata = {
            "name": name,
            "namespace": meta["namespace"],
            "annotations": number,
            "labels": template["metadata"]["labels"],
            "ownerReferences": [owner_reference("apps/v1", "Deployment", deployment)],
        }
        replica_set = cluster.add(REPLICA_SETS, {"metadata": metadata, "spec": wanted})
    status = {**(deployment.get("status") or {}), **(replica_set.get("status") or {})}
    status["observedGeneration"] = meta["generation"]
    copy = for_status({**deployment, "status": status})
    # By the default maxUnavailable, a quarter of its pods may be missing.
    needed = spec["replicas"] - spec["replicas"] // 4
    is_available = status.get("availableReplicas", 0) >= needed
    reason = "MinimumReplicasAvailable" if is_available else "MinimumReplicasUnavailable"
    set_condition(copy, "Available", str(is_available), cluster.now(), reason=reason)
    cluster.put(DEPLOYMENTS, _annotated(copy, number))


def _next_number(item: Json, annotation: str, *, is_new: bool) -> str:
    """The number of a template. Each change takes the next one, even a rollback."""
    text = annotations_of(item).get(annotation, "")
    return str(int(text) + is_new) if re.fullmatch(r"[0-9]{1,18}", text) else "1"


def _annotated(item: Json, annotations: dict[str, str]) -> Json:
    merged = {**annotations_of(item), **annotations}
    return {**item, "metadata": {**item["metadata"], "annotations": merged}}


def template_hash(template: Json) -> str:
    """Hash a pod template into a name.

    The sandbox's own annotations are left out: they apply to future pods, and start no rollout.
    """
    own_annotations = template["metadata"].get("annotations") or {}
    own_annotations = {
        name: value for name, value in own_annotations.items() if not name.startswith(PREFIX)
    }
    identity = [template["metadata"]["labels"], own_annotations, template["spec"]]
    raw = msgspec.json.encode(identity, order="deterministic")
    return "".join(NAME_ALPHABET[byte % 27] for byte in hashlib.sha256(raw).digest()[:10])


def create_pod(
    cluster: Cluster, kind: str, owner: Json, revision: str, *, name: str = "", node: str = ""
) -> None:
    """Create a pod from its owner's template, named `name` or after the owner with a suffix."""
    resource = cluster.resources[kind]
    template = thaw(owner["spec"]["template"])
    meta = owner["metadata"]
    spec = template["spec"]
    for claimed in owner["spec"].get("volumeClaimTemplates") or ():
        volume = claimed["metadata"]["name"]
        claim = {"claimName": f"{volume}-{name}"}
        spec.setdefault("volumes", []).append({"name": volume, "persistentVolumeClaim": claim})
    if node:
        spec["nodeName"] = node
    labels = {REVISION_LABEL: revision, **template["metadata"]["labels"]}
    if kind == STATEFUL_SETS:
        labels["statefulset.kubernetes.io/pod-name"] = name
        labels["apps.kubernetes.io/pod-index"] = name.rpartition("-")[2]
    pod: Json = {
        "metadata": {
            "name": name or f"{meta['name'][:57]}-{cluster.suffix()}",
            "namespace": meta["namespace"],
            "labels": labels,
            "annotations": template["metadata"].get("annotations") or {},
            "ownerReferences": [owner_reference(resource.api_version, resource.kind, owner)],
        },
        "spec": spec,
    }
    cluster.add("pods", pod)
