"""A seeded generator of workloads, budgets and autoscalers, one mix for each namespace."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from random import Random
from typing import Any

type Json = dict[str, Any]

MIX = "mix"
"""The label of each pod that names its namespace, for ``kubectl drain --pod-selector``."""
NEVER_READY = "never-ready"
"""The label of pods that are broken on purpose."""
STUCK = "stuck"
"""The label of a workload of which one pod is to be deleted while a finalizer holds it."""
HOSTNAME = "kubernetes.io/hostname"
_MISSING_IMAGE = "registry.example/missing:1"
_PROBE = {"httpGet": {"path": "/", "port": "http"}, "periodSeconds": 3, "timeoutSeconds": 10}


@dataclass
class Mix:
    """The objects of one namespace.

    ``turn`` counts the earlier mixes of the same shape. ``needs_person`` says that no patch is safe
    for its blocker.
    """

    namespace: str
    image: str
    nodes: Sequence[str]
    dice: Random
    turn: int
    manifests: list[Json] = field(default_factory=list)
    needs_person: bool = False

    def add(self, api_version: str, kind: str, name: str, spec: Json) -> Json:
        metadata = {"name": name, "namespace": self.namespace}
        manifest = {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}
        self.manifests.append(manifest)
        return manifest

    def template(self, name: str, labels: Json | None = None, **spec: Any) -> Json:
        container = {
            "name": "app",
            "image": self.image,
            "command": ["nginx", "-c", "/srv/nginx.conf"],
            "ports": [{"name": "http", "containerPort": 8080}],
            "resources": {"requests": {"cpu": "5m"}},
            "readinessProbe": _PROBE,
        }
        usual = {"terminationGracePeriodSeconds": 1, "automountServiceAccountToken": False}
        return {
            "metadata": {
                "labels": {MIX: self.namespace, "app": "shop", "part": name, **(labels or {})}
            },
            "spec": {"containers": [container], **usual, **spec},
        }

    def workload(
        self,
        name: str,
        replicas: int,
        kind: str = "Deployment",
        labels: Json | None = None,
        **spec: Any,
    ) -> Json:
        """Add a workload, and return its container."""
        template = self.template(name, labels, **spec)
        more = {
            "Deployment": {"replicas": replicas},
            "StatefulSet": {"replicas": replicas, "podManagementPolicy": "Parallel"},
            "DaemonSet": {},
        }[kind]
        selector = {"matchLabels": {"app": "shop", "part": name}}
        self.add("apps/v1", kind, name, {"selector": selector, "template": template, **more})
        return template["spec"]["containers"][0]

    def service(self) -> None:
        ports = [{"name": "http", "port": 80, "targetPort": "http"}]
        self.add("v1", "Service", "shop", {"selector": {"app": "shop"}, "ports": ports})

    def budget(self, name: str, limit: Json, part: str | None = None) -> None:
        """Add a budget for one workload, or for all of the mix."""
        selector = {"matchLabels": {"part": part} if part else {"app": "shop"}}
        self.add("policy/v1", "PodDisruptionBudget", name, {"selector": selector, **limit})

    def limit(self, pods: int) -> Json:
        """A budget's limit for so many pods. About half of them never allow an eviction."""
        minimums = [pods, pods - 1, 1, "100%", "50%", "75%"]
        maximums = [0, 1, "0%", "10%"]
        limits = [{"minAvailable": value} for value in minimums]
        return self.dice.choice(limits + [{"maxUnavailable": value} for value in maximums])


def _single(mix: Mix) -> None:
    replicas = mix.dice.randint(1, 3)
    mix.workload("web", replicas, mix.dice.choice(["Deployment", "StatefulSet"]))
    mix.service()
    mix.budget("web", mix.limit(replicas), "web")


def _careless(mix: Mix) -> None:
    container = mix.workload("web", mix.dice.randint(1, 2))
    mix.service()
    if mix.turn % 2:
        del container["readinessProbe"]
    else:
        container["livenessProbe"] = {**_PROBE, "periodSeconds": 10}


def _autoscaled(mix: Mix) -> None:
    minimum = mix.dice.randint(1, 2)
    mix.workload("web", minimum + mix.dice.randint(0, 1))
    mix.service()
    mix.budget("web", mix.dice.choice([{"minAvailable": minimum}, mix.limit(minimum)]), "web")
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    limits = {"minReplicas": minimum, "maxReplicas": minimum + 1}
    mix.add(
        "autoscaling/v2", "HorizontalPodAutoscaler", "web", {"scaleTargetRef": target, **limits}
    )


def _shared(mix: Mix) -> None:
    canaries = mix.dice.randint(1, 2)
    mix.workload("web", 1)
    mix.workload("canary", canaries)
    mix.service()
    if mix.dice.random() < 0.7:
        mix.budget("shop", mix.limit(1 + canaries))


def _twice(mix: Mix) -> None:
    mix.workload("web", 2)
    mix.service()
    mix.budget("old", mix.limit(2), "web")
    mix.budget("new", mix.limit(2), "web")


def _nested(mix: Mix) -> None:
    mix.workload("web", 2)
    mix.workload("api", 1)
    mix.budget("web", mix.limit(2), "web")
    # The wide budget can't stand in for the narrow one if it lets both pods of web go at once.
    mix.needs_person = mix.turn == 2
    tight = [{"maxUnavailable": 0}, {"maxUnavailable": 1}, {"minAvailable": "75%"}]
    mix.budget("shop", {"minAvailable": 1} if mix.needs_person else mix.dice.choice(tight))


def _with_job(mix: Mix) -> None:
    """The budget also selects the pod of a Job, which is running or has finished."""
    is_running = mix.turn % 2 == 0
    template = mix.template("report", {"endless": "true"} if is_running else {})
    container = {"name": "app", "image": mix.image}
    container["command"] = ["sleep", "infinity" if is_running else "0"]
    template["spec"] |= {"restartPolicy": "Never", "containers": [container]}
    mix.workload("web", 2)
    mix.add("batch/v1", "Job", "report", {"template": template, "backoffLimit": 100})
    limits = [
        {"maxUnavailable": 1},
        {"minAvailable": "50%"},
        {"minAvailable": 1},
    ]
    mix.budget("shop", limits[mix.turn % 3])


def _with_daemon_set(mix: Mix) -> None:
    mix.workload("agent", 0, "DaemonSet", volumes=[{"name": "cache", "emptyDir": {}}])
    mix.workload("web", 2)
    mix.budget("shop", {"maxUnavailable": 1})
    mix.needs_person = True


def _broken(mix: Mix) -> None:
    gates = [{"conditionType": "example.com/never"}]
    mix.workload("web", 2, labels={NEVER_READY: "true"}, readinessGates=gates)
    policy = "AlwaysAllow" if mix.turn % 2 else "IfHealthyBudget"
    mix.budget("web", {"maxUnavailable": 1, "unhealthyPodEvictionPolicy": policy})


def _pending(mix: Mix) -> None:
    mix.workload("web", 1, labels={NEVER_READY: "true"})["image"] = _MISSING_IMAGE
    mix.budget("web", {"maxUnavailable": 0})


def _pinned(mix: Mix) -> None:
    mix.workload("web", 2, nodeSelector={HOSTNAME: mix.dice.choice(mix.nodes)})
    mix.budget("web", {"maxUnavailable": 1 + mix.turn % 2})


def _apart(mix: Mix) -> None:
    term = {"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": {"part": "web"}}}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    mix.workload("web", 2, affinity=affinity)
    mix.budget("web", mix.limit(2))


def _bare(mix: Mix) -> None:
    template = mix.template("debug")
    mix.add("v1", "Pod", "debug", template["spec"])["metadata"] |= template["metadata"]
    mix.needs_person = True


def _scratch(mix: Mix) -> None:
    medium = mix.dice.choice([{}, {"medium": "Memory"}])
    mix.workload("web", 1, volumes=[{"name": "scratch", "emptyDir": medium}])
    mix.needs_person = True


def _stuck(mix: Mix) -> None:
    mix.workload("web", 1, labels={STUCK: "true"})
    mix.needs_person = True


_ONCE = (_pending, _apart, _bare, _scratch, _stuck, _with_daemon_set)
_REPEATED: tuple[Callable[[Mix], None], ...] = (
    _single,
    _autoscaled,
    _with_job,
    _shared,
    _twice,
    _nested,
    _broken,
    _pinned,
    _careless,
)


def generate_mixes(seed: int, count: int, image: str, nodes: Sequence[str]) -> list[Mix]:
    """Every shape at least once, each with its own draw of replicas and limits."""
    shapes = [*_ONCE, *_REPEATED * count][:count]
    mixes = []
    for number, shape in enumerate(shapes):
        namespace = f"mix-{seed}-{number}{shape.__name__.replace('_', '-')}"
        turn = shapes[:number].count(shape)
        mixes.append(Mix(namespace, image, nodes, Random(namespace), turn))
        shape(mixes[-1])
    return mixes
