"""The rule about admission webhooks that can stop the whole cluster."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from chaosd.k8s.scheduling import numbers_in
from chaosd.k8s.selector import from_label_selector
from chaosd.risks.advice import Advice, Field, header, note_manager
from chaosd.risks.census import Census, PodSet
from chaosd.risks.cluster import Cluster
from chaosd.risks.objects import Service, ServiceReference, Webhook, WebhookConfiguration
from chaosd.risks.rules.budgets import with_requirements
from chaosd.risks.traits import pinned_node
from chaosd.text import several

_SYSTEM_NAMESPACE = "kube-system"
_NAME_LABEL = "kubernetes.io/metadata.name"
_AUTOSCALERS = "horizontalpodautoscalers"

type Circles = Mapping[int, Sequence[ServiceReference]]
"""By the ``id`` of a webhook: the others that it must admit, and without which it can't start."""


class _Gate(NamedTuple):
    """A webhook without which some pods can't start, and the pods that serve it."""

    webhook: Webhook
    service: ServiceReference
    sets: Sequence[PodSet]


def blocks_pods(
    census: Census, configuration: WebhookConfiguration, webhook: Webhook, circles: Circles
) -> Advice | None:
    """Find a webhook on a single node that every new pod depends on, including its own.

    One with an object selector counts only in a circle. Incident: GKE nodes recreated in a loop
    (blog.jetstack.io/blog/gke-webhook-outage).
    """
    cluster = census.cluster
    service = webhook.client_config.service
    if service is None or not _must_admit_pods(webhook):
        return None
    partners = circles.get(id(webhook), ())
    vital = {_SYSTEM_NAMESPACE, service.namespace} if _selects_everything(webhook) else set()
    called_in = [
        name
        for name in sorted(vital | {partner.namespace for partner in partners})
        if _is_called_in_namespace(cluster, webhook, name)
    ]
    if not called_in or (weakness := _weakness(cluster, census, webhook, service)) is None:
        return None
    exclusion = {"key": _NAME_LABEL, "operator": "NotIn", "values": called_in}
    selector = with_requirements(webhook.namespace_selector, [exclusion])
    change = {
        **header("admissionregistration.k8s.io/v1", configuration.kind, "", configuration.name),
        "webhooks": [{"name": webhook.name, "namespaceSelector": selector}],
    }
    namespaces = " and ".join(called_in)
    pods = "every new pod" if vital else "new pods"
    what = f"{webhook.name} must admit {pods} in {namespaces}, and {weakness}"
    if partners:
        partner = f"{partners[0].namespace}/{partners[0].name}"
        what += (
            f"; if the webhook behind Service {partner} is down too, each may wait for the other"
        )
    check = f"Pods in {namespaces} will skip the webhook. If they must not, scale it up instead."
    field = Field(configuration, ("webhooks", webhook.name, "failurePolicy"))
    return note_manager(Advice(what, (change,), check=check, field=field), configuration)


def find_circles(census: Census) -> Circles:
    """Find webhooks on single nodes that must admit each other's pods, directly or by others."""
    gates = list(_fragile_gates(census))
    # Sets of gates, with one bit for each
    admits = [
        sum(1 << number for number, other in enumerate(gates) if _admits(census, gate, other))
        for gate in gates
    ]
    reaches = admits
    for middle in range(len(gates)):
        reaches = [bits | reaches[middle] if bits >> middle & 1 else bits for bits in reaches]
    return {
        id(gate.webhook): [
            gates[other].service for other in numbers_in(admits[own]) if reaches[other] >> own & 1
        ]
        for own, gate in enumerate(gates)
    }


def _fragile_gates(census: Census) -> Iterator[_Gate]:
    cluster = census.cluster
    for webhook in (hook for item in cluster.webhooks for hook in item.webhooks or ()):
        reference = webhook.client_config.service
        if reference is None or not _must_admit_pods(webhook):
            continue
        service = _find_service(cluster, reference)
        sets = census.behind(service) if service else ()
        if sets and _weakness(cluster, census, webhook, reference):
            yield _Gate(webhook, reference, sets)


def _admits(census: Census, gate: _Gate, other: _Gate) -> bool:
    """Whether one webhook is called for the pods of another."""
    if gate.service == other.service:
        return False
    try:
        selector = census.cluster.parse_selector(gate.webhook.object_selector)
    except ValueError:
        return False
    if selector and not all(selector.matches(pods.labels) for pods in other.sets):
        return False
    return _is_called_in_namespace(census.cluster, gate.webhook, other.service.namespace)


def _find_service(cluster: Cluster, reference: ServiceReference) -> Service | None:
    """Manifests often leave their namespace to ``kubectl apply --namespace``."""
    services = cluster.services_by_name
    return services.get((reference.namespace, reference.name)) or services.get(("", reference.name))


def _weakness(
    cluster: Cluster, census: Census, webhook: Webhook, reference: ServiceReference
) -> str | None:
    """Why one failure takes a webhook down, as a clause. None if it doesn't, or that is unknown."""
    name = (reference.namespace, reference.name)
    service = _find_service(cluster, reference)
    if service is None and cluster.live:
        return f"its Service {'/'.join(name)} doesn't exist"
    if service is not None and service.namespace in census.crowded:
        return None
    sets = census.behind(service) if service else ()
    if service is None or service.label_selector is None or not (sets or cluster.live):
        cluster.unjudged.append(
            f"The pods behind Service {'/'.join(name)} of webhook {webhook.name} were not found."
        )
        return None
    if not cluster.live and any(cluster.is_unread(_AUTOSCALERS, pods.key) for pods in sets):
        return None
    pods = census.count_behind(service)
    if pods == 0:
        return "has no pod"
    if cluster.live and len(cluster.backends.get(name, ())) < 2:
        return f"runs on {several(len(cluster.backends.get(name, ())), 'node')}"
    if pods == 1:
        return "its autoscaler allows a single pod" if cluster.live else "runs on 1 node"
    pins = {pinned_node(pods.workload.template.spec) for pods in sets if pods.count}
    return "runs on 1 node" if len(pins) == 1 and None not in pins else None


def _must_admit_pods(webhook: Webhook) -> bool:
    if webhook.match_conditions or webhook.failure_policy != "Fail":
        return False
    return any(
        {"", "*"}.intersection(rule.api_groups or ())
        and {"pods", "pods/*", "*", "*/*"}.intersection(rule.resources or ())
        and {"CREATE", "*"}.intersection(rule.operations or ())
        and rule.scope != "Cluster"
        for rule in webhook.rules or ()
    )


def _selects_everything(webhook: Webhook) -> bool:
    try:
        return not from_label_selector(webhook.object_selector)
    except ValueError:  # old objects in a cluster may have values that are invalid today
        return False


def _is_called_in_namespace(cluster: Cluster, webhook: Webhook, name: str) -> bool:
    namespace = cluster.namespaces.get(name)
    labels = {**(namespace.labels if namespace else {}), _NAME_LABEL: name}
    try:
        selector = cluster.parse_selector(webhook.namespace_selector)
    except ValueError:
        return False
    return selector is None or selector.matches(labels)
