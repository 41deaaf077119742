"""Rules about where pods run, and where their replacements could."""

from collections.abc import Iterable
from copy import deepcopy
from typing import Any

from msgspec import structs

from chaosd.findings import Manifest
from chaosd.k8s.patches import change_pod
from chaosd.k8s.selector import from_label_selector
from chaosd.risks.advice import Advice, kubectl
from chaosd.risks.cluster import HOSTNAME, ZONE, Domains, Placement
from chaosd.risks.objects import Deployment, DeploymentConfig, Rollout, StatefulSet, percentage
from chaosd.risks.pod_template import PREFERRED, REQUIRED, TemplateSpec, Verbatim
from chaosd.risks.rules.subject import MIN_AGE, Subject
from chaosd.risks.traits import has_disks, has_shared_disk, keeps_data, node_data, pinned_node
from chaosd.text import several

FITS_NOWHERE = "fits-nowhere"
_DEFAULT_MAX_UNAVAILABLE = "25%"
_UNSEEN_PIN = "Make sure that nothing else needs that node, such as a firewall rule or a license."
_OLD_PODS_REPEL = "because the anti-affinity of the old pods keeps the new ones Pending"


def fits_nowhere(subject: Subject) -> Advice | None:
    """Find pods whose replacement has no node to run on (kubernetes, issue 116891)."""
    spec = subject.spec
    if node := pinned_node(spec):
        what = f"its pods can only run on node {node}"
        check = _why_pin_must_stay(subject)
        advice = Advice(what, check=check) if check else _advise_relaxation(subject, what)
        return advice._replace(field=subject.pod_field(*_path_of_pin(spec)))
    if not (shortages := _shortages(subject, spec)):
        return None
    key = HOSTNAME if HOSTNAME in shortages else min(shortages)
    total, lone = shortages[key]
    what = f"each of its {several(subject.replicas, 'pod')} needs its own"
    if key == HOSTNAME:
        what += f" node, and only {several(total, 'node')} can run them"
        add = "Add a node."
    else:
        what += f" {key.rpartition('/')[2]}, none is free, and {lone} has only one node for them"
        add = f"Add a node to {lone}."
    if not _may_share_nodes(subject):
        reason = "use the same ports of their node" if spec.uses_node_ports else "hold data"
        return Advice(what, check=f"{add} Its pods {reason}, so they should not share one.")
    # With room for one pod, a softer rule finds no other node, or its rollout is an outage.
    if any(domains.total < 2 for domains in _exclusive_domains(subject, spec).values()):
        return Advice(what, check=add)
    return _advise_relaxation(subject, what)


def _advise_relaxation(subject: Subject, what: str) -> Advice:
    """Advise softer constraints, with a rollout that can finish."""
    if reason := subject.why_pods_cant_be_patched:
        return Advice(what, check=f"Make that placement preferred instead of required. {reason}")
    workload = subject.workload
    change = _relaxation(subject)
    check = _UNSEEN_PIN if pinned_node(subject.spec) else ""
    advice = Advice(what, (subject.pod_patch(change),), check=check)
    shortages = _shortages(subject, _unpinned(subject.spec))
    if not shortages or workload.spec.strategy.type == "Recreate":
        return advice
    if isinstance(workload, Rollout | DeploymentConfig):
        check = "Make its anti-affinity preferred. The rollout must remove an old pod first"
        return Advice(what, check=f"{check}, {_OLD_PODS_REPEL}.")
    # Other kinds remove an old pod first, and pinned pods leave the other nodes free.
    if not isinstance(workload, Deployment) or pinned_node(subject.spec):
        return advice
    replicas = max(subject.replicas, workload.spec.replicas or 0)
    # Pods that are Pending already count as unavailable.
    running = min(it.total for it in _exclusive_domains(subject, subject.spec).values())
    needed = replicas - running + 1
    if _max_unavailable(workload, replicas) >= needed:
        return advice
    strategy = {"rollingUpdate": {"maxUnavailable": needed}}
    check = f"Make sure that it can spare a pod. The rollout removes one first, {_OLD_PODS_REPEL}."
    patch = subject.patch({"strategy": strategy, **change_pod(change)})
    return Advice(what, (patch,), check=check)


def _max_unavailable(deployment: Deployment, replicas: int) -> int:
    """Unlike a budget, a rollout rounds a percentage down."""
    update = deployment.spec.strategy.rolling_update
    limit = update.max_unavailable if update else None
    if isinstance(limit, int):
        return limit
    return (percentage(limit or _DEFAULT_MAX_UNAVAILABLE) or 0) * replicas // 100


def _path_of_pin(spec: TemplateSpec) -> tuple[str, ...]:
    if spec.node_name:
        return ("nodeName",)
    if HOSTNAME in (spec.node_selector or {}):
        return ("nodeSelector", HOSTNAME)
    return ("affinity", "nodeAffinity", REQUIRED)


def _why_pin_must_stay(subject: Subject) -> str | None:
    """What to check before pods are allowed to leave their node, or None if they can."""
    spec = subject.spec
    free = _unpinned(spec)
    if path := node_data(spec):
        return f"It mounts {path} from that node. Move the data to a volume before you unpin it."
    if has_disks(subject.workload):
        return "Make sure that its volumes can be attached to other nodes before you unpin it."
    if spec.uses_node_ports:
        return "It listens on that node's address. Find out who calls it there before you unpin it."
    if pinned_node(free):
        return (
            "Replace its nodeName or required node affinity with a preferred one, if it can move."
        )
    nodes = _known_placement(subject, free)
    if nodes is not None and (nodes.nodes < 2 or not _can_be_relaxed(subject, free)):
        return "Add a node that it can run on before you unpin it."
    return None


def _unpinned(spec: TemplateSpec) -> TemplateSpec:
    selector = {key: value for key, value in (spec.node_selector or {}).items() if key != HOSTNAME}
    return structs.replace(spec, node_selector=selector or None)


def _can_be_relaxed(subject: Subject, spec: TemplateSpec) -> bool:
    return not _shortages(subject, spec) or _may_share_nodes(subject)


def _may_share_nodes(subject: Subject) -> bool:
    return not subject.spec.uses_node_ports and not keeps_data(subject.workload)


def _relaxation(subject: Subject) -> Manifest:
    """The patch that makes the pin and the anti-affinity preferred, and keeps all other terms."""
    spec = subject.spec
    change: dict[str, Any] = {}
    affinity: dict[str, Any] = {}
    if node := pinned_node(spec):
        requirement = {"key": HOSTNAME, "operator": "In", "values": [node]}
        term = {"weight": 100, "preference": {"matchExpressions": [requirement]}}
        change["nodeSelector"] = {HOSTNAME: None}
        affinity["nodeAffinity"] = {PREFERRED: [*(spec.node_affinity.preferred or ()), term]}
    if shortages := _shortages(subject, _unpinned(spec)):
        terms = spec.pod_anti_affinity
        own = [term for key in shortages for term in _own_terms(subject, terms.required, key)]
        soft = [{"weight": 100, "podAffinityTerm": term} for term in own]
        softened = set(map(id, own))
        affinity["podAntiAffinity"] = {
            REQUIRED: [term for term in terms.required or () if id(term) not in softened] or None,
            PREFERRED: [*(terms.preferred or ()), *soft],
        }
    return {**change, "affinity": affinity}


def _known_placement(subject: Subject, spec: TemplateSpec) -> Placement | None:
    """Where such pods can run. None if nodes are unknown, or get replaced: a new one takes pods."""
    if not subject.cluster.nodes:
        return None
    placement = subject.cluster.placement(spec)
    return None if placement.is_managed else placement


def _shortages(subject: Subject, spec: TemplateSpec) -> dict[str, Domains]:
    """The topology keys by which its anti-affinity leaves no node for some replacement."""
    return {
        key: domains
        for key, domains in _exclusive_domains(subject, spec).items()
        if domains.total <= subject.replicas and (key == HOSTNAME or domains.lone is not None)
    }


def _exclusive_domains(subject: Subject, spec: TemplateSpec) -> dict[str, Domains]:
    """The domains that take only one of its pods each, by topology key."""
    terms = spec.pod_anti_affinity.required
    if not terms or (placement := _known_placement(subject, spec)) is None:
        return {}
    nodes = subject.cluster.allowed_nodes(spec)
    by_key = {}
    for key in sorted({str(term.get("topologyKey")) for term in terms if _selects(term, subject)}):
        if key == HOSTNAME:
            by_key[key] = Domains(placement.nodes, None)
        elif domains := subject.cluster.domains(nodes, key):
            by_key[key] = domains
    return by_key


def _own_terms(subject: Subject, terms: Iterable[Verbatim] | None, key: str) -> list[Verbatim]:
    """The affinity terms or spread constraints that are about its own pods, by this label."""
    return [
        term for term in terms or () if term.get("topologyKey") == key and _selects(term, subject)
    ]


def _selects(term: Verbatim, subject: Subject) -> bool:
    namespaces = term.get("namespaces") if term.get("namespaceSelector") is None else None
    own = subject.key.namespace
    if own and namespaces and isinstance(namespaces, list) and own not in namespaces:
        return False
    try:
        selector = from_label_selector(term.get("labelSelector"))
    except ValueError:
        return False
    return selector is not None and selector.matches(subject.workload.pod_labels)


def scheduling_obstacle(subject: Subject, replicas: int) -> str | None:
    """Why so many pods could not all start, or a budget over them would block a drain for good.

    The answer is a clause. It assumes that the patch of :func:`fits_nowhere` is applied too.
    """
    if not (subject.cluster.nodes or subject.spec.affinity or pinned_node(subject.spec)):
        return None
    advice = fits_nowhere(subject) if subject.is_for(FITS_NOWHERE) else None
    is_relaxed = advice is not None and bool(advice.change)
    spec = _unpinned(subject.spec) if is_relaxed else subject.spec
    if node := pinned_node(spec):
        return f"its pods can only run on node {node}"
    if _own_terms(subject, spec.pod_affinity.required, HOSTNAME):
        return "its pods must all run on the same node"
    placement = _known_placement(subject, spec)
    # If no node can run them now, the nodes that will are not known.
    if placement is None or placement.nodes == 0:
        return None
    if placement.nodes == 1:
        return "only one node can run its pods"
    softened = _shortages(subject, spec) if is_relaxed else {}
    exclusive = _exclusive_domains(subject, spec).items()
    too_few = [
        key for key, domains in exclusive if domains.total < replicas and key not in softened
    ]
    if HOSTNAME in too_few or (spec.uses_node_ports and placement.nodes < replicas):
        return f"each of its pods needs its own node, and there are {placement.nodes}"
    if too_few:
        return (
            f"each of its pods needs its own {too_few[0].rpartition('/')[2]}, and there are too few"
        )
    if _is_spread_too_strictly(subject, placement, replicas):
        return "its spread constraint keeps replacements Pending while a node is cordoned"
    return None


def keeps_pods_apart(subject: Subject) -> bool:
    """Whether two of its pods can't run on one node."""
    terms = subject.spec.pod_anti_affinity.required or ()
    return subject.spec.uses_node_ports or any(_selects(term, subject) for term in terms)


def _is_spread_too_strictly(subject: Subject, placement: Placement, replicas: int) -> bool:
    """Whether the other nodes are full, by maxSkew, while a drained one still has its last pod.

    A cordoned node still counts for the skew, unless ``nodeTaintsPolicy`` is ``Honor``.
    """
    constraints = subject.spec.topology_spread_constraints
    per_node = _own_terms(subject, constraints, HOSTNAME)
    if placement.zones == placement.nodes:
        per_node += _own_terms(subject, constraints, ZONE)
    return any(
        constraint.get("whenUnsatisfiable") != "ScheduleAnyway"
        and constraint.get("nodeTaintsPolicy") != "Honor"
        and isinstance(skew := constraint.get("maxSkew"), int)
        and replicas - 1 > (1 + skew) * (placement.nodes - 1)
        for constraint in per_node
    )


def one_node(subject: Subject) -> Advice | None:
    """Find a workload whose pods are all on one node or in one zone.

    Skipped: pods with a required affinity to others, and the zone of pods with disks, which can't
    move. Incident: one node crashed with all pods of CoreDNS (kops, issue 16982).
    """
    pods = subject.pods
    spec = subject.spec
    if pods.count < 2 or subject.now - pods.youngest < MIN_AGE or not all(pods.nodes):
        return None
    if spec.pod_affinity.required or pinned_node(spec):
        return None
    placement = subject.cluster.placement(spec)
    is_in_one_zone = len(pods.zones) == 1 and bool(pods.zones[0]) and placement.zones > 1
    zone_keys = (ZONE,) if is_in_one_zone and not has_disks(subject.workload) else ()
    if len(pods.nodes) == 1 and placement.nodes > 1:
        # Spread by node alone, they could well stay in their zone.
        return _spread(subject, (HOSTNAME, *zone_keys), f"on node {pods.nodes[0]}")
    if zone_keys:
        return _spread(subject, zone_keys, f"in zone {pods.zones[0]}")
    return None


def _spread(subject: Subject, keys: tuple[str, ...], where: str) -> Advice:
    workload = subject.workload
    spec = subject.spec
    what = f"all of its {subject.pods.count} pods are {where}"
    if has_shared_disk(spec) or node_data(spec):
        check = "Its pods share a volume. Spread them only if other nodes can use it too."
        return Advice(what, check=check)
    if reason := subject.why_pods_cant_be_patched:
        return Advice(what, check=f"Spread its pods by {keys[0]}. {reason}")
    constraints = spec.topology_spread_constraints or ()
    present = [constraint.get("topologyKey") for constraint in constraints]
    if keys[0] in present:
        is_rolling = workload.spec.strategy.type != "Recreate"
        if isinstance(workload, Deployment | StatefulSet) and is_rolling:
            restart = f"rollout restart {workload.kind.lower()}/{workload.name}"
            return Advice(what, run=kubectl(workload.namespace, restart))
        return Advice(what, check="Replace its pods one by one, so that they are spread again.")
    if len(set(map(str, present))) < len(present):
        check = (
            f"Add a spread constraint for {keys[0]} by hand. A patch would merge the existing ones"
            " that share a topologyKey."
        )
        return Advice(what, check=check)
    if not constraints and HOSTNAME not in keys:
        # Any constraint turns off the scheduler's default ones, which spread pods over nodes.
        keys = (*keys, HOSTNAME)
    spreads = [
        {
            "maxSkew": 1,
            "topologyKey": key,
            "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": deepcopy(workload.label_selector),  # or YAML would print an alias
        }
        for key in keys
        if key not in present
    ]
    change = {"topologySpreadConstraints": [*constraints, *spreads]}
    return Advice(f"{what}; the fix takes effect at the next rollout", (subject.pod_patch(change),))
