"""What a kill's record keeps of the serious alerts that aren't of its victim's namespace."""

from msgspec import Struct

from chaosd.k8s.meta import WorkloadKey

MAX_NAME_LENGTH = 63


class OtherAlert(Struct, frozen=True, rename="camel", omit_defaults=True):
    """The first alert of another namespace that fired before a kill's deadline.

    Any tenant can make its own alerts fire, and most have nothing to do with the kill. So such an
    alert is no weakness of the victim.
    """

    began: int
    """Seconds since the kill's reservation, rounded down. Negative if it was pending already."""
    name: str | None = None
    """None where tenants can read it, like ``namespace``."""
    namespace: str | None = None
    hit: tuple[str, ...] = ()
    """The namespaces that lost pods with a node, and had any alert of their own."""

    def is_before(self, recovery_seconds: int | None) -> bool:
        """Whether it began before the recovery, so that the kill may have caused it."""
        return recovery_seconds is None or self.began <= recovery_seconds

    def has_hit(self, workload: str) -> bool:
        """Whether a workload's own namespace had an alert. For a node: that of any of its pods."""
        namespace = WorkloadKey.parse(workload).namespace
        return namespace in self.hit if namespace else bool(self.hit)
