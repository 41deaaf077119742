"""``blockers`` against the real ``kubectl drain``, before and after all advice is followed."""

import os
from functools import partial
from pathlib import Path

import pytest

from tests.contract.sites import NODES, real_site
from tests.real.control_plane import binary, running_control_plane
from tests.risks.drains import Trial
from tests.risks.mixes import generate_mixes


@pytest.mark.timeout(600)
def test_blockers_agrees_with_a_drain_and_the_advice_unblocks_it(tmp_path: Path) -> None:
    """On a cluster of its own, because it cordons every node. MIX_SEED draws other mixes."""
    seed = int(os.environ.get("MIX_SEED", "1"))
    mixes = generate_mixes(seed, 33, "registry.example/web:1", NODES)
    with running_control_plane() as plane, real_site(plane, tmp_path) as site:
        trial = Trial(
            mixes,
            str(binary("kubectl")),
            str(plane.kubeconfig),
            partial(site.admin.ok, "GET"),
            patience=90,
            drain_timeout=2,
        )
        print(trial.run())  # noqa: T201 - shown with -s
