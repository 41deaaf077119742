"""Finds the workers whose jobs another eviction would probably cut off again. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime
from zoneinfo import ZoneInfo

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.assessment import assess_workloads
from chaosd.evidence.checks.service import follows_pod
from chaosd.evidence.codes import FixPlace
from chaosd.evidence.selection.known_failures import Failure
from chaosd.evidence.workers import describe_exit
from chaosd.history.records import Kill
from chaosd.history.revision import has_new_release, has_new_setup
from chaosd.ledger.ledger import Revision
from chaosd.ledger.worker import Worker


class PastExit(Struct, frozen=True, gc=False):
    """One eviction of a worker."""

    workload: str
    at: datetime
    revision: Revision
    policy: str
    worker: Worker


def summarize_exit(kill: Kill) -> PastExit | None:
    """Summarize the eviction of a worker; None for any other kill, or one that proves nothing."""
    check = kill.shown.checks.get(kill.workload)
    if not (check and check.worker and follows_pod(kill.kind)):
        return None
    assessed = assess_workloads(kill).get(kill.workload)
    if assessed is None or assessed.worker is None:
        return None
    return PastExit(kill.workload, kill.at, kill.revision, kill.policy, assessed.worker)


def find_unclean_exits(exits: Iterable[PastExit], zone: str) -> dict[str, Failure]:
    """Return each worker's newest unclean exit, unless it has changed and exited cleanly since.

    The exits can come in any order, and twice.
    """
    failures: dict[str, Failure] = {}
    for past in sorted(exits, key=lambda past: (past.at, past.worker.has_unclean_exit)):
        earlier = failures.pop(past.workload, None)
        if failure := _follow(earlier, past, zone):
            failures[past.workload] = failure
    return failures


def _follow(earlier: Failure | None, past: PastExit, zone: str) -> Failure | None:
    if earlier and has_new_setup(earlier.revision, past.revision):
        earlier = None
    if earlier and has_new_release(earlier.revision, past.revision):
        if past.worker.exit_code is not None and not past.worker.has_unclean_exit:
            return None
        earlier = replace(earlier, is_retested=True)
    if not past.worker.has_unclean_exit:
        return earlier
    day = past.at.astimezone(ZoneInfo(zone))
    summary = (
        f"{describe_exit(past.worker)} in the eviction on {day.day} {day:%B}, so another one may"
        " cut off its jobs"
    )
    is_retested = earlier is not None and earlier.is_retested
    return Failure(past.at, past.revision, summary, past.policy, FixPlace.RELEASE, is_retested)
