"""Makes objects small, so that those of a large cluster fit into memory together."""

import sys
from collections.abc import Hashable, Mapping, Sequence
from itertools import islice
from typing import Any, cast

from msgspec import structs

from chaosd.k8s.default_container import DEFAULT_CONTAINER
from chaosd.k8s.images import NEVER_PULL
from chaosd.k8s.mesh import INJECTION_KEYS
from chaosd.k8s.meta import Condition, Object, ObjectMeta, find_condition
from chaosd.k8s.pods import MIRROR_ANNOTATION
from chaosd.k8s.workloads import TemplateMeta
from chaosd.risks.objects import ListedPod, ListedPodStatus, Service, Workload
from chaosd.risks.pod_template import Container, Mount, Template
from chaosd.risks.ports import is_stock_web_server, may_configure_web_server
from chaosd.risks.traits import TELLING_KEYS, is_data_mount, is_telling_variable


class Compactor:
    """Drops what no rule reads, and keeps one copy of parts that are equal.

    ``owner_keys`` are the labels or annotations that name owners.
    """

    def __init__(self, owner_keys: Sequence[str]) -> None:
        self._keys = (*TELLING_KEYS, *INJECTION_KEYS, DEFAULT_CONTAINER, *owner_keys)
        self._parts: dict[Hashable, Hashable] = {}
        self._labels: dict[int, dict[str, str]] = {}

    def metadata[Item: Object](self, item: Item) -> Item:
        """The object with only the labels and annotations that the rules read."""
        meta = structs.replace(
            item.metadata,
            name=sys.intern(item.name),
            namespace=sys.intern(item.namespace),
            uid="",
            resource_version="",
            labels=self._telling(item.labels),
            annotations=self._telling(item.annotations),
        )
        return structs.replace(item, metadata=meta)

    def pod(self, pod: ListedPod) -> ListedPod:
        """A smaller pod. It keeps all labels, because selectors match them."""
        status = ListedPodStatus(pod.status.phase, only_readiness(pod.status.conditions))
        return ListedPod(pod_metadata(pod, self._keys), pod.spec, status)

    def service(self, service: Service) -> Service:
        """A smaller Service. Of its address, only whether it has one is left."""
        spec = structs.replace(
            service.spec,
            type=sys.intern(service.spec.type),
            cluster_ip="None" if service.spec.cluster_ip == "None" else "",
            selector=self._share_labels(service.spec.selector),
            ports=self._share(service.spec.ports),
        )
        return structs.replace(self.metadata(service), spec=spec)

    def workload[W: Workload](self, workload: W) -> W:
        """A smaller workload."""
        template = workload.template
        pod_spec = structs.replace(
            template.spec,
            containers=tuple(map(self._container, template.spec.containers or ())),
            init_containers=tuple(map(self._container, template.spec.init_containers or ())),
            volumes=self._share(template.spec.volumes),
            tolerations=self._share(template.spec.tolerations),
            node_selector=self._share_labels(template.spec.node_selector),
        )
        annotations = self._telling(template.metadata.annotations or {})
        pod_meta = TemplateMeta(self._share_labels(template.metadata.labels), annotations)
        selector: Any = workload.spec.selector
        if selector and isinstance(selector.get("matchLabels"), dict):
            selector = {**selector, "matchLabels": self._share_labels(selector["matchLabels"])}
        spec = structs.replace(
            workload.spec,
            selector=selector,
            template=Template(pod_meta, pod_spec),
            strategy=self._share(workload.spec.strategy),
            update_strategy=self._share(workload.spec.update_strategy),
            job_template=None,
        )
        return structs.replace(self.metadata(workload), spec=spec)

    def _container(self, container: Container) -> Container:
        return structs.replace(
            container,
            name=sys.intern(container.name),
            command=self._share(container.command),
            args=self._share(container.args),
            env=tuple(filter(is_telling_variable, container.env or ())),
            ports=self._share(container.ports),
            image_pull_policy=NEVER_PULL if container.image_pull_policy == NEVER_PULL else None,
            resources=container.resources if container.devices else None,
            volume_mounts=_telling_mounts(container),
            readiness_probe=self._share(container.readiness_probe),
            liveness_probe=self._share(container.liveness_probe),
        )

    def _telling(self, texts: Mapping[str, str]) -> dict[str, str] | None:
        return self._share_labels({key: texts[key] for key in self._keys if key in texts})

    def _share[H: Hashable](self, part: H) -> H:
        return cast(H, self._parts.setdefault(part, part))

    def _share_labels(self, labels: dict[str, str] | None) -> dict[str, str] | None:
        if not labels:
            return None
        known = self._labels.setdefault(hash(repr(labels)), labels)
        return known if known == labels else labels


def pod_metadata(pod: Object, annotation_keys: Sequence[str]) -> ObjectMeta:
    """A pod's metadata without its IDs, and with only these annotations and that of a mirror."""
    annotations = pod.metadata.annotations
    if annotations:
        keys = (MIRROR_ANNOTATION, *annotation_keys)
        annotations = {key: annotations[key] for key in keys if key in annotations}
    return structs.replace(pod.metadata, uid="", resource_version="", annotations=annotations)


def only_readiness(conditions: Sequence[Condition] | None) -> tuple[Condition, ...]:
    """Of a pod's conditions, the one that scans read."""
    return (find_condition(conditions, "Ready"),)


def _telling_mounts(container: Container) -> tuple[Mount, ...]:
    """Those for data. Of a stock web server, it also matters whether it may mount settings."""
    mounts = container.volume_mounts or ()
    settings = filter(may_configure_web_server, mounts) if is_stock_web_server(container) else ()
    return (*filter(is_data_mount, mounts), *islice(settings, 1))
