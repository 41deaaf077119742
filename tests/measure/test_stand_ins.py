"""Complete kills of workloads that hurt their users while a stand-in for them looks healthy."""

from contextlib import suppress
from threading import Event, Timer

import pytest

from chaosd.evidence.wording.account import tell_intent
from chaosd.ledger.shown import CheckCause, Method, Routing, Served
from chaosd.sandbox.listener import Listener
from chaosd.sandbox.objects import is_ready
from chaosd.sandbox.pods import START, Kubelet
from chaosd.sandbox.server import HttpPods
from tests.measure.kills import DRAIN, PATH, PRE_STOP, PROBED, WEB, Kills, codes, web
from tests.support import scenarios
from tests.support.marks import linux_only
from tests.support.scenes.partial_drains import on_n1

pytestmark = [pytest.mark.realtime, linux_only]
CAREFUL = PROBED | PRE_STOP
SLOW_START = {START: "15"}


def pods_that_wait(wait):
    """Build a kubelet whose pods answer each request once ``wait(cluster, pod)`` lets them."""

    class WaitingPods(HttpPods):
        def ready(self, pod):
            def serve(connection):
                with suppress(OSError):
                    if connection.recv(4096) and wait(self._cluster, pod):
                        connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
                    connection.recv(1)  # a request without an answer hangs until the client leaves

            address = self._server_address(pod)
            if address and address not in self._listeners:
                self._listeners[address] = Listener(address, serve)
                self._proxy.update_ports()
            return Kubelet.ready(self, pod)

    return WaitingPods


def has_two_pods(cluster, _pod):
    pods = cluster.all("pods", "shop")
    return sum(is_ready(pod) and "deletionTimestamp" not in pod["metadata"] for pod in pods) >= 2


@pytest.mark.parametrize(("replicas", "served"), [(2, Served.NO), (3, Served.YES)])
def test_a_load_that_needs_two_pods_needs_a_third(tmp_path, replicas, served):
    fill = web(replicas, CAREFUL, SLOW_START, PATH)
    kills = Kills(tmp_path, fill, kubelet=pods_that_wait(has_two_pods))
    shown = kills.first(lambda check: check.served is served)
    check = shown.checks[WEB]
    assert (check.cause is CheckCause.OVERLOAD, check.pods) == (served is Served.NO, replicas)
    assert codes(shown) == set()


def test_a_drain_blames_no_hang_on_capacity_since_it_may_have_taken_a_dependency(tmp_path):
    fill = on_n1(web(2, CAREFUL, SLOW_START, PATH))
    keys = f"{DRAIN}, node: {{partial: true}}"
    kills = Kills(tmp_path, fill, keys, kubelet=pods_that_wait(has_two_pods))
    with kills.site, kills.daemon:
        check = kills.next().checks[WEB]
    assert check.served is Served.NOT_MEASURED


def test_a_cold_server_gets_no_request_until_it_is_ready(tmp_path):
    warm, early = {}, []

    def is_warm(cluster, pod):
        name = pod["metadata"]["name"]
        if name not in first_pods and name not in warm:
            early.extend(() if is_ready(cluster.get("pods", "shop", name)) else [name])
            warm[name] = Event()
            Timer(5, warm[name].set).start()
        return name in first_pods or warm[name].wait(10)

    kills = Kills(tmp_path, web(2, CAREFUL, SLOW_START, PATH), kubelet=pods_that_wait(is_warm))
    first_pods = {pod["metadata"]["name"] for pod in kills.site.cluster.all("pods", "shop")}
    shown = kills.first(lambda check: check.served is Served.NO)
    assert early == []
    (weakness,) = shown.weaknesses
    assert (weakness.code, "startupProbe" in weakness.remedy) == ("readyTooEarly", True)


def beside_a_plain_service(**spec):
    """Service web has this ``spec``, and the owner has named a plain one for the check."""

    def fill(cluster):
        web(2, CAREFUL, SLOW_START, PATH | {"chaosd.io/check-service": "plain:http"})(cluster)
        scenarios.service(cluster, "shop", "plain")
        with cluster.edit("services", "shop", "web") as service:
            service["spec"] |= spec
            selector = service["spec"]["selector"]
        with cluster.edit("services", "shop", "plain") as service:
            service["spec"]["selector"] = selector

    return fill


def test_another_service_does_not_pass_for_a_node_local_one(tmp_path):
    kills = Kills(tmp_path, beside_a_plain_service(internalTrafficPolicy="Local"))
    check = kills.first(lambda check: check.served is Served.NO).checks[WEB]
    assert (check.service, check.method) == ("web", Method.ENDPOINTS)
    account = tell_intent(max(kills.site.intents(), key=lambda intent: intent.reserved_at))
    assert "Service web had no serving pod on the victim's node" in account.cost
    assert "PreferSameNode" in account.next_step


def test_a_pass_through_another_service_says_that_sessions_were_not_tested(tmp_path):
    kills = Kills(tmp_path, beside_a_plain_service(sessionAffinity="ClientIP"))
    check = kills.first(lambda check: check.served is Served.YES).checks[WEB]
    assert (check.service, check.routing) == ("plain", (Routing.SESSIONS,))
    account = tell_intent(max(kills.site.intents(), key=lambda intent: intent.reserved_at))
    assert "whether its users lost their sessions" in account.next_step
