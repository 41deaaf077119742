"""Removes from a kill's record the names that only chaosd's own users may read.

Tenants read Events, and anybody reads metrics. Those count the workloads that a kill didn't hit,
unless the record says that they have opted in.
"""

from __future__ import annotations

import re
from collections.abc import Collection

from msgspec.structs import replace

from chaosd.config.model import TargetKind
from chaosd.evidence.cascades import explain_hurt
from chaosd.history.records import Kill
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Intent
from chaosd.ledger.partial_drain import SomeWorkloads
from chaosd.ledger.shown import CheckCause, ServiceCheck, Shown

_OBJECT = re.compile(r"(?<![\w./-])(?!pods/)([a-z0-9-]+)/(?:[A-Z][\w.]*/)?([a-z0-9](?:[\w.-]*\w)?)")
"""``namespace/name`` or ``namespace/Kind/name``, but no label's key and no subresource."""
_SHARED_SERVICE = "its Service also leads to a workload that hasn't agreed to this check"


def without_strangers(intent: Intent) -> Intent:
    """Return the intent as it may be published. Its result stays the same."""
    kill = Kill.of(intent)
    hit = {intent.workload, *intent.uids, *(kill.workloads if kill else ())}
    intent = replace(intent, shown=_count_strangers(intent.shown, hit))
    if intent.target is not TargetKind.NODE:
        return intent
    # Any pod on the node can be the reason why its drain has stopped.
    keys = [WorkloadKey.parse(name) for name in hit]

    def hide(match: re.Match[str]) -> str:
        is_hit = any(key.namespace == match[1] and _is_own(match[2], key) for key in keys)
        return match[0] if is_hit else "(see chaosd history)"

    steps = tuple(replace(step, detail=_OBJECT.sub(hide, step.detail)) for step in intent.steps)
    return replace(intent, detail=_OBJECT.sub(hide, intent.detail), steps=steps)


def _is_own(name: str, workload: WorkloadKey) -> bool:
    return name == workload.name or name.startswith(f"{workload.name}-")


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
