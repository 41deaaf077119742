"""The kinds of objects that the rules know, and the type that each is decoded into."""

from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import Any, NamedTuple

from chaosd.k8s.meta import Object
from chaosd.k8s.pods import Pod
from chaosd.k8s.selector import from_label_selector
from chaosd.risks import objects
from chaosd.text import closest_match

KINDS: Mapping[tuple[str, str], type[Object]] = {
    ("apps", "Deployment"): objects.Deployment,
    ("apps", "StatefulSet"): objects.StatefulSet,
    ("apps", "DaemonSet"): objects.DaemonSet,
    ("apps", "ReplicaSet"): objects.ReplicaSet,
    ("extensions", "Deployment"): objects.Deployment,
    ("extensions", "DaemonSet"): objects.DaemonSet,
    ("batch", "CronJob"): objects.CronJob,
    ("batch", "Job"): objects.Job,
    ("argoproj.io", "Rollout"): objects.Rollout,
    ("apps.openshift.io", "DeploymentConfig"): objects.DeploymentConfig,
    ("", "DeploymentConfig"): objects.DeploymentConfig,
    ("", "ReplicationController"): objects.ReplicationController,
    ("", "Pod"): Pod,
    ("keda.sh", "ScaledObject"): objects.ScaledObject,
    ("apiregistration.k8s.io", "APIService"): objects.ApiService,
    ("", "Service"): objects.Service,
    ("", "Namespace"): Object,
    ("policy", "PodDisruptionBudget"): objects.Budget,
    ("autoscaling", "HorizontalPodAutoscaler"): objects.Autoscaler,
    ("admissionregistration.k8s.io", "ValidatingWebhookConfiguration"): objects.ValidatingWebhooks,
    ("admissionregistration.k8s.io", "MutatingWebhookConfiguration"): objects.MutatingWebhooks,
}
"""By API group and kind. A Knative Service is not a Service."""
_BY_KIND = {kind: into for (_, kind), into in KINDS.items()}
_SHORT_NAMES = {"svc": "Service", "pdb": "PodDisruptionBudget", "hpa": "HorizontalPodAutoscaler"}
CLUSTER_WIDE = frozenset(
    {"Namespace", "ValidatingWebhookConfiguration", "MutatingWebhookConfiguration", "APIService"}
)
"""The kinds among them that have no namespace."""
RUN_PODS = {
    "HelmRelease": "helm.toolkit.fluxcd.io",
    "HelmChart": "helm.cattle.io",
    "Template": "template.openshift.io",
    **dict.fromkeys(("Application", "ApplicationSet"), "argoproj.io"),
    **dict.fromkeys(("Prometheus", "Alertmanager"), "monitoring.coreos.com"),
    **dict.fromkeys(("Kafka", "KafkaConnect"), "kafka.strimzi.io"),
    "Cluster": "postgresql.cnpg.io",
    "postgresql": "acid.zalan.do",
    "Elasticsearch": "elasticsearch.k8s.elastic.co",
    "RabbitmqCluster": "rabbitmq.com",
    "ScaledJob": "keda.sh",
}
"""Common kinds that run pods although they have no ``spec.template``, each with its API group."""


class InvalidField(NamedTuple):
    """A field that the API server would reject: its path, such as ``spec.selector``, and why."""

    path: str
    message: str


def type_of(api_version: str, kind: str) -> type[Object] | None:
    """The type to decode a manifest into, or None if no rule knows its kind."""
    if not api_version:
        return _BY_KIND.get(kind)
    return KINDS.get((api_version.rpartition("/")[0], kind))


@lru_cache(maxsize=256)
def resembled_kind(kind: str) -> str | None:
    """The known kind that this is, or that it may be a misspelling of."""
    return _SHORT_NAMES.get(kind.lower()) or closest_match(kind, _BY_KIND)


def intended_kind(api_version: str, kind: str) -> tuple[str, str] | None:
    """The API group and kind that an unknown pair was probably meant to be.

    A custom resource can have any name, but its group always has a dot. Other tools' files have
    kinds too, as Datadog's ``apiVersion: v3`` with ``kind: service``.
    """
    group = api_version.rpartition("/")[0]
    if not group and api_version != "v1" and kind not in _BY_KIND:
        return None
    resembled = resembled_kind(kind)
    pairs = (pair for pair in KINDS if pair[1] == resembled)
    return next((pair for pair in pairs if "." not in group or group == pair[0]), None)


def find_invalid_field(item: Object) -> InvalidField | None:
    """Check what the types can't: the selectors and percentages of a decoded manifest."""
    for path, selector in _selectors(item):
        try:
            from_label_selector(selector)
        except ValueError as error:
            return InvalidField(path, str(error))
    if isinstance(item, objects.Budget):
        spec = item.spec
        limits = {"minAvailable": spec.min_available, "maxUnavailable": spec.max_unavailable}
        for name, limit in limits.items():
            number = objects.percentage(limit) if isinstance(limit, str) else limit or 0
            if number is None or number < 0:
                message = "expected a number of pods without quotes, or a percentage such as 25%"
                return InvalidField(f"spec.{name}", message)
    return None


def _selectors(item: Object) -> Iterator[tuple[str, Mapping[str, Any] | None]]:
    match item:
        case objects.Service():
            yield "spec.selector", {"matchLabels": item.spec.selector}
        case objects.Budget():
            yield "spec.selector", item.spec.selector
        case objects.Workload() if item.spec.selector:
            yield "spec.selector", item.label_selector
        case objects.WebhookConfiguration():
            for number, webhook in enumerate(item.webhooks or ()):
                yield f"webhooks[{number}].namespaceSelector", webhook.namespace_selector
                yield f"webhooks[{number}].objectSelector", webhook.object_selector
