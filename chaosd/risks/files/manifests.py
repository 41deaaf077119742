"""Judges the manifests of one environment."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import NamedTuple

from msgspec import structs

from chaosd.findings import Coverage, Finding
from chaosd.k8s.meta import Object
from chaosd.k8s.pods import Pod
from chaosd.risks.census import Census
from chaosd.risks.cluster import Cluster
from chaosd.risks.files.reach import Reach, WorkloadIndex
from chaosd.risks.objects import (
    ApiService,
    Autoscaler,
    Budget,
    ScaledObject,
    Service,
    WebhookConfiguration,
    Workload,
)
from chaosd.risks.scan import coverage_of, judge

_HELM_HOOK = "helm.sh/hook"


class LocatedObject(NamedTuple):
    """An object, and the file and line where it begins."""

    item: Object
    place: str


def judge_manifests(
    manifests: Sequence[LocatedObject],
    owner_label: str | None,
    now: datetime,
    unread: Mapping[tuple[str, Reach], str] | None = None,
    *,
    with_fields: bool = False,
) -> tuple[list[Finding], Coverage]:
    """Every risk in objects that are applied to one cluster, and what was judged.

    ``unread`` says, by plural and reach, why objects may be missing from the manifests.
    """
    census = build_census(manifests, owner_label)
    cluster = census.cluster
    if with_fields:
        cluster.places = {(type(it), it.namespace, it.name): place for it, place in manifests}
    if unread:
        _note_unread(cluster, unread)
    cluster.unjudged += (
        f"Budget {'/'.join(filter(None, name))} selects no pod of these manifests."
        for name, budget in cluster.budgets_by_name.items()
        if not census.under(budget) and budget.namespace not in census.crowded
    )
    cluster.unjudged += (
        f"Kubernetes will reject the manifest at {place}, because {clause}."
        for item, place in manifests
        if (clause := _why_rejected(item))
    )
    pods = ((item, place) for item, place in manifests if isinstance(item, Pod))
    places = {str(census.workload_of(pod)): place for pod, place in pods}
    places |= {about: place for item, place in manifests if (about := _about(item))}
    findings = [
        structs.replace(finding, place=places.get(finding.about, ""))
        for finding in judge(census, now)
    ]
    return findings, coverage_of(census)


def _note_unread(cluster: Cluster, unread: Mapping[tuple[str, Reach], str]) -> None:
    index = WorkloadIndex(cluster.workloads)
    for (plural, reach), reason in unread.items():
        for key in [None] if reach == Reach() else index.within(reach):
            if not cluster.is_unread(plural, key):
                cluster.note_unread(plural, reason, key)


def _why_rejected(item: Object) -> str | None:
    """What is invalid in an object that the rules would find nothing wrong with, as a clause."""
    match item:
        case Workload() if (item.spec.replicas or 0) < 0:
            return "replicas is negative"
        case Budget() if None not in (item.spec.min_available, item.spec.max_unavailable):
            return "it has both minAvailable and maxUnavailable"
    return None


def _about(item: Object) -> str | None:
    """How a finding names an object."""
    match item:
        case Workload():
            return str(item.key)
        case WebhookConfiguration():
            return f"{item.kind}/{item.name}"
        case ApiService():
            return f"APIService/{item.name}"
    return None


def build_census(manifests: Sequence[LocatedObject], owner_label: str | None = None) -> Census:
    """Build the rules' view of manifests. Of two objects with one name, the last one counts."""
    latest = {(type(item), item.namespace, item.name): item for item, _ in manifests}
    cluster = Cluster(live=False, owner_label=owner_label)
    for item in latest.values():
        _add(cluster, item)
    census = Census(cluster)
    for item in latest.values():
        if _HELM_HOOK in item.annotations:  # such a pod runs once, and is no replica
            continue
        # A dump of a cluster has the pods of its workloads too, which must not count twice.
        if isinstance(item, Pod) and census.workload_of(item) not in cluster.workloads:
            census.add_pod(item)
    census.finish()
    return census


def _add(cluster: Cluster, item: Object) -> None:
    match item:
        case Workload():
            if item.is_active:
                cluster.workloads[item.key] = item
        case Service():
            cluster.add_service(item)
        case Budget():
            cluster.add_budget(item)
        case Autoscaler() | ScaledObject():
            cluster.add_autoscaler(item)
        case WebhookConfiguration():
            cluster.webhooks.append(item)
        case ApiService():
            cluster.apis.append(item)
        case Pod():
            pass
        case _:
            cluster.namespaces[item.name] = item
