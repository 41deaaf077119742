"""Upgrades the records of earlier releases as they are read, so that no rule has to know them.

The history keeps a kill for months, and it is always judged by today's rules. Those go by codes,
where earlier releases often stored only a sentence. For example, a check whose ``why`` is "not all
of its pods have opted in" gets the cause ``notOptedIn`` here.

Every text in this package is what a release has stored: don't reword it. A record may be upgraded
twice, once from the ledger and again from the history, so a second time must change nothing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from chaosd.history.old_records import fixes, nodes, reasons
from chaosd.ledger.shown import Shown

if TYPE_CHECKING:
    from chaosd.history.records import Kill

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
)


def upgrade_kill(kill: Kill) -> Kill:
    """Upgrade a record of the history."""
    for upgrade in _OF_KILL:
        kill = upgrade(kill)
    shown = upgrade_shown(kill.shown)
    return kill if shown is kill.shown else replace(kill, shown=shown)


def upgrade_shown(shown: Shown) -> Shown:
    """Upgrade a kill's measurements. Returns the same object if they need nothing."""
    for upgrade in _OF_SHOWN:
        shown = upgrade(shown)
    return shown
