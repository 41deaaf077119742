"""The rules: risks that a kill or a drain can prove, each with a fix or with what to check.

Anything that no kill could prove is left to linters, and there are at most twelve rules. An
incident in a rule's docstring is a real outage that this risk caused.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from datetime import datetime
from typing import NamedTuple

from msgspec import structs

from chaosd.findings import Finding
from chaosd.k8s.images import IMAGE_GONE
from chaosd.k8s.meta import Object, WorkloadKey
from chaosd.k8s.patches import STOPS_ALL_PODS
from chaosd.risks.advice import Advice, FieldFinding, FieldPlace, note_manager
from chaosd.risks.census import CROWDING, Census, describe_crowding
from chaosd.risks.cluster import Cluster
from chaosd.risks.objects import Role
from chaosd.risks.rules import budgets, images, placement, probes, replicas, webhooks
from chaosd.risks.rules.subject import Plan, Scan, Subject
from chaosd.risks.traits import has_disks, ignored_rules, is_ignored, is_store, node_data

MAX_CONTAINERS = 100
"""Of one workload. Some rules compare each container with every other, or with every port."""
_PODS = "pods"
_NODES = "nodes"
_SERVICES = "services"
_BUDGETS = budgets.BUDGETS
_AUTOSCALERS = ("horizontalpodautoscalers", "scaledobjects")
_WEBHOOKS = ("validatingwebhookconfigurations", "mutatingwebhookconfigurations")
_REPLICATED = (Role.REPLICATED,)
_SERVING = (Role.REPLICATED, Role.PER_NODE)
_EVICTED = (Role.REPLICATED, Role.BATCH, Role.UNKNOWN)
"""A drain leaves the pods of DaemonSets alone."""


class Rule(NamedTuple):
    """Why a risk matters, the check that finds it, and the roles of the workloads that it is for.

    ``needs`` and ``uses`` are plurals of resources. Without one that it needs, the rule could be
    wrong and is skipped. Without one that it uses, it runs, but may miss something.
    """

    why: str
    check: Callable[[Subject], Advice | None] | None = None
    roles: tuple[Role, ...] = ()
    needs: tuple[str, ...] = ()
    uses: tuple[str, ...] = ()


WEBHOOK = "webhook-blocks-pods"
CERTIFICATE = "certificate-expires"
RULES: Mapping[str, Rule] = {
    WEBHOOK: Rule(
        "While it is down, no pod can start: not even its own replacement.",
        needs=(_SERVICES, _PODS, "namespaces"),
        uses=(*_WEBHOOKS, *_AUTOSCALERS),
    ),
    CERTIFICATE: Rule(
        "When it expires, what relies on it stops working at once.",
        uses=(*_WEBHOOKS, "apiservices"),
    ),
    "budget-never-allows": Rule(
        "Its nodes can't be drained: an upgrade waits, fails, or breaks the budget.",
        budgets.never_allows,
        _EVICTED,
        needs=(_BUDGETS, _PODS),
        uses=_AUTOSCALERS,
    ),
    budgets.TWO_BUDGETS: Rule(
        "Kubernetes evicts no pod that two budgets cover, so its nodes can't be drained.",
        budgets.two_budgets,
        _EVICTED,
        needs=(_BUDGETS, _PODS),
    ),
    "broken-pods": Rule(
        "A pod that is already broken blocks the drain of its node.",
        budgets.broken_pods,
        _REPLICATED,
        needs=(_BUDGETS, _PODS),
    ),
    placement.FITS_NOWHERE: Rule(
        "When its node is drained, the replacement has no node to run on.",
        placement.fits_nowhere,
        _REPLICATED,
        uses=(_NODES,),
    ),
    "one-replica": Rule(
        "If that pod is evicted or crashes, requests fail until its replacement is Ready.",
        replicas.one_replica,
        _REPLICATED,
        needs=(_SERVICES, _PODS, *_AUTOSCALERS),
    ),
    IMAGE_GONE: Rule(
        "Its pods only start on nodes that have the image cached.",
        images.image_gone,
        (*_SERVING, Role.BATCH),
    ),
    "one-node": Rule(
        "One failure takes all of them down.",
        placement.one_node,
        _REPLICATED,
        needs=(_PODS, _NODES),
    ),
    "no-readiness": Rule(
        "A new pod gets requests before it can answer, at each kill and each rollout.",
        probes.no_readiness,
        _SERVING,
        needs=(_SERVICES,),
    ),
    "no-budget": Rule(
        "A drain or an upgrade may evict all of them at once.",
        replicas.no_budget,
        _REPLICATED,
        needs=(_SERVICES, _BUDGETS, _PODS),
    ),
    "same-probes": Rule(
        "When one pod is down and the others get slow, they are restarted, which makes it worse.",
        probes.same_probes,
        _SERVING,
        needs=(_SERVICES,),
    ),
}
"""Every rule by its code, worst first."""
_FOR_ANY_OWNER = (budgets.never_allows, budgets.two_budgets)
"""The checks that need no pod template."""


def judge_workloads(census: Census, now: datetime) -> Iterator[Finding]:
    """Every risk of every workload. All the fixes of one call can be applied together."""
    scan = Scan(census.cluster, census, Plan(), now)
    for key in census.sets:
        yield from _judge_workload(scan.subject(key))


def _judge_workload(subject: Subject) -> Iterator[Finding]:
    cluster = subject.cluster
    workload = subject.workload
    if not subject.is_judged:
        return
    if sum(1 for _ in subject.spec.all_containers()) > MAX_CONTAINERS:
        cluster.unjudged.append(_describe_too_large(str(subject.key)))
        return
    is_crowded = subject.key.namespace in subject.census.crowded
    role = subject.role
    is_read = subject.key in cluster.workloads
    about = str(subject.key)  # one copy for all its findings
    is_annotated = bool(ignored_rules(workload))
    for name, rule in RULES.items():
        if rule.check is None or role not in rule.roles:
            continue
        if is_annotated and is_ignored(workload, name):
            continue
        if not (is_read or rule.check in _FOR_ANY_OWNER):
            continue
        # Two budgets that were seen are a risk, whatever else selects the pods.
        if is_crowded and name != budgets.TWO_BUDGETS and _needs_selectors(rule):
            continue
        if _can_run(cluster, rule, subject.key) and (advice := rule.check(subject)):
            if any(patch["kind"] == subject.key.kind for patch in advice.change):
                advice = note_manager(advice, workload)
            advice = _note_restart(subject, advice)
            if cluster.places and advice.field is None:
                advice = advice._replace(field=subject.replicas_field())
            yield finding(cluster, name, workload, about, advice)


def _describe_too_large(workload: str) -> str:
    return f"{workload} was not checked, because it has more than {MAX_CONTAINERS} containers."


def _needs_selectors(rule: Rule) -> bool:
    return _SERVICES in rule.needs or _BUDGETS in rule.needs


def is_beyond_limits(rule: str, about: str, unjudged: Collection[str]) -> bool:
    """Whether a scan that left these gaps may have missed a finding, because it met a limit."""
    if rule == WEBHOOK:  # its finding doesn't say in which namespace its pods are
        return any(gap.endswith(CROWDING) for gap in unjudged)
    if _describe_too_large(about) in unjudged:
        return True
    namespace = about.partition("/")[0] if about.count("/") > 1 else ""
    is_crowded = describe_crowding(namespace) in unjudged
    return is_crowded and rule in RULES and _needs_selectors(RULES[rule])


def _note_restart(subject: Subject, advice: Advice) -> Advice:
    """Say so if the rollout that a patch of the pod template starts costs data or an outage."""
    if not any("template" in patch["spec"] for patch in advice.change):
        return advice
    workload, spec = subject.workload, subject.spec
    if any(map(is_store, spec.containers or ())) and not (has_disks(workload) or node_data(spec)):
        note = "The patch replaces its pods, and no volume keeps their data."
    elif "Recreate" in (workload.spec.strategy.type, workload.spec.update_strategy.type):
        note = STOPS_ALL_PODS
    else:
        return advice
    return advice._replace(check=f"{advice.check} {note}".lstrip())


def judge_webhooks(census: Census) -> Iterator[Finding]:
    """Webhooks that can stop the whole cluster."""
    cluster = census.cluster
    if not _can_run(cluster, RULES[WEBHOOK], None):
        return
    circles = webhooks.find_circles(census)
    for configuration in cluster.webhooks:
        if is_ignored(configuration, WEBHOOK):
            continue
        about = f"{configuration.kind}/{configuration.name}"
        for webhook in configuration.webhooks or ():
            if advice := webhooks.blocks_pods(census, configuration, webhook, circles):
                yield finding(cluster, WEBHOOK, configuration, about, advice)


def _needs(cluster: Cluster, rule: Rule) -> tuple[str, ...]:
    """In a cluster, ``replicas`` is never below an autoscaler's minimum. In manifests it may be."""
    if not cluster.live and rule.check in _FOR_ANY_OWNER:
        return ()  # they report only what no other file can undo
    return rule.needs if cluster.live else (*rule.needs, *rule.uses)


def _can_run(cluster: Cluster, rule: Rule, key: WorkloadKey | None) -> bool:
    if not cluster.unread_scopes:
        return True
    return not any(cluster.is_unread(plural, key) for plural in _needs(cluster, rule))


def skipped_rules(cluster: Cluster) -> dict[str, str]:
    """Why rules were skipped, everywhere or in part, by their code."""
    reasons = {}
    for name, rule in RULES.items():
        unread = [plural for plural in rule.needs + rule.uses if plural in cluster.unread_resources]
        if not unread:
            continue
        reason = f"{' and '.join(unread)} could not be read"
        if not cluster.live:  # the reason names the file that was not rendered
            reason = cluster.unread_resources[unread[0]].removeprefix(f"{unread[0]}: ")
        is_partial = _can_run(cluster, rule, None)
        reasons[name] = f"checked only in part, because {reason}" if is_partial else reason
    return reasons


def finding(cluster: Cluster, rule: str, item: Object, about: str, advice: Advice) -> Finding:
    """Build the finding of a rule for an object, with its owner."""
    owner, source = cluster.owner(item)
    plain = Finding(
        rule=rule,
        about=about,
        owner=owner,
        owner_from=source,
        what=advice.what,
        why=RULES[rule].why,
        change=advice.change,
        create=advice.create,
        run=advice.run,
        check=advice.check,
    )
    if not cluster.places or advice.field is None:
        return plain
    cause, path = advice.field
    place = cluster.places.get((type(cause), cause.namespace, cause.name), "")
    return FieldFinding(**structs.asdict(plain), field=FieldPlace(place, path))


def worst_first(findings: Iterable[Finding]) -> list[Finding]:
    """Sort findings by the severity of their rule, keeping the order within a rule."""
    order = {name: number for number, name in enumerate(RULES)}
    return sorted(findings, key=lambda entry: order[entry.rule])
