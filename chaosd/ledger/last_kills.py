"""Which last kills the ledger may forget.

An annotation can lengthen a workload's gap to a year, and a year of kills doesn't fit. So a last
kill stays while a cooldown or a gap is known to need it. Of the others, the newest stay too, since
somebody may yet lengthen a gap.
"""

import math
from collections.abc import Mapping
from datetime import datetime, timedelta

from msgspec import Struct
from msgspec.structs import replace

from chaosd.ledger.ledger import KEEP, LastKill, Ledger, workload_hash

MAX_SPARE = 2500
"""How many last kills stay that nothing is known to need. As many of dry runs stay."""
_DAY_SECONDS = 86_400


class Needs(Struct, frozen=True):
    """For how long last kills are needed, by the configuration and the workloads of today."""

    usual: timedelta
    """The longest cooldown or gap of any policy."""
    gaps: Mapping[str, timedelta]
    """The longer gaps that workloads ask for, by ``namespace/Kind/name``."""


def prune_last_kills(ledger: Ledger, now: datetime, keep: timedelta, needs: Needs | None) -> Ledger:
    """Forget the last kills that are older than ``keep``, and the spare ones that are too many.

    Without ``needs``, none is known to be spare. That of an open intent always stays.
    """
    held = {
        workload_hash(name)
        for intent in ledger.intents.values()
        for name in (intent.workload, *intent.workloads)
    }
    asked = {workload_hash(name): gap for name, gap in needs.gaps.items()} if needs else {}
    # Remembered, because a workload that has opted out for a while is in no survey.
    gap_days = ledger.gap_days | {
        key: math.ceil(gap.total_seconds() / _DAY_SECONDS) for key, gap in asked.items()
    }
    seconds = now.timestamp()

    def is_within(kill: LastKill, span: timedelta) -> bool:
        return kill.at + max(kill.healed, 0) > seconds - max(span, KEEP).total_seconds()

    def is_needed(key: str, kill: LastKill) -> bool:
        return needs is None or key in held or is_within(kill, asked.get(key, needs.usual))

    def is_in_known_gap(key: str, kill: LastKill) -> bool:
        return seconds < kill.at + gap_days.get(key, 0) * _DAY_SECONDS

    def prune(kills: dict[str, LastKill]) -> dict[str, LastKill]:
        recent = {key: kill for key, kill in kills.items() if key in held or is_within(kill, keep)}
        spare = [key for key, kill in recent.items() if not is_needed(key, kill)]
        spare.sort(key=lambda key: (is_in_known_gap(key, recent[key]), recent[key].at))
        forgotten = set(spare[:-MAX_SPARE])
        return {key: kill for key, kill in recent.items() if key not in forgotten}

    real = prune(ledger.last_kills)
    dry = prune(ledger.last_dry_kills)
    in_force = {
        key: gap_days[key]
        for kills in (real, dry)
        for key, kill in kills.items()
        if key in gap_days and is_in_known_gap(key, kill)
    }
    return replace(ledger, last_kills=real, last_dry_kills=dry, gap_days=in_force)
