"""The findings for each zone, and what the forecast can't know."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import NamedTuple

from chaosd.findings import Manifest, Quorum, ZoneFinding, ZoneForecast, ZoneOutage
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.patches import STOPS_ALL_PODS
from chaosd.risks.advice import warn_of_lone_store
from chaosd.risks.zones import fixes
from chaosd.risks.zones.demands import MAX_TERMS
from chaosd.risks.zones.etcd import Etcd, control_plane_nodes, quorum_without
from chaosd.risks.zones.layout import Controller, Doubt, Group, Layout
from chaosd.risks.zones.outage import Cause, Obstacle, Outage, Stuck
from chaosd.text import listed, several

ZONE_RULES = {
    "zone-only": "A cluster in one zone fails with that zone.",
    "zone-quorum": "Without a majority of its members, a store with a quorum accepts no writes.",
    "zone-control-plane": "Without a control plane, no pod is replaced.",
    "zone-down": "It is down until the zone is back, or until a person acts.",
    "zone-all-pods": "It is down until its pods are replaced, by default after five minutes.",
    "zone-pending": "It runs with fewer pods until the zone is back.",
}
"""Why each finding matters, worst first."""
_RANKS = {rule: rank for rank, rule in enumerate(ZONE_RULES)}
_LIMITS = (
    "The forecast uses today's nodes and pods. It doesn't know what autoscalers will add or remove,"
    " or which pods the scheduler will preempt. Free capacity is an estimate."
)
_DOUBTS = {
    Doubt.SCHEDULER: "Another scheduler places these, and its rules are not known",
    Doubt.CONTROLLER: "It is not known whether the controllers of these replace their pods",
    Doubt.VOLUME: "It is not known where the volumes of these can be mounted",
    Doubt.DEVICES: "The resource claims of these were not checked",
    Doubt.SELECTOR: "The affinity and spread of these were not checked, as a selector is invalid",
    Doubt.TERMS: f"These have more than {MAX_TERMS} affinity and spread rules, so none was checked",
}
_NEVER_REPLACED = {
    "StatefulSet": Cause.STATEFUL_SET,
    "DaemonSet": Cause.DAEMON_SET,
    "Pod": Cause.NO_CONTROLLER,
}
_SMALLEST_QUORUM = 3
"""Two pods are usually a primary and its replica."""
_SPREAD_MEMBERS = (
    "If its pods form a quorum, run them in three zones, with fewer than half of them in each."
    " Otherwise add zone-quorum to its annotation chaosd.io/ignore-risks."
)
_ADMINISTRATORS = "cluster administrators"


class _Loss(NamedTuple):
    """What a workload loses with a zone. ``obstacle`` keeps ``missing`` pods from coming back."""

    pods: int
    lost: int
    loses_all: bool
    pending: int
    missing: int
    obstacle: Obstacle | None
    loses_majority: bool


def forecast(
    layout: Layout,
    etcds: Sequence[Etcd],
    zones: Sequence[str],
    *,
    namespace: str | None = None,
    most: int | None = None,
) -> ZoneForecast:
    """Forecast the failure of each of these zones, and keep its ``most`` worst findings.

    With a ``namespace``, only its workloads are reported.
    """
    keys = sorted(key for key in layout.workloads if _is_reported(key, namespace))
    outages = tuple(_outage(layout, etcds, zone, keys, most, namespace is None) for zone in zones)
    limits = [_LIMITS]
    if namespace is not None:
        limits.append("etcd and the control plane are not checked with --namespace.")
    else:
        limits += _etcd_limits(layout, etcds)
    if layout.unscheduled:
        limits.append(f"Left out: {several(layout.unscheduled, 'pod')} without a node.")
    unjudged = tuple(_gaps(layout, etcds, namespace))
    return ZoneForecast(zones=outages, workloads=len(keys), unjudged=unjudged, limits=tuple(limits))


def _is_reported(key: WorkloadKey, namespace: str | None) -> bool:
    return key.kind != "Node" and namespace in (None, key.namespace)


def _outage(
    layout: Layout,
    etcds: Sequence[Etcd],
    zone: str,
    keys: Sequence[WorkloadKey],
    most: int | None,
    with_control_plane: bool,
) -> ZoneOutage:
    nodes = layout.nodes
    quorums = tuple(quorum_without(zone, etcd, nodes) for etcd in etcds if etcd.members)
    losses: dict[WorkloadKey, _Loss] = {}
    count = nodes.zones[zone].bit_count()
    findings: Iterator[ZoneFinding]
    if nodes.zones[zone] == nodes.all:
        what = "has all nodes, so every pod is lost and none can be replaced"
        check = "Add nodes in other zones, or plan to fail over to another cluster."
        findings = iter([_cluster_finding("zone-only", f"Zone/{zone}", what, check, count, count)])
    else:
        stuck = Outage(layout, zone, {}).replace_pods()
        shared: dict[_Loss, _Loss] = {}  # most are equal
        for key in keys:
            loss = _loss(layout, key, zone, stuck)
            losses[key] = shared.setdefault(loss, loss)
        findings = _workload_findings(layout, zone, losses, stuck)
        if with_control_plane:
            findings = chain(findings, _control_plane_findings(layout, zone, quorums))
    counts, worst = _count_and_keep_worst(findings, most)
    groups = (group for key in keys for group in layout.workloads[key])
    return ZoneOutage(
        zone=zone,
        nodes=count,
        pods=sum(nodes.zone_of[pod.node] == zone for group in groups for pod in group.replicas),
        counts=counts,
        findings=worst,
        waiting=_list_waiting(losses, most),
        etcd=quorums,
    )


def _count_and_keep_worst(
    findings: Iterator[ZoneFinding], most: int | None
) -> tuple[dict[str, int], tuple[ZoneFinding, ...]]:
    """Count the findings by rule, and keep the first ``most``. Both are sorted worst first."""
    counts = Counter[str]()
    kept = []
    for finding in findings:
        counts[finding.rule] += 1
        if most is None or counts[finding.rule] <= most:
            kept.append(finding)
    kept.sort(key=lambda finding: _RANKS[finding.rule])
    return {rule: counts[rule] for rule in ZONE_RULES if rule in counts}, tuple(kept[:most])


def _list_waiting(losses: Mapping[WorkloadKey, _Loss], most: int | None) -> tuple[str, ...]:
    """StatefulSets that go on with fewer pods. Those that lose the largest share come first."""
    keys = [
        key
        for key, loss in losses.items()
        if loss.obstacle == Obstacle(Cause.STATEFUL_SET)
        and not (loss.loses_all or loss.loses_majority)
    ]
    keys.sort(key=lambda key: -losses[key].lost / losses[key].pods)
    names = [f"{key} ({losses[key].lost} of {losses[key].pods})" for key in keys[:most]]
    more = len(keys) - len(names)
    return (*names, f"and {more:,} more") if more else tuple(names)


def _loss(layout: Layout, key: WorkloadKey, zone: str, stuck: Mapping[Group, Stuck]) -> _Loss:
    zone_of = layout.nodes.zone_of
    pods = lost = ready = ready_lost = pending = unreplaced = 0
    obstacle = None
    for group in layout.workloads[key]:
        in_zone = [replica for replica in group.replicas if zone_of[replica.node] == zone]
        pods += len(group.replicas)
        lost += len(in_zone)
        ready += sum(replica.is_ready for replica in group.replicas)
        ready_lost += sum(replica.is_ready for replica in in_zone)
        if group in stuck:
            pending += len(stuck[group].replicas)
            obstacle = stuck[group].obstacle
        elif in_zone and not group.is_replaced:
            unreplaced += len(in_zone)
            obstacle = Obstacle(_NEVER_REPLACED.get(key.kind.partition(".")[0], Cause.TOLERATION))
    loses_all = lost == pods or 0 < ready == ready_lost
    loses_majority = (
        key.kind.partition(".")[0] == "StatefulSet"
        and pods >= _SMALLEST_QUORUM
        and not loses_all
        and ready - ready_lost <= pods // 2 < ready
    )
    return _Loss(pods, lost, loses_all, pending, pending + unreplaced, obstacle, loses_majority)


def _rule_of(key: WorkloadKey, loss: _Loss) -> str | None:
    # Nobody calls a Job, so it only matters whether it can go on.
    if loss.loses_all and (loss.missing or key.kind != "Job"):
        return "zone-down" if loss.missing == loss.lost else "zone-all-pods"
    if loss.loses_majority:
        return "zone-quorum"
    if loss.obstacle is None or loss.obstacle.cause in _NEVER_REPLACED.values():
        return None
    return "zone-pending"


def _workload_findings(
    layout: Layout, zone: str, losses: Mapping[WorkloadKey, _Loss], stuck: Mapping[Group, Stuck]
) -> Iterator[ZoneFinding]:
    patches, still_stuck = _try_spread_patches(layout, zone, stuck)
    for key, loss in losses.items():
        rule = _rule_of(key, loss)
        controller = layout.controllers.get(key)
        if rule is None or (controller is not None and rule in controller.accepted):
            continue
        patch, check = _fix(layout, key, loss, patches.get(key), still_stuck.get(key))
        if patch and controller is not None:
            check = " ".join(_list_patch_warnings(controller))
        owner, owner_from = layout.owner_of(key)
        yield ZoneFinding(
            rule=rule,
            about=str(key),
            owner=owner,
            owner_from=owner_from,
            what=_describe(loss),
            why=ZONE_RULES[rule],
            change=(patch,) if patch else (),
            check=check or "",
            cause=loss.obstacle.cause.value if loss.obstacle else None,
            pods=loss.pods,
            lost=loss.lost,
            pending=loss.pending,
        )


def _list_patch_warnings(controller: Controller) -> Iterator[str]:
    if controller.managed_by is not None:
        yield f"{controller.managed_by} manages it, so change it there."
    if controller.spec.strategy.is_recreate or controller.spec.update_strategy.is_recreate:
        yield STOPS_ALL_PODS


def _try_spread_patches(
    layout: Layout, zone: str, stuck: Mapping[Group, Stuck]
) -> tuple[dict[WorkloadKey, Manifest], dict[WorkloadKey, Obstacle]]:
    """Fail the zone again with all patches. Returns them, and what is in the way even then."""
    keys = {group.workload for group, left in stuck.items() if left.obstacle.cause is Cause.SPREAD}
    patches = {key: patch for key in keys if (patch := fixes.relax_spread(layout, key))}
    if not patches:
        return {}, {}
    changed = {
        group: fixes.relaxed(group.demands, len(layout.nodes.zones))
        for key in patches
        for group in layout.workloads[key]
    }
    after = Outage(layout, zone, changed).replace_pods()
    return patches, {group.workload: left.obstacle for group, left in after.items()}


def _fix(
    layout: Layout, key: WorkloadKey, loss: _Loss, patch: Manifest | None, after: Obstacle | None
) -> tuple[Manifest | None, str | None]:
    """A patch, or else what to check. ``after`` is in the way even with the spread ``patch``."""
    if loss.loses_majority:
        return None, _SPREAD_MEMBERS
    if patch is not None and after is None:
        if loss.pods == 1 and key in layout.with_data:
            warning = warn_of_lone_store("that pod may keep data")
            return None, f"{fixes.CHECKS[Cause.SPREAD]} {warning}"
        return patch, None
    if patch is not None and after is not None and after.cause is not Cause.SPREAD:
        first = f"nodeTaintsPolicy: Honor is not enough, because {_reason(after)}."
        return None, f"{first} {fixes.CHECKS[after.cause]}"
    if loss.obstacle is not None:
        return None, fixes.CHECKS[loss.obstacle.cause]
    if loss.pods == 1:
        return None, "Run two replicas in different zones, if the application can."
    if loss.lost < loss.pods:
        return None, "Find out why its pods in the other zones are not Ready."
    if key in layout.with_host_paths:
        return None, "Spread its pods over zones, unless they need the data in their hostPath."
    if (patch := fixes.add_spread(layout, key)) is not None:
        return patch, None
    return None, "Spread its pods over zones. If its rules already ask for that, restart it."


def _reason(obstacle: Obstacle) -> str:
    return fixes.REASONS[obstacle.cause].format(subject=obstacle.subject)


def _describe(loss: _Loss) -> str:
    if loss.lost == loss.pods:
        lost = "loses its only pod" if loss.pods == 1 else f"loses all {loss.pods:,} pods"
    else:
        lost = f"loses {loss.lost:,} of {loss.pods:,} pods"
        lost += ", including all Ready ones" if loss.loses_all else ""
        lost += ", which leaves no majority Ready" if loss.loses_majority else ""
    if loss.obstacle is None:
        return f"{lost}, and there is room for replacements in other zones"
    if loss.pending:
        outcome = several(loss.pending, "replacement stays", "replacements stay") + " Pending"
    else:
        outcome = several(loss.missing, "pod is", "pods are") + " not replaced"
    return f"{lost}, and {outcome}, because {_reason(loss.obstacle)}"


def _control_plane_findings(
    layout: Layout, zone: str, quorums: Sequence[Quorum]
) -> Iterator[ZoneFinding]:
    for quorum in quorums:
        if quorum.is_kept is False:
            left = quorum.left + quorum.unlocated
            what = f"loses its quorum with {left} of {several(quorum.members, 'member')} left"
            check = (
                "Run members in three zones, with fewer than half of them in each. If this is the"
                " cluster's own etcd, no pod is replaced without it."
            )
            lost = quorum.members - left
            yield _cluster_finding("zone-quorum", quorum.about, what, check, quorum.members, lost)
    zones = [layout.nodes.zone_of[node] for node in control_plane_nodes(layout.nodes)]
    if set(zones) == {zone}:
        what = "loses all of its nodes, so none of the replacements in this forecast happens"
        check = "Run control plane nodes in three zones."
        count = len(zones)
        yield _cluster_finding(
            "zone-control-plane", "ControlPlane/nodes", what, check, count, count
        )


def _cluster_finding(
    rule: str, about: str, what: str, check: str, total: int, lost: int
) -> ZoneFinding:
    return ZoneFinding(
        rule=rule,
        about=about,
        owner=_ADMINISTRATORS,
        owner_from="",
        what=what,
        why=ZONE_RULES[rule],
        check=check,
        pods=total,
        lost=lost,
    )


def _etcd_limits(layout: Layout, etcds: Sequence[Etcd]) -> Iterator[str]:
    if not control_plane_nodes(layout.nodes):
        yield "No control plane node is visible, as in a managed cluster. Ask its provider."
    if any(etcd.is_assumed for etcd in etcds):
        yield "No static pod of etcd is visible, so its members were inferred from node roles."


def _gaps(layout: Layout, etcds: Sequence[Etcd], namespace: str | None) -> Iterator[str]:
    nodes = layout.nodes
    if unzoned := [name for name, node in nodes.numbers.items() if nodes.zone_of[node] is None]:
        yield f"These nodes have no zone label, and are assumed to survive: {listed(unzoned)}."
    for doubt, sentence in _DOUBTS.items():
        doubted = layout.doubts.get(doubt, ())
        if keys := sorted(str(key) for key in doubted if _is_reported(key, namespace)):
            yield f"{sentence}: {listed(keys)}."
    for etcd in etcds:
        if not etcd.members:
            yield f"No member of {etcd.about} was found, so its quorum was not checked."
        elif any(node is None or nodes.zone_of[node] is None for node, _ in etcd.members):
            yield f"The zones of some members of {etcd.about} are not known."
