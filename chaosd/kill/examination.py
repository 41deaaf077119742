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
from chaosd.ledger.bounds import long_name_reasons
from chaosd.ledger.ledger import Ledger
from chaosd.reasons import Reasons
from chaosd.victims.target import Candidate, Examined, Scope, Target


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
    # The guards send requests, which nobody has allowed for a victim that was left out on purpose.
    groups = (reason.facts.spared for reason in examined.reasons)
    is_left_out = any(group and group.is_intended for group in groups)
    if scope.wants_all_reasons and examined.victim and not is_left_out:
        # The guards say nothing about a victim that already has a reason against it.
        guarded = guards.apply(scope, replace(examined, reasons=()), ledger)
        earlier = past.victim_reasons(workload, examined)
        return replace(guarded, reasons=(*examined.reasons, *earlier, *guarded.reasons))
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
