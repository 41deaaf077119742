"""Stops every process of one container for a while, and resumes them whatever happens.

Only SIGKILL of the helper itself leaves them stopped. Then ``thaw`` resumes them.
"""

import os
import resource
import signal
import socket
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime

from chaosd.helper.holding import EndedBy, GaveUp, answer_probe, bind_ready_port
from chaosd.helper.members import HALTED, STOPPED, Member, pin, read_member, thread_states
from chaosd.helper.processes import Ended, Gone, Refused, list_pids
from chaosd.helper.reader import SocketReader
from chaosd.helper.report import count_processes, write_report
from chaosd.helper.tally import Summary
from chaosd.helper.world import World

_MAX_STOP_SECONDS = 5
_STOP_CHECK_SECONDS = 0.01
_HOLD_CHECK_SECONDS = 0.1
_RUNNING_CHECKS = 3
"""A thread that leaves the kernel runs for an instant before it stops. That is no resume."""


class StillStopped(Ended):
    """A process couldn't be resumed."""

    code = 1


@dataclass
class _Freeze:
    """One freeze. ``stopped`` has a descriptor for each process that was sent SIGSTOP."""

    world: World
    container: str
    stopped: dict[Member, int] = field(default_factory=dict)
    stopped_at: datetime | None = None
    since: float = 0.0

    def list_members(self) -> list[Member]:
        proc = self.world.proc
        members = (read_member(proc, pid, self.container) for pid in list_pids(proc))
        return sorted(filter(None, members))

    def stop(self, members: list[Member]) -> None:
        """Send SIGSTOP to the processes that are still there. Raises OSError."""
        for member in members:
            descriptor = pin(self.world, member, self.container)
            if descriptor is None:
                continue
            try:
                self.world.send(descriptor, signal.SIGSTOP)
            except OSError as error:
                os.close(descriptor)
                if not isinstance(error, ProcessLookupError):
                    raise
            else:
                self.stopped[member] = descriptor

    def stop_the_rest(self) -> bool:
        """Stop what was forked meanwhile. False if the helper was told to end. Raises Refused."""
        deadline = self.world.monotonic() + _MAX_STOP_SECONDS
        while True:
            # In this order: only processes that were stopped before the scan can't fork behind it.
            are_stopped = all(
                HALTED.issuperset(thread_states(self.world.proc, member)) for member in self.stopped
            )
            new = [member for member in self.list_members() if member not in self.stopped]
            if are_stopped and not new:
                self.stopped_at = self.world.now()
                self.since = self.world.monotonic()
                return True
            if self.world.monotonic() >= deadline:
                raise Refused(f"not all processes stopped within {_MAX_STOP_SECONDS} s")
            self.stop(new)
            if self.world.sleep(_STOP_CHECK_SECONDS):
                return False

    def hold(self, seconds: int, port: socket.socket) -> EndedBy:
        """Wait until the freeze must end. The oldest process that lives stands for all of them.

        Processes that the runtime starts meanwhile, such as exec probes, are left alone.
        """
        port.listen()
        running_checks = 0
        while (left := self.since + seconds - self.world.monotonic()) > 0:
            if self.world.sleep(min(left, _HOLD_CHECK_SECONDS)):
                return EndedBy.SIGNAL
            answer_probe(port)
            state = self._oldest_state()
            if state is None:
                return EndedBy.CONTAINER_ENDED
            running_checks = 0 if state in HALTED else running_checks + 1
            if running_checks == _RUNNING_CHECKS:
                return EndedBy.RESUMED
        return EndedBy.HOLD

    def _oldest_state(self) -> str | None:
        proc = self.world.proc
        states = (state for member in self.stopped for state in thread_states(proc, member))
        return next(states, None)

    def resume(self) -> None:
        """Resume children first, so that no parent sees one stopped. Raises StillStopped."""
        failures = []
        for member, descriptor in reversed(self.stopped.items()):
            try:
                with suppress(ProcessLookupError):
                    self.world.send(descriptor, signal.SIGCONT)
            except OSError as error:
                failures.append(f"process {member.pid} was not resumed: {error}")
            os.close(descriptor)
        if failures:
            raise StillStopped(failures[0])

    def report(self, ended_by: EndedBy, error: Exception | None, sockets: Summary) -> str:
        """Report a freeze whose processes were resumed."""
        held = round(self.world.monotonic() - self.since, 3) if self.stopped_at else None
        message = f"stopped {count_processes(len(self.stopped))} of container {self.container}"
        message += f" for {held:.1f} s" if held is not None else ", and gave up"
        return write_report(
            self.world,
            processes=len(self.stopped),
            stoppedAt=self.stopped_at,
            resumedAt=self.world.now(),
            heldSeconds=held,
            endedBy=ended_by,
            message=f"{message} ({error})" if error else message,
            # An error's text can be long, and must not be pushed out of the report.
            sockets=sockets if self.stopped_at and not error else None,
        )


def freeze(world: World, container: str, seconds: int, check_time: Callable[[], None]) -> str:
    """Freeze a container for `seconds`, and return the report. Raises Ended.

    ``check_time`` raises Refused outside of the order's time window.
    """
    frozen = _Freeze(world, container)
    members = frozen.list_members()
    _check_members(world, container, members)
    _allow_many_descriptors()
    ended_by = EndedBy.SIGNAL
    failure = None
    reader = SocketReader(world, members[0])
    port = bind_ready_port(world.ready_address)
    try:
        with port:
            if world.sleep(0):
                raise Refused("it was told to end before it began")
            reader.prepare()
            check_time()
            frozen.stop(members)
            if frozen.stopped and frozen.stop_the_rest():
                write_report(world, processes=len(frozen.stopped), stoppedAt=frozen.stopped_at)
                reader.begin(frozen.since)
                ended_by = frozen.hold(seconds, port)
    except (OSError, Refused) as error:
        ended_by = EndedBy.ERROR
        failure = error
    finally:
        reader.end()
        frozen.resume()
    if not frozen.stopped and failure:
        raise Refused(f"nothing was stopped: {failure}")
    if not frozen.stopped:
        raise Gone(f"container {container} has ended by itself")
    report = frozen.report(ended_by, failure, reader.summary)
    if frozen.stopped_at is None:
        raise GaveUp(report)
    return report


def _check_members(world: World, container: str, members: list[Member]) -> None:
    if not members:
        raise Gone(f"no process of container {container} runs here")
    for member in members:
        if member.pid in (1, os.getpid()):
            raise Refused(f"container {container} includes this helper or the node's first process")
        # The thaw would resume it, although whoever stopped it may not want that.
        if STOPPED in thread_states(world.proc, member):
            raise Refused(f"process {member.pid} of container {container} is stopped already")


def _allow_many_descriptors() -> None:
    """Each process takes one. With too few, the freeze gives up."""
    with suppress(OSError, ValueError):
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
