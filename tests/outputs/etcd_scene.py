"""A declared etcd cluster and its health, for the reports."""

from datetime import datetime, timedelta
from typing import Any

import msgspec

from chaosd.config.backup import EtcdBackup
from chaosd.config.model import EtcdCluster
from chaosd.victims.etcd.backups import BackupReading, BackupState, GoodSnapshot, SnapshotCheck
from chaosd.victims.etcd.drill.result import Outcome
from chaosd.victims.etcd.drill.status import DrillStatus
from chaosd.victims.etcd.health import ClusterHealth, MemberReply
from tests.outputs.scene import START, Scene
from tests.support.etcd import health


def standing(*answers: MemberReply | str, name: str = "main", **changes: Any) -> ClusterHealth:
    """Three members that are well, or by these answers."""
    result = health(*answers, name=name, at=START)
    return msgspec.structs.replace(result, **changes)


def with_sizes(cluster: ClusterHealth) -> ClusterHealth:
    """The same cluster, where each healthy member has a database of 2 MB."""
    members = tuple(
        msgspec.structs.replace(member, size=2_000_000 * member.healthy)
        for member in cluster.members
    )
    return msgspec.structs.replace(cluster, members=members)


def backed_up(at: datetime = START, **changes: Any) -> BackupState:
    """The cluster ``main`` with a backup of three hours ago, and a snapshot that just passed."""
    day = timedelta(days=1)
    backup = EtcdBackup(day, file="/backups")
    cluster = EtcdCluster("main", ("http://127.0.0.1:2379",), backup=backup, snapshot_check=day)
    check = SnapshotCheck(at, last_good=GoodSnapshot(at, 2_000_000, 0.25))
    state = BackupState(cluster, BackupReading(at, timedelta(hours=3)), check)
    return msgspec.structs.replace(state, **changes)


def saw(scene: Scene, *clusters: ClusterHealth, leading: bool = True) -> None:
    """These are declared, and have just been checked."""
    scene.context.etcd.clusters = {cluster.cluster: cluster for cluster in clusters}
    scene.context.leader.entry = scene.context.leader.entry if leading else None
    scene.reporter.observed(scene.context)


def drilled(at: datetime = START) -> DrillStatus:
    """A restore drill that passed an hour ago."""
    hour = timedelta(hours=1)
    return DrillStatus(True, Outcome.GOOD, "It restores.", False, at - hour, at - 3 * hour)
