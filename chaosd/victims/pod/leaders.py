"""Decide which pod of a workload leads, by Leases or by labels.

A Lease's ``holderIdentity`` is the pod's name or its full DNS name, in any letter case. It may be
followed by ``_`` and any text, by ``-`` and a UUID, or by cert-manager's suffix. Without a single
leader no pod has a known role, so followers are spared too.
"""

import re
from collections.abc import Sequence
from datetime import datetime

from msgspec import Struct

from chaosd.k8s.leases import Lease, is_system_lease
from chaosd.k8s.pods import Pod
from chaosd.k8s.selector import Selector
from chaosd.reasons import Code, Reason
from chaosd.text import clipped, listed

_IDENTITY_SUFFIX = re.compile(
    r"-(?:external-cert-manager-controller|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})\Z"
)
"""Any other text after a hyphen could be part of another pod's name."""
_POD_DOMAIN = re.compile(r"(?P<name>[^.]+)\.[^.]+\.(?P<namespace>[^.]+)\.svc(?:\.|\Z)")
_NO_LEASE = (
    "none of its pods holds a Lease in its namespace; set leader.labels, or leader.lease:"
    " kube-system/NAME if its Lease is there"
)


class Leading(Struct, frozen=True):
    """The pod that leads, and the Lease that says so, if one does."""

    pod: Pod
    lease: Lease | None = None

    @property
    def is_by_node(self) -> bool:
        """Whether the Lease names only the pod's node."""
        return self.lease is not None and Holders([self.pod]).by_name(self.lease) is None


class Holders:
    """Finds the pod that holds a Lease, among the pods of one workload.

    An identity is a host name, often followed by ``_`` and a UUID. A pod's host name is its own
    name, or with ``hostNetwork`` its node's, with or without the domain. A machine's name may have
    capitals, which its node's name lacks.
    """

    def __init__(self, pods: Sequence[Pod]) -> None:
        running = [pod for pod in pods if not (pod.finished or pod.deleting)]
        self._by_name = {pod.name: pod for pod in running}
        self._by_node: dict[str, list[Pod]] = {}
        for pod in running:
            if pod.spec.host_network and pod.node:
                for host in {pod.node, pod.node.partition(".")[0]}:
                    self._by_node.setdefault(host, []).append(pod)

    def of(self, lease: Lease) -> Pod | None:
        """The holder; None if it is none of these pods, or could be several of them."""
        return self.by_name(lease) or self._by_host(lease)

    def by_name(self, lease: Lease) -> Pod | None:
        """The pod whose own name is in the identity."""
        host = _host_of(lease)
        if match := _POD_DOMAIN.match(host):
            pod = self._by_name.get(match["name"])
            return pod if pod and pod.namespace == match["namespace"] else None
        return self._by_name.get(host) or self._by_name.get(_IDENTITY_SUFFIX.sub("", host))

    def _by_host(self, lease: Lease) -> Pod | None:
        host = _host_of(lease)
        pods = self._by_node.get(host) or self._by_node.get(_IDENTITY_SUFFIX.sub("", host))
        if not pods and not _POD_DOMAIN.match(host):
            # A node of that name in another domain is another machine.
            short = host.partition(".")[0]
            pods = self._by_node.get(short)
            if pods and pods[0].node != short:
                return None
        return pods[0] if pods and len(pods) == 1 else None


def _host_of(lease: Lease) -> str:
    return (lease.holder or "").partition("_")[0].lower()


def describe_stranger(name: str, lease: Lease) -> str:
    """Name a holder that is no pod of the workload, unless its owner may not read the Lease."""
    return "another holder" if is_system_lease(name) else clipped(lease.holder or "", 100)


def find_by_named_lease(
    name: str, lease: Lease | None, pods: Sequence[Pod], now: datetime
) -> Leading | Reason:
    """Find the pod that holds the Lease ``name``, or say why none does."""
    if lease is None:
        where = "" if is_system_lease(name) else " in its namespace"
        return unknown_leader(f"there is no Lease {name}{where}")
    if lease.holder is None:
        return unknown_leader(f"Lease {name} has no holder")
    pod = Holders(pods).of(lease)
    if pod is None:
        holder = describe_stranger(name, lease)
        return unknown_leader(f"Lease {name} is held by {holder}, not one of its running pods")
    return _check_term(pod, lease, now)


def find_by_any_lease(
    leases: Sequence[Lease], pods: Sequence[Pod], now: datetime
) -> Leading | Reason:
    """Find the one pod that holds Leases, or say why there is no such pod.

    Of several Leases of that pod, the longest is followed: its failover may take the longest.
    """
    holders = Holders(pods)
    terms = [
        _check_term(pod, lease, now)
        for lease in sorted(leases, key=lambda lease: (-_seconds(lease), lease.name))
        if (pod := holders.of(lease))
    ]
    current = [term for term in terms if isinstance(term, Leading)]
    if not current:
        return terms[0] if terms else unknown_leader(_NO_LEASE)
    # A node's name may stand for another workload's pod, so it counts only if nothing else does.
    current = [term for term in current if not term.is_by_node] or current
    if len({term.pod.uid for term in current}) > 1:
        names = listed(sorted(term.lease.name for term in current if term.lease))
        return unknown_leader(f"different pods hold the Leases {names}; name one in leader.lease")
    return current[0]


def _seconds(lease: Lease) -> int:
    return lease.spec.lease_duration_seconds or 0


def _check_term(pod: Pod, lease: Lease, now: datetime) -> Leading | Reason:
    if lease.renewed is None or not lease.is_current(now):
        return unknown_leader(f"Lease {lease.name} has expired")
    if lease.renewed < pod.started:  # an earlier pod or process of the same name holds it
        return unknown_leader(f"{pod.name} has not renewed Lease {lease.name} since it started")
    return Leading(pod, lease)


def find_by_labels(selector: Selector, pods: Sequence[Pod]) -> Leading | Reason:
    """Find the one pod that has the leader's labels, or say why there is no such pod."""
    leaders = [pod for pod in pods if not pod.finished and selector.matches(pod.labels)]
    if len(leaders) == 1:
        return Leading(leaders[0])
    if not leaders:
        return unknown_leader(f"none of its pods has the labels {selector.text}")
    names = listed(sorted(pod.name for pod in leaders))
    return unknown_leader(f"several of its pods have the labels {selector.text} ({names})")


def unknown_leader(detail: str) -> Reason:
    """The reason that no pod has a known role."""
    return Reason(Code.LEADER_UNKNOWN, detail)
