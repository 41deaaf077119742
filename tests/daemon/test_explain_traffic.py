"""``explain`` says which counter a workload's Service has, and asks only for a named workload."""

from datetime import timedelta
from urllib.parse import unquote_plus

import pytest

from chaosd.config.model import Prometheus, Select
from chaosd.daemon.explain import explain
from chaosd.outputs.pages.page import text
from tests.evidence.kills import NOW
from tests.measure.kills import PROBED, web
from tests.support import scenarios
from tests.support.intents import WEB
from tests.support.scenes.scene import Scene, configured, policy
from tests.support.tables import named_rows
from tests.victims.etcd.stub import Stub, http

METRIC = "nginx_ingress_controller_requests"
SERVED = web(2, PROBED)


def counting(service):
    """Answers as a Prometheus in which ingress-nginx counts one Service of the namespace shop."""

    def answer(request):
        query = unquote_plus(request.path + request.body.decode())
        is_of_service = "count(" in query or f'"shop",exported_service="{service}"' in query
        is_found = "time()" in query or (f"{METRIC}{{" in query and is_of_service)
        result = [{"metric": {}, "value": [1, "16"]}] if is_found else []
        return http({"status": "success", "data": {"resultType": "vector", "result": result}})

    return answer


def explained(url, target=WEB, fill=SERVED, *, is_command=False, min_age=timedelta(0)):
    def filled(cluster):
        fill(cluster)
        scenarios.settle(cluster)

    evict = policy(select=Select(min_age=min_age, names="^web$"))
    scene = Scene(configured(evict), filled)
    connection = scene.leader(without=("plan",)).connection
    scene.run(2)
    configuration = configured(evict, prometheus=url and Prometheus(url=url, alerts="none"))
    if is_command:
        connection = connection.for_command(configuration)
    return explain(target, connection, configuration, scene.ledger(), {"web": ()}, {})


@named_rows(
    ("answer", "counters", "summary"),
    {
        "a counter": (counting("web"), (METRIC,), "nginx counts the requests to Service web"),
        "another Service's": (counting("api"), (), "Service web. So a kill can miss errors"),
        "an error": (http(status=503), None, "chaosd can't tell whether"),
    },
)
def test_it_says_what_counts_the_service(answer, counters, summary):
    with Stub(answer) as stub:
        explanation = explained(stub.url)
    assert explanation.real_traffic.counters == counters
    printed = text("explain.txt", NOW, "UTC", {"explanation": explanation, "etcd": ()})
    assert summary in " ".join(printed.split())


def test_a_workload_that_is_not_eligible_has_its_counter_too():
    with Stub(counting("web")) as stub:
        explanation = explained(stub.url, min_age=timedelta(days=9999))
    assert not explanation.policies[0].eligible
    assert explanation.real_traffic.counters == (METRIC,)


def test_it_says_that_prometheus_is_missing():
    assert "prometheus.url isn't set" in explained(None).real_traffic.summary


def test_a_workload_without_a_service_needs_no_query():
    def worker(cluster):
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True)

    with Stub(counting("web")) as stub:
        assert "no Service" in explained(stub.url, fill=worker).real_traffic.summary
    assert stub.requests == []


def test_a_list_of_workloads_needs_no_query():
    with Stub(counting("web")) as stub:
        assert explained(stub.url, "").real_traffic is None
        assert explained(stub.url, "shop").real_traffic is None
    assert stub.requests == []


def test_a_command_outside_the_pod_queries_nothing():
    """Even loopback is another machine there, and a token's file is one of the user's own."""
    with Stub(counting("web")) as stub:
        elsewhere = explained(stub.url, is_command=True)
    assert stub.requests == []
    assert elsewhere.real_traffic.summary.startswith("From here, chaosd can't tell")
    assert elsewhere.has_unchecked


@pytest.mark.realtime
def test_a_prometheus_that_hangs_leaves_the_rest_of_the_answer():
    def hang(_):
        stub.stopping.wait()
        return b""

    with Stub(hang) as stub:
        explanation = explained(stub.url)
    assert explanation.real_traffic.counters is None
    assert explanation.policies[0].eligible
