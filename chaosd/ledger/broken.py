"""What the ledger stores of a pod that stayed broken."""

from collections.abc import Mapping
from datetime import datetime
from typing import Annotated

from msgspec import Meta, Struct

from chaosd.k8s.pods import Pod


class BrokenPod(Struct, frozen=True, rename="camel"):
    """A pod that didn't come back after a fault, although it may be Ready."""

    name: str
    uid: str
    container: str
    at: Annotated[datetime, Meta(tz=True)]
    """When it should have been healthy again."""

    def is_still(self, pod: Pod) -> bool:
        """Whether ``pod`` is this one, and its container hasn't restarted since."""
        states = (entry.state.running for entry in pod.statuses if entry.name == self.container)
        starts = (state.started_at for state in states if state and state.started_at)
        return pod.uid == self.uid and not any(start > self.at for start in starts)


BrokenPods = Mapping[str, BrokenPod]
"""By workload key. One is enough, since no other pod is cut while it is there."""
