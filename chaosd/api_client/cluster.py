"""Read workloads, pods and nodes, and evict, delete, fence and taint them."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from http import HTTPStatus
from itertools import chain, islice, product
from typing import Any

import msgspec

from chaosd.api_client import resources
from chaosd.api_client.api import OPERATIONS, SMALL_PAGE_SIZE, STRATEGIC, Api
from chaosd.api_client.discovery import Discovery
from chaosd.calls import Answered, Conflict, Invalid, NotFound
from chaosd.history.revision import FULL_WORKLOAD_TYPES, as_rollout_part
from chaosd.k8s.budgets import Budget
from chaosd.k8s.custom import CustomObject, with_template_source
from chaosd.k8s.drain_mark import DRAIN_MARK, DrainMark
from chaosd.k8s.endpoints import EndpointSlice
from chaosd.k8s.leases import Lease
from chaosd.k8s.meta import LONG_AGO, Event, Object, ObjectMeta, Owner, Record, WorkloadKey
from chaosd.k8s.nodes import DRAIN_TAINT, DRAIN_TAINTS, Node, NodeSpec
from chaosd.k8s.placed_pods import PlacedPod
from chaosd.k8s.pods import NodeTerms, Pod, RuntimeClass
from chaosd.k8s.scheduling import selector_text
from chaosd.k8s.services import SelectingService
from chaosd.k8s.volumes import PersistentVolume, VolumeAttachment, has_several_nodes
from chaosd.k8s.workloads import WORKLOADS, Workload, WorkloadSpec, known_by_name
from chaosd.ledger.ledger import Victim
from chaosd.reasons import Code, Reason

type PodPages = Iterator[Sequence[Pod]]
Json = dict[str, Any]

FENCED = "chaosd.io/fenced"
"""The pod condition, or the node annotation, that a fence writes."""
_TAINTS = "/spec/taints"
_ANNOTATIONS = "/metadata/annotations"

_FEW_SLICES = 10
MAX_WAITING_PODS = 200
_SELECTABLE_NAME = re.compile(r"[-.a-z0-9]+")
"""Every workload's name is like this, and needs no escapes in a field selector."""


class _Name(Record, frozen=True):
    name: str


class _Tainted(Record, frozen=True):
    metadata: _Name
    spec: NodeSpec = NodeSpec()


def _annotation_path(key: str) -> str:
    """A JSON pointer (RFC 6901)."""
    return f"{_ANNOTATIONS}/{key.replace('/', '~1')}"


class ClusterClient:
    """Reads and changes the cluster through one Api. Every method can raise CallFailed.

    Lists come in pages; a list that had to restart yields some objects twice. ``labels`` is a label
    selector, "" for all. A ``namespace`` of None means all namespaces. Writes are sent once.
    """

    kinds = frozenset(WORKLOADS)
    """The kinds of workloads that can be listed and read."""

    def __init__(self, api: Api) -> None:
        self._api = api
        self._discovery = Discovery(api)

    def _get[A](
        self, resource: resources.Resource, namespace: str | None, name: str, into: type[A]
    ) -> A | None:
        """Read one object; None if it doesn't exist."""
        try:
            return self._api.get(resource, namespace, name, into)
        except NotFound:
            return None

    def _list_unique[T: Object](
        self,
        resource: resources.Resource,
        namespace: str | None,
        into: type[T],
        labels: str = "",
        fields: str = "",
    ) -> list[T]:
        """List objects without the duplicates that a restarted list yields."""
        pages = self._api.pages(resource, namespace, into, labels=labels, fields=fields)
        return list({item.uid: item for page in pages for item in page}.values())

    def workloads(
        self, kind: str, namespace: str | None, labels: str, *, with_setup: bool = False
    ) -> Iterator[Sequence[Workload]]:
        """List the workloads of one of ``kinds``, except those that are part of another.

        ``with_setup`` also decodes their probes, volumes and the like, which costs more.
        """
        resource = resources.WORKLOADS[kind]
        into = FULL_WORKLOAD_TYPES[kind] if with_setup else WORKLOADS[kind]
        for page in self._api.pages(
            resource, namespace, into, labels=labels, limit=SMALL_PAGE_SIZE
        ):
            yield [workload for workload in page if workload.topmost]

    def workload_metadata(
        self, kind: str, namespace: str | None, labels: str
    ) -> Iterator[Sequence[Workload]]:
        """Like :meth:`workloads`, with only their metadata. Their spec and status are empty."""
        for page in self._api.pages(resources.WORKLOADS[kind], namespace, Object, labels=labels):
            workloads = (WORKLOADS[kind](item.metadata) for item in page)
            yield [workload for workload in workloads if workload.topmost]

    def namesakes(self, kind: str, name: str) -> Iterator[WorkloadKey]:
        """List the objects of one of ``kinds`` that have this name, in all namespaces."""
        if not _SELECTABLE_NAME.fullmatch(name):
            return
        fields = f"metadata.name={name}"
        for page in self._api.pages(resources.WORKLOADS[kind], None, Object, fields=fields):
            yield from (WorkloadKey(item.namespace, kind, item.name) for item in page)

    def workload(self, key: WorkloadKey) -> Workload | None:
        """Read a workload of one of ``kinds``; None if it is missing or part of another."""
        resource = resources.WORKLOADS[key.kind]
        workload = self._get(resource, key.namespace, key.name, FULL_WORKLOAD_TYPES[key.kind])
        return workload if workload is not None and workload.topmost else None

    def refusals(self, workload: Workload) -> Sequence[Event]:
        """List the Events that say why a workload's new pods could not be created."""
        selector = f"involvedObject.uid={workload.uid},reason=FailedCreate"
        return self._list_unique(resources.EVENTS, workload.namespace, Event, fields=selector)

    def start_failures(self, namespace: str, pod: str) -> Sequence[Event]:
        """List the Events that say why a kubelet could not start a pod, which may be gone."""
        selector = f"involvedObject.name={pod},reason=Failed"
        return self._list_unique(resources.EVENTS, namespace, Event, fields=selector)

    def manifest(self, key: WorkloadKey) -> dict[str, Any] | None:
        """Read all fields of a workload of one of ``kinds``; None if it doesn't exist."""
        return self._get(resources.WORKLOADS[key.kind], key.namespace, key.name, Json)

    def merge(self, key: WorkloadKey, patch: Mapping[str, Any], timeout: float | None) -> Object:
        """Apply a merge patch to a workload of one of ``kinds``, and return the result.

        Raises Conflict if the UID or resourceVersion in the patch's ``metadata`` doesn't match.
        """
        resource = resources.WORKLOADS[key.kind]
        return self._api.patch(resource, key.namespace, key.name, patch, Object, timeout=timeout)

    def replica_sets(self, namespace: str, labels: str, owner_uid: str) -> frozenset[str]:
        """The UIDs of the ReplicaSets that this Deployment controls."""
        replica_sets = self._list_unique(resources.REPLICA_SETS, namespace, Object, labels)
        return frozenset(
            part.uid for part in replica_sets if part.owner and part.owner.uid == owner_uid
        )

    def parts(self, kind: str, namespace: str) -> Sequence[Workload]:
        """All ReplicaSets or Jobs of a namespace, whoever controls them."""
        return self._list_unique(resources.WORKLOADS[kind], namespace, WORKLOADS[kind])

    def owned_replica_sets(self, namespace: str) -> Iterator[tuple[WorkloadKey, Workload]]:
        """List the ReplicaSets that other kinds than Deployments control, with their setup.

        Each comes after the key of its controller.
        """
        into = FULL_WORKLOAD_TYPES["ReplicaSet"]
        for part in chain.from_iterable(self._api.pages(resources.REPLICA_SETS, namespace, into)):
            if (owner := part.owner) and (key := owner.key(namespace)).kind != "Deployment":
                yield key, as_rollout_part(part)

    def part_owner(self, key: WorkloadKey) -> Owner | None:
        """Read the controller of a ReplicaSet or Job; None if it has none, or is gone."""
        part = self._get(resources.WORKLOADS[key.kind], key.namespace, key.name, Object)
        return part.owner if part else None

    def part_owners(
        self, kind: str, namespace: str | None
    ) -> Iterator[Sequence[tuple[WorkloadKey, WorkloadKey]]]:
        """List the ReplicaSets or Jobs that have a controller, as (part, controller) pairs."""
        for page in self._api.pages(resources.WORKLOADS[kind], namespace, Object):
            yield [
                (WorkloadKey(part.namespace, kind, part.name), owner.key(part.namespace))
                for part in page
                if (owner := part.owner)
            ]

    def custom(self, namespace: str, owner: Owner) -> Workload:
        """Read the metadata of an owner of a custom kind, and how many pods it wants.

        An unreadable owner may have opted out, so the result's ``against`` then has a reason.
        The same goes for its ``template_source``.
        """
        key = owner.key(namespace)
        resource = _resource_of(owner)
        known_metadata = ObjectMeta(owner.name, LONG_AGO, namespace, owner.uid)
        try:
            obj = self._api.get(resource, namespace, owner.name, CustomObject)
        except NotFound:
            gone = msgspec.structs.replace(known_metadata, deletion_timestamp=LONG_AGO)
            return Workload(gone, known_as=key)
        except Answered as error:
            reason = _unread_reason("the owner", resource, error)
            return Workload(known_metadata, known_as=key, against=(reason,))
        custom = Workload(obj.metadata, WorkloadSpec(replicas=obj.desired), known_as=key)
        reference = obj.template_source
        source = self._template_source(namespace, reference) if reference else None
        return with_template_source(custom, source) if source else custom

    def _template_source(self, namespace: str, reference: Owner) -> Workload | None:
        key = reference.key(namespace)
        resource = _resource_of(reference)
        try:
            source = self._get(resource, namespace, key.name, Workload)
        except Answered as error:
            reason = _unread_reason(f"{key.kind} {key.name} (workloadRef)", resource, error)
            return msgspec.structs.replace(known_by_name(key), against=(reason,))
        return msgspec.structs.replace(source, known_as=key) if source else None

    def customs(
        self, kind: str, namespaces: Sequence[str | None], labels: str
    ) -> Iterator[Workload | Reason]:
        """List the metadata of a custom kind's objects, with a Reason for each refused list."""
        try:
            served = self._discovery.find(kind)
        except Answered as error:
            yield Reason(Code.UNREADABLE, f"can't look up the kind {kind}: {error.message}")
            return
        for resource, namespace in product(served, namespaces):
            try:
                for page in self._api.pages(resource, namespace, Object, labels=labels):
                    for obj in page:
                        yield Workload(
                            obj.metadata, known_as=WorkloadKey(obj.namespace, kind, obj.name)
                        )
            except Answered as error:
                yield _unlisted_reason(resource, namespace, error)

    def list_refusal(self, owner: Owner, namespace: str | None) -> Reason | None:
        """Say why this owner's kind can't be listed, as :meth:`customs` would; None if it can."""
        resource = _resource_of(owner)
        try:
            next(self._api.pages(resource, namespace, Object, limit=1), None)
        except Answered as error:
            return _unlisted_reason(resource, namespace, error)
        return None

    def pods(self, namespace: str | None, labels: str) -> PodPages:
        return self._api.pages(resources.PODS, namespace, Pod, labels=labels)

    def pod_metadata(
        self, namespace: str | None, labels: str, *, only_unfinished: bool = False
    ) -> PodPages:
        """List pods with only their metadata. Their spec and status are empty."""
        fields = "status.phase!=Succeeded,status.phase!=Failed" if only_unfinished else ""
        for page in self._api.pages(
            resources.PODS, namespace, Object, labels=labels, fields=fields
        ):
            yield [Pod(pod.metadata) for pod in page]

    def pod(self, namespace: str, name: str, *, into: type[Pod] = Pod) -> Pod | None:
        return self._get(resources.PODS, namespace, name, into)

    def pods_on(self, node: str) -> Iterator[Sequence[PlacedPod]]:
        return self._api.pages(resources.PODS, None, PlacedPod, fields=f"spec.nodeName={node}")

    def waiting_pods(self, most: int = MAX_WAITING_PODS) -> Sequence[PlacedPod]:
        """List pods that have no node yet. Only the first ``most`` are read."""
        fields = "spec.nodeName=,status.phase=Pending"
        pages = self._api.pages(resources.PODS, None, PlacedPod, fields=fields, limit=most)
        return list(islice(chain.from_iterable(pages), most))

    def pods_at(self, address: str) -> PodPages:
        """List the pods whose first address this is. The server can't select by a second one."""
        return self._api.pages(resources.PODS, None, Pod, fields=f"status.podIP={address}")

    def namespaces(self, labels: str) -> Iterator[Sequence[Object]]:
        return self._api.pages(resources.NAMESPACES, None, Object, labels=labels)

    def namespace(self, name: str) -> Object | None:
        return self._get(resources.NAMESPACES, None, name, Object)

    def budgets(self, namespace: str) -> Sequence[Budget]:
        return self._list_unique(resources.BUDGETS, namespace, Budget)

    def leases(self, namespace: str, name: str | None = None) -> Sequence[Lease]:
        """List a namespace's Leases, or the one with this name. Both need only ``list``."""
        fields = f"metadata.name={name}" if name else ""
        return self._list_unique(resources.LEASES, namespace, Lease, fields=fields)

    def service(self, namespace: str, name: str) -> SelectingService | None:
        """Read one Service. It is listed, because that is the permission that chaosd has."""
        fields = f"metadata.name={name}"
        services = self._list_unique(resources.SERVICES, namespace, SelectingService, fields=fields)
        return next(iter(services), None)

    def services(self, namespace: str | None) -> Iterator[SelectingService]:
        """List a namespace's Services, or all. A list that is restarted yields some twice."""
        for page in self._api.pages(resources.SERVICES, namespace, SelectingService):
            yield from page

    def pods_beside(self, pod: Pod) -> Sequence[Pod]:
        """List the other pods of ``pod``'s namespace that run on its node."""
        fields = f"spec.nodeName={pod.node}"
        pods = self._list_unique(resources.PODS, pod.namespace, Pod, fields=fields)
        return [other for other in pods if other.uid != pod.uid]

    def nodes(self, labels: str) -> Iterator[Sequence[Node]]:
        return self._api.pages(resources.NODES, None, Node, labels=labels, limit=SMALL_PAGE_SIZE)

    def drained_nodes(self) -> Mapping[str, str]:
        """The intent ID in each node's drain taint, by the node's name.

        The server can't select by taints, so this reads all nodes, and decodes nothing else.
        """
        pages = self._api.pages(resources.NODES, None, _Tainted, limit=SMALL_PAGE_SIZE)
        tainted = (node for page in pages for node in page if node.spec.taints)
        nodes = (Node(ObjectMeta(node.metadata.name, LONG_AGO), node.spec) for node in tainted)
        return {node.name: node.drained_by for node in nodes if node.drained_by}

    def few_nodes(self, labels: str, most: int) -> Sequence[Node] | None:
        """List nodes; None if more than ``most`` match. The rest of them isn't read."""
        pages = self._api.pages(resources.NODES, None, Node, labels=labels, limit=most + 1)
        nodes = list(islice(chain.from_iterable(pages), most + 1))
        return nodes if len(nodes) <= most else None

    def node(self, name: str) -> Node | None:
        return self._get(resources.NODES, None, name, Node)

    def node_names(self, labels: str) -> frozenset[str]:
        return frozenset(
            node.name for node in self._list_unique(resources.NODES, None, Object, labels)
        )

    def runtime_handler(self, name: str) -> str | None:
        """The handler of a RuntimeClass; None if the class is gone, or may not be read."""
        try:
            return self._api.get(resources.RUNTIME_CLASSES, None, name, RuntimeClass).handler
        except Answered as error:
            if error.status in (HTTPStatus.NOT_FOUND, HTTPStatus.FORBIDDEN):
                return None
            raise

    def _volumes(self) -> Iterator[PersistentVolume]:
        pages = self._api.pages(resources.PERSISTENT_VOLUMES, None, PersistentVolume)
        return chain.from_iterable(pages)

    def volumes_of(self, pods: Iterable[Pod], most: int | None = None) -> list[PersistentVolume]:
        """The volumes that these pods claim. Without claims, nothing is read.

        Only the first ``most`` volumes of the cluster are checked.
        """
        claims = {f"{pod.namespace}/{claim}" for pod in pods for claim in pod.claims}
        volumes = islice(self._volumes(), most) if claims else ()
        return [volume for volume in volumes if volume.claim in claims]

    def local_claims(self, volumes: Sequence[PersistentVolume]) -> frozenset[str]:
        """The claims (``namespace/name``) of those volumes that only one node can use.

        That includes a zonal volume whose zone has no other node.
        """
        affinities = dict.fromkeys(volume.affinity for volume in volumes if not volume.local)
        pinned = {each for each in affinities if each and not self._has_several_nodes(each)}
        return frozenset(
            volume.claim for volume in volumes if volume.local or volume.affinity in pinned
        )

    def _has_several_nodes(self, affinity: NodeTerms) -> bool:
        labels = selector_text(None, affinity)
        pages = self._api.pages(resources.NODES, None, Object, labels=labels, limit=SMALL_PAGE_SIZE)
        return has_several_nodes(affinity, pages)

    def attached(self, node: str, staying: Collection[str]) -> Sequence[str]:
        """List the volumes attached to a node, except those of the claims in ``staying``."""
        attachments = self._list_unique(resources.VOLUME_ATTACHMENTS, None, VolumeAttachment)
        volumes = {
            attachment.volume for attachment in attachments if attachment.spec.node_name == node
        }
        if volumes and staying:
            volumes -= {volume.name for volume in self._volumes() if volume.claim in staying}
        return sorted(volumes)

    def api_servers(self) -> frozenset[str]:
        """The addresses of the ready API servers, from the Service ``kubernetes``."""
        slices = self.slices("default", "kubernetes")
        return frozenset(ip for part in slices for ip in part.ready_addresses)

    def slices(self, namespace: str, service: str) -> Iterator[EndpointSlice]:
        """List the EndpointSlices of a Service, as far as the caller goes on."""
        labels = f"kubernetes.io/service-name={service}"
        for page in self._api.pages(
            resources.ENDPOINT_SLICES, namespace, EndpointSlice, labels=labels, limit=_FEW_SLICES
        ):
            yield from page

    def evict(self, victim: Victim, grace: int | None, timeout: float) -> None:
        """Evict the pod, if its UID and resourceVersion still match ``victim``.

        ``grace`` (None for the pod's own) and ``timeout`` are in seconds.
        """
        body = {
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"namespace": victim.namespace, "name": victim.name},
            "deleteOptions": _delete_options(victim, grace),
        }
        self._api.create(
            resources.PODS,
            victim.namespace,
            body,
            msgspec.Raw,
            of=victim.name,
            subresource="eviction",
            timeout=timeout,
        )

    def delete_pod(self, victim: Victim, grace: int | None, timeout: float) -> None:
        """Delete the pod, ignoring disruption budgets. Otherwise it is like :meth:`evict`."""
        options = _delete_options(victim, grace)
        self._api.delete(resources.PODS, victim.namespace, victim.name, options, timeout=timeout)

    def fence_pod(self, victim: Victim, mark: str) -> Pod:
        """Change the pod's resourceVersion, so that a late request with the old one fails.

        Returns the changed pod. Raises NotFound if it is gone, and Conflict or Invalid if another
        pod may have taken its name.
        """
        condition = {"type": FENCED, "status": "True", "message": mark}
        body = {"metadata": {"uid": victim.uid}, "status": {"conditions": [condition]}}
        return self._api.patch(
            resources.PODS,
            victim.namespace,
            victim.name,
            body,
            Pod,
            subresource="status",
            kind=STRATEGIC,
        )

    def make_pod(self, namespace: str, manifest: Mapping[str, Any], timeout: float) -> None:
        """Create a helper pod. Raises Conflict if the name is taken."""
        self._api.create(resources.PODS, namespace, manifest, msgspec.Raw, timeout=timeout)

    def try_pod(self, namespace: str, manifest: Mapping[str, Any]) -> None:
        """Dry-run :meth:`make_pod`: raise what it would raise, and create nothing."""
        dry_run = (("dryRun", "All"),)
        self._api.ask(resources.PODS, manifest, msgspec.Raw, namespace=namespace, query=dry_run)

    def remove_pod(self, namespace: str, name: str, uid: str, *, force: bool = False) -> None:
        """Delete the helper pod with this UID. Does not wait.

        With ``force`` it has no grace period, and is gone before its kubelet confirms that.
        """
        options = {
            "apiVersion": "v1",
            "kind": "DeleteOptions",
            "preconditions": {"uid": uid},
            **({"gracePeriodSeconds": 0} if force else {}),
        }
        with suppress(NotFound, Conflict):  # a conflict: another pod has its name now
            self._api.delete(resources.PODS, namespace, name, options)

    def taint(
        self,
        victim: Victim,
        value: str,
        timeout: float,
        effect: str = "NoSchedule",
        mark: DrainMark | None = None,
    ) -> None:
        """Add the taint ``<key>=<value>:<effect>`` to the node. The key is the victim's
        ``identity``, or else ``chaosd.io/drain``. The same request writes the ``mark``.

        Raises Conflict if its UID or resourceVersion no longer matches ``victim``.
        """
        with self._api.limit_delay():
            node = self._api.get(
                resources.NODES, None, victim.name, Node, timeout=timeout / 2, once=True
            )
        if node.uid != victim.uid or node.resource_version != victim.resource_version:
            raise Conflict(409, "Conflict", f"node {victim.name} has changed since it was chosen")
        taint = {"key": victim.identity or DRAIN_TAINT, "value": value, "effect": effect}
        add = (
            {"op": "add", "path": f"{_TAINTS}/-", "value": taint}
            if node.taints
            else {"op": "add", "path": _TAINTS, "value": [taint]}
        )
        changes: list[Json] = [add]
        if mark and not node.annotations:
            changes.append({"op": "add", "path": _ANNOTATIONS, "value": {}})
        if mark:
            changes.append(
                {"op": "add", "path": _annotation_path(DRAIN_MARK), "value": mark.text()}
            )
        self._patch_node(node, changes, timeout / 2)

    def fence_node(self, victim: Victim, mark: str) -> Node:
        """Write ``mark`` to an annotation of the node, so that a late taint fails.

        Returns the changed node. Raises the same errors as :meth:`fence_pod`.
        """
        body = {"metadata": {"uid": victim.uid, "annotations": {FENCED: mark}}}
        return self._api.patch(resources.NODES, None, victim.name, body, Node)

    def untaint(self, node: Node, value: str) -> None:
        """Remove our taint with ``value``, its mark, and the fence annotation.

        Raises Conflict if the node has changed since it was read.
        """
        changes = [
            {"op": "remove", "path": f"{_TAINTS}/{index}"}
            for index, taint in enumerate(node.taints)
            if taint.key in DRAIN_TAINTS and taint.value == value
        ]
        changes.reverse()  # removing an element shifts the indexes after it
        is_tainted_by_another = node.drained_by not in ("", value)
        keys = (FENCED,) if is_tainted_by_another else (FENCED, DRAIN_MARK)
        present = (key for key in keys if key in node.annotations)
        changes += [{"op": "remove", "path": _annotation_path(key)} for key in present]
        if changes:
            self._patch_node(node, changes, None)

    def _patch_node(
        self, node: Node, changes: Sequence[Mapping[str, Any]], timeout: float | None
    ) -> None:
        """Apply a JSON patch to a node. A merge patch would replace other people's taints.

        If the operations don't fit the current node, the API server answers 422. That is raised as
        Conflict too.
        """
        preconditions = [
            {"op": "replace", "path": "/metadata/uid", "value": node.uid},
            {"op": "replace", "path": "/metadata/resourceVersion", "value": node.resource_version},
        ]
        body = [*preconditions, *changes]
        try:
            self._api.patch(
                resources.NODES,
                None,
                node.name,
                body,
                msgspec.Raw,
                kind=OPERATIONS,
                timeout=timeout,
            )
        except Invalid as error:
            if error.status != 422:
                raise
            raise Conflict(error.status, error.reason, error.message, error.causes) from error


def _delete_options(victim: Victim, grace: int | None) -> dict[str, Any]:
    options: dict[str, Any] = {
        "apiVersion": "v1",
        "kind": "DeleteOptions",
        "preconditions": {"uid": victim.uid, "resourceVersion": victim.resource_version},
    }
    if grace is not None:
        options["gracePeriodSeconds"] = grace
    return options


def _resource_of(owner: Owner) -> resources.Resource:
    group, _, version = owner.api_version.rpartition("/")
    return resources.resource_of(owner.kind, group, version)


def _advise_rule(resource: resources.Resource, verbs: str) -> str:
    group = resource.group or '""'
    rule = f"{{apiGroups: [{group}], resources: [{resource.plural}], verbs: [{verbs}]}}"
    if resource.is_custom:
        value = f"add {resource.full_name} to the chart's rbac.customResources"
        return f"to allow it, {value}, or grant chaosd {rule}"
    return f"to allow it, grant chaosd {rule}"


def _unread_reason(subject: str, resource: resources.Resource, error: Answered) -> Reason:
    """Why an object's opt-out is unknown. Raises ``error`` again if it may be temporary."""
    problem = f"can't read {subject} to check for an opt-out"
    if error.status == HTTPStatus.NOT_FOUND:
        return Reason(Code.UNREADABLE, f"{problem}: the API server has no {resource.full_name}")
    if error.status == HTTPStatus.FORBIDDEN:
        advice = _advise_rule(resource, "get")
        return Reason(Code.FORBIDDEN, f"{problem}: {error.message}; {advice}")
    raise error


def _unlisted_reason(
    resource: resources.Resource, namespace: str | None, error: Answered
) -> Reason:
    where = f"namespace {namespace}" if namespace else "all namespaces"
    problem = f"can't list {resource.full_name} in {where}, so a label on one opts nothing in"
    if error.status == HTTPStatus.FORBIDDEN:
        return Reason(Code.FORBIDDEN, f"{problem}; {_advise_rule(resource, 'get, list')}")
    return Reason(Code.UNREADABLE, f"{problem}: {error.message}")
