"""Resumes every process of one container. It is safe at any time, and may be repeated."""

import math
import os
import signal
from contextlib import suppress
from datetime import datetime, timedelta

from chaosd.helper.members import STOPPED, Member, pin, read_member, thread_states
from chaosd.helper.processes import Refused, list_pids
from chaosd.helper.report import count_processes, write_report
from chaosd.helper.world import World

_OUTLAST = timedelta(seconds=1)
"""For a freeze that checked its time window at the last moment."""
_SETTLE_SECONDS = 10
"""A freeze that has begun sends its last SIGSTOP within 5 seconds. Any later one is another's."""
_MAX_SECONDS = 90
_CHECK_SECONDS = 0.1


def thaw(world: World, container: str, until: datetime | None) -> str:
    """Resume a container, and return the report once nothing in it is stopped. Raises Refused.

    A freeze may still begin before ``until``. It reads the same clock, so whatever it stops is
    resumed here, or else it refuses.
    """
    is_ending = world.sleep(0)  # from here on, SIGTERM waits for the end of a round
    deadline = world.monotonic() + _MAX_SECONDS
    resumed: set[Member] = set()
    resumed_at = None
    is_first = True
    settled_at = math.inf
    while True:
        is_past = until is None or world.now() - _OUTLAST > until
        is_settled = is_past and world.monotonic() > settled_at
        if is_past:
            settled_at = min(settled_at, world.monotonic() + _SETTLE_SECONDS)
        # At first every process is signalled, because a SIGSTOP can still be pending.
        members, stopped = _resume(world, container, everything=is_first)
        if stopped:
            resumed |= stopped
            resumed_at = world.now()
        # A container may stop its own processes again and again, as cpulimit does.
        if is_settled or (not stopped and (is_past or not members)):
            break
        if is_ending or world.sleep(_CHECK_SECONDS) or world.monotonic() > deadline:
            raise Refused(f"container {container} was resumed, but may be stopped again")
        is_first = False
    message = f"resumed {count_processes(len(resumed))} of container {container}"
    return write_report(world, processes=len(resumed), resumedAt=resumed_at, message=message)


def _resume(world: World, container: str, *, everything: bool) -> tuple[list[Member], set[Member]]:
    """One round of SIGCONT. Returns the container's processes, and those that were stopped.

    Raises Refused if a process can't be read or signalled, but only after trying all the others.
    """
    members = []
    stopped = set()
    failures = []
    for pid in list_pids(world.proc):
        try:
            if member := read_member(world.proc, pid, container):
                members.append(member)
                if STOPPED in thread_states(world.proc, member):
                    stopped.add(member)
        except Refused as error:
            failures.append(str(error))
    for member in sorted(members if everything or stopped else (), reverse=True):
        try:
            _send_sigcont(world, member, container)
        except (OSError, Refused) as error:
            failures.append(f"process {member.pid} was not resumed: {error}")
    if failures:
        raise Refused(failures[0])
    return members, stopped


def _send_sigcont(world: World, member: Member, container: str) -> None:
    descriptor = pin(world, member, container)
    if descriptor is not None:
        try:
            with suppress(ProcessLookupError):
                world.send(descriptor, signal.SIGCONT)
        finally:
            os.close(descriptor)
