"""The cluster, and namespaces of its own for each test. See docs/maintainers/testing.md."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.cluster import Cluster, connect
from tests.e2e.disturbance import pytest_terminal_summary, referee  # noqa: F401 - for pytest
from tests.e2e.release import Release, new_release

_VARIABLES = ("E2E_KUBECONFIG", "E2E_IMAGE", "E2E_WORKLOAD_IMAGE")
_FIRST = ("test_upgrade.py", "test_tutorial.py")
"""Long tests. The worker with the spare node's tests is the last to finish, and xdist hands it
others too, if any still wait when it has two left. The truth table stays last, when it is calm."""


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Give these tests more time, and let those that take the spare node take turns."""
    items.sort(key=lambda item: item.path.name not in _FIRST)
    for item in items:
        if item.path.is_relative_to(Path(__file__).parent):
            plays = 2 if "referee" in item.fixturenames else 1
            item.add_marker(pytest.mark.timeout(1200 * plays))
        if "spare_node" in item.fixturenames:
            item.add_marker(pytest.mark.xdist_group("spare-node"))


@pytest.fixture(scope="session")
def cluster() -> Iterator[Cluster]:
    # Not KUBECONFIG: these tests drain nodes, and must never find a cluster by accident.
    missing = [name for name in _VARIABLES if not os.environ.get(name)]
    if missing:
        pytest.fail(f"{', '.join(missing)} must be set: `make test-e2e` does", pytrace=False)
    with connect(os.environ["E2E_KUBECONFIG"]) as connected:
        yield connected


@pytest.fixture
def chaosd(cluster: Cluster, tmp_path: Path) -> Iterator[Release]:
    """A release that isn't installed yet. Its log is part of a failure's report."""
    with new_release(cluster, tmp_path) as release:
        yield release


@pytest.fixture
def spare_node(cluster: Cluster) -> Iterator[str]:
    """The node that a test may take: opted in, and without pods of earlier tests."""
    name = cluster.spare_node
    cluster.wait_until_empty(name)
    cluster.kubectl("label", "--overwrite", "node", name, "chaosd.io/enabled=true")
    yield name
    cluster.kubectl("label", "node", name, "chaosd.io/enabled-")
    for key in cluster.drain_taints(name):
        cluster.kubectl("taint", "node", name, f"{key}-")
