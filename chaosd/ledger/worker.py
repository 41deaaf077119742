"""What a kill showed of a worker, as the ledger and the history store it."""

from msgspec import Struct

from chaosd.text import OpenEnum

SIGKILLED = 137
SIGTERMED = 143


class Hang(OpenEnum):
    """What the kubelet did about a frozen worker."""

    RESTARTED = "restarted"
    NO_PROBE = "noProbe"
    UNNOTICED = "unnoticed"
    """The container has a liveness probe, and still stayed frozen to the end."""


class Worker(Struct, frozen=True, rename="camel", omit_defaults=True):
    """A workload that takes its jobs from a queue or a clock, so that requests don't test it."""

    program: str | None = None
    """The well-known worker or scheduler in its command, such as Celery."""
    exit_code: int | None = None
    """The exit code of its application after an eviction; None if chaosd didn't see one."""
    hang: Hang | None = None
    """None unless its application was frozen."""

    @property
    def has_unclean_exit(self) -> bool:
        """Whether the exit may have cut off jobs. Java exits 143 even after a clean shutdown."""
        if self.exit_code == SIGTERMED:
            return self.program is not None
        return self.exit_code not in (None, 0)
