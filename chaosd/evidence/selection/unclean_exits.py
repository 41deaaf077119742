"""Find the workers whose jobs another eviction would probably cut off again.

A worker takes jobs from a queue, so test requests can't show that an eviction hurt it. Its exit
code can. For example, a Celery worker is still busy at the end of its grace period, and is killed
with code 137. chaosd then spares it from evictions, until it has a new setup or release.

A clean exit of the same release ends nothing, because the worker may only have been idle.
After a new release or setup, it removes the weakness from the report. For the same reason, that
isn't called a fix.
"""

from collections.abc import Iterable
from zoneinfo import ZoneInfo

from msgspec.structs import replace

from chaosd.evidence.codes import FixPlace
from chaosd.evidence.selection.failure import Failure
from chaosd.evidence.selection.past_kills import PastKill
from chaosd.evidence.workers import describe_exit
from chaosd.history.revision import has_new_release, has_new_setup
from chaosd.ledger.worker import Worker


def find_unclean_exits(kills: Iterable[PastKill], zone: str) -> dict[str, Failure]:
    """Return each worker's newest unclean exit, unless it has changed and exited cleanly since.

    The kills can come in any order, and twice.
    """
    exits = [(kill, kill.worker) for kill in kills if kill.worker]
    failures: dict[str, Failure] = {}
    for kill, worker in sorted(exits, key=lambda pair: (pair[0].at, pair[1].has_unclean_exit)):
        earlier = failures.pop(kill.workload, None)
        if failure := _failure_after_exit(earlier, kill, worker, zone):
            failures[kill.workload] = failure
    return failures


def _failure_after_exit(
    earlier: Failure | None, kill: PastKill, worker: Worker, zone: str
) -> Failure | None:
    """Return what is open after one more eviction of a worker; None if nothing is."""
    if earlier and has_new_setup(earlier.revision, kill.revision):
        earlier = None
    if earlier and has_new_release(earlier.revision, kill.revision):
        if worker.exit_code is not None and not worker.has_unclean_exit:
            return None
        earlier = replace(earlier, is_retested=True)
    if not worker.has_unclean_exit:
        return earlier
    day = kill.at.astimezone(ZoneInfo(zone))
    summary = (
        f"{describe_exit(worker)} in the eviction on {day.day} {day:%B}, so another one may"
        " cut off its jobs"
    )
    is_retested = earlier is not None and earlier.is_retested
    return Failure(kill.at, kill.revision, summary, kill.policy, FixPlace.RELEASE, is_retested)
