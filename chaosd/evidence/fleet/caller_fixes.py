"""Give a stuck caller's fix to the caller's owner, and not to the workload that was frozen.

In a *freeze*, chaosd makes one pod hang. Most findings belong to that pod's workload. But if a
client stays connected to the frozen pod, it is the client that needs a fix, such as a keepalive. A
*stay* records that for one client (the *caller*) and one frozen workload (the *backend*).

For example, chaosd froze a pod of pay, and frontend stayed on it. In the report, frontend needs a
fix, although it was never killed. pay has no clear result, and points to frontend. This module adds
both to the report's entries (``Judgement``), as the last step in building them.

Only a freeze in which the caller sends and then lets go confirms its fix. Its other backends then
await their retest. If a backend's new setup ends a hang in time, or survives behind a proxy, the
finding leaves the list, but doesn't count as fixed.
"""

from msgspec.structs import replace

from chaosd.evidence.checks.frozen_pod_callers import suggest_caller_fix
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.obstacles import Unjudged
from chaosd.evidence.fleet.progress import Fixed, ServiceStatus, ToFix
from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.stuck_callers import StuckCallers
from chaosd.evidence.weakness_table import CALLER_STAYS
from chaosd.ledger.shown import Weakness


def with_caller_fixes(service: Judgement, stuck: StuckCallers, zone: str) -> Judgement:
    """Add what freezes showed of a service's callers, and of the service as a caller."""
    return _with_findings_as_caller(_with_findings_as_backend(service, stuck, zone), stuck, zone)


def _with_findings_as_caller(service: Judgement, stuck: StuckCallers, zone: str) -> Judgement:
    """Add a finding for each backend on which a service stays, or else its confirmed fix."""
    open_stays = stuck.of_caller(service.workload, Standing.OPEN)
    for stay in open_stays:
        remedy = suggest_caller_fix(stay.seen)
        weakness = Weakness(CALLER_STAYS, f"it {stay.describe(zone)}", remedy)
        to_fix = ToFix(CALLER_STAYS, None, stay.has_kept_sending, remedy, stay.backend)
        service = replace(
            service, weaknesses=(*service.weaknesses, weakness), to_fix=(*service.to_fix, to_fix)
        )
    # A caller isn't fixed while it stays on any backend.
    if open_stays:
        return replace(service, status=ServiceStatus.NEEDS_FIX, unjudged=None)
    fixed_stays = stuck.of_caller(service.workload, Standing.FIXED)
    retests = [stay.confirmed_by for stay in fixed_stays if stay.confirmed_by]
    if not retests:
        return service
    last = max(retests, key=lambda freeze: freeze.at)
    fix = Fixed(CALLER_STAYS, last.kind, last.at, last.id)
    return replace(service, fixed=(*service.fixed, fix))


def _with_findings_as_backend(service: Judgement, stuck: StuckCallers, zone: str) -> Judgement:
    """Add what has become of each caller that stayed on a service's frozen pods."""
    for stay in stuck.at_backend(
        service.workload, Standing.OPEN, Standing.UNCONFIRMED, Standing.FIXED
    ):
        # "Needs a fix" outranks any status that a caller can give it.
        has_own_fix = service.status is ServiceStatus.NEEDS_FIX
        if stay.standing is Standing.FIXED and (retest := stay.confirmed_by):
            fix = Fixed(CALLER_STAYS, stay.freeze.kind, retest.at, retest.id, stay.caller)
            service = replace(service, fixed=(*service.fixed, fix))
        elif stay.standing is Standing.UNCONFIRMED:
            # The caller has let go of another backend. Each of its channels has its own settings,
            # so this backend needs its own retest.
            finding = ToFix(CALLER_STAYS, stay.freeze.kind, stay.has_kept_sending)
            service = replace(service, to_retest=(*dict.fromkeys((*service.to_retest, finding)),))
            if not (has_own_fix or service.stuck_callers):
                service = replace(service, status=ServiceStatus.CHANGED, unjudged=None)
        else:
            # The backend has nothing to fix, but hasn't passed until its caller lets go of it.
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
