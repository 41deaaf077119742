"""Scans a cluster for findings. Nothing has to be installed in it."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from functools import partial
from heapq import heappop_max, heappush_max
from http import HTTPStatus
from itertools import chain
from operator import itemgetter
from typing import Any

from msgspec import Raw, ValidationError, structs

from chaosd.api_client import resources
from chaosd.api_client.api import SMALL_PAGE_SIZE, Api, decode
from chaosd.api_client.cluster import ClusterClient
from chaosd.api_client.manifest_text import format_manifest
from chaosd.api_client.resources import Resource
from chaosd.calls import Answered, Forbidden, NotFound
from chaosd.findings import Coverage, Finding
from chaosd.k8s.meta import Object, WorkloadKey
from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import Phase, Pod, is_helper
from chaosd.risks import objects
from chaosd.risks.census import Census
from chaosd.risks.certificates import judge_certificates, judge_server
from chaosd.risks.cluster import Cluster, NodeSummary, manager_of, workload_of
from chaosd.risks.compactor import Compactor
from chaosd.risks.inventory import Inventory
from chaosd.risks.objects import WebhookConfiguration, Workload
from chaosd.risks.rules import RULES, judge_webhooks, judge_workloads, skipped_rules, worst_first
from chaosd.risks.shelf import Shelf, without_repeats
from chaosd.text import clipped

MAX_FINDINGS_PER_RULE = 20
"""How many findings of each rule the nightly scan keeps."""
type _KindInUse = tuple[str, str]
"""The kind of an owner, and a namespace in which it owns something."""

_WORKLOADS: Mapping[Resource, type[Workload]] = {
    resources.DEPLOYMENTS: objects.Deployment,
    resources.STATEFUL_SETS: objects.StatefulSet,
    resources.DAEMON_SETS: objects.DaemonSet,
    resources.CRON_JOBS: objects.CronJob,
    resources.JOBS: objects.Job,
    resources.ROLLOUTS: objects.Rollout,
    resources.DEPLOYMENT_CONFIGS: objects.DeploymentConfig,
}
_RARE_WORKLOADS: Mapping[Resource, type[Workload]] = {
    resources.REPLICA_SETS: objects.ReplicaSet,
    resources.REPLICATION_CONTROLLERS: objects.ReplicationController,
}
"""Nearly all of these are revisions of other workloads. They are listed only if one is not."""
_KINDS = {resource.kind: resource for resource in (*_WORKLOADS, *_RARE_WORKLOADS)}
_ADD_ONS = (resources.ROLLOUTS, resources.DEPLOYMENT_CONFIGS, resources.SCALED_OBJECTS)
"""Resources that most clusters don't have."""
_ESSENTIALS = (
    resources.PODS,
    resources.DEPLOYMENTS,
    resources.STATEFUL_SETS,
    resources.DAEMON_SETS,
    resources.SERVICES,
    resources.BUDGETS,
)
_WEBHOOKS: Mapping[Resource, type[WebhookConfiguration]] = {
    resources.VALIDATING_WEBHOOKS: objects.ValidatingWebhooks,
    resources.MUTATING_WEBHOOKS: objects.MutatingWebhooks,
}


def scan_cluster(reader: Reader, servers: Mapping[str, Sequence[str]]) -> Iterator[Finding]:
    """Yield every finding in a cluster, including expiring certificates of ``servers``."""
    reader.read_cluster_wide()
    inventory = reader.read_inventory()
    now = reader.now()
    for namespace in inventory.namespaces():
        yield from _judge_namespace(reader, inventory.census([namespace]), now)
    backend_namespaces = sorted({namespace for namespace, _ in reader.cluster.backends})
    yield from judge_webhooks(inventory.census(backend_namespaces))
    yield from judge_certificates(reader.cluster, now)
    for name, addresses in servers.items():
        for address in addresses:
            try:
                yield from judge_server(name, address, now)
            except OSError as error:
                reader.cluster.unread.append(f"certificate of {name}: {error}")


def _judge_namespace(reader: Reader, census: Census, now: datetime) -> Iterator[Finding]:
    reader.judged_workloads += len(census.cluster.workloads)
    reader.skipped_kinds.update(key.kind for key in census.other_owners)
    reader.unread_workloads.update(str(key) for key in census.other_owners if key.kind in _KINDS)
    return judge_workloads(census, now)


def judge(census: Census, now: datetime) -> Iterator[Finding]:
    """Every finding in a census of everything, such as that of manifests."""
    yield from judge_workloads(census, now)
    yield from judge_webhooks(census)
    yield from judge_certificates(census.cluster, now)


def coverage_of(census: Census) -> Coverage:
    """What :func:`judge` has judged."""
    skipped_kinds = Counter(key.kind for key in census.other_owners)
    return _coverage(census.cluster, len(census.cluster.workloads), skipped_kinds)


def _coverage(cluster: Cluster, workloads: int, skipped_kinds: Mapping[str, int]) -> Coverage:
    return Coverage(
        workloads=workloads,
        other_objects=len(cluster.webhooks) + len(cluster.apis),
        skipped_kinds=dict(sorted(skipped_kinds.items())),
        skipped_rules=skipped_rules(cluster),
        unjudged=tuple(dict.fromkeys(cluster.unjudged)),
    )


def count_findings(
    findings: Iterable[Finding], most: float = MAX_FINDINGS_PER_RULE
) -> tuple[Mapping[str, int], list[Finding], Mapping[str, list[str]]]:
    """Count the findings by rule, and keep ``most`` of each.

    The owners take turns, so that one whose namespace comes first doesn't use up all the room.
    Returns the counts, the kept findings (worst first), and by rule the objects of the rest.
    """
    counts = Counter(dict.fromkeys(RULES, 0))
    turns = Counter[tuple[str, str]]()
    kept = dict[str, list[tuple[int, int, Finding]]]()
    more = dict[str, list[str]]()
    names: dict[str, str] = {}  # the daemon keeps them all day, so the rules share one copy
    for number, finding in enumerate(findings):
        rule = finding.rule
        counts[rule] += 1
        turns[rule, finding.owner] += 1
        heappush_max(kept.setdefault(rule, []), (turns[rule, finding.owner], number, finding))
        if counts[rule] > most:
            about = heappop_max(kept[rule])[-1].about
            more.setdefault(rule, []).append(names.setdefault(about, about))
    in_order = sorted(chain.from_iterable(kept.values()), key=itemgetter(1))
    worst = worst_first(finding for _, _, finding in in_order)
    return dict(counts), worst, {rule: sorted(objects) for rule, objects in more.items()}


def format_remedy(
    change: Sequence[Mapping[str, Any]], create: Sequence[Mapping[str, Any]], run: str
) -> Iterator[str]:
    """Format a suggested fix as the lines to put in a manifest, or the command to run."""
    for patch in change:
        yield f"change {patch['kind']} {patch['metadata']['name']}:"
        head = ("apiVersion", "kind", "metadata")
        yield from _yaml_lines({key: value for key, value in patch.items() if key not in head})
    for manifest in create:
        yield "add:"
        yield from _yaml_lines(manifest)
    if run:
        yield f"run: {run}"


def _yaml_lines(value: Mapping[str, Any]) -> Iterator[str]:
    yield from (f"  {line}" for line in format_manifest(value).splitlines())


class Reader:
    """Reads a cluster, or some ``namespaces`` of it, with the caller's permissions.

    With a ``name``, its lists have only the objects of that name. Raises CallFailed if the API
    server doesn't answer or doesn't accept the credentials.
    """

    def __init__(
        self,
        api: Api,
        namespaces: Sequence[str] | None = None,
        owner_label: str | None = None,
        *,
        name: str | None = None,
    ) -> None:
        self._api = api
        self._fields = f"metadata.name={name}" if name else ""
        self._namespaces = namespaces
        self._texts: dict[str, str] = {}
        self._forbidden_add_ons: list[tuple[Resource, str | None, str]] = []
        self.cluster = Cluster(live=True, owner_label=owner_label)
        self.judged_workloads = 0
        self.skipped_kinds = Counter[str]()
        self.unread_workloads: set[str] = set()

    def now(self) -> datetime:
        """The time of the API server, once it has answered."""
        return self._api.clock.now()

    def client(self) -> ClusterClient:
        """For reading objects as a kill does."""
        return ClusterClient(self._api)

    def has_missed(self, about: str) -> bool:
        """Whether ``namespace/Kind/name`` may be a workload that was malformed or forbidden."""
        resource = _KINDS.get(about.partition("/")[2].partition("/")[0])
        is_forbidden = resource is not None and resource.plural in self.cluster.unread_resources
        return is_forbidden or about in self.unread_workloads

    def coverage(self) -> Coverage:
        """What :func:`scan_cluster` judged. Ask after its last finding."""
        coverage = _coverage(self.cluster, self.judged_workloads, self.skipped_kinds)
        unread = self.cluster.unread_resources
        unread_kinds = tuple(
            f"The {resource.plural} could not be read, so they were not checked."
            for resource in (*_WORKLOADS, *_RARE_WORKLOADS)
            if resource.plural in unread
        )
        return structs.replace(
            coverage,
            unjudged=unread_kinds + coverage.unjudged,
            unread_essentials=tuple(
                unread[resource.plural] for resource in _ESSENTIALS if resource.plural in unread
            ),
        )

    def pages[T](self, resource: Resource, into: type[T]) -> Iterator[list[T]]:
        """Yield all objects of a kind, page by page. What is forbidden is noted in ``unread``."""
        for namespace in self._namespaces if self._namespaces and resource.namespaced else (None,):
            try:
                yield from self._read_pages(resource, namespace, into)
            except Forbidden as error:
                if error.status == HTTPStatus.UNAUTHORIZED:
                    raise
                if resource in _ADD_ONS:
                    self._forbidden_add_ons.append((resource, namespace, error.message))
                else:
                    self._note_unread(resource, error.message, namespace)
            except Answered as error:  # a group that isn't installed gets a 404 without a Status
                if error.status != HTTPStatus.NOT_FOUND:
                    raise
                self._note_unserved(resource, namespace)

    def _read_pages[T](
        self, resource: Resource, namespace: str | None, into: type[T]
    ) -> Iterator[list[T]]:
        """A custom resource can have any shape, so each one is decoded by itself."""
        read = partial(self._api.pages, fields=self._fields, limit=SMALL_PAGE_SIZE)
        if resource not in _ADD_ONS:
            yield from read(resource, namespace, into)
            return
        for page in read(resource, namespace, Raw):
            items = []
            for text in map(bytes, page):
                try:
                    items.append(decode(text, into))
                except ValidationError as error:
                    self._note_unreadable(resource, text, error)
            yield items

    def _note_unreadable(self, resource: Resource, text: bytes, error: ValidationError) -> None:
        name = f"One of the {resource.plural}"
        with suppress(ValidationError):
            item = decode(text, Object)
            name = str(WorkloadKey(item.namespace, resource.kind, item.name))
            self.unread_workloads.add(name)
        why = clipped(str(error), 200)
        self.cluster.unjudged.append(f"{name} could not be read, so it was not checked: {why}.")

    def _note_unserved(self, resource: Resource, namespace: str | None) -> None:
        """An add-on that isn't installed has no objects. A built-in kind may have another version.

        Only the lack of an essential one skips rules. The others are named, and count as empty.
        """
        reason = "not served by this API server"
        text = f"{resource.plural}: {reason}"
        if resource in _ESSENTIALS:
            self._note_unread(resource, reason, namespace)
        elif resource not in _ADD_ONS and text not in self.cluster.unread:
            self.cluster.unread.append(text)

    def _note_unread(self, resource: Resource, reason: str, namespace: str | None) -> None:
        if (resource.plural, namespace) not in self.cluster.unread_scopes:
            self.cluster.note_unread(resource.plural, reason, namespace)

    def unique_items[Item: Object](self, resource: Resource, into: type[Item]) -> Iterator[Item]:
        """Yield each object once. A list that had to restart repeats some of them."""
        return without_repeats(chain.from_iterable(self.pages(resource, into)))

    def read_namespaces(self) -> bool:
        """Read all namespaces, or the requested ones. Returns False if one doesn't exist."""
        if self._namespaces is None:
            for page in self.pages(resources.NAMESPACES, Object):
                self.cluster.namespaces.update((namespace.name, namespace) for namespace in page)
        all_exist = True
        for name in self._namespaces or ():
            try:
                namespace = self._api.get(resources.NAMESPACES, None, name, Object)
                self.cluster.namespaces[name] = namespace
            except NotFound:
                all_exist = False
            except Forbidden:
                pass  # it may well exist
        return all_exist

    def read_cluster_wide(self) -> None:
        """Read what can stop the whole cluster: webhooks and aggregated APIs."""
        if self._namespaces is not None:
            return
        for resource, kind in _WEBHOOKS.items():
            self.cluster.webhooks += self.unique_items(resource, kind)
        apis = self.unique_items(resources.API_SERVICES, objects.ApiService)
        self.cluster.apis += (api for api in apis if api.spec.service or api.spec.ca_bundle)
        for configuration in self.cluster.webhooks:
            for webhook in configuration.webhooks or ():
                if (service := webhook.client_config.service) is not None:
                    self.cluster.backends[service.namespace, service.name] = set()

    def read_inventory(self) -> Inventory:
        """Read the nodes, and the workloads with their pods and what they depend on."""
        for nodes in self.pages(resources.NODES, Node):
            self.cluster.nodes.update(
                (self._intern(node.name), self._summarize_node(node)) for node in nodes
            )
        in_use: set[_KindInUse] = set()
        inventory = Inventory(
            cluster=self.cluster,
            services=self._shelve(resources.SERVICES, objects.Service, Compactor.service),
            budgets=self._shelve(resources.BUDGETS, objects.Budget, Compactor.metadata),
            autoscalers=[
                self._shelve(resources.AUTOSCALERS, objects.Autoscaler, Compactor.metadata),
                self._shelve(resources.SCALED_OBJECTS, objects.ScaledObject, lambda _, item: item),
            ],
            workloads=[self._shelve_workloads(*entry) for entry in _WORKLOADS.items()],
            pods=Shelf(Pod, self._read_pods(in_use)),
        )
        kinds = {kind for kind, _ in in_use}
        inventory.rare_workloads += (
            self._shelve_workloads(resource, kind)
            for resource, kind in _RARE_WORKLOADS.items()
            if resource.kind in kinds
        )
        for shelf in inventory.autoscalers:
            autoscalers = shelf.items(shelf.namespaces)
            in_use |= {(item.owner.kind, item.namespace) for item in autoscalers if item.owner}
        self._note_forbidden_add_ons(in_use)
        return inventory

    def _shelve[Item: Object](
        self, resource: Resource, kind: type[Item], compact: Callable[[Compactor, Item], Item]
    ) -> Shelf[Item]:
        return Shelf(kind, self._compacted(self.unique_items(resource, kind), compact))

    def _shelve_workloads(self, resource: Resource, kind: type[Workload]) -> Shelf[Workload]:
        active = (item for item in self.unique_items(resource, kind) if item.is_active)
        compacted: Iterator[Workload] = self._compacted(active, Compactor.workload)
        return Shelf(kind, compacted)

    def _compacted[Item: Object](
        self, items: Iterable[Item], compact: Callable[[Compactor, Item], Item]
    ) -> Iterator[Item]:
        # A new compactor for each, because one would keep a part of every object.
        return (compact(Compactor(self.cluster.owner_keys), item) for item in items)

    def _read_pods(self, in_use: set[_KindInUse]) -> Iterator[objects.ListedPod]:
        """Yield the pods, and add the kinds of the running ones' workloads to ``in_use``."""
        compactor = Compactor(self.cluster.owner_keys)
        for pod in self.unique_items(resources.PODS, objects.ListedPod):
            if is_helper(pod):
                continue
            if not pod.deleting and pod.status.phase not in (Phase.SUCCEEDED, Phase.FAILED):
                in_use.add((workload_of(pod).kind, pod.namespace))
            yield compactor.pod(pod)

    def _note_forbidden_add_ons(self, in_use: set[_KindInUse]) -> None:
        """A 403 is a gap only if such objects exist: it is also the answer without their CRD.

        They show by what they own, which is pods or a HorizontalPodAutoscaler.
        """
        in_use_anywhere = {(kind, None) for kind, _ in in_use}
        for resource, namespace, reason in self._forbidden_add_ons:
            if (resource.kind, namespace) in (in_use if namespace else in_use_anywhere):
                self._note_unread(resource, reason, namespace)

    def _summarize_node(self, node: Node) -> NodeSummary:
        labels = {self._intern(key): self._intern(value) for key, value in node.labels.items()}
        return NodeSummary(labels, node.taints, manager_of(node))

    def _intern(self, text: str) -> str:
        """Return one shared copy of a text, to save memory."""
        return self._texts.setdefault(text, text)
