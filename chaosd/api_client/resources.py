"""The API paths of the kinds of objects that chaosd reads or writes."""

from urllib.parse import quote

from msgspec import Struct

from chaosd.k8s.meta import plural_of


class Resource(Struct, frozen=True):
    """A kind of object and its place in the API. ``group`` is "" for the core group."""

    group: str
    version: str
    plural: str
    kind: str
    namespaced: bool = True

    @property
    def api_version(self) -> str:
        """The group and version, as in a manifest: ``v1``, ``apps/v1``."""
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def full_name(self) -> str:
        """The plural and group, as kubectl knows them: ``pods``, ``deployments.apps``."""
        return f"{self.plural}.{self.group}" if self.group else self.plural

    @property
    def is_custom(self) -> bool:
        """Whether it is outside Kubernetes' own groups, which have no dot or a reserved domain."""
        return "." in self.group and not f".{self.group}".endswith((".k8s.io", ".kubernetes.io"))

    def path(self, namespace: str | None = None, name: str = "", subresource: str = "") -> str:
        """The URL path of a list, an object or its subresource."""
        parts = ["apis", self.group, self.version] if self.group else ["api", self.version]
        if self.namespaced and namespace is not None:
            parts += ["namespaces", quote(namespace, safe="")]
        parts.append(self.plural)
        parts += [quote(part, safe="") for part in (name, subresource) if part]
        return "/" + "/".join(parts)


def resource_of(
    kind: str, group: str = "", version: str = "v1", *, namespaced: bool = True
) -> Resource:
    """Build a Resource. By convention, its path has the kind's English plural in lower case."""
    return Resource(group, version, plural_of(kind), kind, namespaced)


PODS = resource_of("Pod")
RUNTIME_CLASSES = resource_of("RuntimeClass", "node.k8s.io", namespaced=False)
CONFIG_MAPS = resource_of("ConfigMap")
SERVICES = resource_of("Service")
EVENTS = resource_of("Event")
NODES = resource_of("Node", namespaced=False)
NAMESPACES = resource_of("Namespace", namespaced=False)
PERSISTENT_VOLUMES = resource_of("PersistentVolume", namespaced=False)
VOLUME_ATTACHMENTS = resource_of("VolumeAttachment", "storage.k8s.io", namespaced=False)
LEASES = resource_of("Lease", "coordination.k8s.io")
ENDPOINT_SLICES = resource_of("EndpointSlice", "discovery.k8s.io")
INGRESSES = resource_of("Ingress", "networking.k8s.io")
NETWORK_POLICIES = resource_of("NetworkPolicy", "networking.k8s.io")
HTTP_ROUTES = resource_of("HTTPRoute", "gateway.networking.k8s.io")
GATEWAYS = resource_of("Gateway", "gateway.networking.k8s.io")
BUDGETS = resource_of("PodDisruptionBudget", "policy")
AUTOSCALERS = resource_of("HorizontalPodAutoscaler", "autoscaling", "v2")
_WEBHOOKS = "admissionregistration.k8s.io"
VALIDATING_WEBHOOKS = resource_of("ValidatingWebhookConfiguration", _WEBHOOKS, namespaced=False)
MUTATING_WEBHOOKS = resource_of("MutatingWebhookConfiguration", _WEBHOOKS, namespaced=False)
API_SERVICES = resource_of("APIService", "apiregistration.k8s.io", namespaced=False)
ACCESS_REVIEWS = resource_of("SelfSubjectAccessReview", "authorization.k8s.io", namespaced=False)
DEPLOYMENTS = resource_of("Deployment", "apps")
STATEFUL_SETS = resource_of("StatefulSet", "apps")
DAEMON_SETS = resource_of("DaemonSet", "apps")
REPLICA_SETS = resource_of("ReplicaSet", "apps")
JOBS = resource_of("Job", "batch")
CRON_JOBS = resource_of("CronJob", "batch")
REPLICATION_CONTROLLERS = resource_of("ReplicationController")
ROLLOUTS = resource_of("Rollout", "argoproj.io", "v1alpha1")
DEPLOYMENT_CONFIGS = resource_of("DeploymentConfig", "apps.openshift.io")
SCALED_OBJECTS = resource_of("ScaledObject", "keda.sh", "v1alpha1")
WORKLOADS = {
    resource.kind: resource
    for resource in (DEPLOYMENTS, STATEFUL_SETS, DAEMON_SETS, REPLICA_SETS, JOBS, CRON_JOBS)
}
"""Where each kind of workload is, by its name."""
