"""What the tests on a real control plane share."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.examples import etcd
from chaosd.sandbox.members import Members
from chaosd.sandbox.processes import with_processes
from tests.contract.site import Site
from tests.contract.sites import real_site
from tests.real.control_plane import ControlPlane, binary
from tests.real.daemon import Daemon
from tests.real.etcd_daemon import FILE, NAMESPACE, Running
from tests.real.shop import Shop
from tests.support.etcd_members import require_etcd
from tests.support.sandbox import SandboxServer
from tests.support.waiting import until


@pytest.fixture(scope="session")
def real(control_plane: ControlPlane, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    """The control plane as the contract sees it, with nodes."""
    with real_site(control_plane, tmp_path_factory.mktemp("real")) as site:
        yield site


@pytest.fixture
def shop(real: Site, control_plane: ControlPlane, tmp_path: Path) -> Shop:
    """Workloads that opted in, one that did not, and a configuration."""
    return Shop(real, control_plane, tmp_path)


@pytest.fixture
def running(tmp_path: Path) -> Iterator[Running]:
    """A daemon that leads and has seen three healthy members."""
    require_etcd()
    program = binary("etcd")
    assert program is not None
    file = tmp_path / "chaosd.yaml"
    file.write_text(FILE)
    cluster = etcd(Cluster(lambda: datetime.now(UTC), seed=11))
    with (
        Members(program, tmp_path / "members") as members,
        SandboxServer(cluster, controllers=with_processes(members)) as server,
    ):
        kubeconfig = server.kubeconfig(tmp_path / "kubeconfig")
        with Daemon(file, kubeconfig, NAMESPACE) as daemon:
            daemon.says("started")
            item = Running(cluster, members, daemon, kubeconfig)
            until(lambda: daemon.metric("chaosd_leader") == 1, lambda: repr(daemon))
            until(lambda: daemon.metric("chaosd_etcd_quorum_margin") == 1, lambda: repr(daemon))
            yield item
