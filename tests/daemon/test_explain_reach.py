"""``explain`` says which workloads chaosd can reach, and ends with a summary."""

import yaml
from msgspec.structs import replace

from chaosd.evidence.next_steps import Step
from chaosd.ledger.failing_checks import with_failure
from chaosd.ledger.witnessed import Loss
from chaosd.sandbox.scenarios import HTTP, witness
from tests.daemon.asked import Asked, print_awkward_policy
from tests.measure.kills import PROBED, WEB, web
from tests.measure.reach import NEIGHBORS_ONLY, add_canary, apply_policy
from tests.support import scenarios
from tests.support.sandbox import Denial
from tests.support.tables import named_rows

PATH = {"chaosd.io/check-path": "/orders"}
SERVER = {"ports": [HTTP], **PROBED}


def isolate(cluster):
    apply_policy(cluster, NEIGHBORS_ONLY)


@named_rows(
    ("in_service", "in_pod", "outcome"),
    {
        "the Service's name": ("menu-http", "", "recovered. To check responses"),
        "the container's name": ("menu", "menu-http", "recovered. To check responses"),
        "a metrics port": ("menu-http", "metrics", "recovered. To check its jobs"),
    },
)
def test_a_protocol_may_end_a_ports_name(in_service, in_pod, outcome):
    def fill(cluster):
        probe = {"httpGet": {"path": "/ready", "port": 18515}}
        container = {"ports": [{"name": in_pod, "containerPort": 18510}], "readinessProbe": probe}
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True, container=container)
        scenarios.service(cluster, "shop", "web", ports=[{"name": in_service, "port": 18510}])

    assert f"best possible result: {outcome}" in Asked(fill).text()


def test_a_canary_may_share_the_service():
    asked = Asked(web(3, PROBED), lambda cluster: add_canary(cluster, SERVER))
    assert "best possible result: recovered. To check error responses" in asked.text(WEB)
    assert "check-path=" not in asked.text(WEB)


def test_it_names_the_network_policy_and_prints_the_fix_even_after_a_failed_check():
    asked = Asked(web(2, PROBED, notes=PATH), isolate)
    assert (
        "best possible result: not measured. NetworkPolicy neighbors-only keeps chaosd out"
        in " ".join(asked.text().split())
    )
    checks = with_failure({}, WEB, "web", "no answer", asked.scene.now())
    asked.ledger = replace(asked.ledger, failing_checks=checks)
    printed = asked.text(WEB)
    assert "can't be killed now" in printed
    assert "Summary: for 0 of 1 workload," in asked.text()
    apply_policy(asked.scene.cluster, yaml.safe_load(printed[printed.index("# NetworkPolicy") :]))
    assert "NetworkPolicy" not in asked.text(WEB)
    assert "Summary: for 1 of 1 workload," in asked.text()


def test_without_permission_it_names_the_suspicion():
    asked = Asked(web(2, PROBED, notes=PATH), isolate)
    asked.scene.sandbox.api.access.deny(Denial(resource="networkpolicies"))
    printed = asked.text()
    assert "network: chaosd can't list NetworkPolicies, and one may keep it out" in printed
    assert "A NetworkPolicy may keep chaosd out of 1 of them" in printed


def test_the_summary_asks_no_spared_store_for_the_witness_that_it_has():
    asked = Asked(
        lambda cluster: scenarios.stateful_set(cluster, "shop", "db", 2, opt_in=True),
        lambda cluster: witness(cluster, "statefulsets.apps", "shop", "db"),
    )
    asked.ledger = replace(asked.ledger, losses={"shop/StatefulSet/db": Loss(asked.scene.now(), 3)})
    summary = asked.explain().summary
    assert (summary.checked, summary.unchecked, summary.steps) == (0, 1, ())


def fleet(cluster):
    def add(namespace, count, container, replicas=2, **service):
        for name in (f"app-{number}" for number in range(count)):
            scenarios.deployment(
                cluster, namespace, name, replicas, opt_in=True, container=container
            )
            if container:
                scenarios.service(cluster, namespace, name, **service)

    add("open", 2, SERVER)
    for key in cluster.keys("deployments.apps", "open"):
        with cluster.edit("deployments.apps", *key) as item:
            item["metadata"]["annotations"] = PATH
    add("shop", 3, SERVER)
    add("workers", 4, {})
    add("headless", 2, SERVER, clusterIP="None")
    add("unprobed", 1, {"ports": [HTTP]})
    add("single", 1, SERVER, replicas=1)
    isolate(cluster)


def test_the_summary_has_the_three_steps_that_add_the_most():
    asked = Asked(fleet)
    summary = asked.explain(deep=2).summary
    counts = (summary.can_get_verdict, summary.checked, summary.spared, summary.unchecked)
    assert counts == (2, 12, 1, 0)
    assert [(step.workloads, step.step) for step in summary.steps] == [
        (4, Step.ADD_WITNESS.text()),
        (3, Step.ADMIT_CHAOSD.text(workload="WORKLOAD")),
        (2, Step.NAME_SERVICE.text()),
    ]
    assert asked.text().rstrip().endswith("headless/Deployment/app-0, headless/Deployment/app-1")
    assert asked.explain("open/Deployment/app-0").summary is None


def test_the_summary_counts_what_is_beyond_its_limit_or_unreadable():
    asked = Asked(fleet)
    summary = asked.explain(deep=1).summary
    assert (summary.checked, summary.unchecked) == (6, 6)
    assert asked.explain(deep=1, most=10).summary.checked == 1
    asked.scene.sandbox.api.access.deny(Denial(resource="endpointslices"))
    summary = asked.explain().summary
    assert (summary.checked, summary.unchecked, summary.steps) == (0, 12, ())


def test_the_printed_policy_keeps_long_names_and_odd_labels():
    printed, terms = print_awkward_policy()
    assert yaml.safe_load(printed)["spec"]["podSelector"]["matchExpressions"] == terms
    assert "'12e4567'" in printed


def test_huge_policies_are_not_kept():
    def fill(cluster):
        terms = [{"key": "a", "operator": "NotIn", "values": ["x" * 60] * 15_000}]
        for name in "abc":
            spec = {"podSelector": {"matchExpressions": terms}}
            apply_policy(cluster, {"metadata": {"name": name, "namespace": "shop"}, "spec": spec})

    assert "chaosd can't list NetworkPolicies" in Asked(web(2, PROBED), fill).text()


def test_the_printed_policy_outlasts_a_rollouts_release():
    def pin_release(cluster):
        release = {"rollouts-pod-template-hash": "5d4f"}
        with cluster.edit("deployments.apps", "shop", "web") as item:
            item["spec"]["template"]["metadata"]["labels"] |= release
        with cluster.edit("services", "shop", "web") as item:
            item["spec"]["selector"] |= release

    printed = Asked(web(2, PROBED), pin_release, isolate).text(WEB)
    policy = yaml.safe_load(printed[printed.index("# NetworkPolicy") :])
    assert policy["spec"]["podSelector"] == {"matchLabels": {"app": "web"}}
