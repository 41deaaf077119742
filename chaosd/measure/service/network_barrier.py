"""Find the NetworkPolicy that keeps chaosd from a workload's pods.

This is only advice. A network may ignore NetworkPolicies, so chaosd tries the Service anyway.

The suggested policy admits only chaosd's pods to the checked port, and selects only pods that are
isolated already. Outside the cluster, chaosd looks for its own pod by the chart's label.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from msgspec import Struct, json
from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.resources import NAMESPACES, NETWORK_POLICIES, PODS
from chaosd.calls import CallFailed
from chaosd.k8s.meta import Object
from chaosd.k8s.network_policies import (
    Admission,
    Client,
    NetworkPolicy,
    choose_name,
    judge_ingress,
    suggest_policy,
)
from chaosd.k8s.pods import Pod
from chaosd.ledger.shown import CheckCause
from chaosd.measure.why import Why

_NAME = "app.kubernetes.io/name"
_CHART_LABELS = {_NAME: "chaosd"}
_CHANGING_LABELS = ("pod-template-hash", "controller-revision-hash", "rollouts-pod-template-hash")
_PER_PAGE = 50
_MAX_BYTES = 1_000_000
"""Of the policies of one namespace, as far as they are decoded. Anybody there can write more."""


class Barrier(Struct, frozen=True):
    """What keeps chaosd out, or may. ``fix`` is a manifest that admits it beside ``policy``."""

    why: Why
    is_certain: bool = False
    policy: str | None = None
    fix: dict[str, Any] | None = None

    def explain(self, error: str) -> Why:
        """Give it as the reason for the error of a try."""
        return Why(f"{self.why}: {error}", self.why.cause)


_UNLISTED = Barrier(
    Why("chaosd can't list NetworkPolicies, and one may keep it out", CheckCause.UNREACHABLE)
)


class Callee(Struct, frozen=True):
    """The ``port`` of some ``pods``, behind a ``service`` with that ``selector``."""

    pods: Sequence[Pod]
    port: int
    service: str
    selector: Mapping[str, str]


def read_barrier(api: Api, origin: str, callee: Callee) -> Barrier | None:
    """None if no NetworkPolicy is in the way. ``origin`` is that of a ``Subject``."""
    policies = _list_policies(api, callee.pods[0].namespace)
    if policies is None:
        return _UNLISTED
    if not any(policy.isolates(pod) for policy in policies for pod in callee.pods):
        return None
    client = _read_client(api, origin)
    admission, policy = min(
        (judge_ingress(policies, client, pod, callee.port) for pod in callee.pods),
        key=lambda judged: judged[0],
    )
    if policy is None:
        return None
    is_certain = admission is Admission.NO
    keeps = "keeps" if is_certain else "may keep"
    why = f"NetworkPolicy {policy.name} {keeps} chaosd out of port {callee.port}"
    name = choose_name(f"chaosd-to-{callee.service}-{policy.name}", policies)
    # Argo Rollouts writes each release's hash into the selectors of its Services.
    fix = suggest_policy(policy, client, callee.port, _lasting_labels(callee.selector), name)
    return Barrier(Why(why, CheckCause.NETWORK_POLICY), is_certain, policy.name, fix)


def _list_policies(api: Api, namespace: str) -> list[NetworkPolicy] | None:
    """None unless all were read: any other one could admit chaosd."""
    policies: list[NetworkPolicy] = []
    size = 0
    try:
        for page in api.pages(NETWORK_POLICIES, namespace, NetworkPolicy, limit=_PER_PAGE):
            policies += page
            size += len(json.encode(page))
            if size > _MAX_BYTES:
                return None
    except CallFailed:
        return None
    return policies


def _read_client(api: Api, origin: str) -> Client:
    """Describe chaosd's pod. If there is none to read, assume that the chart will create it."""
    namespace, _, name = origin.partition("/")
    client = Client(namespace, _CHART_LABELS)
    with suppress(CallFailed):
        client = replace(
            client, namespace_labels=api.get(NAMESPACES, None, namespace, Object).labels
        )
    with suppress(CallFailed):
        if pod := next(_read_own_pods(api, namespace, name), None):
            identity = _identity_of(pod)
            client = replace(client, identity=identity, labels=pod.labels, addresses=tuple(pod.ips))
    return client


def _read_own_pods(api: Api, namespace: str, name: str) -> Iterator[Pod]:
    if name:
        yield api.get(PODS, namespace, name, Pod)
        return
    for page in api.pages(PODS, namespace, Pod, labels=f"{_NAME}={_CHART_LABELS[_NAME]}"):
        yield from (pod for pod in page if not pod.finished)


def _lasting_labels(labels: Mapping[str, str]) -> dict[str, str]:
    return {key: value for key, value in labels.items() if key not in _CHANGING_LABELS}


def _identity_of(pod: Pod) -> dict[str, str]:
    labels = _lasting_labels(pod.labels)
    return next(({key: labels[key]} for key in (_NAME, "app") if key in labels), labels)
