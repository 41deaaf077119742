"""Upgrades the records of earlier releases as they are read, so that no rule has to know them.

The history keeps a kill for months, and it is always judged by today's rules. Those go by codes,
where earlier releases often stored only a sentence. For example, a check whose ``why`` is "not all
of its pods have opted in" gets the cause ``notOptedIn`` here.

Rules get a line of the history through :func:`upgrade_kill`, and an intent of the ledger through
``Kill.of`` or :func:`read_shown`. What these return is never stored, so after a rollback a record
means what it meant before. Release 0.4.0 did store upgraded records, so a second time must change
nothing.

Every text in this package is what a release has stored: don't reword it.
"""

from msgspec.structs import replace

from chaosd.history.kill_fields import KillFields
from chaosd.history.old_records import (
    callers,
    fixes,
    front_door,
    health_checks,
    nodes,
    proxies,
    reasons,
    traffic,
)
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Shown
from chaosd.ledger.so_far import shown_so_far

# Each upgrade returns the same object if that needs nothing.
_OF_KILL = (
    nodes.with_true_action,
    nodes.with_missing_drain,
    reasons.with_true_cause,
    reasons.with_failed_probes,
)
_OF_SHOWN = (
    reasons.with_reworded_blame,
    reasons.with_check_causes,
    fixes.with_corrected_fixes,
    proxies.with_kept_connection,
    proxies.with_hit_role,
    callers.with_protocols,
    front_door.with_failures_together,
    health_checks.with_health_checks,
    health_checks.with_odd_answers,
)


def upgrade_kill[K: KillFields](kill: K) -> K:
    """Upgrade a record of the history."""
    for upgrade in _OF_KILL:
        kill = upgrade(kill)
    return with_upgraded_shown(kill)


def with_upgraded_shown[K: KillFields](kill: K) -> K:
    """Upgrade only a record's measurements: all that one just made from an intent needs."""
    shown = traffic.with_real_errors(upgrade_shown(kill.shown), kill.workload)
    return kill if shown is kill.shown else replace(kill, shown=shown)


def read_shown(intent: Intent) -> Shown:
    """Return all that an intent has shown so far, upgraded."""
    return traffic.with_real_errors(upgrade_shown(shown_so_far(intent)), intent.workload)


def upgrade_shown(shown: Shown) -> Shown:
    """Upgrade a kill's measurements. Returns the same object if they need nothing."""
    for upgrade in _OF_SHOWN:
        shown = upgrade(shown)
    return shown
