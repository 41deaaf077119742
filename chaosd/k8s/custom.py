"""Objects of custom kinds, whose spec can be any JSON, and the pods that they want."""

import re
from collections import Counter
from collections.abc import Sequence
from typing import Annotated, Any

import msgspec
from msgspec import Meta, Raw
from msgspec.json import Decoder
from msgspec.structs import replace

from chaosd.k8s.meta import Object, Owner, Record
from chaosd.k8s.owner_keys import SHUTDOWN_PROBE, TABLE, read_key
from chaosd.k8s.owner_values import parse_switch
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import PodTemplate, Workload, WorkloadSpec, template_of

_MISSING = Raw(b"null")
_DIGITS = re.compile("[0-9]+")
_TEMPLATE_SOURCES = {"Deployment": "apps/v1", "ReplicaSet": "apps/v1", "PodTemplate": "v1"}
"""The kinds from which an Argo Rollout can take its pod template, with their API versions."""


class _Spec(Record, frozen=True):
    replicas: Raw = _MISSING  # Argo's Rollouts, and most others
    instances: Raw = _MISSING  # CloudNativePG
    pods: Raw = _MISSING  # StrimziPodSets
    workload_ref: Raw = _MISSING  # Argo's Rollouts


_SPEC = Decoder(_Spec)
_COUNT = Decoder(Annotated[int, Meta(ge=0, lt=2**31)])
_LIST = Decoder(list[Raw])
_FIELDS = Decoder(dict[str, Raw])
_TEXT = Decoder(str)


class CustomObject(Object, frozen=True):
    """An object of a custom kind."""

    spec: Raw = _MISSING

    @property
    def desired(self) -> int | None:
        """How many pods it wants; None if no known field has a count."""
        spec = _decode(_SPEC, self.spec) or _Spec()
        for field in (spec.replicas, spec.instances):
            if (count := _decode(_COUNT, field)) is not None:
                return int(count)
        pods = _decode(_LIST, spec.pods)
        return None if pods is None else len(pods)

    @property
    def template_source(self) -> Owner | None:
        """What its ``workloadRef`` names; None unless that can exist and have a pod template."""
        spec = _decode(_SPEC, self.spec) or _Spec()
        fields = _decode(_FIELDS, spec.workload_ref) or {}
        kind, name = (_decode(_TEXT, fields.get(key, _MISSING)) for key in ("kind", "name"))
        if kind not in _TEMPLATE_SOURCES or name is None:
            return None
        source = Owner(kind, name, "", _TEMPLATE_SOURCES[kind])
        return source if source.can_exist else None


def _decode(decoder: Decoder[Any], value: Raw) -> Any:
    try:
        return decoder.decode(value)
    except msgspec.MsgspecError, RecursionError, UnicodeError:
        return None


def with_template_source(custom: Workload, source: Workload) -> Workload:
    """Attach what a ``workloadRef`` names. If that refuses measurements, so does ``custom``."""
    meta = custom.metadata
    if (switch := read_key(source, SHUTDOWN_PROBE)) and parse_switch(switch) is False:
        meta = replace(meta, annotations={**custom.annotations, SHUTDOWN_PROBE: switch})
    return replace(custom, metadata=meta, template_source=source)


def with_pods(custom: Workload, pods: Sequence[Pod]) -> Workload:
    """Give a custom object the template of its pods, and add those that its count leaves out.

    An operator may own more pods than it counts, such as poolers, and those must not hide a missing
    one. So the count is taken to be of the largest group with the same first container.
    """
    staying = [pod for pod in pods if not (pod.finished or pod.deleting)]
    desired = custom.desired
    if desired is not None:
        counted = max(Counter(map(_group_of, staying)).values(), default=0)
        desired = len(staying) + max(desired - counted, 0)
    return replace(custom, spec=WorkloadSpec(template=_template(staying or pods), replicas=desired))


def _group_of(pod: Pod) -> str:
    """Some operators number their containers like their pods."""
    return _DIGITS.sub("", pod.containers[0].name) if pod.containers else ""


def _template(pods: Sequence[Pod]) -> PodTemplate:
    """That of the first pod, with the owner's annotations of all, since any can be drawn."""
    template = template_of(next(iter(pods), None))
    of_all = {
        key: pod.annotations[key]
        for pod in reversed(pods)
        for key in TABLE
        if key in pod.annotations
    }
    annotations = of_all | (template.metadata.annotations or {})
    for pod in pods:  # its Service leads to all of them, so one that refuses traffic decides
        if (switch := read_key(pod, SHUTDOWN_PROBE)) and parse_switch(switch) is False:
            annotations[SHUTDOWN_PROBE] = switch
    return replace(template, metadata=replace(template.metadata, annotations=annotations))
