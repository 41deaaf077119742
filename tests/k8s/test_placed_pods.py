"""What the scheduler counts for a pod that is resized in place."""

import msgspec

from chaosd.k8s.placed_pods import PlacedPod
from tests.support.tables import named_rows

META = {"name": "web", "creationTimestamp": "2026-01-01T00:00:00Z"}
INFEASIBLE = {"conditions": [{"type": "PodResizePending", "reason": "Infeasible"}]}
DEFERRED = {"conditions": [{"type": "PodResizePending", "reason": "Deferred"}]}


def wants(cpu, name="app", **more):
    return {"name": name, "resources": {"requests": {"cpu": str(cpu)}}, **more}


def holds(granted, in_effect, name="app"):
    return wants(in_effect, name, allocatedResources={"cpu": str(granted)})


def app(*statuses):
    return {"containerStatuses": statuses}


SIDECAR = {"initContainers": [wants(1, "proxy", restartPolicy="Always")]}
POD_LEVEL = {"containers": [wants(1)], "overhead": {"cpu": "1"}, **wants(4)}


@named_rows(
    ("spec", "status", "cpus"),
    {
        "not started": ({"containers": [wants(2)]}, {}, 2),
        "shrinks": ({"containers": [wants(1)]}, app(holds(1, 6)), 6),
        "granted more": ({"containers": [wants(1)]}, app(holds(5, 2)), 5),
        "deferred": ({"containers": [wants(7)]}, app(holds(1, 1)) | DEFERRED, 7),
        "infeasible": ({"containers": [wants(20)]}, app(holds(1, 1)) | INFEASIBLE, 1),
        "one grows, one shrinks": (
            {"containers": [wants(1), wants(3, "b")]},
            app(holds(3, 3), holds(1, 1, "b")),
            4,
        ),
        "a sidecar shrinks": (
            {"containers": [wants(1)], **SIDECAR},
            {"initContainerStatuses": [holds(3, 3, "proxy")]},
            4,
        ),
        "pod-level": (POD_LEVEL, app(holds(1, 1)), 5),
        "pod-level shrinks": (POD_LEVEL, holds(5, 7), 7),
        "pod-level infeasible": (POD_LEVEL, holds(3, 3) | INFEASIBLE, 3),
        "a container is infeasible": (POD_LEVEL, INFEASIBLE, 5),
    },
)
def test_requests(spec, status, cpus):
    pod = msgspec.convert({"metadata": META, "spec": spec, "status": status}, PlacedPod)
    assert pod.requests.cpu == cpus * 1000
