"""Commands show a node's workloads as a table, before a drain and after it."""

from chaosd.daemon.explain import explain
from chaosd.evidence.result import KillResult
from chaosd.history.records import whole_record
from chaosd.outputs.pages.node_fates import format_fates
from tests.support.scenes.drains import begun
from tests.support.scenes.scene import only

WEB, DB, AGENT = "shop/Deployment/web", "shop/StatefulSet/db", "shop/DaemonSet/agent"


def test_the_forecast_and_the_result_list_the_same_workloads():
    scene, process = begun()
    explained = explain(
        "Node/n1", process.connection, scene.configuration, scene.ledger(), {"nodes": ()}, {}
    )
    fates = explained.policies[0].workloads[0].fates
    assert [(row.workload, row.pods) for row in fates] == [(WEB, 2), (DB, 1), (AGENT, 1)]
    assert fates[-1].fate == "stays on the node"
    process.attempt(policy="nodes")
    scene.run(60)
    header, *lines = format_fates(whole_record(only(scene)), KillResult.RECOVERED, is_whole=False)
    assert header.split() == ["workload", "result", "its", "pods", "here"]
    assert {line.split()[0] for line in lines if line.startswith("shop/")} == {WEB, DB, AGENT}
