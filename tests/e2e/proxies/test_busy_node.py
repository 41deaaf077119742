"""With the chart's resources, busy neighbors don't cost chaosd its results."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.e2e.manifests import bare_pod
from tests.e2e.proxies.applications import Application
from tests.e2e.proxies.stage import Stage

pytestmark = pytest.mark.full

_BUSY_LOOP = ("timeout", "1200", "sh", "-c", "while :; do :; done")


def test_19_of_20_kills_are_measured_two_at_once_beside_two_busy_loops(cluster, chaosd):
    """Evictions behind a proxy take the most samples, and allow the shortest gaps."""
    stage = Stage(chaosd)
    stage.install()
    loops = [bare_pod(f"busy-{n}", stage.image, _BUSY_LOOP, stage.own_node, "500m") for n in (1, 2)]
    for loop in loops:
        loop["spec"]["restartPolicy"] = "Never"
    outcomes = []
    with (
        stage.deploy("nginx", Application("nginx")) as nginx,
        stage.deploy("envoy", Application("envoy")) as envoy,
        ThreadPoolExecutor() as threads,
    ):
        cluster.apply(stage.shop, loops)
        for _ in range(10):
            cluster.ready_pods(stage.shop, "app in (busy-1, busy-2)", 2)
            nginx.wait_until_healthy()
            envoy.wait_until_healthy()
            outcomes += threads.map(lambda each: each.kill_without_judges("evict"), (nginx, envoy))

    others = [outcome for outcome in outcomes if not outcome.has_withstood]
    print(f"{len(outcomes) - len(others)} of {len(outcomes)} kills showed no harm.")
    details = "\n".join(outcome.details for outcome in others)
    assert [outcome.result for outcome in others] in ([], ["unmeasured"]), details
    assert not [outcome.details for outcome in outcomes if outcome.weaknesses]
