"""What ``explain`` and ``check --cluster`` say before a kill of etcd or an API server."""

import pytest

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import NotSent
from chaosd.daemon.explain import explain
from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.outcome import Outcome
from chaosd.ledger.ledger import Ledger
from chaosd.measure.kubernetes_api.foresight import describe_api_readiness
from chaosd.measure.kubernetes_api.reader import ApiReader
from tests.measure.kubernetes_api.stacked import KILL_LEADER, LOCAL, MOVE_LEADER, Stacked
from tests.support.scenes.control_plane import crashes


def explained(plane):
    configuration = plane.scene.configuration
    return explain("", plane.leader.connection, configuration, Ledger(), {"web": ()}, {})


@pytest.mark.parametrize(
    ("options", "outcome"),
    [
        ((KILL_LEADER,), Outcome.SURVIVED),
        ((MOVE_LEADER,), Outcome.SURVIVED),
        ((KILL_LEADER, "https://192.0.2.50:2379"), Outcome.RECOVERED),
        ((crashes(),), Outcome.RECOVERED),
    ],
)
def test_the_best_result_is_that_of_a_flawless_kill(options, outcome):
    plane = Stacked(*options)
    assert explained(plane).policies[0].workloads[0].at_best.outcome is outcome
    assert plane.sent == []
    assert assess_intent(plane.kill()).outcome is outcome


def test_the_check_tries_each_server_from_a_pod_only():
    plane = Stacked()
    plane.errors["cp-1"] = NotSent("no connection in time")
    reads = ClusterClient(plane.leader.connection.api)
    cluster = reads, plane.scene.configuration, explained(plane).etcd
    assert "not checked from here" in describe_api_readiness(*cluster, None)[1]

    summary, count, warning = describe_api_readiness(*cluster, ApiReader(plane.connect, "chaosd"))
    assert summary == (
        "Kills of Etcd/main are judged by the Kubernetes API."
        " chaosd sends only reads: writes aren't tested, and can hang for longer."
    )
    assert count == "2 of 3 API servers answered."
    assert "can't read from 192.0.2.2:6443 (no connection in time)" in warning


def test_the_check_tries_the_read_that_a_kill_would_use():
    overrides = "--etcd-servers-overrides=coordination.k8s.io/leases#https://192.0.2.50:2379"
    plane = Stacked(KILL_LEADER, f"{LOCAL} {overrides}")
    reads = ClusterClient(plane.leader.connection.api)
    reader = ApiReader(plane.connect, "chaosd")
    lines = describe_api_readiness(reads, plane.scene.configuration, explained(plane).etcd, reader)
    assert lines[1] == "3 of 3 API servers answered."
    assert {path for _, path, _ in plane.sent} == {"/api/v1/namespaces/chaosd"}
