"""What the tests on a real control plane share."""

from collections import defaultdict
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
from tests.real.spent_budget import SpentBudget
from tests.support.etcd_members import require_etcd
from tests.support.sandbox import SandboxServer
from tests.support.waiting import until

HERE = Path(__file__).parent


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Order this folder's files. xdist keeps the order with ``--no-loadscope-reorder``.

    An idle control plane costs CPU, so files that don't need the shared one run before it starts.
    Those with long timeouts come early, so that the workers finish together.
    """
    files = defaultdict(list)
    for item in items:
        files[item.path].append(item)

    def rank(path: Path) -> tuple[bool, bool, float]:
        if path.parent != HERE:
            return True, False, 0
        marks = [mark for item in files[path] for mark in item.iter_markers("timeout")]
        timeout = max((mark.args[0] for mark in marks), default=0)
        return _is_used("control_plane", files[path]), _is_used("real", files[path]), -timeout

    ranks = {path: rank(path) for path in files}
    items.sort(key=lambda item: ranks[item.path])


def _is_used(fixture: str, items: list[pytest.Item]) -> bool:
    return any(fixture in getattr(item, "fixturenames", ()) for item in items)


@pytest.fixture(scope="session")
def real(control_plane: ControlPlane, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    """The control plane as the contract sees it, with nodes."""
    with real_site(control_plane, tmp_path_factory.mktemp("real")) as site:
        yield site


@pytest.fixture(scope="session")
def spent_budget(real: Site) -> SpentBudget:
    """A budget that its controller restores after two minutes."""
    return SpentBudget(real)


@pytest.fixture(autouse=True)
def _spend_the_budget_early(request: pytest.FixtureRequest) -> None:
    """Let those two minutes pass while other tests run."""
    if "real" in request.fixturenames and _is_used("spent_budget", request.session.items):
        request.getfixturevalue("spent_budget")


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
