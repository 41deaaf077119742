"""From the installation of README.md to scheduled kills that Prometheus counts."""

import httpx
import yaml

from tests.e2e.cluster import PATIENCE, Cluster, restarts
from tests.e2e.manifests import Workload, bare_pod
from tests.e2e.release import Release
from tests.support.waiting import until

WEB = Workload("web", replicas=3, pre_stop=3)
BYSTANDER = Workload("bystander")


def start_prometheus(cluster: Cluster, chaosd: Release) -> None:
    """Start a Prometheus that scrapes chaosd's Service by its DNS name."""
    job = {
        "job_name": "chaosd",
        "static_configs": [{"targets": [f"chaosd.{chaosd.namespace}:8080"]}],
    }
    settings = yaml.safe_dump({"global": {"scrape_interval": "2s"}, "scrape_configs": [job]})
    script = 'echo "$0" > /tmp/p.yml && exec prometheus --config.file=/tmp/p.yml'
    command = ("sh", "-c", script, settings)
    pod = bare_pod("prometheus", cluster.workload_image, command, cluster.steady_nodes[0])
    cluster.apply(chaosd.shop, [pod])


def query(cluster: Cluster, namespace: str, promql: str) -> float | None:
    path = f"/api/v1/namespaces/{namespace}/pods/prometheus:9090/proxy/api/v1/query"
    try:
        samples = cluster.get(path, query=promql)["data"]["result"]
    except httpx.HTTPStatusError:  # it is still starting
        return None
    return float(samples[0]["value"][1]) if samples else None


def test_it_goes_live_kills_on_its_schedule_and_prometheus_counts_the_kills(
    cluster: Cluster, chaosd: Release
) -> None:
    shop = chaosd.shop
    chaosd.install()
    start_prometheus(cluster, chaosd)
    first_pods = cluster.deploy(shop, WEB, opt_in=False)
    bystanders = cluster.deploy(shop, BYSTANDER, opt_in=False)
    cluster.kubectl("-n", shop, "label", "deployment/web", "chaosd.io/enabled=true")
    assert WEB.key(shop) in chaosd.run("explain").stdout
    assert until(lambda: query(cluster, shop, "count(chaosd_dry_run == 1)"), "a scrape") == 1
    (daemon,) = chaosd.pods()

    policy = chaosd.policy("evict", schedule={"every": "20s"})
    chaosd.upgrade(chaosd.live(policy, limits={"perHour": 2}))
    chaosd.wait_for_log("verdict reported", 2, verdict="recovered")

    kills = chaosd.kills()
    assert [kill["workload"] for kill in kills] == [WEB.key(shop)] * 2
    left = {f"{shop}/{pod['metadata']['name']}" for pod in cluster.ready_pods(shop, "app=web", 3)}
    assert left.isdisjoint(kill["victim"] for kill in kills)
    assert cluster.pod_uids(shop, WEB) != first_pods
    assert cluster.event_reasons(shop).count("SuccessfulCreate") == 3 + 2 + len(kills)
    assert {"ChaosKilled", "ChaosRecovered"} <= set(cluster.event_reasons(shop))
    assert cluster.pod_uids(shop, BYSTANDER) == bystanders
    killed = f'sum(chaosd_kills_total{{result="killed", namespace="{shop}"}})'
    until(lambda: query(cluster, shop, killed) == 2, killed, PATIENCE)
    # The changed ConfigMap reached the running process.
    (same,) = chaosd.pods()
    assert (same["metadata"]["uid"], restarts(same)) == (daemon["metadata"]["uid"], 0)


def test_a_dry_run_touches_nothing_and_is_not_allowed_to(cluster: Cluster, chaosd: Release) -> None:
    chaosd.install(chaosd.live(chaosd.policy("evict", schedule={"every": "20s"}), dryRun=True))
    pods = cluster.deploy(chaosd.shop, WEB)
    until(lambda: "ChaosDryRun" in cluster.event_reasons(chaosd.shop), "a dry run", PATIENCE)
    assert cluster.pod_uids(chaosd.shop, WEB) == pods
    assert chaosd.kills() == []
    account = f"--as=system:serviceaccount:{chaosd.namespace}:chaosd"
    for request in (("create", "pods", "--subresource=eviction"), ("delete", "pods")):
        can_i = ("kubectl", "auth", "can-i", *request, "-n", chaosd.shop, account)
        assert cluster.run(*can_i, check=False).stdout.strip() == "no"
