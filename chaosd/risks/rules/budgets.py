"""Rules about the PodDisruptionBudgets that exist.

The arithmetic is that of k8s.io/kubernetes/pkg/controller/disruption.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from chaosd.findings import Manifest
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.workers import find_job_runner
from chaosd.risks.advice import Advice, Field, format_span, kubectl, manifest
from chaosd.risks.census import BARE_POD, Census, PodSet, count_pods
from chaosd.risks.cluster import Name
from chaosd.risks.objects import JOB_LABEL, Budget, Role
from chaosd.risks.operators import Operator, operator_of
from chaosd.risks.rules.subject import Scan, Subject, once_per_scan
from chaosd.risks.traits import keeps_data
from chaosd.text import listed

BUDGETS = "poddisruptionbudgets"
TWO_BUDGETS = "two-budgets"
NO_JOBS = {"key": JOB_LABEL, "operator": "DoesNotExist"}
"""The requirement that keeps the pods of Jobs out of a selector."""
_MANY_PODS = 1_000_000
_DOWN_IN_DRAINS = "With only one pod, it is then down for a while whenever its node drains."
_ONE_AT_A_TIME = {"maxUnavailable": 1, "minAvailable": None}


class BudgetVerdict(NamedTuple):
    """Why a budget never allows an eviction, and a patch of its spec, or else what to check."""

    problem: str
    fix: Manifest | None = None
    check: str = ""


def never_allows(subject: Subject) -> Advice | None:
    """Find budgets that allow no eviction, however healthy their pods are.

    Incident: an AKS upgrade failed and left the cluster in a failed state (azure-workload-identity,
    issue 824).
    """
    budgets = [budget for budget in subject.budgets if _verdict(subject, budget)]
    if subject.role is Role.BATCH:  # Jobs end by themselves, so others are named if there are any
        budgets = [budget for budget in budgets if not _covers_drained_pods(subject, budget)]
    advice = _advise_blocking(subject, budgets)
    return advice._replace(field=limit_field(budgets[0])) if advice else None


def doubt_about_loosening(subject: Subject) -> str | None:
    """What to check first, if only that keeps :func:`never_allows` from offering its patch."""
    own = (budget for budget in subject.budgets if budget.owner is None)
    return _first_doubt(subject, _loosened(subject, own))


def _loosened(scan: Scan, budgets: Iterable[Budget]) -> list[Budget]:
    """Those of these budgets whose fix raises their limit."""
    return [
        budget
        for budget in budgets
        if (verdict := _verdict(scan, budget)) and "maxUnavailable" in (verdict.fix or {})
    ]


def _first_doubt(scan: Scan, loosened: Iterable[Budget]) -> str | None:
    doubt = next(filter(None, (_doubt_about_eviction(scan, budget) for budget in loosened)), None)
    return doubt and f"{doubt} Then replace the budget's limit with maxUnavailable: 1."


def limit_field(budget: Budget) -> Field:
    """The field that says how many evictions a budget allows."""
    name = "minAvailable" if budget.spec.max_unavailable is None else "maxUnavailable"
    return Field(budget, ("spec", name))


def _advise_blocking(scan: Scan, budgets: Sequence[Budget]) -> Advice | None:
    blocking = [(budget, verdict) for budget in budgets if (verdict := _verdict(scan, budget))]
    if not blocking:
        return None
    what = "; ".join(_describe(scan, budget, verdict) for budget, verdict in blocking)
    staying = [pair for pair in blocking if _name(pair[0]) not in _redundant(scan)]
    if not staying:
        return Advice(what, check=f"Delete it, as the fix of {TWO_BUDGETS} says.")
    for budget, verdict in staying:
        if check := _why_patch_is_reverted(budget) or verdict.check:
            return Advice(what, check=check)
    loosened = _loosened(scan, (budget for budget, _ in staying))
    if doubt := _first_doubt(scan, loosened):
        return Advice(what, check=doubt)
    patches = tuple(_patch(budget, verdict.fix or {}) for budget, verdict in staying)
    is_alone = any(scan.census.count_under(budget) == 1 for budget in loosened)
    return Advice(what, patches, check=_DOWN_IN_DRAINS if is_alone else "")


@once_per_scan
def _doubt_about_eviction(scan: Scan, budget: Budget) -> str | None:
    """Why a budget may be closed on purpose: for a store with no pod to spare, or for long jobs."""
    sets = scan.census.under(budget)
    stores = [pods for pods in sets if keeps_data(pods.workload)]
    match count_pods(stores):
        case 1:
            return "Its only pod holds data. Make sure that it may be down while its node drains."
        case 2:
            return "If its two pods form a quorum, add a third first, or each drain stops both."
    for pods in filter(_is_drained, sets):
        for container in pods.workload.template.spec.containers or ():
            if runner := find_job_runner(container.command_line):
                return f"It runs {runner.name}. Make sure that an eviction loses none of its jobs."
    return None


def _why_patch_is_reverted(budget: Budget) -> str | None:
    if (owner := budget.owner) is None:
        return None
    return f"{owner.kind} {owner.name} manages budget {budget.name}, so change it there."


@once_per_scan
def _covers_drained_pods(scan: Scan, budget: Budget) -> bool:
    return any(map(_is_drained, scan.census.under(budget)))


def _is_drained(pods: PodSet) -> bool:
    """Whether these pods are always there, and a drain evicts them."""
    return pods.count > 0 and pods.role is not Role.PER_NODE


def _describe(scan: Scan, budget: Budget, verdict: BudgetVerdict) -> str:
    since = budget.closed_since if scan.cluster.live else None
    ago = f", for {format_span(scan.now - since)}" if since else ""
    return f"budget {budget.name} {verdict.problem}{ago}"


@once_per_scan
def _verdict(scan: Scan, budget: Budget) -> BudgetVerdict | None:
    return None if _is_lifted_by_operator(scan, budget) else _judge(scan, budget)


def _is_lifted_by_operator(scan: Scan, budget: Budget) -> bool:
    """Whether an operator lets a drain go on. CloudNativePG needs a standby to switch over to."""
    operator = operator_of(budget)
    if operator is Operator.CLOUDNATIVE_PG:
        owners = {pods.key for pods in scan.census.under(budget)}
        return sum(scan.subject(key).replicas for key in owners) > 1
    return operator is not None


def _judge(scan: Scan, budget: Budget) -> BudgetVerdict | None:
    sets = scan.census.under(budget)
    jobs = [pods for pods in sets if pods.role is Role.BATCH]
    others = [pods for pods in sets if pods.role is not Role.BATCH]
    has_status = scan.cluster.live and not budget.stale
    without_scale = [pods for pods in others if not _has_scale(pods, budget, has_status=has_status)]
    if budget.needs_scale and (without_scale or (jobs and not others)):
        return _judge_uncomputable(budget, without_scale or jobs)
    is_too_tight = _is_too_tight(budget, others)
    if is_too_tight and budget.allowed_evictions(_MANY_PODS) and _may_have_more_pods(scan, others):
        is_too_tight = False
    if is_too_tight and (without_scale or not any(map(_is_replicated, others))):
        check = (
            "Set minAvailable lower than the number of its pods, if they can spare one."
            " maxUnavailable works only if all their owners have a scale subresource."
        )
        return BudgetVerdict(_tightness(scan, others), check=check)
    narrowed = {"selector": with_requirements(budget.spec.selector, [NO_JOBS])} if jobs else {}
    if is_too_tight:
        return BudgetVerdict(_tightness(scan, others), _ONE_AT_A_TIME | narrowed)
    if budget.needs_scale and jobs:
        return BudgetVerdict(_uncomputable(jobs[0]), narrowed)
    return None


def _may_have_more_pods(scan: Scan, sets: Sequence[PodSet]) -> bool:
    """Whether a file that was not rendered is about these pods, and so may add to them."""
    plurals = () if scan.cluster.live else (BUDGETS, "horizontalpodautoscalers")
    return any(scan.cluster.is_unread(plural, pods.key) for plural in plurals for pods in sets)


def _is_replicated(pods: PodSet) -> bool:
    return pods.role is Role.REPLICATED and pods.count > 0


def _has_scale(pods: PodSet, budget: Budget, *, has_status: bool) -> bool:
    """Whether these pods let a budget be computed. Bare pods do, because they are left out.

    Of a custom owner, only the status of a budget that has asked for its scale can tell.
    """
    if pods.role is not Role.UNKNOWN:
        return pods.role is Role.REPLICATED
    if pods.key.kind == BARE_POD:
        return True
    return budget.needs_scale and not (has_status and budget.sync_failed)


def _judge_uncomputable(budget: Budget, culprits: Sequence[PodSet]) -> BudgetVerdict | None:
    culprit = culprits[0]
    if culprit.role is Role.BATCH and budget.allowed_evictions(1) == 0:
        return None  # the usual way to let a Job finish
    check = (
        f"Leave the pods of {culprit.key.kind} {culprit.key.name} out of its selector,"
        " or give minAvailable as a number of pods."
    )
    return BudgetVerdict(_uncomputable(culprit), check=check)


def _uncomputable(pods: PodSet) -> str:
    return (
        f"refuses every eviction while it selects a pod of {pods.key.kind} {pods.key.name},"
        " whose replicas Kubernetes can't count"
    )


def _is_too_tight(budget: Budget, sets: Sequence[PodSet]) -> bool:
    """By its spec. Its status counts leftover evicted pods, and today's replicas."""
    if not any(map(_is_drained, sets)):
        return False
    healthy = count_pods(sets)
    if not budget.needs_scale:
        return budget.allowed_evictions(healthy) == 0
    expected = count_pods(pods for pods in sets if pods.key.kind != BARE_POD)
    return expected == 0 or healthy <= expected - budget.allowed_evictions(expected)


def _tightness(scan: Scan, sets: Sequence[PodSet]) -> str:
    if any(pods.key in scan.cluster.autoscalers for pods in sets):
        return "allows no eviction at the autoscaler's minimum"
    return "never allows an eviction"


def with_requirements(selector: Manifest | None, requirements: Sequence[Manifest]) -> Manifest:
    """A narrower selector. It is complete, because a patch replaces the list, or all of it."""
    selector = selector or {}
    expressions = [*(selector.get("matchExpressions") or ()), *map(dict, requirements)]
    return {**selector, "matchExpressions": expressions} if expressions else selector


def two_budgets(subject: Subject) -> Advice | None:
    """Find overlapping budgets: the Eviction API answers 500 (kubernetes, issue 75957)."""
    overlaps = [pods.budgets for pods in subject.sets if len(pods.budgets) > 1]
    if not overlaps:
        return None
    spare = (budget for budget in overlaps[0] if _name(budget) in _redundant(subject))
    field = Field(next(spare, overlaps[0][-1]), ("spec", "selector"))
    return _advise_overlaps(subject, subject.key, overlaps)._replace(field=field)


def _advise_overlaps(scan: Scan, key: WorkloadKey, overlaps: Sequence[Sequence[Budget]]) -> Advice:
    names = [budget.name for budget in overlaps[0]]
    covering = f"{' and '.join(names)} both" if len(names) == 2 else f"{listed(names)} all"
    what = f"budgets {covering} cover its pods"
    redundant = _redundant(scan)
    if not all(_is_resolved(budgets, redundant) for budgets in overlaps):
        check = (
            "Narrow their selectors until only one matches these pods. Deleting one would leave"
            " pods with less protection, or a controller would create it again."
        )
        return Advice(what, check=check)
    doomed = sorted({_name(budget) for budgets in overlaps for budget in budgets} & redundant)
    deleted = scan.plan.deleted
    new = [name for name in doomed if name not in deleted]
    if not new:
        return Advice(what, check=f"The fix for {deleted[doomed[0]]} fixes this too.")
    deleted.update(dict.fromkeys(new, key))
    arguments = " ".join(name for _, name in new)
    return Advice(what, run=kubectl(key.namespace, f"delete pdb {arguments}"))


def _is_resolved(budgets: Sequence[Budget], redundant: set[Name]) -> bool:
    return sum(_name(budget) not in redundant for budget in budgets) <= 1


def _redundant(scan: Scan) -> set[Name]:
    """The budgets that can all be deleted, because another one protects each of their pods.

    Narrow ones go first, since a wide one may also cover pods that are not in the manifests.
    """
    plan = scan.plan
    if plan.redundant is not None:
        return plan.redundant
    census = scan.census
    candidates = [
        budget
        for _, budget in sorted(scan.cluster.budgets_by_name.items(), reverse=True)
        if budget.owner is None
        and budget.namespace not in census.crowded
        and (sets := census.under(budget))
        and all(len(pods.budgets) > 1 for pods in sets)
        and not any(scan.cluster.is_unread(BUDGETS, pods.key) for pods in sets)
    ]
    candidates.sort(
        key=lambda budget: (
            len(census.under(budget)),
            -len(getattr(budget.selector, "requirements", ())),
            _verdict(scan, budget) is None,
        )
    )
    spare = set[Name]()
    for budget in candidates:
        if all(_is_protected(census, pods, budget, spare) for pods in census.under(budget)):
            spare.add(_name(budget))
    plan.redundant = set()
    for key, sets in census.sets.items() if spare else ():
        # Only a deletion that some finding will advise counts.
        is_reported = sets[0].role is not Role.PER_NODE and scan.subject(key).is_for(TWO_BUDGETS)
        if is_reported and all(_is_resolved(pods.budgets, spare) for pods in sets):
            plan.redundant |= spare & {_name(it) for pods in sets for it in pods.budgets}
    return plan.redundant


def _is_protected(census: Census, pods: PodSet, without: Budget, gone: set[Name]) -> bool:
    """Whether another budget keeps one of these pods up, or at least allows no more evictions."""
    limit = max(1, pods.count - 1, without.allowed_evictions(census.count_under(without)))
    return any(
        budget is not without
        and _name(budget) not in gone
        and budget.allowed_evictions(census.count_under(budget)) <= limit
        for budget in pods.budgets
    )


def only_budget(subject: Subject) -> Budget | None:
    """The budget that decides on all its pods once duplicates are deleted, unless that blocks."""
    budgets = subject.budgets
    if len(budgets) > 1:
        budgets = [budget for budget in budgets if _name(budget) not in _redundant(subject)]
    if len(budgets) != 1 or operator_of(budgets[0]) or _verdict(subject, budgets[0]):
        return None
    return budgets[0] if all(pods.budgets for pods in subject.sets) else None


def advise_tightening(subject: Subject, budget: Budget, what: str, obstacle: str | None) -> Advice:
    """Advise one eviction at a time. ``obstacle`` says why that could block a drain."""
    if reverted := _why_patch_is_reverted(budget):
        return Advice(what, check=reverted)
    for pods in subject.census.under(budget):
        if pods.key != subject.key:
            shared = f"Budget {budget.name} also covers {pods.key.kind} {pods.key.name}."
            return Advice(what, check=f"{shared} Let it allow fewer evictions, or split it.")
    if obstacle:
        return Advice(what, check=f"A tighter budget could block drains, because {obstacle}.")
    change: dict[str, object] = dict(_ONE_AT_A_TIME)
    if not keeps_data(subject.workload) and not budget.spec.unhealthy_pod_eviction_policy:
        change["unhealthyPodEvictionPolicy"] = "AlwaysAllow"
    return Advice(what, (_patch(budget, change),))


def broken_pods(subject: Subject) -> Advice | None:
    """Find a budget that protects a broken pod (kubernetes, issue 72320).

    Workloads with data are skipped, because a quorum needs its members.
    """
    span = subject.unready_for
    if span is None or keeps_data(subject.workload):
        return None
    protecting = [
        budget
        for budget in subject.budgets
        if _protects_unhealthy_pods(budget)
        and _verdict(subject, budget) is None
        and _name(budget) not in _redundant(subject)
    ]
    if not protecting:
        return None
    what = f"budget {protecting[0].name} protects a pod that has not been Ready for"
    what = f"{what} {format_span(span)}"
    if reverted := next(filter(None, map(_why_patch_is_reverted, protecting)), None):
        return Advice(what, check=reverted)
    if pods := next(filter(None, (_find_quorum(subject, budget) for budget in protecting)), None):
        check = (
            f"Fix the pod. The budget also covers {pods.key.kind} {pods.key.name},"
            " which may need its unready pods for a quorum."
        )
        return Advice(what, check=check)
    change = {"unhealthyPodEvictionPolicy": "AlwaysAllow"}
    return Advice(what, tuple(_patch(budget, change) for budget in protecting))


@once_per_scan
def _find_quorum(scan: Scan, budget: Budget) -> PodSet | None:
    """The first pods under a budget that may be members of a quorum."""
    sets = scan.census.under(budget)
    return next((it for it in sets if it.role is Role.UNKNOWN or keeps_data(it.workload)), None)


def _protects_unhealthy_pods(budget: Budget) -> bool:
    status = budget.status
    has_enough_healthy = status.current_healthy >= status.desired_healthy > 0
    can_evict = has_enough_healthy or status.disruptions_allowed > 0
    return not can_evict and budget.spec.unhealthy_pod_eviction_policy != "AlwaysAllow"


def _patch(budget: Budget, spec: Manifest) -> Manifest:
    return manifest("policy/v1", "PodDisruptionBudget", budget, spec)


def _name(budget: Budget) -> Name:
    return budget.namespace, budget.name
