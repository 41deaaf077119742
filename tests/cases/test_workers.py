"""What kills and ``explain`` say about workers."""

from datetime import timedelta

import pytest

from chaosd.config.model import Action, Select
from chaosd.daemon.explain import explain
from chaosd.evidence.wording.account import tell
from chaosd.ledger.shown import Served
from chaosd.sandbox.scenarios import HTTP, witness
from tests.cases import load_case
from tests.evidence.kills import kill
from tests.evidence.outputs import judgement_of
from tests.measure.front_door.routes import ingress, install
from tests.measure.kills import EVICT, FREEZE, PATH, PROBED, Kills, web
from tests.support import scenarios
from tests.support.consent import consent
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.scene import Scene, configured, policy
from tests.support.tables import named_rows

SIDEKIQ = {"command": ["bundle", "exec", "sidekiq"], **PROBED}
ONLY_RECOVERS = "recovered. To check its jobs, run a witness"
FREEZES = {"action": Action.FREEZE, "deadline": timedelta(minutes=5), "hold": timedelta(minutes=1)}


def from_case(name, /, **port):
    """Give the Deployment shop/web the pods of a case, and its Service's port."""
    deployment, *services = load_case(name)
    template = deployment["spec"]["template"]

    def fill(cluster):
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True)
        with cluster.edit("deployments.apps", "shop", "web") as item:
            own = item["spec"]["template"]
            own["spec"] |= template["spec"]
            own["metadata"]["annotations"] = template["metadata"].get("annotations", {})
        for service in services:
            scenarios.service(cluster, "shop", "web", ports=[service["spec"]["ports"][0] | port])

    return fill


def with_health_port(cluster):
    container = {"ports": [HTTP], **PROBED}
    scenarios.deployment(cluster, "shop", "web", 2, opt_in=True, container=container)
    ports = [{"name": "health", "port": HTTP["containerPort"]}]
    scenarios.service(cluster, "shop", "web", ports=ports)


def routed(cluster):
    web(2, SIDEKIQ)(cluster)
    install(cluster, ingress())


def witnessed(cluster):
    web(2, SIDEKIQ)(cluster)
    witness(cluster, "deployments.apps", "shop", "web")


@pytest.mark.parametrize("keys", [{}, FREEZES], ids=["evict", "freeze"])
@named_rows(
    ("fill", "best"),
    {
        "a dummy Service": (from_case("worker-with-dummy-service"), ONLY_RECOVERS),
        "a dummy HTTP port": (from_case("worker-with-dummy-service", name="http"), ONLY_RECOVERS),
        "only a health port": (with_health_port, ONLY_RECOVERS),
        "a well-known command": (web(2, SIDEKIQ), ONLY_RECOVERS),
        "a check-path": (web(2, SIDEKIQ, notes=PATH), "survived"),
        "a route": (routed, "recovered. To check error responses"),
        "a witness": (witnessed, "survived"),
    },
)
def test_explain_promises_a_worker_no_pass(fill, best, keys):
    def filled(cluster):
        fill(cluster)
        if best == ONLY_RECOVERS:
            consent(cluster, "Deployment/web")
        scenarios.namespace(cluster, HELPERS)
        scenarios.settle(cluster)

    select = Select(min_age=timedelta(0), names="^web$")
    kills = policy(select=select, service_check="requests", **keys)
    scene = Scene(configured(kills, helper=HELPER), filled)
    connection = scene.leader(without=("plan",)).connection
    scene.run(2)
    answer = explain("", connection, scene.configuration, scene.ledger(), {"web": ()}, {})
    (workload,) = answer.policies[0].eligible
    assert workload.at_best.text.startswith(best)


def measure(folder, name, keys):
    def fill(cluster):
        from_case(name)(cluster)
        if keys == FREEZE:
            consent(cluster, "Deployment/web")

    kills = Kills(folder, fill, keys)
    return kills.first(lambda check: check.served is Served.NO_SERVICE)


@pytest.mark.realtime
def test_a_worker_that_outlasts_its_grace_period_is_told_both_causes(tmp_path):
    shown = measure(tmp_path, "drain-outlasts-grace", EVICT)
    (weakness,) = shown.weaknesses
    assert weakness.said.endswith("Either its jobs need longer, or it doesn't react to SIGTERM")
    assert "longer than 10 s, raise terminationGracePeriodSeconds" in weakness.remedy
    assert "preStop" not in weakness.remedy
    account = tell(kill(1, shown=shown))
    assert account.word == "recovered"
    assert "(exit code 137), which may have cut off its jobs. It runs Sidekiq" in account.cost


@pytest.mark.realtime
def test_a_freeze_says_that_no_probe_would_notice_a_hung_worker(tmp_path):
    freeze = kill(1, action=Action.FREEZE, shown=measure(tmp_path, "hung-worker-unnoticed", FREEZE))
    seen = "has no liveness probe, so Kubernetes would leave it hanging forever"
    assert tell(freeze).word == "recovered"
    assert seen in tell(freeze).cost
    assert seen in repr(judgement_of(freeze))
