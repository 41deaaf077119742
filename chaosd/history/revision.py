"""Identifies a workload's release, and the settings that decide how it recovers."""

import hashlib
from collections.abc import Mapping
from typing import Any, cast

import msgspec
from msgspec import defstruct
from msgspec.structs import astuple, force_setattr, replace

from chaosd.k8s.meta import Record
from chaosd.k8s.owner_keys import PREFIX
from chaosd.k8s.workloads import WORKLOADS, PodTemplate, TemplateSpec, Workload, WorkloadSpec
from chaosd.ledger.ledger import Revision

type _Part = dict[str, Any] | None
_MAX_RELEASE_LENGTH = 253
"""Owners can write these annotations, and the ledger stores them."""
_DEPLOYMENT = "deployment.kubernetes.io/revision"
_DAEMON_SET = "deprecated.daemonset.template.generation"
_ROLLOUT = "rollout.argoproj.io/revision"
_ROLLOUT_HASH = "rollouts-pod-template-hash"


class ContainerSetup(Record, frozen=True, omit_defaults=True):
    """How a container starts, serves and stops. Its image is ignored.

    A new field here or in :func:`revision_of` changes the hash, which resets the evidence of every
    workload that sets it.
    """

    name: str = ""
    restart_policy: str = ""
    resources: _Part = None
    readiness_probe: _Part = None
    liveness_probe: _Part = None
    startup_probe: _Part = None
    lifecycle: _Part = None


class _Rule(Record, frozen=True):
    key: str = ""
    operator: str = ""
    values: tuple[str, ...] | None = None


class _Selector(Record, frozen=True):
    match_labels: dict[str, str] | None = None
    match_expressions: tuple[_Rule, ...] | None = None


class FullTemplateSpec(TemplateSpec, frozen=True):
    node_name: str = ""
    containers: tuple[ContainerSetup, ...] | None = None
    init_containers: tuple[ContainerSetup, ...] | None = None
    volumes: tuple[dict[str, Any], ...] | None = None
    topology_spread_constraints: tuple[dict[str, Any], ...] | None = None
    affinity: _Part = None
    termination_grace_period_seconds: int | None = None
    resources: _Part = None


class FullTemplate(PodTemplate, frozen=True):
    spec: FullTemplateSpec = FullTemplateSpec()
    digest: str = ""
    """Set by chaosd: a hash of the whole template, also of the fields that aren't kept."""


class FullSpec(WorkloadSpec, frozen=True):
    template: Any = FullTemplate()
    """A :class:`FullTemplate`. It is first decoded whole, so that it can be hashed."""

    def __post_init__(self) -> None:
        if not isinstance(self.template, FullTemplate):
            force_setattr(self, "template", _read_template(self.template))


def _read_template(whole: Any) -> FullTemplate:
    """Keep the setup of a pod template, and a hash of everything that makes it a release.

    Labels and annotations count, because ``kubectl rollout restart`` and a chart's checksum bring a
    new configuration by an annotation alone. Those for chaosd don't: they fix nothing.
    """
    template = msgspec.convert(whole, FullTemplate)
    marks = (
        {key: value for key, value in (texts or {}).items() if not _is_chaosd_key(key)}
        for texts in (template.metadata.labels, template.metadata.annotations)
    )
    return replace(template, digest=_hash(*marks, whole.get("spec")))


def _is_chaosd_key(key: str) -> bool:
    return f".{PREFIX}" in f".{key}"  # also of a subdomain


FULL_WORKLOAD_TYPES: Mapping[str, type[Workload]] = {
    kind: cast(
        type[Workload],
        defstruct(kind, [("spec", FullSpec, FullSpec())], bases=(thin,), namespace={"kind": kind}),
    )
    for kind, thin in WORKLOADS.items()
}
"""By kind, a workload type that includes the pod template, which most lists don't need."""


def revision_of(workload: Workload) -> Revision:
    """The release of a workload and, if it was read with its pod template, that template's hashes.

    The setup's hash covers probes, lifecycle, resources, spread, volumes and sidecars. Of the
    replicas it only covers whether there is more than one, because autoscalers change the number
    all day. Of volumes it only covers names and kinds, because each release may bring new
    ConfigMaps.

    Stored kills have the first hash, so it can't be corrected. The stable one also covers the pod's
    own resources, and ignores the values by which the pod's spread selects its siblings.
    """
    release, template = release_of(workload), workload.template
    if not isinstance(template, FullTemplate):
        return Revision(release)
    spec = template.spec
    facts = (
        (workload.desired or 0) > 1 or workload.kind == "DaemonSet",
        workload.spec.min_ready_seconds,
        spec.containers,
        [
            container
            for container in spec.init_containers or ()
            if container.restart_policy == "Always"
        ],
        [(volume.get("name"), sorted(volume)) for volume in spec.volumes or ()],
    )
    spread = (spec.topology_spread_constraints, spec.affinity)
    grace = spec.termination_grace_period_seconds
    stable_spread = _without_own_values(spread, template.metadata.labels or {})
    return Revision(
        release,
        setup=_hash(*facts, *spread, grace),
        stable_setup=_hash(*facts, stable_spread, grace, spec.resources or None),
        # Nothing rolls out the template of a bare ReplicaSet, and each Job has one of its own.
        template_hash=template.digest if release and workload.reports else "",
    )


def _hash(*facts: object) -> str:
    return hashlib.sha256(msgspec.json.encode(facts, order="deterministic")).hexdigest()[:8]


def _without_own_values(part: object, labels: Mapping[str, str]) -> object:
    """Rewrite each ``labelSelector`` within a part of a manifest, for a pod with ``labels``."""
    if isinstance(part, list | tuple):
        return [_without_own_values(item, labels) for item in part]
    if not isinstance(part, dict):
        return part
    return {
        key: (_mask_selector if key == "labelSelector" else _without_own_values)(value, labels)
        for key, value in part.items()
    }


def _mask_selector(selector: object, labels: Mapping[str, str]) -> object:
    """Replace each value that is the pod's own by True, since a chart changes both at once.

    Other values stay, so that it is a new setup if a selector begins or ceases to match the pod.
    """
    try:
        parsed = msgspec.convert(selector, _Selector)
    except msgspec.ValidationError:  # absent, or from a file that no API server has checked
        return selector
    rules = [(key, "In", (value,)) for key, value in sorted((parsed.match_labels or {}).items())]
    return [
        (key, operator, [value == labels.get(key) or value for value in values or ()])
        for key, operator, values in (*rules, *map(astuple, parsed.match_expressions or ()))
    ]


def release_of(workload: Workload) -> str:
    """The revision of the newest pod template: a number, a StatefulSet's name for it, or ""."""
    # A Rollout may have been copied from a Deployment, with annotations that never change again.
    is_rollout = workload.kind == "ReplicaSet" and workload.status.update_revision
    annotations = {} if is_rollout else workload.annotations
    release = (
        annotations.get(_DEPLOYMENT)
        or annotations.get(_DAEMON_SET)
        or workload.status.update_revision
    )
    return release[:_MAX_RELEASE_LENGTH]


def as_rollout_part(part: Workload) -> Workload:
    """Give a ReplicaSet the release and the setup of the Argo Rollout that controls it, if any.

    Argo can add an anti-affinity to the previous release, which would make each release a new
    setup. That term is left out. Argo also changes a template's labels as it promotes it, so its
    own hash identifies the release.
    """
    template = part.template
    if _ROLLOUT not in part.annotations or not isinstance(template, FullTemplate):
        return part
    spec = template.spec
    affinity = dict(spec.affinity or {})
    for strength, terms in (affinity.pop("podAntiAffinity", None) or {}).items():
        if own := [term for term in terms or () if not _selects_release(term)]:
            affinity.setdefault("podAntiAffinity", {})[strength] = own
    digest = _hash(part.labels[_ROLLOUT_HASH]) if _ROLLOUT_HASH in part.labels else ""
    template = replace(template, spec=replace(spec, affinity=affinity or None), digest=digest)
    status = replace(part.status, update_revision=part.annotations[_ROLLOUT])
    return replace(part, spec=replace(part.spec, template=template), status=status)


def _selects_release(term: Mapping[str, Any]) -> bool:
    selector = (term.get("podAffinityTerm") or term).get("labelSelector") or {}
    return any(rule.get("key") == _ROLLOUT_HASH for rule in selector.get("matchExpressions") or ())


def has_new_setup(then: Revision, now: Revision) -> bool:
    """Whether the setup has changed. An unknown one counts as unchanged."""
    if then.stable_setup and now.stable_setup:
        return then.stable_setup != now.stable_setup
    return bool(then.setup and now.setup) and then.setup != now.setup


def has_same_setup(then: Revision, now: Revision) -> bool:
    """Whether two setups are the same, or both unknown."""
    return bool(then.setup) == bool(now.setup) and not has_new_setup(then, now)


def has_new_release(then: Revision, now: Revision) -> bool:
    """Whether the release has changed. An unknown one counts as unchanged.

    A rollback returns to the old release, but only the hashes show that. Old records lack them.
    """
    if then.template_hash and now.template_hash:
        return then.template_hash != now.template_hash
    return bool(releases_since(then.release, now.release))


def releases_since(then: str, now: str) -> int | None:
    """How many rollouts came after ``then``, rollbacks included, or None if unknown.

    If releases have no numbers, or the workload was recreated, 1 means "at least one".
    """
    if not then or not now:
        return None
    if then.isdecimal() and now.isdecimal() and int(now) > int(then):
        return int(now) - int(then)
    return int(then != now)
