"""Each scene has a cluster of its own: both neighbours act on all nodes that they see."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.neighbours.cluster import Cluster, running_cluster
from tests.neighbours.descheduler import Descheduler
from tests.neighbours.karpenter import Karpenter
from tests.neighbours.network import require_isolation


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    require_isolation()
    with running_cluster(tmp_path) as running:
        yield running


@pytest.fixture
def descheduler(cluster: Cluster) -> Iterator[Descheduler]:
    program = Descheduler(cluster)
    yield program
    print(f"--- The descheduler evicted\n{program.describe_evictions()}")


@pytest.fixture
def karpenter(cluster: Cluster) -> Iterator[Karpenter]:
    program = Karpenter(cluster)
    yield program
    print(f"--- Karpenter decided\n{program.describe_decisions()}")
