"""The Leases by which workloads elect their leaders."""

from datetime import datetime

from chaosd.k8s.meta import Object, Record

_SYSTEM_PREFIX = "kube-system/"


def is_system_lease(name: str) -> bool:
    """Whether a ``leader.lease`` names a Lease in kube-system, not in the workload's namespace."""
    return name.startswith(_SYSTEM_PREFIX)


class LeaseSpec(Record, frozen=True):
    """Its holder writes these fields, so the times are on the holder's clock."""

    holder_identity: str | None = None
    lease_duration_seconds: int | None = None
    acquire_time: datetime | None = None
    renew_time: datetime | None = None
    lease_transitions: int | None = None


class Lease(Object, frozen=True):
    """coordination.k8s.io/v1 Lease."""

    spec: LeaseSpec = LeaseSpec()

    @property
    def holder(self) -> str | None:
        """Its holder's identity; None if it was released, or never held."""
        return self.spec.holder_identity or None

    @property
    def renewed(self) -> datetime | None:
        """When its holder last wrote it."""
        return self.spec.renew_time or self.spec.acquire_time

    def is_current(self, now: datetime) -> bool:
        """Whether it is held, and was renewed within its duration."""
        seconds = self.spec.lease_duration_seconds
        if self.holder is None or self.renewed is None or seconds is None:
            return False
        return (now - self.renewed).total_seconds() <= seconds
