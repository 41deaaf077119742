"""The benchmarks of a real API server run, at a size at which their seconds mean nothing."""

import math
from dataclasses import replace
from pathlib import Path

from tests.real.control_plane import require_binaries
from tools.benchmarks.bench_real import CONSTANT, smaller
from tools.benchmarks.lab import SMALL, Lab
from tools.benchmarks.stock import WAYS


def test_each_way_of_opting_in_is_measured(tmp_path: Path) -> None:
    """On a store of its own; decisions and daemons end as dry runs."""
    require_binaries()
    with Lab(replace(SMALL, real_store=tmp_path)) as lab:
        result = list(smaller(lab))
    assert all(math.isfinite(item.value) for item in result)
    for way in WAYS:
        assert any(way.name in item.what and "a decision: CPU" in item.what for item in result)
    assert any("nodes: a decision: CPU" in item.what for item in result)
    others = [item.value for item in result if item.what.strip() == "requests: others"]
    assert len(others) == len(WAYS)
    assert all(0 < count <= CONSTANT for count in others)
    (store,) = tmp_path.iterdir()
    assert (store / "filled").exists()
