"""Removes from a kill's record the names that only chaosd's own users may read.

Tenants read Events, and anybody reads metrics. Those count the workloads that a kill didn't hit,
unless the record says that they have opted in.
"""

import re
from collections.abc import Collection, Iterator

from msgspec.structs import replace

from chaosd.config.model import TargetKind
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
_CODE = re.compile(r" \[(\w+)\]$")
_TIMED_OUT = "not drained in time: "
_WITHHELD = "only chaosd history shows the reason, which names another workload"
_SHARED_SERVICE = "its Service also leads to a workload that hasn't agreed to this check"


def without_strangers(intent: Intent) -> Intent:
    """Return the intent as it may be published. Its result stays the same."""
    kill = Kill.of(intent)
    hit = {intent.workload, *intent.uids, *(kill.workloads if kill else ())}
    intent = replace(intent, shown=_count_strangers(intent.shown, hit))
    if intent.target is not TargetKind.NODE:
        return intent
    # Any pod on the node can be the reason why its drain has stopped.
    known = {*hit, *_list_pods(intent)}
    steps = tuple(
        replace(step, detail=_withhold(step.detail, known))
        # No eviction's detail is published, but `shortfall` compares it with the intent's.
        if step.victim.kind != "Pod" or step.detail == intent.detail
        else replace(step, detail="")
        for step in intent.steps
    )
    is_about_recovery = intent.verdict in (Verdict.NOT_RECOVERED, Verdict.INCONCLUSIVE)
    seen = intent.seen if is_about_recovery else _withhold(intent.seen, known)
    return replace(intent, detail=_withhold(intent.detail, known), seen=seen, steps=steps)


def _list_pods(intent: Intent) -> Iterator[str]:
    """Yield ``namespace/name`` of each pod that was taken."""
    for workload, pods in intent.taken.items():
        namespace = WorkloadKey.parse(workload).namespace
        yield from (f"{namespace}/{pod}" for pod in pods)


def _withhold(reason: str, known: Collection[str]) -> str:
    """Keep only the code of a reason that names an unknown pod or workload.

    Hiding that name isn't enough: the reason may also name the pod's budget, Job or namespace.
    """
    if all(name in known or _NO_OBJECT.fullmatch(name) for name in _OBJECT.findall(reason)):
        return reason
    opening = _TIMED_OUT if reason.startswith(_TIMED_OUT) else ""
    code = _CODE.search(reason)
    return opening + _WITHHELD + (code[0] if code and facts_of_reason(code[1]).code else "")


def _count_strangers(shown: Shown, hit: Collection[str]) -> Shown:
    if drain := shown.partial_drain:
        blocking, taken_down = (_only(each, hit) for each in (drain.blocking, drain.taken_down))
        drain = replace(drain, blocking=blocking, taken_down=taken_down)
    if bystanders := shown.bystanders:
        hurt = tuple(it for it in bystanders.hurt if it.workload in hit or explain_hurt(it, shown))
        more = bystanders.more + len(bystanders.hurt) - len(hurt)
        bystanders = replace(bystanders, hurt=hurt, more=more)
    if callers := shown.callers:
        seen = (
            it if it.has_opted_in or it.workload in hit else replace(it, workload=None, owner=None)
            for it in callers.seen
        )
        callers = replace(callers, seen=tuple(seen))
    checks = {name: _without_sibling(check) for name, check in shown.checks.items()}
    return replace(
        shown,
        partial_drain=drain,
        bystanders=bystanders,
        callers=callers,
        checks=checks,
        outage=shown.outage and _without_sibling(shown.outage),
    )


def _without_sibling(check: ServiceCheck) -> ServiceCheck:
    is_refused = check.cause is CheckCause.SIBLING_REFUSES
    return replace(check, why=_SHARED_SERVICE) if is_refused else check


def _only(workloads: SomeWorkloads, hit: Collection[str]) -> SomeWorkloads:
    return replace(workloads, names=tuple(name for name in workloads.names if name in hit))
