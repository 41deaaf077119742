"""Whether NetworkPolicies let one pod call another, and the policy that would. Pure.

https://kubernetes.io/docs/concepts/services-networking/network-policies/
"""

from collections.abc import Collection, Iterable, Mapping
from enum import IntEnum
from ipaddress import ip_address, ip_network
from itertools import count
from typing import Any

from msgspec import Struct, field

from chaosd.k8s.meta import Object, Record, Texts
from chaosd.k8s.pods import Pod
from chaosd.k8s.selector import from_label_selector

NAMESPACE_NAME = "kubernetes.io/metadata.name"
"""The API server puts this label on every namespace, and nobody can change it."""
_MAX_NAME_LENGTH = 240  # of 253, which leaves room for a number


class Admission(IntEnum):
    """Whether a connection is allowed. ``min`` combines these as "and", and ``max`` as "or"."""

    NO = 0
    MAYBE = 1
    YES = 2


class Client(Struct, frozen=True):
    """A pod that opens connections. Its ``identity`` is the labels that its successors have too.

    Its ``labels`` and ``namespace_labels`` are None if they are unknown.
    """

    namespace: str
    identity: Mapping[str, str]
    labels: Texts | None = None
    namespace_labels: Texts | None = None
    addresses: tuple[str, ...] = ()


class _IpBlock(Record, frozen=True):
    cidr: str = ""
    excepted: tuple[str, ...] | None = field(default=None, name="except")

    def may_have(self, address: str) -> bool:
        try:
            is_inside, *is_excepted = (
                ip_address(address) in ip_network(cidr, strict=False)
                for cidr in (self.cidr, *(self.excepted or ()))
            )
        except ValueError:
            return True
        return is_inside and not any(is_excepted)


class _Peer(Record, frozen=True):
    pod_selector: dict[str, Any] | None = None
    namespace_selector: dict[str, Any] | None = None
    ip_block: _IpBlock | None = None

    def admits(self, client: Client, namespace: str) -> Admission:
        if self.ip_block:  # some networks, such as Cilium, never match a pod by its address
            may_match = not client.addresses or any(map(self.ip_block.may_have, client.addresses))
            return Admission.MAYBE if may_match else Admission.NO
        by_pod = _match(self.pod_selector, client.labels, client.identity)
        if self.namespace_selector is None:
            return by_pod if client.namespace == namespace else Admission.NO
        known = {NAMESPACE_NAME: client.namespace}
        return min(by_pod, _match(self.namespace_selector, client.namespace_labels, known))


class _Port(Record, frozen=True):
    protocol: str = "TCP"
    port: int | str | None = None
    end_port: int | None = None

    def has(self, number: int, names: Collection[str]) -> bool:
        if self.protocol != "TCP":
            return False
        if isinstance(self.port, int):
            return self.port <= number <= (self.end_port or self.port)
        return self.port is None or self.port in names


class _Rule(Record, frozen=True):
    peers: tuple[_Peer, ...] | None = field(default=None, name="from")
    ports: tuple[_Port, ...] | None = None


class _Spec(Record, frozen=True):
    pod_selector: dict[str, Any] | None = None
    policy_types: tuple[str, ...] | None = None
    ingress: tuple[_Rule, ...] | None = None


class NetworkPolicy(Object, frozen=True):
    """networking.k8s.io/v1 NetworkPolicy, without its egress rules."""

    spec: _Spec = _Spec()

    def isolates(self, pod: Pod) -> bool:
        """Whether this pod of its namespace accepts only what some policy allows."""
        if pod.spec.host_network or "Ingress" not in (self.spec.policy_types or ("Ingress",)):
            return False
        return _match(self.spec.pod_selector, pod.labels, {}) is Admission.YES


def _match(
    selector: Mapping[str, Any] | None, labels: Texts | None, known: Mapping[str, str]
) -> Admission:
    """Match the ``known`` labels, and the other ``labels`` unless they are None."""
    try:
        parsed = from_label_selector(selector)
    except ValueError:
        return Admission.MAYBE
    result = Admission.YES
    for requirement in parsed.requirements if parsed else ():
        source = known if requirement.key in known else labels
        if source is None:
            result = Admission.MAYBE
        elif not requirement.matches(source):
            return Admission.NO
    return result


def judge_ingress(
    policies: Iterable[NetworkPolicy], client: Client, pod: Pod, port: int
) -> tuple[Admission, NetworkPolicy | None]:
    """Whether the client may connect to a TCP port, and the policy that may be in its way."""
    isolating = [policy for policy in policies if policy.isolates(pod)]
    declared = (each for container in pod.containers for each in container.ports or ())
    names = {each.name for each in declared if each.container_port == port}
    by_rule = (
        max(
            (peer.admits(client, pod.namespace) for peer in rule.peers or ()), default=Admission.YES
        )
        for policy in isolating
        for rule in policy.spec.ingress or ()
        if not rule.ports or any(allowed.has(port, names) for allowed in rule.ports)
    )
    admission = max(by_rule, default=Admission.NO if isolating else Admission.YES)
    if admission is Admission.YES:
        return admission, None
    return admission, min(isolating, key=lambda policy: policy.name)


def suggest_policy(
    isolating: NetworkPolicy, client: Client, port: int, labels: Mapping[str, str], name: str
) -> dict[str, Any]:
    """Build a policy that admits the client to a port of the isolated pods with these ``labels``.

    It keeps every condition of ``isolating``: on any other pod, it would lock all callers out.
    """
    selector = isolating.spec.pod_selector or {}
    narrowed = {**selector, "matchLabels": {**labels, **(selector.get("matchLabels") or {})}}
    peer = {
        "namespaceSelector": {"matchLabels": {NAMESPACE_NAME: client.namespace}},
        "podSelector": {"matchLabels": dict(client.identity)},
    }
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": name, "namespace": isolating.namespace},
        "spec": {
            "podSelector": narrowed,
            "policyTypes": ["Ingress"],
            "ingress": [{"from": [peer], "ports": [{"protocol": "TCP", "port": port}]}],
        },
    }


def choose_name(wanted: str, policies: Iterable[NetworkPolicy]) -> str:
    """Choose an unused name, because ``kubectl apply`` would replace another policy's rules."""
    taken = {policy.name for policy in policies}
    stem = wanted[:_MAX_NAME_LENGTH].rstrip("-.")
    names = (f"{stem}-{number}" if number > 1 else stem for number in count(1))
    return next(name for name in names if name not in taken)
