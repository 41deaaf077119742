"""The failures that a service has anyway, as the ledger and the history store them."""

from msgspec import Struct


class Noise(Struct, frozen=True, rename="camel", omit_defaults=True):
    """The 5xx and timeouts among all test requests: before, during and after a kill.

    The *stretch* is the run of requests in which they were densest. Runs that were too dense for
    chance are left out of all figures: the Service check counts those as failed.
    """

    tries: int = 0
    failed: int = 0
    stretch_tries: int = 0
    stretch_failed: int = 0
    stretch_seconds: float = 0.0
    is_seen: bool = False
    """Whether any failed before the kill, or after the workload had settled."""
