"""``explain`` says beforehand what a kill can show."""

from datetime import timedelta

from chaosd.config.model import Action, BudgetMode, Select
from chaosd.config.take import Take
from chaosd.daemon.explain import explain
from chaosd.outputs.pages.page import text
from chaosd.sandbox.scenarios import HTTP
from tests.measure.kills import PATH, PROBED, web
from tests.support import scenarios
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.scene import Scene, configured, policy
from tests.support.scenes.witnesses import database
from tests.support.tables import named_rows

LONG = {"deadline": timedelta(minutes=5), "hold": timedelta(seconds=60)}
FREEZE = {"action": Action.FREEZE, "service_check": "requests", **LONG}
CUT = {"action": Action.CUT, **LONG}
DNS = {"chaosd.io/cut": "dns"}
TCP_PROBED = {"readinessProbe": {"tcpSocket": {"port": "http"}}}


def worker(cluster):
    scenarios.deployment(cluster, "shop", "web", 2, opt_in=True)


def store(cluster):
    container = {"ports": [HTTP], **PROBED}
    scenarios.stateful_set(cluster, "shop", "web", 3, opt_in=True, container=container)
    scenarios.service(cluster, "shop", "web")


def explained(fill, fields, target="", **fault):
    def filled(cluster):
        fill(cluster)
        if not cluster.get("namespaces", "", HELPERS):
            scenarios.namespace(cluster, HELPERS)
        scenarios.settle(cluster)

    select = Select(min_age=timedelta(0), names="^(web|db)$")
    scene = Scene(configured(policy(select=select, **fields), helper=HELPER), filled)
    process = scene.leader(without=("plan",))
    scene.run(2)
    if fault:
        scene.fault(**fault)
    scene.writes()
    result = explain(
        target, process.connection, scene.configuration, scene.ledger(), {"web": ()}, {}
    )
    assert scene.writes() == []
    return result


@named_rows(
    ("fill", "fields", "best"),
    {
        "connections": (web(2, PROBED), {}, "recovered. To check responses, name a path"),
        "a path": (web(2, PROBED, notes=PATH), {}, "survived. To check requests in flight"),
        "both paths": (web(2, PROBED, notes=PATH | {"chaosd.io/slow-path": "/s"}), {}, "survived"),
        "a dry run": (web(2, PROBED), {"dry_run": True}, "recovered. To check responses"),
        "no probe": (web(2, {}), {}, "not measured. A new pod may answer with errors"),
        "no Service": (worker, {}, "recovered. To check its jobs, run a witness"),
        "data": (store, {}, "recovered. To check data, run a client that writes"),
        "a witness": (database, {}, "survived"),
        "turned off": (worker, {"shutdown_probe": False}, "not measured. The policy has shutdown"),
        "freeze": (web(2, PROBED), FREEZE, "recovered. To check error responses"),
        "freeze, no request": (web(2, TCP_PROBED), FREEZE, "not measured. A frozen server still"),
        "cut": (web(2, PROBED, notes=DNS), CUT, "recovered. To check reconnecting"),
        "cut, a path": (web(2, PROBED, notes=DNS | PATH), CUT, "survived"),
        "two of two pods": (
            web(2, PROBED, notes=PATH | {"chaosd.io/allow-outage": "true"}),
            {"take": Take(2), "pdb": BudgetMode.BYPASS},
            "recovered. To check clients",
        ),
        "all pods": (
            web(2, PROBED, notes={"chaosd.io/allow-outage": "true"}),
            {"take": Take(100, is_percent=True), "pdb": BudgetMode.BYPASS},
            "recovered. To check clients",
        ),
    },
)
def test_an_eligible_workload_has_its_best_result(fill, fields, best):
    (workload,) = explained(fill, {"service_check": "connections"} | fields).policies[0].eligible
    said = workload.at_best.text
    assert said.startswith(best) if "." in best else said == best


def test_both_forms_print_it():
    for target in ("", "shop/Deployment/web"):
        explanation = explained(worker, {}, target)
        printed = text(
            "explain.txt", Scene().now(), "UTC", {"explanation": explanation, "etcd": ()}
        )
        assert "best possible result: recovered. To check its jobs" in printed


def test_workloads_that_wait_for_a_gentler_failure_are_only_counted():
    fields = {"explanation": explained(worker, {"after": ("crash",)}), "etcd": ()}
    printed = text("explain.txt", Scene().now(), "UTC", fields).partition("Summary:")[0]
    assert ("[notEarned]" in printed, "shop/Deployment/web" in printed) == (True, False)


def test_a_service_that_cannot_be_read_leaves_the_workload_eligible():
    explanation = explained(
        web(2, PROBED), {}, do="status", status=403, path="endpointslices", count=99
    )
    (workload,) = explanation.policies[0].eligible
    assert workload.at_best.text == "unknown. chaosd could not find its Service: permission denied."
