"""Find the proxy that would pass a TCP probe while the application is dead."""

import msgspec
from msgspec.structs import replace

from chaosd.k8s.mesh import Mesh, mesh_that_passes_tcp_probes
from chaosd.k8s.roles import role_of
from chaosd.measure.service.containers import ServingPod
from chaosd.measure.service.pod_shape import shape_of
from chaosd.risks.rules.subject import Subject


def doubt_about_proxy(subject: Subject, port: int) -> str | None:
    """Say what to add instead, if a TCP probe of ``port`` would check only a proxy."""
    mesh = _find_mesh(subject)
    if mesh and mesh.blind_tcp_probes:
        return (
            f"Add an {mesh.blind_tcp_probes.working_probes} probe. {mesh.name}'s proxy passes a"
            " tcpSocket probe even if the application is dead."
        )
    containers = {container.name: container for _, container in subject.spec.serving_containers()}
    if len(containers) < 2 or (pod := _as_pod(subject)) is None:
        return None
    shape = shape_of(pod, port)
    front = next((each for each in pod.containers if each.name == shape.front), None)
    if front is None or not role_of(front).may_forward:
        return None
    if containers[shape.application].readiness_probe:
        return None  # the pod is Ready only if both are
    return (
        f"Add a readinessProbe to container {shape.application} too. A tcpSocket probe of port"
        f" {port} checks only container {front.name}."
    )


def _find_mesh(subject: Subject) -> Mesh | None:
    namespace = subject.cluster.namespaces.get(subject.workload.namespace)
    return mesh_that_passes_tcp_probes(
        {container.name for _, container in subject.spec.serving_containers()},
        subject.workload.template.metadata.annotations or {},
        namespace.annotations if namespace else {},
    )


def _as_pod(subject: Subject) -> ServingPod | None:
    """The template as the checks would read its pod; None if the API server would refuse it."""
    workload, spec = subject.workload, subject.spec
    annotations = workload.template.metadata.annotations
    pod = {
        "metadata": replace(workload.metadata, annotations=annotations),
        "spec": {"containers": spec.containers, "initContainers": spec.init_containers},
    }
    try:
        return msgspec.convert(msgspec.to_builtins(pod), ServingPod)
    except msgspec.ValidationError:
        return None
