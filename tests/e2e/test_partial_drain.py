"""A partial drain beside pods that a full drain would take down, seen by independent clients."""

from __future__ import annotations

import json
import os

import pytest

from chaosd.ledger.store import decode
from tests.e2e.cluster import PATIENCE, is_ready
from tests.e2e.disturbance import Mismatch
from tests.e2e.manifests import SLEEP, Workload, bare_pod, preferably_on, python
from tests.e2e.truth.callers import CONTROL, Client, judge, scripts_for
from tests.support.releases import check_out
from tests.support.waiting import until

pytestmark = pytest.mark.full

OLD_RELEASE = "c37f83af"
SINGLE = Workload("single", replicas=1)
VETOED = Workload("vetoed")
PAIR = Workload("pair", pre_stop=10)
SLOW_TO_STOP = Workload("pair", pre_stop=900, grace=910)
SLOW_TO_START = Workload("single", python(refuse=5), replicas=1)


def drains(chaosd, **node):
    return chaosd.live(chaosd.policy("drain", node=node, hold="5s", deadline="40m"))


def deploy_on(node, chaosd, *workloads):
    for workload in workloads:
        chaosd.cluster.deploy(chaosd.shop, workload, preferably_on(node))
    pods = ready_on(node, chaosd)
    assert len(pods) == sum(workload.replicas for workload in workloads), pods
    return pods


def ready_on(node, chaosd):
    pods = filter(is_ready, chaosd.cluster.pods(chaosd.shop, "app"))
    return {pod["metadata"]["name"] for pod in pods if pod["spec"]["nodeName"] == node}


def say(chaosd, *arguments):
    done = chaosd.run(*arguments, check=False)
    print(done.stdout, done.stderr)
    return " ".join(done.stdout.split())


def read_intent(chaosd, intent):
    ledger = json.loads(chaosd.kubectl("get", "configmap/chaosd-ledger", "--output=json"))
    return decode(ledger["data"]["ledger.json"]).find(intent)


def test_no_client_loses_a_request(cluster, chaosd, spare_node, referee):
    shop, workloads = chaosd.shop, (SINGLE, VETOED, PAIR)
    chaosd.install(drains(chaosd, partial=True))
    client = bare_pod("client", cluster.workload_image, SLEEP, cluster.steady_nodes[0], "200m")
    cluster.apply(shop, [client])
    cluster.deploy(shop, CONTROL, opt_in=False)
    cluster.ready_pods(shop, "app=client", 1)

    def play():
        before = deploy_on(spare_node, chaosd, *workloads)
        veto = ("deployment/vetoed", "chaosd.io/enabled=false")
        cluster.kubectl("-n", shop, "label", "--overwrite", *veto)
        assert "would move 1 of 5 pods" in say(chaosd, "explain", f"Node/{spare_node}")
        clients = {
            each.name: Client(cluster, shop, *next(scripts_for(each, 0))) for each in workloads
        }
        try:
            result = say(chaosd, "attempt", "drain", "--verdict")
        finally:
            seen = {name: judge("drain", **client.stop()) for name, client in clients.items()}
        print(seen)
        (moved,) = before - ready_on(spare_node, chaosd)
        assert moved.startswith("pair-")
        assert not cluster.is_drained(spare_node)
        assert "moved 1 of 5 pods" in result
        assert SINGLE.key(shop) in result
        assert list(chaosd.kills()[0]["others"]) == [PAIR.key(shop)]
        for name, met in seen.items():
            if met.failed_at:
                yield Mismatch(f"the client of {name} lost requests: {met}", met.disturbance)
        if not result.startswith("SURVIVED"):
            yield Mismatch(result, seen[PAIR.name].disturbance)

    def play_again():
        cluster.kubectl("-n", shop, "delete", "deployment/pair", "--cascade=foreground")
        return play()

    referee.play(play, play_again)


def test_a_full_drain_foresees_its_outage_and_names_the_cause(chaosd, spare_node):
    chaosd.install(drains(chaosd))
    deploy_on(spare_node, chaosd, SLOW_TO_START)
    forecast = f"would take down {SLOW_TO_START.key(chaosd.shop)}"
    assert forecast in say(chaosd, "explain", f"Node/{spare_node}")
    result = say(chaosd, "attempt", "drain", "--verdict")
    assert "NOT SURVIVED" in result
    assert "Its only pod was on this node. Fix: run a second replica" in result
    assert "Run a second replica" in say(chaosd, "report", SLOW_TO_START.key(chaosd.shop))


@pytest.mark.skipif(
    OLD_RELEASE not in os.environ.get("E2E_RELEASES", ""), reason="its image isn't loaded"
)
def test_a_rollback_in_mid_drain_evicts_nothing_more(cluster, chaosd, spare_node, tmp_path):
    """The old policy of that name is a full drain, and no veto or budget would stop one."""
    old_chart = check_out(OLD_RELEASE, tmp_path, "deploy/chart") / "deploy/chart"
    chaosd.install(drains(chaosd), f"--set-string=image.tag={OLD_RELEASE}", chart=str(old_chart))
    chaosd.install(drains(chaosd, partial=True))
    try:
        before = deploy_on(spare_node, chaosd, SINGLE, SLOW_TO_STOP)
        drain = chaosd.ask("attempt", "drain")["intent"]
        until(lambda: read_intent(chaosd, drain).taken, "the eviction", PATIENCE)
        staying = ready_on(spare_node, chaosd)
        assert len(before - staying) == 1
        # Otherwise the new release might read the old file first, and end the drain itself.
        chaosd.kubectl("scale", "deployment/chaosd", "--replicas=0")
        until(lambda: not chaosd.pods(), "the end of the new release", PATIENCE)
        assert cluster.is_drained(spare_node)
        assert read_intent(chaosd, drain).result is None

        chaosd.helm("rollback", "chaosd", "1", "--force-conflicts")  # kubectl now owns replicas
        chaosd.wait_for_rollout()

        assert chaosd.pods()[0]["spec"]["containers"][0]["image"].endswith(OLD_RELEASE)
        until(lambda: not cluster.is_drained(spare_node), "the taint's removal", PATIENCE)
        until(lambda: read_intent(chaosd, drain).result, "the drain's end", PATIENCE)
        print(read_intent(chaosd, drain).detail)
        assert ready_on(spare_node, chaosd) == staying
    finally:
        cluster.kubectl("-n", chaosd.shop, "delete", "deployment,replicaset", "--all")
        cluster.kubectl("-n", chaosd.shop, "delete", "pods", "--all", "--grace-period=0", "--force")
