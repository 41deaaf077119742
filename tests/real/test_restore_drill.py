"""`chaosd check-backup` and the CronJob's program, on snapshots of a real API server's etcd."""

import bz2
import gzip
import hashlib
import io
import json
import lzma
import os
import shutil
import subprocess
import sys
import zipfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

from chaosd.api_client.resources import CONFIG_MAPS, resource_of
from chaosd.cli import drill_job
from chaosd.cli.main import app
from chaosd.daemon.wiring import connect
from chaosd.http import Deadline
from chaosd.restore.check import Request, check_backup
from chaosd.restore.programs import find_programs_of_sidecar
from chaosd.victims.etcd.drill.record import RECORD_NAME, DrillRecord
from tests.real.control_plane import ControlPlane, binary
from tests.support.ports import steady_ports
from tests.support.waiting import until

SECRET = "the-password-in-the-backup"
OTHER_UID = "11111111-2222-3333-4444-555555555555"
type Json = dict[str, Any]


def etcdctl(url: str, *arguments: str, value: bytes = b"") -> None:
    patient = ("--dial-timeout=60s", "--command-timeout=60s")
    command = [str(binary("etcdctl")), f"--endpoints={url}", *patient, *arguments]
    subprocess.run(command, input=value, check=True, capture_output=True)


def save(url: str, path: Path) -> bytes:
    etcdctl(url, "snapshot", "save", str(path))
    return path.read_bytes()


def put_lease(url: str, name: str, renewed: datetime, holder: str = "somebody") -> None:
    lease = {"spec": {"holderIdentity": holder, "renewTime": renewed.isoformat()}}
    etcdctl(url, "put", f"/registry/leases/kube-system/{name}", value=json.dumps(lease).encode())


@contextmanager
def running(*command: str) -> Iterator[None]:
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.kill()


@pytest.fixture(scope="module")
def good(control_plane: ControlPlane, tmp_path_factory: pytest.TempPathFactory) -> bytes:
    """A snapshot with a Secret, taken once the API server has written its Lease."""
    api = connect(str(control_plane.kubeconfig), environ={}).api
    secret = {"metadata": {"generateName": "drill-"}, "stringData": {"password": SECRET}}
    api.create(resource_of("Secret"), "default", secret, dict)
    leases = resource_of("Lease", "coordination.k8s.io")
    until(lambda: any(api.pages(leases, "kube-system", dict)), "a Lease")
    url = f"http://127.0.0.1:{control_plane._etcd_port}"
    return save(url, tmp_path_factory.mktemp("good") / "good.db")


@pytest.fixture(scope="module")
def others(good: bytes, tmp_path_factory: pytest.TempPathFactory) -> dict[str, bytes]:
    """Snapshots of another etcd, as more and more is put into it."""
    folder = tmp_path_factory.mktemp("others")
    url, peer = (f"http://127.0.0.1:{port}" for port in steady_ports(2))
    listen = (f"--listen-client-urls={url}", f"--advertise-client-urls={url}")
    key = "/registry/namespaces/kube-system"
    snapshots = {}
    flags = (f"--data-dir={folder}/data", f"--listen-peer-urls={peer}", "--unsafe-no-fsync")
    with running(str(binary("etcd")), *listen, *flags):
        etcdctl(url, "get", "anything")
        snapshots["no keys"] = save(url, folder / "1")
        etcdctl(url, "put", "/vault/key", SECRET)
        snapshots["of an application"] = save(url, folder / "2")
        etcdctl(url, "put", key, json.dumps({"metadata": {"uid": OTHER_UID}}))
        snapshots["from another cluster"] = save(url, folder / "3")
        put_lease(url, "kube-scheduler", datetime.now(UTC) - timedelta(days=3))
        put_lease(url, "operator", datetime.now(UTC))
        snapshots["old, beside a wrong clock"] = save(url, folder / "clock")
        for number in range(4):
            put_lease(url, f"large-{number}", datetime.now(UTC), holder="x" * 900_000)
        snapshots["old, with large Leases"] = save(url, folder / "large")
        etcdctl(url, "put", key, value=b"k8s:enc:aescbc:v1:key:" + os.urandom(64))
        snapshots["encrypted"] = save(url, folder / "4")
        etcdctl(url, "user", "add", "root:password")
        etcdctl(url, "auth", "enable")
        etcdctl(url, "--user=root:password", "snapshot", "save", str(folder / "5"))
        snapshots["with users"] = (folder / "5").read_bytes()
    return snapshots


class Checker:
    """Runs the command, and makes sure that it leaves no file behind, and prints no Secret."""

    def __init__(self, plane: ControlPlane, folder: Path) -> None:
        self.plane = plane
        self.file = folder / "etcd.db"
        self.work = folder / "work"
        self.work.mkdir()

    def run(self, snapshot: bytes, *options: str) -> tuple[int, str]:
        self.file.write_bytes(snapshot)
        etcd = binary("etcdutl")
        assert etcd is not None, "`make tools` builds etcdutl"
        places = [f"--etcd-dir={etcd.parent}", f"--work-dir={self.work}"]
        words = ["check-backup", str(self.file), f"--kubeconfig={self.plane.kubeconfig}"]
        done = CliRunner().invoke(app, [*words, *places, *options], catch_exceptions=False)
        assert list(self.work.iterdir()) == []
        assert SECRET not in done.output
        return done.exit_code, done.stdout

    def ask(self, snapshot: bytes, *options: str) -> Json:
        code, text = self.run(snapshot, "--output=json", *options)
        answer: Json = json.loads(text)
        assert code == (0 if answer["passed"] else 1)
        return answer


@pytest.fixture
def checker(control_plane: ControlPlane, tmp_path: Path) -> Checker:
    return Checker(control_plane, tmp_path)


def test_a_good_backup_is_this_clusters_and_recent(checker: Checker, good: bytes) -> None:
    assert SECRET.encode() in good
    answer = checker.ask(good, "--max-age=1h")
    uid = connect(str(checker.plane.kubeconfig), environ={}).api.seed()
    assert (answer["passed"], answer["outcome"], answer["clusterUid"]) == (True, "good", uid)
    age = datetime.now(UTC) - datetime.fromisoformat(answer["dataAt"])
    assert timedelta(0) <= age < timedelta(hours=1)
    assert answer["bytes"] == len(good)
    assert answer["keys"] > 20


def test_a_real_backup_of_another_cluster_is_named(checker: Checker, good: bytes) -> None:
    code, text = checker.run(gzip.compress(good, 1), f"--cluster-uid={OTHER_UID}")
    assert code == 1
    assert text.startswith("NOT PASSED (otherCluster). The backup is from another cluster.")


def with_digest(database: bytes) -> bytes:
    return database + hashlib.sha256(database).digest()


def zipped(data: bytes) -> bytes:
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("etcd.db", data)
    return file.getvalue()


DAMAGES: dict[str, tuple[Callable[[bytes], bytes], str]] = {
    "one letter": (
        lambda data: data.replace(b"the-password", b"the-passw0rd"),
        "corrupted",
    ),
    "its first bytes": (lambda data: bytes(64) + data[64:], "corrupted"),
    "its length field": (lambda data: data[:58] + b"\x7f" + data[59:], "corrupted"),
    "a byte too many": (lambda data: data + b"\n", "corrupted"),
    "cut in half": (lambda data: data[: len(data) // 2], "truncated"),
    "cut after a page": (lambda data: data[:16384], "truncated"),
    "cut where a digest could end": (lambda data: data[: 16384 + 32], "truncated"),
    "cut in the digest": (lambda data: data[:-1], "truncated"),
    "cut at the start": (lambda data: data[:40], "truncated"),
    "no digest": (lambda data: data[:-32], "noDigest"),
    "no bytes": (lambda _: b"", "empty"),
    "broken before the digest was made": (
        lambda data: with_digest(data[:8192] + b"\xff" * (len(data) - 8192 - 32)),
        "restoreFailed",
    ),
}


@pytest.mark.parametrize("name", DAMAGES)
def test_each_damage_has_its_answer(checker: Checker, good: bytes, name: str) -> None:
    damage, outcome = DAMAGES[name]
    answer = checker.ask(damage(good))
    assert (answer["passed"], answer["outcome"]) == (False, outcome)


@pytest.mark.parametrize(
    ("name", "pack", "outcome", "words"),
    [
        ("no keys", bz2.compress, "empty", "holds no keys"),
        ("of an application", lzma.compress, "notKubernetes", "holds 1 key,"),
        ("from another cluster", zipped, "otherCluster", OTHER_UID),
        ("encrypted", bytes, "unverified", "encrypted, so its cluster is unknown"),
        ("with users", bytes, "unverified", "authentication is on"),
    ],
)
def test_a_backup_that_restores_may_be_the_wrong_one(
    checker: Checker,
    others: dict[str, bytes],
    name: str,
    pack: Callable[[bytes], bytes],
    outcome: str,
    words: str,
) -> None:
    answer = checker.ask(pack(others[name]))
    assert (answer["passed"], answer["outcome"]) == (False, outcome)
    assert words in answer["detail"]


@pytest.mark.parametrize("name", ["old, beside a wrong clock", "old, with large Leases"])
def test_the_control_planes_own_leases_say_how_old_the_data_is(
    checker: Checker, others: dict[str, bytes], name: str
) -> None:
    options = (f"--cluster-uid={OTHER_UID}", "--max-age=26h", "--timeout=30")
    assert checker.ask(others[name], *options)["outcome"] == "tooOld"


@pytest.mark.skipif(sys.platform != "linux", reason="it reads /proc")
def test_the_job_runs_the_sidecars_programs_and_records_each_result(
    checker: Checker, good: bytes
) -> None:
    connection = connect(str(checker.plane.kubeconfig), environ={})
    connection.api.create(CONFIG_MAPS, "default", {"metadata": {"name": RECORD_NAME}}, dict)
    record = DrillRecord(connection.api, "default")
    cluster = [f"--kubeconfig={checker.plane.kubeconfig}", "--namespace=default"]
    sidecar, nowhere = (f"127.0.0.1:{port}" for port in steady_ports(2))
    run = ["run", str(checker.file.parent), f"--sidecar={sidecar}", f"--work-dir={checker.work}"]
    gateway = ("gateway", "start", f"--listen-addr={sidecar}", f"--endpoints={nowhere}")
    with running(str(binary("etcd")), *gateway):
        for snapshot, code, outcome in ((good, 0, "good"), (good[:-1], 1, "truncated")):
            checker.file.write_bytes(snapshot)
            CliRunner().invoke(drill_job.app, ["announce", "--within=900", *cluster])
            assert record.read(datetime.now(UTC)).due is not None
            done = CliRunner().invoke(drill_job.app, [*run, *cluster], catch_exceptions=False)
            reading = record.read(datetime.now(UTC))
            assert reading.result is not None
            assert (done.exit_code, reading.result.outcome, reading.due) == (code, outcome, None)


@pytest.mark.skipif(sys.platform != "linux", reason="it reads /proc")
def test_an_image_without_etcdutl_is_refused_with_the_setting(tmp_path: Path) -> None:
    """RKE2's image has only etcd and etcdctl."""
    if shutil.which("etcdutl", path="/usr/local/bin:/usr/bin"):
        pytest.skip("this machine's own etcdutl would be found")
    shutil.copy(str(binary("etcd")), tmp_path)
    (tmp_path / "etcdctl").symlink_to(str(binary("etcdctl")))
    sidecar, nowhere = (f"127.0.0.1:{port}" for port in steady_ports(2))
    argument = f"--listen-addr={sidecar}"
    with running(str(tmp_path / "etcd"), "gateway", "start", argument, f"--endpoints={nowhere}"):
        result = check_backup(
            Request(path=tmp_path / "unread.db"),
            lambda: find_programs_of_sidecar(argument, Deadline(30)),
            lambda: datetime.now(UTC),
        )
    assert (result.outcome, result.file) == ("noProgram", None)
    assert "etcdutl was not found" in result.detail
    assert "restoreDrill.etcdImage" in result.detail
