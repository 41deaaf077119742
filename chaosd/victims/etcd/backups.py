"""Are an etcd cluster's backups good enough to take a member down? Nothing here asks anybody."""

from collections.abc import Mapping
from datetime import datetime, timedelta

from msgspec import Struct

from chaosd.config.model import EtcdCluster
from chaosd.duration import render
from chaosd.reasons import Code, Reason, Reasons, not_checked_here

MAX_READING_AGE = timedelta(minutes=5)
"""An older reading says nothing: the backup may have been lost since."""
_MAX_CHECK_AGE_INTERVALS = 2
"""For how many intervals a good snapshot check counts, so that one check may be late."""


class BackupReading(Struct, frozen=True):
    """The ``age`` of the newest backup ``at`` that time, or the ``error`` that left it unknown."""

    at: datetime
    age: timedelta | None = None
    error: str = ""
    is_out_of_reach: bool = False
    """Whether the error may only be that of a command outside chaosd's pod."""

    def as_of(self, now: datetime) -> BackupReading:
        """What this reading says at a later time."""
        elapsed = now - self.at
        if abs(elapsed) > MAX_READING_AGE:
            error = f"it was last read at {self.at:%Y-%m-%dT%H:%M:%SZ}"
            return BackupReading(now, error=error)
        if self.age is None:
            return self
        return BackupReading(now, self.age + max(elapsed, timedelta(0)))


class GoodSnapshot(Struct, frozen=True):
    """A snapshot that matched its hash: when it ended, its bytes, and how long it took."""

    at: datetime
    size: int
    seconds: float


class SnapshotCheck(Struct, frozen=True):
    """A cluster's newest snapshot check: when it ended, and why it failed if it did.
    ``last_good`` is this one, or an earlier one."""

    at: datetime
    error: str | None = None
    last_good: GoodSnapshot | None = None


class BackupState(Struct, frozen=True):
    """What a process knows about one cluster's backups; None where it knows nothing."""

    cluster: EtcdCluster
    reading: BackupReading | None = None
    check: SnapshotCheck | None = None


type BackupStates = Mapping[str, BackupState]
"""By the name of the cluster."""


def backup_reasons(cluster: EtcdCluster, reading: BackupReading | None) -> Reasons:
    """Why the newest backup isn't good enough. An unknown age counts as too old."""
    if cluster.backup is None:
        return ()
    if reading and reading.is_out_of_reach:
        return (not_checked_here(f"the backup of etcd {cluster.name}", reading.error),)
    if reading is None or reading.age is None:
        why = reading.error if reading else "it has not been read yet"
        detail = f"the age of its newest backup is unknown: {why}"
    elif reading.age > cluster.backup.max_age:
        limit = render(cluster.backup.max_age)
        detail = f"its newest backup is {render(reading.age)} old, and maxAge is {limit}"
    else:
        return ()
    return (Reason(Code.ETCD_BACKUP, f"etcd {cluster.name}: {detail}"),)


def snapshot_reasons(cluster: EtcdCluster, check: SnapshotCheck | None, now: datetime) -> Reasons:
    """Why it isn't known that the cluster can deliver a snapshot."""
    if cluster.snapshot_check is None:
        return ()
    limit = _MAX_CHECK_AGE_INTERVALS * cluster.snapshot_check
    if check is None:
        detail = "this process has not finished a snapshot check yet"
    elif check.error is not None:
        detail = f"the last snapshot check failed: {check.error}"
    elif now - check.at > limit:
        age = render(now - check.at)
        detail = f"the last snapshot check was {age} ago, and the limit is {render(limit)}"
    else:
        return ()
    return (Reason(Code.ETCD_SNAPSHOT, f"etcd {cluster.name}: {detail}"),)
