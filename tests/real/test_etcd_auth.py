"""Real members of etcd with authentication on."""

from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from chaosd.calls import Forbidden, NotSent
from chaosd.config.model import EtcdAuth
from chaosd.config.model import EtcdCluster as Declared
from chaosd.victims.etcd.gateway import HttpGateway
from tests.real.etcd_scene import declared, pids, scene_of
from tests.support.etcd_members import EtcdCluster, Tls
from tests.support.waiting import until

PASSWORD = "correct horse ü"
ROOT = f"--user=root:{PASSWORD}"
PATIENT = 30.0


@pytest.fixture(scope="module")
def etcd() -> Iterator[EtcdCluster]:
    with EtcdCluster(count=3, flags=["--bcrypt-cost=4"]) as cluster:
        assert all(member.id for member in cluster.members)  # later they tell only a user
        cluster.etcdctl("user", "add", f"root:{PASSWORD}")
        cluster.etcdctl("user", "grant-role", "root", "root")
        cluster.etcdctl("auth", "enable")
        yield cluster


@pytest.fixture
def gateway() -> Iterator[HttpGateway]:
    with closing(HttpGateway()) as gateway:
        yield gateway


@pytest.fixture
def file(tmp_path: Path) -> Path:
    (tmp_path / "password").write_text(f"{PASSWORD}\n")
    return tmp_path / "password"


def nameless(etcd: EtcdCluster) -> Tls:
    return etcd.authority.issue("nameless", named=False)


def as_user(etcd: EtcdCluster, name: str, file: Path) -> Declared:
    return replace(declared(etcd, nameless(etcd)), auth=EtcdAuth(name, str(file)))


def test_a_member_is_killed_and_recovers(etcd: EtcdCluster, file: Path) -> None:
    """The member that comes back has forgotten its token."""
    before = pids(etcd)
    with scene_of(etcd, tls=nameless(etcd), auth=EtcdAuth("root", str(file))) as scene:
        scene.allows()
        ended = scene.attempt("leader")
        assert ended.result == "killed", ended
        scene.scene.run(5)
        until(lambda: not scene.look().against, scene.look)
        scene.scene.run(30)
        assert len([name for name, pid in pids(etcd).items() if pid != before[name]]) == 1
        assert scene.process.tape.verdicts == [(scene.intent(ended).id, "recovered")]
        assert all(member.size >= member.in_use > 0 for member in scene.look().members)
        assert all(member.version.startswith("3.") for member in scene.look().members)
        assert PASSWORD not in repr((scene.scene.ledger(), scene.scene.events(), scene.look()))


def test_the_leader_hands_over(etcd: EtcdCluster, file: Path) -> None:
    with scene_of(etcd, tls=nameless(etcd), auth=EtcdAuth("root", str(file))) as scene:
        scene.allows()
        ended = scene.attempt("move")
        assert ended.result == "killed", ended
        until(lambda: scene.look().leader not in (None, scene.intent(ended).victim.name))


def test_a_user_without_the_role_root_and_a_rotated_password(
    etcd: EtcdCluster, gateway: HttpGateway, file: Path
) -> None:
    member = etcd.members[0]
    cluster = as_user(etcd, "chaosd", file)
    etcd.etcdctl(ROOT, "user", "add", f"chaosd:{PASSWORD}", member=member)
    with pytest.raises(Forbidden, match="the user needs the root role"):
        gateway.snapshot(cluster, member.client_url, PATIENT, lambda _: None)
    etcd.etcdctl(ROOT, "user", "grant-role", "chaosd", "root", member=member)
    assert gateway.read_member(cluster, member.client_url, PATIENT).error == ""

    etcd.etcdctl(ROOT, "user", "delete", "chaosd", member=member)
    etcd.etcdctl(ROOT, "user", "add", "chaosd:rotated", member=member)
    etcd.etcdctl(ROOT, "user", "grant-role", "chaosd", "root", member=member)
    with pytest.raises(NotSent, match=f"the name, or the password in {file}, is wrong"):
        gateway.snapshot(cluster, member.client_url, PATIENT, lambda _: None)
    file.write_text("rotated")
    chunks: list[bytes] = []
    gateway.snapshot(cluster, member.client_url, PATIENT, chunks.append)
    assert b'"blob"' in b"".join(chunks)


def test_a_certificate_with_a_common_name(
    etcd: EtcdCluster, gateway: HttpGateway, file: Path
) -> None:
    cluster = replace(declared(etcd), auth=EtcdAuth("root", str(file)))
    with pytest.raises(Forbidden, match="refuses client certificates with a CommonName"):
        gateway.read_member(cluster, etcd.endpoints[0], PATIENT)
