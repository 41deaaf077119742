"""Reads what the forecast of a zone's failure needs. It only lists objects."""

from collections.abc import Iterator, Sequence
from itertools import zip_longest

from msgspec import structs

from chaosd.api_client import resources
from chaosd.api_client.api import Api
from chaosd.config.model import NO_NODE, EtcdCluster, pod_of_url
from chaosd.findings import ZoneForecast
from chaosd.risks.cluster import ZONE
from chaosd.risks.scan import Reader
from chaosd.risks.traits import is_ignored
from chaosd.risks.zones import objects
from chaosd.risks.zones.etcd import Etcd, Member, control_plane_etcds
from chaosd.risks.zones.forecast import ZONE_RULES, forecast
from chaosd.risks.zones.layout import Doubt, Layout
from chaosd.text import listed
from chaosd.victims.eligibility import etcd_signs
from chaosd.victims.etcd.placement import host_of, is_declared_member

EACH = "each"
_CONTROLLERS = (resources.DEPLOYMENTS, resources.STATEFUL_SETS, resources.DAEMON_SETS)
_NONE_DECLARED = "No declared etcd cluster is known, so the quorum of no other etcd was checked."


class NoForecast(Exception):
    """There is no answer. The message says why."""


def scan_zones(
    api: Api,
    zone: str,
    *,
    namespace: str | None = None,
    owner_label: str | None = None,
    declared: Sequence[EtcdCluster] = (),
    most: int | None = None,
) -> ZoneForecast:
    """Forecast the failure of a zone, or of ``each``. Raises NoForecast and CallFailed.

    The pods of all namespaces compete for nodes, so they are read even for one ``namespace``, if
    that is allowed.
    """
    reader = Reader(api, None, owner_label)
    own = Reader(api, [namespace], owner_label) if namespace else reader
    own.read_namespaces()
    if own is not reader:
        reader.read_namespaces()
        reader.cluster.namespaces |= own.cluster.namespaces
    layout = Layout(reader.cluster)
    for node in reader.unique_items(resources.NODES, objects.Node):
        layout.nodes.add(node)
    _require(reader, "nodes")
    zones = _choose_zones(zone, sorted(layout.nodes.zones))
    for volume in reader.unique_items(resources.PERSISTENT_VOLUMES, objects.PersistentVolume):
        layout.add_volume(volume)
    etcd_pods = _read_pods(reader, layout, declared)
    if own is not reader and "pods" in reader.cluster.unread_resources and not layout.workloads:
        _read_pods(own, layout, ())
        _require(own, "pods")
    else:
        _require(reader, "pods")
    for resource in _CONTROLLERS:
        for workload in own.unique_items(resource, objects.Workload):
            accepted = frozenset(rule for rule in ZONE_RULES if is_ignored(workload, rule))
            layout.add_controller(resource.kind, workload, accepted)
    etcds = [] if namespace else _locate_etcds(layout, declared, etcd_pods)
    answer = forecast(layout, etcds, zones, namespace=namespace, most=most)
    unread = own.cluster.unread_resources | reader.cluster.unread_resources
    if not layout.doubts.get(Doubt.VOLUME):  # no answer depends on them
        unread.pop(resources.PERSISTENT_VOLUMES.plural, None)
    gaps = [f"Not read: {reason}" for reason in unread.values()]
    if "pods" in unread:
        gaps.append("The pods of other namespaces were not counted, so nodes may have less room.")
    limits = answer.limits if declared or namespace else (*answer.limits, _NONE_DECLARED)
    return structs.replace(answer, unjudged=(*gaps, *answer.unjudged), limits=limits)


def _require(reader: Reader, plural: str) -> None:
    if reason := reader.cluster.unread_resources.get(plural):
        raise NoForecast(f"can't read {reason}. The forecast needs permission to list {plural}.")


def _choose_zones(wanted: str, zones: list[str]) -> list[str]:
    if not zones:
        raise NoForecast(f"no node has the label {ZONE}, so the zones are not known.")
    if wanted != EACH and wanted not in zones:
        raise NoForecast(
            f"no node is in the zone {wanted!r}. Write {EACH} or one of {listed(zones)}."
        )
    return zones if wanted == EACH else [wanted]


def _read_pods(
    reader: Reader, layout: Layout, declared: Sequence[EtcdCluster]
) -> list[objects.Pod]:
    """Add the pods to the layout. Returns those that may be members of etcd."""
    members = []
    by_pods = [etcd for etcd in declared if etcd.pods is not None]
    named = {pod_of_url(url) for etcd in declared for url in etcd.endpoints}
    for pod in reader.unique_items(resources.PODS, objects.Pod):
        layout.add_pod(pod)
        is_declared = str(pod) in named or any(is_declared_member(etcd, pod) for etcd in by_pods)
        if not pod.finished and (is_declared or (pod.mirror and etcd_signs(pod))):
            members.append(pod)
    return members


def _locate_etcds(
    layout: Layout, declared: Sequence[EtcdCluster], pods: Sequence[objects.Pod]
) -> list[Etcd]:
    etcds = [Etcd(etcd.key, list(_members(layout, etcd, pods))) for etcd in declared]
    static = [
        (pod.name.removesuffix(f"-{pod.node}"), _member(layout, pod)) for pod in pods if pod.mirror
    ]
    return [*control_plane_etcds(layout.nodes, static, etcds), *etcds]


def _members(layout: Layout, etcd: EtcdCluster, pods: Sequence[objects.Pod]) -> Iterator[Member]:
    own = [pod for pod in pods if is_declared_member(etcd, pod)]
    if etcd.pods is not None:
        yield from (_member(layout, pod) for pod in own)
    nodes = layout.nodes
    by_name = {str(pod): _member(layout, pod) for pod in own}
    by_node = {member.node: member for member in by_name.values()}
    for url, name in zip_longest(etcd.endpoints, () if etcd.nodes == NO_NODE else etcd.nodes):
        if (pod_name := pod_of_url(url)) is not None:
            yield by_name.get(pod_name, Member(None, is_up=False))
        elif etcd.nodes == NO_NODE:
            yield Member(None)
        else:
            host = name or host_of(url)
            node = nodes.numbers.get(host, nodes.by_address.get(host))
            yield by_node.get(node, Member(node))


def _member(layout: Layout, pod: objects.Pod) -> Member:
    return Member(layout.nodes.numbers.get(pod.node), pod.ready and not pod.deleting)
