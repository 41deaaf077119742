"""Where the members of a declared cluster run: on which node, and in which pod. Sends nothing."""

import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from ipaddress import ip_address
from itertools import zip_longest
from urllib.parse import urlsplit

from chaosd.config.model import NO_NODE, Configuration, EtcdCluster, pod_of_url
from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import Pod
from chaosd.victims.eligibility import etcd_signs
from chaosd.victims.etcd.health import Member


def is_declared_member(cluster: EtcdCluster, pod: Pod) -> bool:
    """Whether ``pod`` is declared as a member: by its labels, by its DNS name, or as the static
    pod that serves an endpoint."""
    if (declared := cluster.pods) is not None:
        return pod.namespace == declared.namespace and declared.labels.matches(pod.labels)
    if str(pod) in map(pod_of_url, cluster.endpoints):
        return True
    if cluster.nodes == NO_NODE or not pod.mirror or not etcd_signs(pod):
        return False
    return any(
        (node == pod.node if node else host_of(url) in (pod.node, *pod.ips))
        and _may_listen(pod, "client", port_of(url))
        for url, node in zip_longest(cluster.endpoints, cluster.nodes)
    )


def declared_pods(configuration: Configuration, pods: Iterable[Pod]) -> frozenset[str]:
    """Which of ``pods`` (``namespace/name``) are declared as members of etcd clusters."""
    clusters = configuration.etcd
    return frozenset(
        str(pod) for pod in pods if any(is_declared_member(cluster, pod) for cluster in clusters)
    )


def pods_serving(node: Node, peer_port: int | None, pods: Iterable[Pod]) -> list[Pod]:
    """Those of a node's ``pods`` that may be the member with this port in the node's network."""
    return [
        pod
        for pod in pods
        if (pod.mirror or set(pod.ips) & set(node.addresses))
        and not pod.finished
        and etcd_signs(pod)
        and _may_listen(pod, "peer", peer_port)
    ]


def _may_listen(pod: Pod, kind: str, port: int | None) -> bool:
    """False if its command line names other ports for that kind of traffic."""
    command = " ".join(word for container in pod.containers for word in container.command_line)
    urls = " ".join(re.findall(rf"--listen-{kind}(?:-http)?-urls[= ](\S+)", command))
    ports = re.findall(r":(\d+)\b(?![:\]])", urls)
    return not ports or port is None or str(port) in ports


def node_of(member: Member, nodes: Sequence[Node]) -> str | None:
    """The name of the node that a member of ``endpoints`` runs on, as far as anything shows it.

    Its peer URLs count first, because the endpoint may be a proxy. Names are weaker evidence than
    addresses: enough to protect a member there, but not to kill it.
    """
    by_host = {host: node.name for node in nodes for host in _hosts_of_node(node)}
    hosts = _hosts_of_member(member)
    short_names = [host.partition(".")[0] for host in hosts]
    own_name = [member.name] if address_of(member) else []
    return next(filter(None, map(by_host.get, (*hosts, *short_names, *own_name))), None)


def peer_port_on(cluster: EtcdCluster, member: Member, node: Node) -> int | None:
    """The port at which the member serves its peers on this node; None unless it surely does."""
    hosts = _hosts_of_node(node)
    urls = [url for url in member.peer_urls if cluster.nodes or host_of(url) in hosts]
    return next(filter(None, map(port_of, urls)), None)


def address_of(member: Member) -> str | None:
    """An IP address in the member's URLs that tells its machine from others."""
    for host in _hosts_of_member(member):
        with suppress(ValueError):
            address = ip_address(host)
            if not address.is_loopback and not address.is_unspecified:
                return host
    return None


def _hosts_of_member(member: Member) -> list[str]:
    return [host for url in (*member.peer_urls, member.endpoint) if (host := host_of(url))]


def _hosts_of_node(node: Node) -> set[str]:
    return {_canonical(host) for host in (node.name, *node.addresses)}


def host_of(url: str) -> str:
    """The host of a URL in its canonical form; "" if it has none."""
    try:
        return _canonical(urlsplit(url).hostname or "")
    except ValueError:
        return ""


def port_of(url: str) -> int | None:
    """The port that a URL names."""
    try:
        return urlsplit(url).port
    except ValueError:
        return None


def _canonical(host: str) -> str:
    try:
        return str(ip_address(host))
    except ValueError:
        return host.lower().rstrip(".")
