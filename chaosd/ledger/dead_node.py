"""What a reboot or termination without a drain showed, as the ledger and the history store it.

Times are seconds since the kill began.
"""

from msgspec import Struct

MAX_HUNG = 20
"""No kill measures more workloads."""


class DeadPods(Struct, frozen=True, rename="camel", omit_defaults=True):
    """The pods that one Service lost with a node, and what that cost until Kubernetes noticed."""

    pods: int = 0
    """How many of its serving pods were on the node."""
    others: int = 0
    """How many Ready pods it had elsewhere. Without any, no failure is excused."""
    is_even: bool = False
    """Whether each of its other nodes had at least as many of its pods."""
    noticed: float | None = None
    """By when the dead pods had stopped serving in its EndpointSlices; None if that wasn't seen."""
    tries: int = 0
    """The tries of the excused time, from the first one that failed to the last. The Service
    check's own figures leave that time out."""
    failed: int = 0
    failing: tuple[float, float] | None = None
    """When the first and the last of those failed."""
    last_failure: float | None = None
    """When the last try failed, excused or not."""
    back: float | None = None
    """By when it had a serving pod again, and no dead one; None if that wasn't seen."""
    is_stuck: bool = False
    """Whether tries still failed long after it had its pods again, and all others served."""

    @property
    def before(self) -> int:
        """How many pods served before the kill."""
        return self.pods + self.others

    @property
    def seconds(self) -> float:
        """For how long tries failed in the excused time."""
        return round(self.failing[1] - self.failing[0], 1) if self.failing else 0.0


class HungCaller(Struct, frozen=True, rename="camel", omit_defaults=True):
    """A workload without a pod on the node, which still failed when all others served again."""

    workload: str
    tries: int = 0
    failed: int = 0
    """How many of those late ``tries`` failed."""
    calm: int = 0
    """For how many seconds before the kill none of its pods had changed."""


class HungCallers(Struct, frozen=True, rename="camel", omit_defaults=True):
    """What became of the workloads that may call those on the node."""

    judged: int = 0
    """How many served before the kill, and were tried for long enough."""
    hung: tuple[HungCaller, ...] = ()
    unjudged: int = 0
    """How many more were chosen, but have no result."""
