"""The full examination of one possible victim.

An attempt and every forecast call these functions, so they can't disagree. A forecast stops
before the baseline and the reservation: see :mod:`chaosd.review.preview`.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from chaosd.kill.cooldown import cooldown_reasons, impact_cooldown_reasons
from chaosd.kill.guards import VictimChecks
from chaosd.kill.limits import limit_reasons
from chaosd.kill.partial_drain import PodScreen
from chaosd.kill.review import PastKillChecks
from chaosd.kill.survey import AWAITING_FIX
from chaosd.ledger.bounds import long_name_reasons
from chaosd.ledger.ledger import Ledger
from chaosd.reasons import Code, Reasons, has_permanent
from chaosd.victims.target import Candidate, Examined, Scope, Target

_OF_SETUP = frozenset(
    {
        Code.TOO_FEW_REPLICAS, Code.NOT_EARNED, Code.NOTHING_TO_SHOW, Code.DATA_LOST,
        Code.MIRROR_POD, Code.NO_CONTROLLER, Code.NO_CONTAINER, Code.CANNOT_CUT,
        Code.DISRUPTION_BUDGET, Code.SEVERAL_BUDGETS, Code.NO_CAPACITY, Code.WITNESS_MISSING,
        Code.OUTAGE_NOT_ALLOWED, Code.LOCAL_STORAGE, Code.NOTHING_TO_MOVE, Code.NEEDS_SWITCHOVER,
        Code.CONTROL_PLANE, Code.MIN_NODES, Code.LAST_OF_ZONE, Code.NO_PROVIDER,
        Code.LOOKS_LIKE_ETCD, Code.ETCD_FEW_VOTERS, Code.ETCD_DATA, Code.ETCD_CONTROL_PLANE,
        Code.IMAGE_WITHDRAWN,
    }
)  # fmt: skip
"""The reasons that waiting doesn't end, if the candidate is at rest."""
_IN_FLUX = frozenset(
    {Code.NOT_ALL_READY, Code.ROLLOUT, Code.STATUS_STALE, Code.MAX_UNAVAILABLE, Code.LOCKED}
)


def examine_victim(
    scope: Scope,
    ledger: Ledger,
    target: Target,
    guards: VictimChecks,
    past: PastKillChecks,
    workload: Candidate,
    victim: Candidate,
    measured: Sequence[str] | None = None,
) -> Examined:
    """Read a victim in full, and ask earlier kills and the guards about it. Raises CallFailed.

    A partial drain chooses only among the pods that were ``measured``, if there are any.
    """
    if scope.policy.node.partial:
        screen = PodScreen(scope, ledger, guards, past.spare_reasons, measured)
        scope = replace(scope, screen=screen)
    examined = target.examine(scope, victim)
    if not examined.reasons:
        examined = replace(examined, reasons=past.victim_reasons(workload, examined))
    return guards.apply(scope, examined, ledger)


def ledger_reasons(
    scope: Scope, ledger: Ledger, workload: Candidate, examined: Examined
) -> Reasons:
    """Return the cooldowns, locks and limits against a victim and all that it affects."""
    policy, now = scope.policy, scope.now
    return long_name_reasons(examined.victim) or (
        *cooldown_reasons(ledger, policy, workload, now),
        *impact_cooldown_reasons(ledger, policy, workload, examined.impact, now),
        *limit_reasons(ledger, scope.configuration.limits, policy, now, examined.pods_planned),
    )


def is_lasting(reasons: Reasons) -> bool:
    """Whether each attempt will refuse a candidate, until somebody changes something."""
    codes = {reason.code for reason in reasons}
    # During a rollout, for example, a closed budget says nothing about tomorrow.
    is_setup = not codes.isdisjoint(_OF_SETUP) and not is_in_flux(reasons)
    return is_setup or has_permanent(reasons) or not codes.isdisjoint(AWAITING_FIX)


def is_in_flux(reasons: Reasons) -> bool:
    """Whether a candidate is changing. Its examination ends there, and may miss lasting reasons."""
    return any(reason.code in _IN_FLUX for reason in reasons)
