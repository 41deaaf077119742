"""Which pods are cut off from a dependency, and when they were. No Kubernetes object shows that."""

from dataclasses import dataclass
from datetime import datetime

from chaosd.sandbox.objects import Key

WHEN_CUT = "sandbox.chaosd.io/when-cut"
"""What a pod's server does without its dependency: it `fails` (the default), `hangs`, or
`stays-broken` afterwards. With `unused`, it never calls it."""


@dataclass(slots=True)
class Cut:
    """The packets between a pod and its `peers` are dropped, at the latest `until` some time."""

    pod: Key
    peers: str
    began: datetime
    until: datetime
    is_used: bool = True
    ended_by: str = "hold"

    def holds(self, now: datetime) -> bool:
        """Whether packets are still dropped."""
        return now < self.until

    def end(self, at: datetime) -> None:
        """End it with its helper, unless it is over by then."""
        if self.holds(at):
            self.until = at
            self.ended_by = "signal"
