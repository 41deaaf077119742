"""``chaosd run`` with real etcd: the backup gate, a snapshot check, and what kills cost."""

from pathlib import Path

from tests.real.etcd_daemon import FILE, Running
from tests.support.waiting import until


def declare_backups(file: Path, max_age: str) -> None:
    keys = f"backup: {{maxAge: {max_age}, file: {file.parent / 'etcd.db'}}}\n    snapshotCheck: 1h"
    draft = file.with_suffix(".new")
    draft.write_text(FILE.replace("- name: main", f"- name: main\n    {keys}"))
    draft.replace(file)


def test_a_kill_waits_for_a_backup_and_is_measured(running: Running, tmp_path: Path) -> None:
    daemon = running.daemon
    declare_backups(tmp_path / "chaosd.yaml", "1h")
    assert "No such file" in daemon.says("etcd backup: not good enough")["why"]
    snapshot = daemon.says("etcd snapshot: good")
    assert snapshot["bytes"] == daemon.metric("chaosd_etcd_snapshot_bytes") > 0
    assert daemon.metric("chaosd_etcd_database_bytes") > 0
    until(lambda: 'chaosd_can_kill{reason="etcdBackup"} 0.0' in daemon.get("/metrics"))

    (tmp_path / "etcd.db").write_bytes(b"db")
    declare_backups(tmp_path / "chaosd.yaml", "2h")  # a changed declaration is read at once
    daemon.says("etcd backup: good")
    until(lambda: len(daemon.said("etcd snapshot: good")) == 2, lambda: repr(daemon))
    running.attempt("leader")
    cost = running.verdict("leader")["etcd"]["main"]
    assert cost["leaderChanges"] >= 1
    assert cost["reads"] > cost["failed"] > 0
    assert cost["readGapSeconds"] > 0
    assert daemon.metric("chaosd_etcd_leaderless_seconds_count") == 1
    assert daemon.metric("chaosd_etcd_read_gap_seconds_count") == 1
    (message,) = until(lambda: running.events("ChaosRecovered", "Etcd"))
    assert "; etcd main: " in message
