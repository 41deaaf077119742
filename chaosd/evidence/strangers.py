"""Removes the names of *strangers* from a kill's record, before it goes into Events and metrics.

A stranger is a workload or pod that the kill didn't hit, but that its record (the *intent*) names:
one that restarted at the same time, blocked a drain, called the victim, or shares its Service. It
may belong to another tenant. Tenants read Events, and anybody reads metrics. So those only count
strangers, unless the record says that they have opted in.

The stored record stays as it is, and chaosd's own users see all names in ``chaosd history``.
"""

import re
from collections.abc import Collection

from msgspec.structs import replace

from chaosd.config.model import ALERTS, TargetKind
from chaosd.evidence.cascades import explain_hurt
from chaosd.history.records import Kill
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Intent, Verdict
from chaosd.ledger.partial_drain import SomeWorkloads
from chaosd.ledger.shown import CheckCause, ServiceCheck, Shown
from chaosd.reasons import facts_of_reason

_OBJECT = re.compile(r"(?<![\w./-])[a-z0-9-]+/(?:[A-Z][\w.]*/)?[a-z0-9](?:[\w.-]*\w)?")
"""``namespace/name`` or ``namespace/Kind/name``, but no label's key."""
_NO_OBJECT = re.compile(r"\d+/\d+|pods/(?:eviction|status)")
"""What only looks like an object's name: a count such as 2/3, or a subresource."""
_CODE = re.compile(r" \[(\w+)\]$")
"""The code in brackets at the end of a reason."""
_FIRING_ALERT = re.compile(
    r"\((?:alerts: )?the alert (?:.*\)(?= \[(?:probeFailing|alertFiring)\])|.*)", re.DOTALL
)
"""The detail of a reason that names an alert. It may have been cut short."""
_TIMED_OUT = "not drained in time: "
_WITHHELD = "only chaosd history shows the reason, which names another workload"
_SHARED_SERVICE = "its Service also leads to a workload that hasn't agreed to this check"


def without_strangers(intent: Intent) -> Intent:
    """Return the intent as it may be published. Its result stays the same."""
    kill = Kill.of(intent)
    hit = {intent.workload, *intent.uids, *(kill.workloads if kill else ())}
    intent = replace(intent, shown=_count_strangers(intent.shown, hit))
    intent = _without_alerts(intent)
    if intent.target is not TargetKind.NODE:
        return intent
    # Any pod on the node can be the reason why its drain has stopped, so reasons are checked too.
    # They may name the workloads that were hit, and the pods that were taken from them.
    known = set(hit)
    for workload, pods in intent.taken.items():
        namespace = WorkloadKey.parse(workload).namespace
        known.update(f"{namespace}/{pod}" for pod in pods)
    steps = []
    for step in intent.steps:
        # No eviction's detail is published, but `shortfall` compares it with the intent's.
        is_needed = step.victim.kind != "Pod" or step.detail == intent.detail
        steps.append(replace(step, detail=_withhold(step.detail, known) if is_needed else ""))
    # With these verdicts, `seen` describes the recovery of the workloads that were hit.
    is_about_recovery = intent.verdict in (Verdict.NOT_RECOVERED, Verdict.INCONCLUSIVE)
    seen = intent.seen if is_about_recovery else _withhold(intent.seen, known)
    return replace(intent, detail=_withhold(intent.detail, known), seen=seen, steps=tuple(steps))


def _without_alerts(intent: Intent) -> Intent:
    """Hide the alert of another namespace, and whichever stopped the action.

    An alert is often named after its workload.
    """

    def hide(text: str) -> str:
        return _FIRING_ALERT.sub("(chaosd history names the alert)", text)

    if fault := intent.fault:
        intent = intent.with_fault(replace(fault, detail=hide(fault.detail)))
    # Every alert counts against these kills, also a tenant's.
    if intent.target in (TargetKind.ETCD, TargetKind.CONTROL_PLANE) and ALERTS in intent.probes:
        probes = {**intent.probes, ALERTS: "an alert is firing, which chaosd history names"}
        intent = replace(intent, probes=probes)
    alert = intent.other_alert
    return replace(
        intent,
        other_alert=alert and replace(alert, name=None, namespace=None),
        detail=hide(intent.detail),
        seen=hide(intent.seen),
        steps=tuple(replace(step, detail=hide(step.detail)) for step in intent.steps),
    )


def _withhold(reason: str, known: Collection[str]) -> str:
    """Return a reason as it is, or only its code if it names an unknown pod or workload."""
    if all(name in known or _NO_OBJECT.fullmatch(name) for name in _OBJECT.findall(reason)):
        return reason
    # Hiding that name isn't enough: the reason may also name the pod's budget, Job or namespace.
    opening = _TIMED_OUT if reason.startswith(_TIMED_OUT) else ""
    code = _CODE.search(reason)
    ending = code[0] if code and facts_of_reason(code[1]).code else ""
    return opening + _WITHHELD + ending


def _count_strangers(shown: Shown, hit: Collection[str]) -> Shown:
    """Remove from a kill's measurements the names of workloads that weren't ``hit``."""
    if drain := shown.partial_drain:
        blocking = _name_only(hit, drain.blocking)
        drain = replace(drain, blocking=blocking, taken_down=_name_only(hit, drain.taken_down))
    if bystanders := shown.bystanders:
        # The only fall with an explanation is an API server's, which is no tenant's workload.
        named = tuple(
            hurt for hurt in bystanders.hurt if hurt.workload in hit or explain_hurt(hurt, shown)
        )
        more = bystanders.more + len(bystanders.hurt) - len(named)
        bystanders = replace(bystanders, hurt=named, more=more)
    if callers := shown.callers:
        seen = []
        for caller in callers.seen:
            may_be_named = caller.has_opted_in or caller.workload in hit
            seen.append(caller if may_be_named else replace(caller, workload=None, owner=None))
        callers = replace(callers, seen=tuple(seen))
    return replace(
        shown,
        partial_drain=drain,
        bystanders=bystanders,
        callers=callers,
        checks={name: _without_sibling(check) for name, check in shown.checks.items()},
        outage=_without_sibling(shown.outage) if shown.outage else None,
    )


def _without_sibling(check: ServiceCheck) -> ServiceCheck:
    """Hide the name of another workload behind the same Service, which refused test requests."""
    is_refused = check.cause is CheckCause.SIBLING_REFUSES
    return replace(check, why=_SHARED_SERVICE) if is_refused else check


def _name_only(hit: Collection[str], workloads: SomeWorkloads) -> SomeWorkloads:
    """Keep only the names of the workloads that were hit. The others are still counted."""
    return replace(workloads, names=tuple(name for name in workloads.names if name in hit))
