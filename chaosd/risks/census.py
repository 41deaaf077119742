"""Counts the pods behind each Service and under each budget, as Kubernetes does: by selector.

A workload counts with the fewest pods that it may have, which is the same in manifests and in a
cluster. Real pods count only where no template foretells them: for owners that no rule knows, and
for labels that are set while a pod runs.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence

from msgspec import Struct, structs

from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.k8s.selector import Selector
from chaosd.k8s.workloads import TemplateMeta
from chaosd.risks.cluster import Cluster, Name, workload_of
from chaosd.risks.compactor import Compactor
from chaosd.risks.objects import Budget, CronJob, Job, Role, ScaledObject, Service, Workload
from chaosd.risks.pod_template import Template
from chaosd.risks.selector_index import SelectorIndex
from chaosd.risks.traits import pinned_node

BARE_POD = "Pod"
CROWDING = (
    "too many Services, budgets or workloads select the same pods, so most rules were skipped."
    " Narrow their selectors."
)
_MANY_NODES = 1000
"""How many pods a DaemonSet in a manifest is taken to have: more than a budget would ask for."""
_ROLES = {
    "Job": Role.BATCH,
    "DaemonSet": Role.PER_NODE,
    **dict.fromkeys(
        ("Deployment", "StatefulSet", "ReplicaSet", "ReplicationController"), Role.REPLICATED
    ),
    **dict.fromkeys(("Rollout", "DeploymentConfig"), Role.REPLICATED),
}
"""For pods whose workload was not read."""


class PodSet(Struct, eq=False, gc=False):
    """Pods of one workload that the same Services and budgets select.

    ``workload`` has only metadata if nothing but the pods was read.
    """

    key: WorkloadKey
    workload: Workload
    role: Role
    services: tuple[Service, ...]
    budgets: tuple[Budget, ...]
    seen_labels: Mapping[str, str] | None = None
    """The labels of a real pod, where they are not those of the template."""
    count: int = 0
    """How many of them there are at least. The pods of Jobs come and go, so they are 0."""

    @property
    def labels(self) -> Mapping[str, str]:
        return self.workload.pod_labels if self.seen_labels is None else self.seen_labels


class Census:
    """Which pods each selector matches.

    Create it when the cluster has its workloads, Services, budgets and autoscalers. Then add the
    pods, if there are any, and call :meth:`finish`.
    """

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.sets: dict[WorkloadKey, list[PodSet]] = {}
        self.other_owners: set[WorkloadKey] = set()
        """Owners of running pods that were not read, and bare pods."""
        self.crowded: set[str] = set()
        """The namespaces in which selectors overlap too much to count all that they match."""
        self._behind: dict[Name, list[PodSet]] = {}
        self._under: dict[Name, list[PodSet]] = {}
        self._selected: dict[Name, list[PodSet]] = {}
        self._totals = Counter[Name]()
        self._covered = Counter[Name]()
        self._selectors = SelectorIndex[list[PodSet]]()
        self._by_selectors: dict[tuple[object, ...], PodSet] = {}
        """The sets that pods were added to, by workload and the IDs of what selects them."""
        self._last: tuple[WorkloadKey, Mapping[str, str], PodSet | None] | None = None
        self._compactor = Compactor(cluster.owner_keys)
        self._lend_templates()
        for key, workload in cluster.workloads.items():
            self._add_template(key, workload)

    def _lend_templates(self) -> None:
        """Give each Rollout with a ``workloadRef`` the pod template that it refers to.

        https://argo-rollouts.readthedocs.io/en/stable/migrating/
        """
        workloads = self.cluster.workloads
        for key, rollout in list(workloads.items()):
            if (reference := rollout.spec.workload_ref) is None:
                continue
            lender = workloads.get(WorkloadKey(key.namespace, reference.kind, reference.name))
            if lender is None:
                self.cluster.unjudged.append(
                    f"The pod template of {key} is in {reference.kind} {reference.name},"
                    " which was not found."
                )
                labels = (
                    rollout.label_selector.get("matchLabels") if self._selector_of(rollout) else {}
                )
                template = Template(TemplateMeta(labels))
                spec = structs.replace(rollout.spec, template=template)
            else:
                selector = rollout.spec.selector or lender.spec.selector
                spec = structs.replace(rollout.spec, template=lender.template, selector=selector)
                if reference.scale_down in ("onsuccess", "progressively"):
                    stopped = structs.replace(lender.spec, replicas=0)
                    workloads[lender.key] = structs.replace(lender, spec=stopped)
            workloads[key] = structs.replace(rollout, spec=spec)

    def add_workload(self, workload: Workload) -> None:
        """Add a workload. If its pods were added before, they keep what selects them."""
        key = workload.key
        self.cluster.workloads[key] = workload
        self.other_owners.discard(key)
        self._add_template(key, workload)

    def _add_template(self, key: WorkloadKey, workload: Workload) -> None:
        if workload.role is Role.REPLICATED and (selector := self._selector_of(workload)):
            name = (key.namespace, selector.text)
            if name not in self._selected:
                self._selected[name] = []
                self._selectors.add(key.namespace, selector, self._selected[name])
        if key not in self.sets:
            services, budgets = self._selecting(key.namespace, workload.pod_labels)
            self._add_set(PodSet(key, workload, workload.role, services, budgets))
        for pods in self.sets[key]:
            pods.workload = workload

    def add_pod(self, pod: Pod) -> PodSet | None:
        """Count a pod, and return its set, or None if nothing that the rules ask depends on it."""
        key = self.workload_of(pod)
        is_running = not (pod.finished or pod.deleting)
        is_known = key in self.cluster.workloads
        # Even a finished pod keeps a budget from being computed, if its owner has no scale.
        if not is_running and (is_known or key.kind == BARE_POD):
            return None
        if is_running and not is_known:
            self.other_owners.add(key)
        if self._last is None or self._last[:2] != (key, pod.labels):
            self._last = (key, pod.labels, self._find_set(key, pod))
        pods = self._last[2]
        if pods is not None and is_running:
            pods.count += 1
        return pods

    def workload_of(self, pod: Pod) -> WorkloadKey:
        """The workload of a pod. A CronJob names its Jobs after itself and the time."""
        key = workload_of(pod)
        if key.kind == Job.kind and key not in self.cluster.workloads:
            cron_job = WorkloadKey(key.namespace, CronJob.kind, key.name.rpartition("-")[0])
            if cron_job in self.cluster.workloads:
                return cron_job
        return key

    def _find_set(self, key: WorkloadKey, pod: Pod) -> PodSet | None:
        services, budgets = self._selecting(key.namespace, pod.labels)
        siblings = self.sets.get(key, [])
        if siblings and (siblings[0].services, siblings[0].budgets) == (services, budgets):
            return siblings[0]
        identity = (key, *map(id, (*services, *budgets)))
        if identity in self._by_selectors:
            return self._by_selectors[identity]
        if siblings:
            workload = siblings[0].workload
            role = siblings[0].role
        elif services or budgets or self._selectors.of(key.namespace, pod.labels):
            meta = structs.replace(pod.metadata, name=key.name, owner_references=None)
            workload = self._compactor.metadata(Workload(meta))
            role = _ROLES.get(key.kind, Role.UNKNOWN)
        else:
            return None
        pods = PodSet(key, workload, role, services, budgets, pod.labels)
        self._by_selectors[identity] = pods
        self._add_set(pods)
        return pods

    def _add_set(self, pods: PodSet) -> None:
        self.sets.setdefault(pods.key, []).append(pods)
        # The rules read each port once for a set, however many pods it has. Finding a Service has
        # counted for one of its ports. `Service.ports` would itself read them all.
        ports = sum(max(0, len(service.spec.ports or ()) - 1) for service in pods.services)
        self.cluster.services.count_matches(pods.key.namespace, ports)

    def _selecting(
        self, namespace: str, labels: Mapping[str, str]
    ) -> tuple[tuple[Service, ...], tuple[Budget, ...]]:
        services = self.cluster.services.of(namespace, labels)
        budgets = self.cluster.budgets.of(namespace, labels)
        return (
            tuple(sorted(services, key=lambda service: service.name)),
            tuple(sorted(budgets, key=lambda budget: budget.name)),
        )

    def finish(self) -> None:
        """Count everything that was added."""
        self.sets = {key: self.sets[key] for key in sorted(self.sets)}
        self._drop_services_without_port()
        for key, sets in self.sets.items():
            if len(sets) > 1:
                sets[:] = [pods for pods in sets if pods.count] or sets[:1]
            for pods in sets:
                if pods.role is Role.BATCH:
                    pods.count = 0
                elif len(sets) == 1 and key in self.cluster.workloads:
                    pods.count = self._fewest_pods(pods)
                self._index(pods)
        for index in (self.cluster.services, self.cluster.budgets, self._selectors):
            self.crowded |= index.crowded
        self.cluster.unjudged += map(describe_crowding, sorted(self.crowded))

    def _drop_services_without_port(self) -> None:
        """A Service sends nothing to a pod that it selects, if the pod lacks its named ports.

        If no template has them, they may belong to a sidecar that is injected into every pod.
        """
        crowded = self.cluster.services.crowded
        every = [
            it for key, sets in self.sets.items() if key.namespace not in crowded for it in sets
        ]
        # Only a Service with several sets of pods can lose one.
        sizes = Counter(id(service) for pods in every for service in pods.services)
        every = [pods for pods in every if any(sizes[id(it)] > 1 for it in pods.services)]
        declared = {
            (service.namespace, service.name)
            for pods in every
            for service in pods.services
            if pods.workload.template.spec.containers and not _lacks_ports(pods, service)
        }
        for pods in every:
            pods.services = tuple(
                service
                for service in pods.services
                if (service.namespace, service.name) not in declared
                or not _lacks_ports(pods, service)
            )

    def _fewest_pods(self, pods: PodSet) -> int:
        workload = pods.workload
        if workload.role is Role.PER_NODE:
            if self.cluster.live:
                return pods.count
            return 1 if pinned_node(workload.template.spec) else _MANY_NODES
        replicas = workload.spec.replicas
        autoscaler = self.cluster.autoscalers.get(pods.key)
        if isinstance(autoscaler, ScaledObject):
            paused = autoscaler.paused_replicas
            # Without pods nothing is blocked, so what matters is the first one.
            return max(1, autoscaler.minimum) if paused is None else paused
        # Zero replicas turn a HorizontalPodAutoscaler off, but not KEDA, which may own it.
        if autoscaler is not None and (replicas != 0 or autoscaler.owner is not None):
            return max(1, autoscaler.minimum)
        return 1 if replicas is None else max(0, replicas)

    def _index(self, pods: PodSet) -> None:
        namespace = pods.key.namespace
        for service in pods.services:
            name = (namespace, service.name)
            self._behind.setdefault(name, []).append(pods)
            self._totals[name] += pods.count
        for budget in pods.budgets:
            self._under.setdefault((namespace, budget.name), []).append(pods)
            self._covered[namespace, budget.name] += pods.count
        for selected in self._selectors.of(namespace, pods.labels):
            selected.append(pods)

    def behind(self, service: Service) -> Sequence[PodSet]:
        """The pods that a Service selects."""
        return self._behind.get((service.namespace, service.name), ())

    def count_behind(self, service: Service) -> int:
        """How many pods a Service has at least."""
        return self._totals[service.namespace, service.name]

    def under(self, budget: Budget) -> Sequence[PodSet]:
        """The pods that a budget selects."""
        return self._under.get((budget.namespace, budget.name), ())

    def count_under(self, budget: Budget) -> int:
        """How many pods a budget has at least."""
        return self._covered[budget.namespace, budget.name]

    def selected_by(self, workload: Workload) -> Sequence[PodSet]:
        """The pods that a workload's selector matches, including those of other owners."""
        selector = self._selector_of(workload)
        return self._selected.get((workload.namespace, selector.text), ()) if selector else ()

    def _selector_of(self, workload: Workload) -> Selector | None:
        try:
            return self.cluster.parse_selector(workload.label_selector)
        except ValueError:  # the API server doesn't check the selectors of custom resources
            return None


def describe_crowding(namespace: str) -> str:
    """The gap that a crowded namespace leaves in a scan."""
    where = f"namespace {namespace}" if namespace else "these manifests"
    return f"In {where}, {CROWDING}"


def _lacks_ports(pods: PodSet, service: Service) -> bool:
    """Whether a Service's target ports all have names, and the pods' template has none of them."""
    spec = pods.workload.template.spec
    targets = {port.target for port in service.ports}
    if not spec.containers or not targets or any(isinstance(port, int) for port in targets):
        return False
    ports = (port for _, container in spec.serving_containers() for port in container.ports or ())
    return targets.isdisjoint(port.name for port in ports)


def count_pods(sets: Iterable[PodSet]) -> int:
    """How many pods these are at least."""
    return sum(pods.count for pods in sets)
