"""Reads a frozen pod's sockets in a thread of its own, for which the thaw never waits."""

import threading
from collections.abc import Iterator
from contextlib import suppress
from queue import Empty, SimpleQueue

from chaosd.helper.members import HALTED, Member, thread_states
from chaosd.helper.sockets import is_on_host_network, parse_connections, read_tables
from chaosd.helper.tally import Summary, Tally
from chaosd.helper.world import World

_READ_SECONDS = 2
_MAX_ROWS = 200_000
"""Bounds the CPU time of one read, whatever the pod has opened."""


class SocketReader:
    """Watches the network of one process. It shares no lock with the thread that thaws."""

    def __init__(self, world: World, member: Member) -> None:
        self._world = world
        self._member = member
        self._frozen_since: SimpleQueue[float | None] = SimpleQueue()
        self._has_ended = False
        self._problem: str | None = None
        self._summary = Tally().summarize()
        """Replaced after each complete read, and never changed."""

    def prepare(self) -> None:
        """Start the thread. That can block, so do it before anything is stopped.

        The thread inherits the signal mask, so ``World.sleep`` must have been called.
        """
        try:
            threading.Thread(target=self._run, name="sockets", daemon=True).start()
        except RuntimeError:
            self._problem = "unreadable"

    def begin(self, since: float) -> None:
        """Begin to read. Times count from ``since``, by the monotonic clock."""
        self._frozen_since.put(since)

    def end(self) -> None:
        """Stop reading, without waiting. A read that is under way is discarded."""
        self._has_ended = True
        self._frozen_since.put(None)

    @property
    def summary(self) -> Summary:
        """What the complete reads have shown."""
        return {**self._summary, "problem": self._problem} if self._problem else self._summary

    def _run(self) -> None:
        since = self._frozen_since.get()
        if since is None:
            return
        try:
            if is_on_host_network(self._world.proc, self._member.pid):
                self._problem = "hostNetwork"
            else:
                self._read_until_end(since)
        except Exception:  # noqa: BLE001 - whatever it is, the freeze goes on
            self._problem = "unreadable"

    def _read_until_end(self, since: float) -> None:
        tally = Tally()
        while not self._has_ended:
            tally.add(self._world.monotonic() - since, parse_connections(self._read_rows()))
            # A server that runs or dies closes connections itself, which no caller gets credit for.
            if not self._is_frozen():
                return
            self._summary = tally.summarize()
            elapsed = self._world.monotonic() - since
            with suppress(Empty):
                self._frozen_since.get(timeout=_READ_SECONDS - elapsed % _READ_SECONDS)

    def _read_rows(self) -> Iterator[str]:
        for count, row in enumerate(read_tables(self._world.proc, self._member.pid)):
            if self._has_ended:  # leave the CPU to the thaw
                return
            if count == _MAX_ROWS:
                raise ValueError("too many sockets")
            yield row

    def _is_frozen(self) -> bool:
        state = next(thread_states(self._world.proc, self._member), None)
        return state in HALTED and not self._has_ended
