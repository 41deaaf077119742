"""``risks --zone`` against the real scheduler, before and after its advice is followed."""

from functools import partial
from pathlib import Path

import pytest

from tests.contract.sites import NODES, real_site
from tests.real.control_plane import binary, running_control_plane
from tests.risks.zones.trial import ZoneTrial


@pytest.mark.timeout(300)
def test_exactly_the_predicted_pods_stay_pending(tmp_path: Path) -> None:
    """On a cluster of its own, because it taints a node."""
    with running_control_plane() as plane, real_site(plane, tmp_path) as site:
        get = partial(site.admin.ok, "GET")
        kubectl = str(binary("kubectl"))
        trial = ZoneTrial(NODES, "registry.example/web:1", kubectl, str(plane.kubeconfig), get, 60)
        trial.run()
        trial.remove()
