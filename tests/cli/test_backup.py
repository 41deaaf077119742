"""`chaosd check-backup` with bad files, failing programs, full disks and signals.

Shell scripts stand in for etcd here. tests/real/test_restore_drill.py has the real one.
"""

import bz2
import errno
import gzip
import io
import lzma
import os
import re
import signal
import sys
import tarfile
import zipfile
from compression import zstd
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from chaosd.restore.check import Request, judge_contents
from chaosd.restore.contents import Contents
from chaosd.restore.file import read_unpacked
from chaosd.restore.stored import read_renew_time, read_uid
from chaosd.victims.etcd.drill.result import CheckFailed
from tests.cli.backups import DATABASE, SECRET, SNAPSHOT, UID, Desk
from tests.cli.support import in_a_process
from tests.support.tables import named_rows
from tests.support.waiting import until

NOW = datetime(2026, 11, 21, 12, tzinfo=UTC)
HANG = "exec sleep 600"
STARTS = """echo '{"level":"info","msg":"starting","downgrade-check-interval":"5s"}'"""


@pytest.fixture
def desk(tmp_path: Path) -> Desk:
    return Desk(tmp_path)


@pytest.mark.parametrize(
    ("program", "script", "outcome", "words"),
    [
        ("etcdutl", "exit 3", "restoreFailed", "exit code 3"),
        ("etcdutl", "kill -9 $$", "noProgram", "signal 9"),
        ("etcdutl", "echo write db: no space left on device; exit 1", "noSpace", "is full"),
        ("etcdutl", HANG, "timedOut", "in time"),
        ("etcd", "exit 2", "startFailed", "exit code 2"),
        ("etcd", 'exit "${#ETCD_DATA_DIR}"', "startFailed", "exit code 0"),
        ("etcd", "echo invalid downgrade; exit 2", "startFailed", "A newer etcd"),
        ("etcd", """echo 'version "3.7.0" is not supported'; exit 1""", "startFailed", "A newer"),
        ("etcd", f"{STARTS}; exit 1", "startFailed", "The cause is unknown"),
        ("etcd", f"{STARTS}; kill -9 $$", "noProgram", "was not checked"),
        ("etcd", f"{STARTS}; echo too many open files; exit 1", "noProgram", "open files"),
        ("etcd", "echo listen unix localhost:1: bind: no; exit 1", "noProgram", "Unix socket"),
        ("etcd", "exit 127", "noProgram", "nothing about the backup"),
        ("etcdutl", "echo Error: unknown flag: --name; exit 1", "noProgram", "its arguments"),
        ("etcd", HANG, "timedOut", "in time"),
    ],
)
def test_a_program_fails(desk: Desk, program: str, script: str, outcome: str, words: str) -> None:
    desk.install(program, script)
    answer = desk.fail("--timeout=1" if script == HANG else "--timeout=60")
    assert answer["outcome"] == outcome
    assert words in answer["detail"]


@pytest.mark.realtime
@pytest.mark.usefixtures("_hears_the_terminal")
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
@pytest.mark.parametrize("program", ["etcdutl", "etcd"])
def test_a_signal_ends_it_cleanly(desk: Desk, program: str, number: signal.Signals) -> None:
    desk.install(program, f"kill -{int(number)} $PPID; {HANG}")
    # A signal during connect() leaves the socket open. In this process, a later test would fail.
    done = in_a_process(*desk.command("--output=json"))
    assert (done.code, done.json["passed"], done.json["outcome"]) == (130, False, "interrupted")
    desk.assert_clean(done.out + done.err)


@pytest.mark.realtime
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux ends a child with its parent")
def test_etcd_has_no_port_and_dies_with_the_command(desk: Desk) -> None:
    noted = desk.programs / "arguments"
    desk.install("etcd", f'echo "$@" > {noted}; kill -KILL $PPID; {HANG}')
    assert in_a_process(*desk.command()).code == -signal.SIGKILL
    assert set(re.findall(r"(\w+)://", noted.read_text())) == {"unix"}
    program = Path("/proc", (desk.programs / "etcd.pid").read_text().strip(), "exe")
    until(lambda: not program.exists())


@pytest.mark.realtime
def test_a_full_disk_is_not_reported_as_a_bad_backup(desk: Desk) -> None:
    resource = pytest.importorskip("resource")
    desk.save("etcd.db", gzip.compress(DATABASE + bytes(80 << 20), 1))
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (64 << 20, limits[1]))
    try:
        answer = desk.fail()
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    assert answer["outcome"] == "noSpace"
    assert os.strerror(errno.EFBIG) in answer["detail"]


def test_the_newest_finished_backup_counts_even_if_it_is_empty(desk: Desk) -> None:
    desk.save("failed.db", b"", at=2000)
    for name in (".hidden", "next.db.part", "failed.db.sha256"):
        desk.save(name, b"text", at=3000)
    answer = desk.fail("--pattern=*.db")
    assert (answer["outcome"], Path(answer["file"]).name) == ("empty", "failed.db")
    assert desk.fail()["outcome"] == "notASnapshot"
    assert desk.fail("--pattern=*.gz")["outcome"] == "noBackup"


def zipped(*names: str, method: int = zipfile.ZIP_STORED) -> bytes:
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w", method) as archive:
        for name in names:
            archive.writestr(name, SNAPSHOT)
    return file.getvalue()


def zstd_with_long_window(log: int) -> bytes:
    compressor = zstd.ZstdCompressor(options={zstd.CompressionParameter.window_log: log})
    return compressor.compress(SNAPSHOT) + compressor.flush()


FILES = {
    "gzip, cut": (gzip.compress(SNAPSHOT)[:-20], "truncated"),
    "gzip, damaged": (gzip.compress(SNAPSHOT)[:-8] + bytes(8), "corrupted"),
    "gzip, then text": (gzip.compress(SNAPSHOT) + SECRET.encode(), "corrupted"),
    "bzip2, damaged": (b"BZh9" + SNAPSHOT, "corrupted"),
    "xz, damaged": (b"\xfd7zXZ" + SNAPSHOT, "corrupted"),
    "zip, cut": (zipped("a")[:-100], "truncated"),
    "zip, damaged": (zipped("a").replace(b"password", b"PASSWORD"), "corrupted"),
    "zip of two": (zipped("a", "b"), "unreadable"),
    "zstd, cut": (zstd.compress(SNAPSHOT)[:-20], "truncated"),
    "zstd, damaged": (b"\x28\xb5\x2f\xfd" + SNAPSHOT, "corrupted"),
    "zstd, huge window": (zstd_with_long_window(28), "unreadable"),
    "lz4": (b"\x04\x22\x4d\x18" + SNAPSHOT, "unreadable"),
    "tar": (gzip.compress(tarfile.TarInfo("etcd.db").tobuf() + SNAPSHOT), "unreadable"),
    "an error page": (f"<Error>{SECRET}</Error>".encode(), "notASnapshot"),
}


@pytest.mark.parametrize("name", FILES)
def test_a_file_that_is_no_snapshot_runs_no_program(desk: Desk, name: str) -> None:
    data, outcome = FILES[name]
    desk.save("etcd.db", data)
    assert desk.fail()["outcome"] == outcome
    assert list(desk.programs.glob("*.pid")) == []


PACKED = {
    "gzip": gzip.compress(SNAPSHOT),
    "bzip2": bz2.compress(SNAPSHOT),
    "xz": lzma.compress(SNAPSHOT),
    "zstd": zstd.compress(SNAPSHOT),
    "zstd --long": zstd_with_long_window(27),
    "pzstd": b"\x50\x2a\x4d\x18\x04\0\0\0size" + zstd.compress(SNAPSHOT),
    "zip with deflate": zipped("a", method=zipfile.ZIP_DEFLATED),
    "zip with bzip2": zipped("a", method=zipfile.ZIP_BZIP2),
    "zip with lzma": zipped("a", method=zipfile.ZIP_LZMA),
    "zip with zstd": zipped("a", method=zipfile.ZIP_ZSTANDARD),
}


@pytest.mark.parametrize("name", PACKED)
def test_a_compressed_snapshot_reaches_etcd(desk: Desk, name: str) -> None:
    desk.save("etcd.db", PACKED[name])
    assert desk.fail()["outcome"] == "startFailed"


@pytest.mark.parametrize("name", PACKED)
def test_no_damaged_byte_gives_a_traceback(tmp_path: Path, name: str) -> None:
    file = tmp_path / "etcd.db"
    for position in range(len(PACKED[name])):
        data = bytearray(PACKED[name])
        data[position] ^= 0xFF
        file.write_bytes(data)
        with suppress(CheckFailed):
            list(read_unpacked(file))


def test_a_pipe_is_not_waited_for(desk: Desk) -> None:
    os.mkfifo(desk.backups / "pipe")
    assert desk.fail(path=desk.backups / "pipe")["outcome"] == "unreadable"


def test_without_a_cluster_the_backup_is_still_checked(desk: Desk) -> None:
    done = desk.run(uid=None)
    assert "Pass --cluster-uid" in done.stderr
    assert done.stdout.startswith("NOT PASSED (startFailed).")


def test_etcdctl_replaces_etcdutl_only_if_it_can_restore(desk: Desk) -> None:
    (desk.programs / "etcdutl").unlink()
    desk.install("etcdctl", "echo 'etcdctl snapshot <subcommand> [flags]'")
    done = desk.run()
    assert (done.exit_code, "etcdutl was not found" in done.stderr) == (2, True)
    desk.install("etcdctl", "echo '  --data-dir Path to the output data directory'")
    assert desk.fail()["outcome"] == "startFailed"


def test_invalid_input_exits_2(desk: Desk) -> None:
    assert desk.run(path=desk.backups / "none").exit_code == 2
    assert desk.run(uid="main").exit_code == 2
    assert desk.run("--max-age=soon").exit_code == 2
    assert desk.run(f"--kubeconfig={desk.backups / 'none'}", uid=None).exit_code == 2
    (desk.programs / "etcdutl").unlink()
    done = desk.run()
    assert (done.exit_code, "etcdutl was not found" in done.stderr) == (2, True)


@named_rows(
    ("held", "asked", "outcome"),
    {
        "fresh": ({}, {}, "good"),
        "too old": ({"data_at": NOW - timedelta(hours=2)}, {}, "tooOld"),
        "too old, unknown cluster": (
            {"data_at": NOW - timedelta(hours=2), "cluster_uid": None},
            {},
            "tooOld",
        ),
        "from the future": ({"data_at": NOW + timedelta(hours=2)}, {}, "unverified"),
        "unknown age": ({"data_at": None}, {}, "unverified"),
        "unknown age, no limit": ({"data_at": None}, {"max_age": None}, "good"),
        "backup names no cluster": ({"cluster_uid": None}, {}, "unverified"),
        "no cluster to compare with": ({}, {"cluster_uid": None}, "unverified"),
    },
)
def test_only_a_verified_backup_passes(
    held: dict[str, Any], asked: dict[str, Any], outcome: str
) -> None:
    contents = replace(Contents(9, 9, True, False, UID, NOW), **held)
    request = replace(Request(path=Path(), cluster_uid=UID, max_age=timedelta(hours=1)), **asked)
    assert judge_contents(contents, request, NOW)[0] == outcome


@pytest.mark.parametrize(
    "value",
    [
        b"k8s\0\x12\xff",
        b"k8s\0" + b"\xff" * 20,
        b"k8s\0\x12\x06\x0a\x04\x2a\x02\xff\xfe",
        b"k8s\0\x12\x0e\x12\x0c\x22\x0a\x08" + b"\xff" * 8 + b"\x7f",
        b"[" * 100_000,
        b'{"metadata": {"uid": "a password"}, "spec": {"renewTime": 1}}',
        b'{"metadata": [], "spec": null}',
    ],
    ids=range(7),
)
def test_an_unexpected_value_is_ignored(value: bytes) -> None:
    assert (read_uid(value), read_renew_time(value)) == (None, None)
