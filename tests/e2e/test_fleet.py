"""Two services of one chart, from their first eviction to a confirmed fix and an earned crash."""

import pytest

from tests.e2e.cluster import PATIENCE, Cluster
from tests.e2e.manifests import Workload
from tests.e2e.release import Release
from tests.support.waiting import until

pytestmark = pytest.mark.full

CART, WEB = Workload("cart", check_path="/"), Workload("web", check_path="/")
DROPS = "dropsConnections"
_SIDECAR = ("sh", "-c", "trap exit TERM; sleep infinity & wait")
_TRIES = 4
"""A busy node can spoil a measurement."""


def install_from_chart(cluster: Cluster, shop: str, workload: Workload) -> None:
    deployment, service = workload.manifests(cluster.workload_image, cluster.steady_affinity)
    deployment["metadata"]["labels"]["helm.sh/chart"] = "base-1.2.3"
    sidecar = {"name": "proxy", "image": cluster.workload_image, "command": list(_SIDECAR)}
    deployment["spec"]["template"]["spec"]["containers"].append(sidecar)
    service["spec"]["type"] = "LoadBalancer"
    cluster.apply(shop, [deployment, service])


def evict_next(chaosd: Release, *flags: str) -> dict:
    for workload in (CART, WEB):
        chaosd.cluster.pod_uids(chaosd.shop, workload)
    intent = chaosd.ask("attempt", "evict", *flags)["intent"]
    chaosd.wait_for_verdict(intent)

    def measured() -> list[dict]:
        own = (kill for kill in chaosd.kills() if kill["id"] == intent)
        return [kill for kill in own if kill.get("shown", {}).get("checks")]

    return until(measured, "its Service check", PATIENCE)[0]


def test_the_report_names_the_chart_and_a_kill_confirms_its_patch(
    cluster: Cluster, chaosd: Release
) -> None:
    shop = chaosd.shop
    web = WEB.key(shop)
    for workload in (CART, WEB):
        install_from_chart(cluster, shop, workload)
    evict = chaosd.policy("evict", draw="evidence")
    chaosd.install(chaosd.live(evict, chaosd.policy("crash", after="evict")))

    def overview() -> dict:
        return chaosd.ask("report", shop)["overview"]

    for _ in range(_TRIES):
        assert {evict_next(chaosd)["workload"] for _ in range(2)} == {web, CART.key(shop)}
        drops = next((cause for cause in overview()["causes"] if cause["code"] == DROPS), {})
        if drops.get("services") == 2:
            break
    assert drops["charts"] == [{"name": "base", "services": 2}]

    cluster.kubectl("-n", shop, "patch", "deployment/web", "--patch", drops["remedy"])
    cluster.kubectl("-n", shop, "rollout", "status", "deployment/web", f"--timeout={PATIENCE}s")
    for pod in cluster.ready_pods(shop, "app=web", 2):
        sleeps = [each["lifecycle"]["preStop"]["sleep"] for each in pod["spec"]["containers"]]
        assert sleeps == [{"seconds": 10}] * 2
    assert (overview()["counts"]["changed"], overview()["fixed"]) == (1, 0)
    assert "notEarned" in str(chaosd.ask("attempt", "crash", "--target", web, check=False))

    retest = evict_next(chaosd)
    assert retest["workload"] == web
    for _ in range(_TRIES):
        if overview()["counts"]["passed"] and retest["outcome"] == "survived":
            break
        retest = evict_next(chaosd, "--target", web)
    print(chaosd.run("report", shop).stdout)
    assert (overview()["counts"]["passed"], overview()["fixed"]) == (1, 1)
    assert "loadBalancer" in [spot["code"] for spot in retest["blindSpots"]]
    cluster.pod_uids(shop, WEB)
    assert chaosd.ask("attempt", "crash", "--target", web)["intent"]
