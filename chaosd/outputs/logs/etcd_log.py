"""Log lines about the declared etcd clusters, one for each change."""

from collections.abc import Iterator
from typing import Any

from chaosd.duration import render
from chaosd.ledger.ledger import Intent
from chaosd.outputs.logs.changes import LoggedState, reason_fields
from chaosd.reasons import Code
from chaosd.victims.etcd.backups import BackupState, backup_reasons
from chaosd.victims.etcd.health import ClusterHealth

_LOGGED_SEPARATELY = (Code.ETCD_BACKUP, Code.ETCD_SNAPSHOT)


def describe_members(health: ClusterHealth) -> LoggedState:
    """Describe a cluster. Its state is its members, leader and reason codes, without details."""
    reasons = tuple(reason for reason in health.against if reason.code not in _LOGGED_SEPARATELY)
    leader = health.leading
    state = (
        frozenset((member.id, member.healthy, member.role) for member in health.members),
        frozenset(reason.code for reason in reasons),
    )
    fields: dict[str, Any] = {"etcd": health.cluster}
    if health.members:
        fields |= {"voters": health.voters, "healthy": health.healthy, "margin": health.margin}
        fields["leader"] = str(leader or "unknown")
    key = ("etcd members", health.cluster)
    if reasons:
        fields["reasons"] = reason_fields(reasons)
        return LoggedState(key, state, "warning", "etcd members: none may be struck", fields)
    return LoggedState(key, state, "info", "etcd members: all is well", fields)


def describe_backup(backups: BackupState) -> Iterator[LoggedState]:
    """Describe the newest backup. Its state is good, old or unknown."""
    name = backups.cluster.name
    reading = backups.reading
    if reading is None:
        return
    key = ("etcd backup", name)
    if reasons := backup_reasons(backups.cluster, reading):
        state = "unknown" if reading.age is None else "old"
        fields = {"etcd": name, "why": reasons[0].detail}
        yield LoggedState(key, state, "warning", "etcd backup: not good enough", fields)
    elif reading.age is not None:
        fields = {"etcd": name, "age": render(reading.age)}
        yield LoggedState(key, "good", "info", "etcd backup: good", fields)


def describe_snapshot(backups: BackupState) -> Iterator[LoggedState]:
    """Describe the last snapshot check. Each finished check is a new state."""
    name = backups.cluster.name
    check = backups.check
    if check is None:
        return
    key = ("etcd snapshot", name)
    fields: dict[str, Any] = {"etcd": name}
    if check.error is not None:
        fields["why"] = check.error
        yield LoggedState(key, check.at, "warning", "etcd snapshot: the check failed", fields)
    elif good := check.last_good:
        fields |= {"bytes": good.size, "seconds": round(good.seconds, 3)}
        yield LoggedState(key, check.at, "info", "etcd snapshot: good", fields)


def cost_fields(intent: Intent) -> dict[str, Any]:
    """Build a verdict's log fields about the measured clusters; empty if there are none."""
    costs = {
        name: {
            "leaderlessSeconds": round(cost.leaderless, 2),
            "readGapSeconds": round(cost.read_gap, 2),
            "leaderChanges": cost.leader_changes,
            "reads": cost.reads,
            "failed": cost.failed,
        }
        for name, cost in intent.etcd.items()
        if cost.reads
    }
    return {"etcd": costs} if costs else {}
