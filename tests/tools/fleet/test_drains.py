"""config/nodes.yaml beside config/fleet.yaml, on a small fleet with single pods."""

import pytest

from tools.fleet.drains import MixedFleet
from tools.fleet.manifests import DEPLOYMENTS


@pytest.mark.slow
def test_a_partial_drain_moves_some_pods_and_takes_nothing_down() -> None:
    fleet = MixedFleet(60)
    fleet.prepare_drains()
    fleet.add_drain_policy()
    drained = fleet.drain(fleet.nodes[0])
    assert 0 < drained.moved < drained.pods
    assert drained.outages == 0


def test_only_the_loss_of_a_last_pod_is_an_outage() -> None:
    fleet = MixedFleet(20)
    fleet.prepare_drains()
    service = next(service for service in fleet.services.values() if service.replicas == 2)
    for replicas, outages in ((1, 0), (0, 1)):
        with fleet.cluster.edit(DEPLOYMENTS, service.namespace, service.name) as deployment:
            deployment["spec"]["replicas"] = replicas
        fleet.scene.run(60)
        assert fleet.outages == outages
