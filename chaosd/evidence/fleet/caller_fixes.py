"""Give a stuck caller's fix to the caller's owner, and not to the workload that was frozen.

Most findings belong to the workload that was killed. But if a client keeps sending to a frozen pod,
it is the client that needs a fix, such as a keepalive.

For example, chaosd froze a pod of pay, and frontend stayed on it. In the report, frontend needs a
fix, although it was never killed. pay has no clear result, and points to frontend. This module adds
both to entries that are otherwise complete.

Only a freeze in which the caller sends and then lets go confirms its fix. Its other backends then
await their retest. If a backend's new setup ends a hang in time, or survives behind a proxy, the
finding leaves the list, but doesn't count as fixed.
"""

from msgspec.structs import replace

from chaosd.evidence.checks.callers import suggest_caller_fix
from chaosd.evidence.codes import CALLER_STAYS
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.obstacles import Unjudged
from chaosd.evidence.fleet.progress import Fixed, ServiceStatus, ToFix
from chaosd.evidence.stuck_callers import StayState, StuckCallers
from chaosd.ledger.shown import Weakness


def with_caller_fixes(service: Judgement, stuck: StuckCallers, zone: str) -> Judgement:
    """Add what freezes showed of a service's callers, and of the service as a caller."""
    return _with_findings_as_caller(_with_findings_as_backend(service, stuck, zone), stuck, zone)


def _with_findings_as_caller(service: Judgement, stuck: StuckCallers, zone: str) -> Judgement:
    stays = stuck.of_caller(service.workload, StayState.OPEN)
    if not stays:
        fixed = stuck.of_caller(service.workload, StayState.FIXED)
        retests = [stay.confirmed_by for stay in fixed if stay.confirmed_by]
        if not retests:
            return service
        last = max(retests, key=lambda freeze: freeze.at)
        fix = Fixed(CALLER_STAYS, last.kind, last.at, last.id)
        return replace(service, fixed=(*service.fixed, fix))
    weaknesses = (
        Weakness(CALLER_STAYS, f"it {stay.describe(zone)}", suggest_caller_fix(stay.seen))
        for stay in stays
    )
    to_fix = (
        ToFix(
            CALLER_STAYS, None, stay.has_kept_sending, suggest_caller_fix(stay.seen), stay.backend
        )
        for stay in stays
    )
    return replace(
        service,
        weaknesses=(*service.weaknesses, *weaknesses),
        to_fix=(*service.to_fix, *to_fix),
        status=ServiceStatus.NEEDS_FIX,
        unjudged=None,
    )


def _with_findings_as_backend(service: Judgement, stuck: StuckCallers, zone: str) -> Judgement:
    """A backend has nothing to fix, but hasn't passed until its caller lets go of it."""
    for stay in stuck.at_backend(service.workload, *StayState):
        has_own_fix = service.status is ServiceStatus.NEEDS_FIX
        if retest := stay.confirmed_by:
            fix = Fixed(CALLER_STAYS, stay.freeze.kind, retest.at, retest.id, stay.caller)
            service = replace(service, fixed=(*service.fixed, fix))
        elif stay.state is StayState.FREED:
            finding = ToFix(CALLER_STAYS, stay.freeze.kind, stay.has_kept_sending)
            service = replace(service, to_retest=(*dict.fromkeys((*service.to_retest, finding)),))
            if not (has_own_fix or service.stuck_callers):
                service = replace(service, status=ServiceStatus.CHANGED, unjudged=None)
        else:
            seen = f"{stay.caller} {stay.describe(zone)}"
            weakness = Weakness(
                CALLER_STAYS,
                seen,
                f"Fix in {stay.caller}. {suggest_caller_fix(stay.seen)}",
                caller=stay.caller,
            )
            service = replace(
                service,
                weaknesses=(*service.weaknesses, weakness),
                stuck_callers=(*service.stuck_callers, stay.caller),
                status=service.status if has_own_fix else ServiceStatus.UNJUDGED,
                unjudged=None if has_own_fix else Unjudged.STUCK_CALLER,
            )
    return service
