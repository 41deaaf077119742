"""The sentences about *bystanders*: workloads that a kill didn't hit, but that were hurt with it.

A ``Hurt`` says how one such workload *fell* in one kill: its pods restarted or lost readiness, its
real requests failed, or it *hung* (it kept failing test requests after a node had died).
``Bystanders`` has all of one kill, and how many workloads were *watched*.

:mod:`chaosd.evidence.cascades` decides whether falls are chance or a weakness, and uses these
sentences for a kill's result and for the report.
"""

from collections.abc import Sequence

from chaosd.ledger.shown import Bystanders, Hurt
from chaosd.text import several

_FIX_HUNG_CALLER = (
    "It may wait on connections to dead pods: give its calls a timeout, and retry once on a new"
    " connection."
)
_SPARES = "chaosd repeats such a kill only after a change to either, or `chaosd forgive`."


def describe_bystanders(bystanders: Bystanders | None) -> str:
    """Say in a sentence or two which workloads were hurt, perhaps by chance."""
    if bystanders is None or (bystanders.why and not bystanders.watched):
        why = f" ({bystanders.why})" if bystanders else ""
        return f"Other workloads were not measured{why}."
    if not bystanders.watched:
        return "Other workloads were not measured (none was stable enough to watch)."
    gap = f" Some workloads were not measured ({bystanders.why})." if bystanders.why else ""
    if not (bystanders.hurt or bystanders.more):
        calm = "No other previously stable workload lost readiness or restarted"
        return f"{calm} ({bystanders.watched:,} watched). {describe_counted(bystanders)}{gap}"
    caution = "One kill alone may be a coincidence; `chaosd report` says whether it repeats."
    hurt = describe_hurt(bystanders)
    return f"At the same time, {hurt}. {caution} {describe_counted(bystanders)}{gap}"


def describe_hurt(bystanders: Bystanders) -> str:
    """Name the other workloads that were hurt, each with its symptom."""
    if not bystanders.hurt:
        return f"{several(bystanders.more, 'other workload was', 'other workloads were')} affected"
    falls = [f"{hurt.workload} {describe_symptom([hurt])}" for hurt in bystanders.hurt]
    more = f", and {bystanders.more:,} more were affected" if bystanders.more else ""
    return ", ".join(falls) + more


def describe_counted(bystanders: Bystanders) -> str:
    """Say whether the failed requests of a workload that stayed Ready would have been seen."""
    if not bystanders.counted:
        return "Only readiness and restarts were watched, not requests."
    return f"Real requests to {several(bystanders.counted, 'Service')} were counted too."


def describe_symptom(falls: Sequence[Hurt]) -> str:
    """Say how one workload fell in one or more kills, such as "restarted"."""
    if _has_always_hung(falls):
        return "began to fail test requests, and didn't stop,"
    falls_of_pods = [fall for fall in falls if not has_only_errors(fall)]
    if not falls_of_pods:
        count = several(falls[0].errors, "request") if len(falls) == 1 else "requests"
        return f"failed {count} while it stayed Ready"
    if len(falls_of_pods) < len(falls):
        return f"{describe_symptom(falls_of_pods)} or failed requests"
    if not any(fall.restarts for fall in falls):
        return "lost readiness"
    return "restarted" if all(fall.restarts for fall in falls) else "restarted or lost readiness"


def describe_falls(falls: Sequence[Hurt], kills: str, victim: str | None) -> str:
    """Say how often a workload fell in some ``kills``, such as "4 evictions", of one victim."""
    where = f" in {victim}" if victim else ""
    return f"it {describe_symptom(falls)} at the same time as {len(falls)} of {kills}{where}"


def explain_coincidence(falls: Sequence[Hurt]) -> str:
    """Say why a workload's falls aren't reported as a weakness."""
    if _has_always_hung(falls):
        return f"that is too seldom to be sure. {_FIX_HUNG_CALLER}"
    return "once is a coincidence" if len(falls) == 1 else "its own flapping can explain that"


def suggest_fix(falls: Sequence[Hurt], victim: str | None) -> str:
    """Say what to check in a workload that falls with ``victim``. None stands for nodes."""
    dependency = victim or "a service that ran on those nodes"
    if _has_always_hung(falls):
        fix = _FIX_HUNG_CALLER
    elif all(map(has_only_errors, falls)):
        fix = (
            f"Check whether it reconnects to {dependency}, and looks up its address again. For"
            " example, nginx resolves a proxy_pass name only at startup."
        )
    elif any(fall.restarts for fall in falls):
        fix = (
            f"Check whether its liveness probe calls {dependency}, or whether it exits when it"
            " loses that connection. A liveness probe should test only the process itself."
        )
    else:
        fix = (
            f"Check whether its readiness probe calls {dependency}. If it does, all its pods leave"
            " their Service together."
        )
    return f"{fix} {_SPARES}"


def has_only_errors(fall: Hurt) -> bool:
    """Whether a workload's requests failed, while its pods stayed Ready and didn't restart."""
    return bool(fall.errors) and not (fall.unready or fall.restarts)


def _has_always_hung(falls: Sequence[Hurt]) -> bool:
    return all(fall.has_hung for fall in falls)
