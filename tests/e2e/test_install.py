"""The one test on real kubelets that each change must pass. It needs no image but chaosd's."""

from tests.e2e.cluster import PATIENCE, Cluster
from tests.e2e.manifests import Workload
from tests.e2e.release import Release
from tests.support.waiting import until

SERVER = """
import http.server, os, signal
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
os.chdir("/tmp")
http.server.test(http.server.SimpleHTTPRequestHandler, bind="0.0.0.0", port=8080)
"""
WEB = Workload("web", ("python", "-c", SERVER))
BYSTANDER = Workload("bystander", WEB.command)


def test_the_chart_kills_one_pod_that_has_the_label(cluster: Cluster, chaosd: Release) -> None:
    shop = chaosd.shop
    for workload in (WEB, BYSTANDER):
        manifests = workload.manifests(cluster.image, cluster.steady_affinity, opt_in=False)
        cluster.apply(shop, manifests)
    chaosd.install(chaosd.as_in_readme(schedule={"every": "20s"}))
    before, bystanders = cluster.pod_uids(shop, WEB), cluster.pod_uids(shop, BYSTANDER)

    cluster.kubectl("-n", shop, "label", "deployment/web", "chaosd.io/enabled=true")
    chaosd.wait_for_log("verdict reported", verdict="recovered")

    (kill,) = chaosd.kills()
    assert kill["workload"] == WEB.key(shop)
    assert len(before - cluster.pod_uids(shop, WEB)) == 1
    assert cluster.pod_uids(shop, BYSTANDER) == bystanders
    wanted = {"ChaosKilled", "ChaosRecovered"}
    until(lambda: wanted <= set(cluster.event_reasons(shop)), wanted, PATIENCE)
