"""No member of etcd is taken down while its backup is old or its snapshot check fails."""

import dataclasses
import os
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from chaosd.calls import Unanswered
from chaosd.config.backup import EtcdBackup
from chaosd.config.model import EtcdCluster, Helper, Policy
from chaosd.daemon.etcd_watch import EtcdWatch
from chaosd.http import Sink
from chaosd.reasons import Code
from chaosd.victims.etcd.backup_gate import BackupGate
from tests.support.etcd import EtcdOfPods
from tests.support.scenes.etcd_scene import HELPERS, MAIN, MOVE, POLICIES, data, with_web
from tests.support.scenes.scene import Scene, codes, configured, policy
from tests.victims.etcd.snapshots import DATABASE, DIGEST, to_lines

HOUR = timedelta(hours=1)


class Snapshots(EtcdOfPods):
    """Members that also send snapshots. ``senders`` are the ids of those that were asked."""

    def __init__(self, scene: Scene) -> None:
        super().__init__(scene.cluster, "shop", "etcd", 3)
        self.senders: list[str] = []
        self.send: Callable[[], bytes] = lambda: to_lines(DATABASE, DIGEST)

    def snapshot(self, cluster: EtcdCluster, endpoint: str, timeout: float, sink: Sink) -> None:
        self.senders.append(self._reach(endpoint).id)
        sink(self.send())


class Gated:
    """A leader whose cluster has these keys. Its background jobs wait in ``jobs``."""

    def __init__(self, killing: Policy = POLICIES["etcd"], **keys: Any) -> None:
        self.cluster = dataclasses.replace(MAIN, **keys)
        helper = Helper(HELPERS, "chaosd:1")
        self.scene = Scene(configured(killing, etcd=(self.cluster,), helper=helper), data)
        self.etcd = self.scene.sandbox.etcd = Snapshots(self.scene)
        self.process = self.scene.leader(without=["plan"])
        self.jobs: list[Callable[[], None]] = []
        connection = self.process.connection
        self.watch = EtcdWatch(
            self.process.context, connection.etcd, connection.backups, self.jobs.append
        )

    def refresh(self) -> set[Code]:
        """Run what is due; returns what the status then has against the cluster."""
        self.watch.step()
        while self.jobs:
            self.jobs.pop()()
        self.watch.step()
        assert self.process.context.etcd.clusters is not None
        return {reason.code for reason in self.process.context.etcd.clusters["main"].against}

    def back_up(self, folder: Path, age: timedelta) -> None:
        path = folder / "etcd.db"
        path.write_bytes(b"db")
        os.utime(path, ((self.scene.now() - age).timestamp(),) * 2)

    def assert_spared(self, code: Code) -> None:
        ended = self.process.attempt()
        assert ended.result == "skipped"
        assert code in codes(ended)
        assert (self.scene.victims(), self.etcd.moves) == ([], [])


def with_backup(folder: Path, killing: Policy = POLICIES["etcd"]) -> Gated:
    return Gated(killing, backup=EtcdBackup(HOUR, file=str(folder)))


@pytest.mark.parametrize("name", [*POLICIES, "move"])
def test_an_old_backup_spares_members_from_every_policy(tmp_path: Path, name: str) -> None:
    gated = with_backup(tmp_path, POLICIES.get(name, MOVE))
    gated.back_up(tmp_path, 2 * HOUR)
    assert gated.refresh() == {Code.ETCD_BACKUP}
    gated.assert_spared(Code.ETCD_BACKUP)


def test_other_workloads_are_killed_meanwhile(tmp_path: Path) -> None:
    cluster = dataclasses.replace(MAIN, backup=EtcdBackup(HOUR, file=str(tmp_path)))
    scene = Scene(configured(policy(), etcd=(cluster,)), with_web)
    scene.sandbox.etcd = Snapshots(scene)
    assert scene.leader().attempt().result == "killed"


def test_a_new_backup_opens_the_gate_and_a_recovery_does_not_need_it(tmp_path: Path) -> None:
    gated = with_backup(tmp_path)
    assert gated.refresh() == {Code.ETCD_BACKUP}
    gated.back_up(tmp_path, timedelta(0))
    gated.scene.run(61)
    assert gated.refresh() == set()
    assert gated.process.attempt().result == "killed"
    (tmp_path / "etcd.db").unlink()
    gated.process.connection.backups.read_age(gated.cluster, gated.scene.now())
    gated.scene.run(120)
    assert [verdict for _, verdict in gated.process.tape.verdicts] == ["recovered"]


def test_a_backup_grows_old_between_two_readings(tmp_path: Path) -> None:
    gated = with_backup(tmp_path)
    gated.back_up(tmp_path, HOUR - timedelta(seconds=10))
    assert gated.refresh() == set()
    gated.scene.run(20)
    gated.assert_spared(Code.ETCD_BACKUP)


def test_a_reading_that_hangs_closes_the_gate_and_is_not_started_again(tmp_path: Path) -> None:
    gated = with_backup(tmp_path)
    gated.back_up(tmp_path, timedelta(0))
    gated.assert_spared(Code.ETCD_BACKUP)  # the daemon's guard never reads it itself
    assert gated.refresh() == set()
    for _ in range(3):
        gated.scene.run(101)
        gated.watch.step()
    assert len(gated.jobs) == 1
    gated.assert_spared(Code.ETCD_BACKUP)


def test_a_command_reads_the_age_itself_and_knows_no_snapshots(tmp_path: Path) -> None:
    gated = Gated(backup=EtcdBackup(HOUR, file=str(tmp_path)), snapshot_check=HOUR)
    gated.back_up(tmp_path, 2 * HOUR)
    (reason,) = BackupGate().find_reasons(gated.cluster, gated.scene.now())
    assert str(reason) == "etcdBackup: etcd main: its newest backup is 2h old, and maxAge is 1h"


def test_a_kill_waits_for_the_first_snapshot_which_a_follower_sends() -> None:
    gated = Gated(snapshot_check=HOUR)
    gated.assert_spared(Code.ETCD_SNAPSHOT)
    assert gated.refresh() == set()
    (sender,) = gated.etcd.senders
    assert sender != gated.etcd.leader_id()
    assert gated.process.attempt().result == "killed"


def test_a_failed_check_spares_members_and_is_repeated_after_five_minutes() -> None:
    gated = Gated(snapshot_check=HOUR)
    gated.etcd.send = lambda: to_lines(DATABASE.upper(), DIGEST)
    assert gated.refresh() == {Code.ETCD_SNAPSHOT}
    gated.assert_spared(Code.ETCD_SNAPSHOT)
    gated.etcd.send = lambda: to_lines(DATABASE, DIGEST)
    gated.scene.run(280)
    assert gated.refresh() == {Code.ETCD_SNAPSHOT}
    gated.scene.run(30)
    assert gated.refresh() == set()
    assert len(gated.etcd.senders) == 2


def test_a_good_check_counts_for_two_intervals() -> None:
    gated = Gated(snapshot_check=timedelta(minutes=1))
    assert gated.refresh() == set()
    gated.scene.run(121)
    gated.assert_spared(Code.ETCD_SNAPSHOT)


def test_a_kill_does_not_count_as_a_failed_snapshot_check() -> None:
    """A check that it broke off doesn't count, and none starts until the cluster has recovered."""
    gated = Gated(snapshot_check=timedelta(minutes=1))
    gated.refresh()
    gated.scene.run(61)

    def kill_meanwhile() -> bytes:
        assert gated.process.attempt().result == "killed"
        raise Unanswered("connection reset")

    gated.etcd.send = kill_meanwhile
    assert Code.ETCD_SNAPSHOT not in gated.refresh()
    assert (len(gated.etcd.senders), gated.jobs) == (2, [])


def test_a_standby_checks_no_snapshots_and_shows_none() -> None:
    gated = Gated(snapshot_check=timedelta(minutes=1))
    gated.refresh()
    gated.scene.run(61)
    gated.process.context.leader.entry = None
    assert gated.refresh() == set()
    assert len(gated.etcd.senders) == 1
    assert gated.process.context.etcd.backups["main"].check is None
