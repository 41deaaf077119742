"""Workloads, pods, nodes and policies for tests: all fine, until a test changes something."""

from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from typing import Any

import msgspec
from msgspec import structs

from chaosd.config.model import Action, Configuration, Limits, OptIn, Policy, Select, TargetKind
from chaosd.k8s.budgets import Budget, BudgetSpec, BudgetStatus
from chaosd.k8s.meta import Condition, ObjectMeta, Owner, Record, WorkloadKey
from chaosd.k8s.nodes import Node, NodeInfo, NodeSpec, NodeStatus
from chaosd.k8s.pods import (
    Container,
    ContainerPort,
    ContainerState,
    ContainerStatus,
    Phase,
    Pod,
    PodSpec,
    PodStatus,
    ResourceNeeds,
    Running,
    Volume,
    VolumeMount,
)
from chaosd.k8s.quantity import Quantities
from chaosd.k8s.selector import Selector
from chaosd.k8s.workloads import WORKLOADS, Workload, known_by_name
from chaosd.reasons import Code, Reason
from chaosd.schedule.times import Every, Schedule
from chaosd.schedule.windows import Windows
from chaosd.victims.eligibility import Filter
from chaosd.victims.target import Scope

NOW = datetime(2026, 3, 4, 10, 0, tzinfo=UTC)
OPTED_IN = {"chaosd.io/enabled": "true"}
APP = {"app": "web"}
OWN = "chaosd/chaosd-0"
ALWAYS = Windows("UTC")
KNOWN = {"namespace", "generation"}


def ago(**spans: float) -> datetime:
    return NOW - timedelta(**spans)


def codes(reasons: Iterable[Reason]) -> list[Code]:
    return sorted({reason.code for reason in reasons})


def texts(reasons: Iterable[Reason]) -> list[str]:
    return [str(reason) for reason in reasons]


def policy(select: Select | None = None, schedule: Schedule | None = None) -> Policy:
    return Policy(
        name="web",
        target=TargetKind.POD,
        action=Action.EVICT,
        schedule=schedule or Every(timedelta(hours=1)),
        select=select or Select(),
        windows=ALWAYS,
        limits=Limits(),
    )


def sift(
    select: Select | None = None,
    *,
    schedule: Schedule | None = None,
    opt_in: OptIn | None = None,
    namespaces: tuple[str, ...] | None = None,
) -> Filter:
    item = policy(select, schedule)
    configuration = Configuration(
        windows=ALWAYS, policies=(item,), opt_in=opt_in or OptIn(), namespaces=namespaces
    )
    return Filter(Scope(configuration, item, NOW), OWN)


def meta(changes: dict[str, Any]) -> ObjectMeta:
    """Takes what an object's metadata says out of ``changes``."""
    owner, labels = changes.pop("owner", None), changes.pop("labels", None)
    return ObjectMeta(
        name=changes.pop("name", "web"),
        creation_timestamp=changes.pop("created", ago(days=1)),
        namespace=changes.pop("namespace", "shop"),
        uid=changes.pop("uid", "w-1"),
        resource_version=changes.pop("resource_version", "7"),
        generation=changes.pop("generation", 1),
        deletion_timestamp=NOW if changes.pop("deleting", False) else None,
        finalizers=changes.pop("finalizers", None),
        labels=dict(labels) if labels else None,
        annotations=changes.pop("annotations", None),
        owner_references=(msgspec.structs.replace(owner, controller=True),) if owner else None,
    )


def workload(kind: str = "Deployment", /, **changes: Any) -> Workload:
    """Three replicas, all Ready and updated, opted in, a day old; ``spec`` and ``status`` have more
    of what its kind has."""
    changes = {"labels": {**APP, **OPTED_IN}, "generation": 4, **changes}
    if (key := changes.pop("key", None)) is not None:
        changes["namespace"], kind, changes["name"] = key.namespace, key.kind, key.name
    wants, has = changes.pop("desired", 3), changes.pop("replicas", 3)
    ready, updated = changes.pop("ready", 3), changes.pop("updated", 3)
    spec: dict[str, Any] = {
        "selector": {"matchLabels": APP},
        "template": {
            "metadata": {
                "labels": changes.pop("template_labels", APP),
                "annotations": changes.pop("template_annotations", {}),
            },
            "spec": {"priorityClassName": changes.pop("priority_class", "")},
        },
        "replicas": wants,
        "parallelism": wants,
        "minReadySeconds": changes.pop("min_ready_seconds", 0),
        "suspend": changes.pop("suspended", False),
        **changes.pop("spec", {}),
    }
    ended = [{"type": "Complete", "status": "True"}] if changes.pop("finished", False) else []
    status = {
        "observedGeneration": changes.pop("observed_generation", 4),
        "replicas": has,
        "readyReplicas": ready,
        "updatedReplicas": updated,
        "availableReplicas": changes.pop("available", 3),
        "desiredNumberScheduled": wants,
        "currentNumberScheduled": has,
        "numberReady": ready,
        "updatedNumberScheduled": updated,
        "numberAvailable": ready,
        "active": has,
        "ready": ready,
        "conditions": ended,
        **changes.pop("status", {}),
    }
    if kind == "CronJob":
        spec = {"jobTemplate": {"spec": spec}, "suspend": spec["suspend"]}
        status = {"active": None if ended else [{"name": "web-1"}]}
    item = {"metadata": meta(changes), "spec": spec, "status": status}
    assert not changes
    result: Workload = msgspec.convert(item, WORKLOADS[kind], from_attributes=True)
    return result


def custom(**changes: Any) -> Workload:
    """A workload of somebody's own kind, of which only its pods are known."""
    result = meta({"labels": {**APP, **OPTED_IN}, **changes})
    return known_by_name(WorkloadKey("shop", "Database", "web"), pod(), result)


def bare_pod(**changes: Any) -> Workload:
    """A workload of one."""
    item = pod(**{"labels": {**APP, **OPTED_IN}, "owner": None, **changes})
    return known_by_name(WorkloadKey("shop", "Pod", item.name), item, item.metadata)


def container(
    image: str = "", command: tuple[str, ...] = (), ports: tuple[int, ...] = (), name: str = ""
) -> Container:
    return Container(
        image=image, command=command, ports=tuple(map(ContainerPort, ports)), name=name
    )


def conditions(changes: dict[str, Any], since: datetime | None = None) -> tuple[Condition, ...]:
    """The Ready condition that ``changes`` ask for."""
    ready = "True" if changes.pop("ready", True) else "False"
    return (Condition("Ready", ready, changes.pop("ready_since", since)),)


def pod(number: int = 1, /, **changes: Any) -> Pod:
    """Running and Ready for an hour, owned by a ReplicaSet."""
    changes = {
        "name": f"web-{number}",
        "uid": f"p-{number}",
        "created": ago(hours=1),
        "labels": APP,
        "owner": Owner("ReplicaSet", "web-7f", "r-1", "apps/v1"),
        **changes,
    }
    volumes = (
        *(Volume(name, empty_dir={}) for name in changes.pop("empty_dirs", ())),
        *(Volume(name, host_path=Record()) for name in changes.pop("host_paths", ())),
        *(
            Volume(name, persistent_volume_claim={"claimName": name})
            for name in changes.pop("claims", ())
        ),
    )
    mounts = tuple(VolumeMount(volume.name, f"/{volume.name}") for volume in volumes)
    web = container("registry.example/web:1.2", ("web", "--port=80"), (80,))
    web = structs.replace(web, volume_mounts=mounts or None)
    spec = PodSpec(
        node_name=changes.pop("node", "n1"),
        containers=changes.pop("containers", (web,)),
        priority_class_name=changes.pop("priority_class", ""),
        restart_policy="Always" if changes.pop("restarts", True) else "Never",
        node_selector=changes.pop("node_selector", None),
        tolerations=changes.pop("tolerations", None),
        volumes=volumes,
    )
    if asked := changes.pop("requests", None):
        needs = ResourceNeeds(Quantities(f"{asked.cpu}m", str(asked.memory)))
        spec = msgspec.structs.replace(spec, resources=needs)
    running = changes.pop("running", {})
    status = PodStatus(
        phase=changes.pop("phase", Phase.RUNNING),
        conditions=conditions(changes, ago(minutes=59)),
        pod_ips=tuple({"ip": ip} for ip in changes.pop("ips", ())),
        container_statuses=tuple(
            ContainerStatus(name, identity, ContainerState(running=Running()))
            for name, identity in running.items()
        ),
    )
    result = Pod(meta(changes), spec, status)
    assert not changes
    return result


def node(**changes: Any) -> Node:
    changes = {"name": "n1", "labels": {"pool": "spot"}, "namespace": "", **changes}
    give = changes.pop("allocatable", None)
    amounts = give and {"cpu": f"{give.cpu}m", "memory": str(give.memory), "pods": str(give.pods)}
    spec = NodeSpec(
        unschedulable=changes.pop("unschedulable", False),
        taints=changes.pop("taints", None),
        provider_id=changes.pop("provider_id", ""),
    )
    status = NodeStatus(
        addresses=tuple({"address": item} for item in changes.pop("addresses", ())),
        conditions=conditions(changes),
        allocatable=amounts,
        node_info=NodeInfo(changes.pop("boot_id", "")),
    )
    result = Node(meta(changes), spec, status)
    assert not changes
    return result


def selecting(selector: Selector | None) -> dict[str, Any] | None:
    """A selector of ``=`` and ``!=`` as an object has it."""
    if selector is None:
        return None
    return {
        "matchExpressions": [
            {
                "key": requirement.key,
                "operator": "NotIn" if requirement.negated else "In",
                "values": list(requirement.values),
            }
            for requirement in selector.requirements
        ]
    }


def budget(name: str = "web", /, **changes: Any) -> Budget:
    """One more may go."""
    failed = changes.pop("sync_failed", "")
    unready = changes.pop("unhealthy_pod_eviction_policy", "")
    spec = BudgetSpec(selecting(changes.pop("selector", Selector.parse("app=web"))), unready)
    result = meta({"name": name, **{key: changes.pop(key) for key in KNOWN & changes.keys()}})
    status: dict[str, Any] = {
        "disruptions_allowed": 1,
        "current_healthy": 3,
        "desired_healthy": 2,
        "expected_pods": 3,
        "observed_generation": 1,
        **changes,
    }
    if failed:
        condition = Condition("DisruptionAllowed", "False", None, "SyncFailed", failed)
        status["conditions"] = (condition,)
    status["disrupted_pods"] = dict.fromkeys(status.get("disrupted_pods", ()))
    return Budget(result, spec, BudgetStatus(**status))
