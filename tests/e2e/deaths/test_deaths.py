"""chaosd's results for a node that dies, against what independent clients met."""

import os
from dataclasses import replace

import pytest

from tests.e2e.deaths import fleet
from tests.e2e.deaths.fleet import (
    BOTH,
    CLIENTS,
    DNS,
    FIXED_FRONT,
    FRONT,
    PATHLESS_FRONT,
    QUICK,
    RESOLVER,
    SPREAD,
    STORE,
    WITNESS,
)
from tests.e2e.deaths.machine import Machine, serve_ec2
from tests.e2e.deaths.stage import Stage

pytestmark = pytest.mark.full

RUNS = range(int(os.environ.get("E2E_RUNS", "1")))
FRONTS = (FRONT, PATHLESS_FRONT, FIXED_FRONT)
FLEET = (SPREAD, BOTH, QUICK, *FRONTS, DNS, RESOLVER, STORE, WITNESS, CLIENTS)
SCENES = {
    "back after 25 s": ("reboot", lambda machine: machine.come_back(after=25)),
    "back after 90 s": ("reboot", lambda machine: machine.come_back(after=90)),
    "terminated": ("terminate", Machine.get_replaced),
    "stays down": ("reboot", lambda _: None),
}
NOTICED = 65
"""Seconds after a death by which Kubernetes has noticed it, and kube-proxy has followed."""


@pytest.fixture
def stage(cluster, spare_node, chaosd):
    machine = Machine(cluster, spare_node)
    try:
        with serve_ec2() as ec2:
            yield Stage(chaosd, machine, ec2)
    finally:
        machine.restore()
        fleet.remove_dns(cluster)


@pytest.mark.parametrize("scene", SCENES)
@pytest.mark.parametrize("run", RUNS)
def test_no_healthy_workload_is_blamed_and_no_broken_one_passes(cluster, stage, scene, run):
    action, then = SCENES[scene]
    shop, node = stage.chaosd.shop, f"Node/{stage.machine.name}"
    stage.install(deadline="7m")
    fleet.place(cluster, shop, FLEET)
    forecast = stage.say("explain", node)

    death = stage.kill(action, FLEET, then)

    result = stage.say("history", node, "--verbose")
    results = {each.name: stage.result_of(each) for each in (SPREAD, BOTH, QUICK, RESOLVER, STORE)}
    assert DNS.key(shop) in stage.say("report", "--verbose")
    assert "topologySpreadConstraint" in stage.say("report", DNS.key(shop))
    assert f"would take down {BOTH.key(shop)}" in forecast
    assert f"{DNS.key(shop)} is cluster DNS" in forecast
    assert f"Cluster DNS ({DNS.key(shop)}) lost all its pods" in result

    assert 10 < death.last_failure(SPREAD) < NOTICED
    assert " SURVIVED" in results["spread"].replace("NOT SURVIVED", "")
    assert "no setting of this workload prevents that" in results["spread"]
    for member in (BOTH, QUICK):
        assert len(death.failures[member.name]) > 80
        assert "NOT SURVIVED" in results[member.name]
    assert death.last_failure(RESOLVER) > death.last_failure(SPREAD)
    assert "NOT SURVIVED" not in results["resolver"]
    assert death.last_failure(STORE) < NOTICED
    assert "NOT SURVIVED" not in results["store"]
    if scene == "stays down":
        assert death.last_failure(QUICK) < 90
        assert death.last_failure(BOTH) > 300
        assert "which is not Ready" in results["store"]
        assert f"doesn't replace the pods of {STORE.key(shop)}" in result
    else:
        assert " SURVIVED" in results["store"]

    assert [death.still_fails(front) for front in FRONTS] == [True, True, False]
    assert death.hung == [FRONT.name]


def test_the_suggested_fixes_change_the_result(cluster, stage):
    """The frontend gets a timeout and a retry, and the other workload is spread."""
    shop, then = stage.chaosd.shop, SCENES["back after 25 s"][1]
    stage.install(deadline="4m")
    before = (SPREAD, BOTH, FRONT, CLIENTS)
    fleet.place(cluster, shop, before)
    assert stage.kill("reboot", before, then).hung == [FRONT.name]
    assert "topologySpreadConstraint" in stage.result_of(BOTH)
    assert "a timeout" in stage.say("report", FRONT.key(shop))

    front = replace(FRONT, command=FIXED_FRONT.command)
    cluster.kubectl("-n", shop, "scale", "deployment/both", "deployment/front", "--replicas=0")
    fleet.place(cluster, shop, [front])
    fleet.spread_over_nodes(cluster, shop, BOTH)
    death = stage.kill("reboot", (SPREAD, BOTH, front), then)

    assert (death.hung, death.still_fails(FRONT)) == ([], False)
    assert death.kill["shown"]["hungCallers"] == {"judged": 1}
    assert "Has all its pods on one node: fixed" in stage.say("report", BOTH.key(shop), "--verbose")
