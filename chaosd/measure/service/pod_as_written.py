"""A pod's probes as its owner wrote them, before a mesh rewrote them.

Istio, Kuma and Consul point a pod's probes at their proxy. A TCP probe can then look like an HTTP
probe, and a pod whose template has a copy of such a probe never gets Ready.
https://istio.io/latest/docs/ops/configuration/mesh/app-health-check/
"""

import re
from contextlib import suppress

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.resources import PODS, WORKLOADS
from chaosd.calls import CallFailed
from chaosd.k8s.default_container import DEFAULT_CONTAINER
from chaosd.k8s.mesh import is_rewritten_path, may_have_rewritten_probes
from chaosd.k8s.meta import Object, Record
from chaosd.measure.service.containers import Container, ContainerProbe, Patchable, ServingPod

_WITHOUT_SLEEP_ACTION = re.compile(r"v1\.[12]?[0-9]\b")
"""Hooks can sleep from Kubernetes 1.30 on."""


class _TemplateSpec(Record, frozen=True):
    containers: tuple[Container, ...] | None = None


class _TemplateMetadata(Record, frozen=True):
    annotations: dict[str, str] | None = None


class _Template(Record, frozen=True):
    metadata: _TemplateMetadata = _TemplateMetadata()
    spec: _TemplateSpec = _TemplateSpec()


class _ControllerSpec(Record, frozen=True):
    template: _Template = _Template()


class Controller(Object, frozen=True):
    """A ReplicaSet, StatefulSet, DaemonSet or Job, with the containers of its template."""

    spec: _ControllerSpec = _ControllerSpec()


def read_pod_as_written(api: Api, namespace: str, name: str) -> ServingPod:
    """Read a pod. In a mesh, its probes are those of its template. Raises CallFailed."""
    pod = api.get(PODS, namespace, name, ServingPod)
    if not may_have_rewritten_probes(pod):
        return pod
    template = _read_template(api, pod)
    pod = _without_injected_default(pod, template)
    written = {container.name: container for container in template.spec.containers or ()}
    containers = tuple(
        _with_probes_of(container, written.get(container.name))
        for container in pod.spec.containers or ()
    )
    return replace(pod, spec=replace(pod.spec, containers=containers))


def read_patchable(api: Api, pod: ServingPod) -> Patchable:
    """Read the cluster's version and, if the pod has a sidecar, its template."""
    version = ""
    with suppress(CallFailed):
        version = api.version()
    containers = pod.own_containers
    if len(containers) > 1:
        containers = _read_template(api, pod).spec.containers or ()
    names = tuple(container.name for container in containers)
    return Patchable(names, has_sleep_action=not _WITHOUT_SLEEP_ACTION.match(version))


def _without_injected_default(pod: ServingPod, template: _Template) -> ServingPod:
    """Istio annotates the first container as the default, even if that is only nginx."""
    annotations = dict(pod.annotations)
    named = annotations.pop(DEFAULT_CONTAINER, None)
    is_first = any(container.name == named for container in pod.own_containers[:1])
    if not is_first or DEFAULT_CONTAINER in (template.metadata.annotations or {}):
        return pod
    return replace(pod, metadata=replace(pod.metadata, annotations=annotations))


def _read_template(api: Api, pod: ServingPod) -> _Template:
    """Read the template of the pod's controller. It is empty if it can't be read."""
    owner = pod.owner
    resource = WORKLOADS.get(owner.kind) if owner else None
    if owner and resource and owner.api_version == resource.api_version:
        with suppress(CallFailed):
            controller = api.get(resource, pod.namespace, owner.name, Controller)
            if controller.uid == owner.uid:
                return controller.spec.template
    return _Template()


def _with_probes_of(container: Container, written: Container | None) -> Container:
    source = written or container

    def trusted(probe: ContainerProbe | None) -> ContainerProbe | None:
        """Without its handler if that may be the mesh's. Its timing is still the owner's."""
        if probe is None or probe.http_get is None:
            return probe
        # istioctl kube-inject rewrites the template itself.
        is_in_doubt = written is None or is_rewritten_path(probe.http_get.path)
        return replace(probe, http_get=None) if is_in_doubt else probe

    return replace(
        container,
        readiness_probe=trusted(source.readiness_probe),
        liveness_probe=trusted(source.liveness_probe),
        startup_probe=trusted(source.startup_probe),
    )
