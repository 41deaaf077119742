"""A clock for everything in a test: the sandbox's, the adapters' and the engine's."""

from datetime import datetime

from chaosd.api_client.clock import ServerClock
from chaosd.sandbox.clock import ManualClock


class VirtualClock(ManualClock):
    """A clock that moves only when told to.

    It has the boot time that :class:`chaosd.interfaces.Clock` wants, and never a doubt.

    ``server`` is the clock of a process on that machine.
    """

    def __init__(self, start: datetime | None = None) -> None:
        super().__init__(start)
        self._start = self.now()
        self.server = ServerClock(self.now, self.boot)

    def boot(self) -> float:
        """Virtual seconds since the start."""
        return (self.now() - self._start).total_seconds()

    def doubt(self) -> str | None:
        """It is the one that everybody goes by."""
        return None
