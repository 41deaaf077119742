"""Fixes for budgets that block a drain.

They come from the rules of ``risks``, so the advice of both commands can be followed together.
"""

from collections.abc import Sequence
from datetime import datetime

from msgspec import structs

from chaosd.risks.blockers.record import Blocker, Cause
from chaosd.risks.census import Census
from chaosd.risks.rules import budgets
from chaosd.risks.rules.subject import MIN_AGE, Plan, Scan, Subject


def is_about_budgets(blocker: Blocker) -> bool:
    """Whether a change of a budget may remove this blocker."""
    return blocker.cause in (Cause.BUDGET, Cause.SEVERAL_BUDGETS)


def add_fixes(blockers: Sequence[Blocker], census: Census, now: datetime) -> tuple[Blocker, ...]:
    """Add to each blocker the patches and the command that the rules consider safe."""
    # `risks` waits before it calls a pod broken. Here that pod blocks a drain already.
    scan = Scan(census.cluster, census, Plan(), now + MIN_AGE)
    keys = {str(key): key for key in census.sets if key.namespace not in census.crowded}
    return tuple(
        _add_fix(blocker, scan.subject(keys[blocker.workload]))
        if is_about_budgets(blocker) and blocker.workload in keys
        else blocker
        for blocker in blockers
    )


def _add_fix(blocker: Blocker, subject: Subject) -> Blocker:
    advice = (budgets.never_allows(subject), budgets.broken_pods(subject))
    patches = tuple(patch for entry in advice if entry for patch in entry.change)
    if blocker.cause == Cause.SEVERAL_BUDGETS and (overlap := budgets.two_budgets(subject)):
        return structs.replace(
            blocker, change=patches, run=overlap.run, check=overlap.check or None
        )
    if not patches and (doubt := budgets.doubt_about_loosening(subject)):
        return structs.replace(blocker, check=doubt)
    check = next((entry.check for entry in advice if entry and entry.change and entry.check), None)
    return structs.replace(blocker, change=patches, check=check) if patches else blocker
