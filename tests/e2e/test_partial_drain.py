"""A partial drain beside pods that a full drain would take down, seen by independent clients."""

import pytest

from tests.e2e.cluster import is_ready
from tests.e2e.disturbance import Mismatch
from tests.e2e.manifests import SLEEP, Workload, bare_pod, preferably_on, python
from tests.e2e.truth.callers import CONTROL, Client, judge, scripts_for

pytestmark = pytest.mark.full

SINGLE = Workload("single", replicas=1)
VETOED = Workload("vetoed")
PAIR = Workload("pair", pre_stop=10, check_path="/")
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
