"""What the commands say of an Argo Rollout."""

from datetime import timedelta

import msgspec
import pytest

from chaosd.api_client.cluster import ClusterClient
from chaosd.findings import Finding
from chaosd.history.revision import revision_of
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Result, Verdict
from chaosd.ledger.store import LedgerStore
from chaosd.risks.night_scan import add_proof
from chaosd.risks.scan import Reader
from chaosd.sandbox.access import Denial
from chaosd.victims.workloads import read_workload
from tests.cli.support import config
from tests.support import scenarios
from tests.support.rollouts import PAY, add_hook, add_rollout, mark_deployment

FILE = """
windows: {allow: always}
policies:
  - {name: pods, target: pod, action: evict, schedule: {every: 1h}, select: {kinds: [Rollout]}}
"""
VETO = "Deployment pay (workloadRef) says chaosd.io/enabled=false"


@pytest.fixture
def ask(shop):
    add_rollout(shop.cluster)
    scenarios.settle(shop.cluster)
    return lambda *args: shop.say(*args, "-f", config(shop.folder, FILE), "-o", "json")


@pytest.mark.parametrize("target", [PAY, ""])
def test_explain_names_the_deployment_that_vetoes(shop, ask, target):
    shop.write(shop.holding())
    mark_deployment(shop.cluster, labels={"chaosd.io/enabled": "false"})
    assert VETO in ask("explain", target).out


def record_kill(shop):
    drawn = read_workload(ClusterClient(shop.connection.api), WorkloadKey.parse(PAY))
    ended = dict.fromkeys(("settled_at", "verdict_at", "closed_at"), shop.now - timedelta(hours=1))
    outcome = {"steps": (), "result": Result.KILLED, "verdict": Verdict.RECOVERED, **ended}
    kill = shop.intent(-3650, workload=PAY, revision=revision_of(drawn.workload), **outcome)
    shop.write(shop.holding(kill))


def test_a_result_does_not_outlive_its_setup(shop, ask):
    record_kill(shop)
    [before] = ask("report", PAY).json["workloads"]
    assert (len(before["byAction"]), len(before["changed"])) == (1, 0)
    add_hook(shop.cluster)
    [after] = ask("report", PAY).json["workloads"]
    assert (len(after["byAction"]), len(after["changed"])) == (0, 1)
    shop.server.api.access.deny(Denial(resource="replicasets"))
    assert "results of custom kinds may be outdated" in ask("report", PAY).out


def test_the_proof_of_a_risk_does_not_outlive_the_setup(shop, ask):
    """The scan needs Argo's v1alpha1, which the sandbox lacks, so this borrows a finding."""
    record_kill(shop)
    connection = shop.connection
    ledger = LedgerStore(connection.ledger).read().ledger
    [other] = shop.say("risks", "-o", "json").json["findings"]
    finding = msgspec.convert({**other, "about": PAY}, Finding)

    def proof():
        reader = Reader(connection.api, None)
        return add_proof([finding], reader, connection.history, ledger, "UTC")[0].proof

    assert "evict" in proof()
    add_hook(shop.cluster)
    assert proof() == "not tested since it changed"


def test_the_finding_of_a_rollout_that_cant_be_read_is_not_fixed(shop, ask):
    """The scan needs Argo's v1alpha1, which the sandbox lacks, so this borrows a finding."""
    for name in shop.pods("pay-1"):
        with shop.cluster.edit("pods", "shop", name) as pod:
            pod["metadata"]["labels"]["rollouts-pod-template-hash"] = "1"
    earlier = shop.say("risks", "-o", "json").json
    earlier["findings"] += [
        {**earlier["findings"][0], "about": about} for about in (PAY, "shop/Rollout/deleted")
    ]
    baseline = shop.folder / "baseline.json"
    baseline.write_bytes(msgspec.json.encode(earlier))
    compared = shop.say("risks", "--baseline", str(baseline), "-o", "json").json["baseline"]
    assert (len(compared["fixed"]), len(compared["notChecked"])) == (1, 1)
