"""Find the workers whose jobs another eviction would probably cut off again.

A *worker* takes jobs from a queue, so test requests can't show that an eviction hurt it. Its exit
code can. For example, a Celery worker is still busy at the end of its grace period, and is killed
with code 137. That becomes a ``Failure``, for which chaosd spares the worker from evictions. A new
*setup* (its hooks, grace period and so on) allows a retest, and so does one new release.

After a new release or setup, a clean exit also removes the weakness from the report. That isn't
called a fix, because the worker may only have been idle.
"""

from collections.abc import Iterable
from zoneinfo import ZoneInfo

from msgspec.structs import replace

from chaosd.evidence.selection.failure import Failure
from chaosd.evidence.selection.past_kills import PastKill
from chaosd.evidence.weakness_table import FixPlace
from chaosd.evidence.worker_figures import describe_exit
from chaosd.history.revision import has_new_release, has_new_setup
from chaosd.ledger.worker import Worker


def find_unclean_exits(kills: Iterable[PastKill], zone: str) -> dict[str, Failure]:
    """Return each worker's newest unclean exit, unless it has changed and exited cleanly since.

    The kills can come in any order, and twice. Summaries have their dates in the time ``zone``.
    """
    exits = [(kill, kill.worker) for kill in kills if kill.worker]
    failures: dict[str, Failure] = {}
    # Replay the exits, oldest first. Within one second, an unclean one comes last, and so wins.
    for kill, worker in sorted(exits, key=lambda pair: (pair[0].at, pair[1].has_unclean_exit)):
        earlier = failures.pop(kill.workload, None)
        if failure := _apply_exit(earlier, kill, worker, zone):
            failures[kill.workload] = failure
    return failures


def _apply_exit(
    earlier: Failure | None, kill: PastKill, worker: Worker, zone: str
) -> Failure | None:
    """Return what is open after one more eviction of a worker; None if nothing is."""
    # What another setup did says nothing about this one.
    if earlier and has_new_setup(earlier.revision, kill.revision):
        earlier = None
    # This was the new release's one retest. It passes only if a clean exit was really seen.
    if earlier and has_new_release(earlier.revision, kill.revision):
        if worker.exit_code is not None and not worker.has_unclean_exit:
            return None
        earlier = replace(earlier, is_retested=True)
    # A clean exit of the same release ends nothing, because the worker may only have been idle.
    if not worker.has_unclean_exit:
        return earlier
    day = kill.at.astimezone(ZoneInfo(zone))
    summary = (
        f"{describe_exit(worker)} in the eviction on {day.day} {day:%B}, so another one may"
        " cut off its jobs"
    )
    is_retested = earlier is not None and earlier.is_retested
    return Failure(kill.at, kill.revision, summary, kill.policy, FixPlace.RELEASE, is_retested)
