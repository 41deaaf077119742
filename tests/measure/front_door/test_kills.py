"""Whole evictions in the sandbox, behind a balancer on loopback."""

import socket
from contextlib import closing, contextmanager

import pytest

from chaosd.evidence.wording.account import tell_intent
from chaosd.ledger.ledger import Halt
from chaosd.ledger.rules import halt
from chaosd.ledger.shown import Served
from chaosd.measure.client.dial import dial
from chaosd.measure.front_door.caller import Caller
from chaosd.measure.front_door.door import NotChecked, parse_url
from chaosd.measure.service.traffic_choice import Request
from chaosd.sandbox.faults import Rule
from chaosd.sandbox.listener import Listener
from tests.measure.front_door.routes import HOST, PORT, gateway, install, route
from tests.measure.kills import PATH, PRE_STOP, PROBED, Kills, web
from tests.support.ports import steady_ports
from tests.support.waiting import until

LOCAL = "127.0.0.1"


class Balancer:
    """Sends the head that ``answer`` returns."""

    def __init__(self, answer):
        self.answer = answer
        self.requests = []
        [self.port] = steady_ports(1)
        self.close = Listener((LOCAL, self.port), self._serve).close

    def _serve(self, connection):
        self.requests.append(connection.recv(4096))
        connection.sendall(f"HTTP/1.1 {self.answer()}\r\n\r\n".encode())


@pytest.mark.parametrize(
    ("head", "cause"),
    [
        ("302 Found\r\nLocation: /login", "failsBefore"),
        ("nonsense", "failsBefore"),
        ("403 No", "refused"),
        ("103 Hints\r\n\r\nHTTP/1.1 403 No", "refused"),
        ("429 Slow", "refused"),
        ("200 OK\r\nAge: 3", "cache"),
        ("200 OK\r\nX-Cache: Hit from cloudfront", "cache"),
        ("200 OK\r\ncf-cache-status: HIT", "cache"),
        ("200 OK\r\nCache-Status: edge; hit", "cache"),
    ],
)
def test_one_such_answer_ends_the_check(head, cause):
    with closing(Balancer(lambda: head)) as balancer, pytest.raises(NotChecked) as refusal:
        Caller(parse_url(f"http://{LOCAL}:{balancer.port}")).connect(lambda _: True)
    assert (refusal.value.cause, len(balancer.requests)) == (cause, 1)


def test_nothing_is_sent_to_a_forbidden_address_or_after_a_refusal():
    with closing(Balancer(lambda: "204 OK\r\nAge: 0\r\nX-Cache: MISS")) as balancer:
        caller = Caller(parse_url(f"http://{LOCAL}:{balancer.port}"))
        with pytest.raises(NotChecked):
            caller.connect(lambda _: False)
        assert not balancer.requests
        caller.connect(lambda _: True)
        balancer.answer = lambda: "429 Slow"
        assert (caller.send(1).status, caller.send(2)) == (429, None)


@pytest.mark.parametrize(
    ("body", "is_from_proxy"),
    [
        ("13\r\nno healthy upstream", True),
        ("<h1>503 Service Unavailable</h1>\nNo server is available to handle this request.", True),
        ("no available server\n", True),
        ("shutting down", False),
    ],
)
def test_both_callers_know_a_proxys_own_error(body, is_from_proxy):
    with closing(Balancer(lambda: "200 OK")) as balancer:
        caller = Caller(parse_url(f"http://{LOCAL}:{balancer.port}"))
        caller.connect(lambda _: True)
        balancer.answer = lambda: f"503 No\r\n\r\n{body}"
        answers = caller.send(0), dial(0, LOCAL, balancer.port, Request("/", HOST), 30)
    assert [each.is_from_proxy for each in answers] == [is_from_proxy] * 2


@contextmanager
def behind(folder, answer=lambda: "200 OK"):
    def fill(cluster):
        web(2, PROBED | PRE_STOP, notes=PATH)(cluster)
        install(cluster, gateway(LOCAL, balancer.port), route())

    with closing(Balancer(answer)) as balancer:
        lists = f"classes: [edge], addresses: [{LOCAL}], hosts: [{HOST}], ports: [{balancer.port}]"
        kills = Kills(folder, fill, top=f"frontDoor: {{{lists}}}")
        with kills.site, kills.daemon:
            yield kills, balancer


def late_by(seconds, kills, balancer):
    """Round robin over the pods that were Ready within so many seconds."""
    ready_at = {}

    def answer():
        now = kills.context.clock.boot()
        for part in kills.site.cluster.all("endpointslices.discovery.k8s.io", "shop"):
            ready = (each for each in part["endpoints"] if each["conditions"]["ready"])
            ready_at.update({each["addresses"][0]: now for each in ready})
        targets = [address for address, at in [*ready_at.items()] if now - at < seconds]
        try:
            socket.create_connection((targets[len(balancer.requests) % len(targets)], PORT)).close()
        except OSError:
            return "502 Bad Gateway"
        return "200 OK"

    return answer


@pytest.mark.realtime
def test_a_lag_is_measured_while_the_kill_keeps_its_lock(tmp_path):
    with behind(tmp_path) as (kills, balancer):
        balancer.answer = late_by(12, kills, balancer)
        for _ in range(4):  # a busy machine may spoil a measurement
            if (door := kills.next().front_door).served is not Served.NOT_MEASURED:
                break
        until(lambda: not kills.site.ledger().intents, "the verdict")
        intent = max(kills.site.intents(), key=lambda each: each.reserved_at)
    assert door.served is Served.NO, door
    assert tell_intent(intent).word == "not survived"
    assert intent.shown.weaknesses[0].code == "balancerLags"
    held = (intent.closed_at - intent.reserved_at).total_seconds()
    assert intent.recovery_seconds < door.tried <= held + 1
    assert f"Host: {HOST}:{balancer.port}\r\n".encode() in balancer.requests[0]


@pytest.mark.realtime
def test_a_host_that_refused_gets_no_request_in_the_next_kill(tmp_path):
    with behind(tmp_path, lambda: "429 Slow") as (kills, balancer):
        assert any("last 7 days" in kills.next().front_door.why for _ in range(4))
    assert len(balancer.requests) == 1


def _halt(kills):
    stop = Halt("me", "an incident", kills.context.clock.now())
    kills.context.store.change(lambda ledger: halt(ledger, stop))


def _add_rival(kills):
    install(kills.site.cluster, route("shop/out", backendRefs=[{"name": "external"}]))


def _veto(kills):
    with kills.site.cluster.edit("deployments.apps", "shop", "web") as deployment:
        deployment["metadata"]["labels"]["chaosd.io/enabled"] = "false"


@pytest.mark.realtime
@pytest.mark.parametrize(
    ("change", "why"), [(_halt, "halted"), (_add_rival, "shop/out"), (_veto, "vetoed")]
)
def test_a_change_ends_the_requests_and_the_verdict_comes(tmp_path, change, why):
    with behind(tmp_path) as (kills, _):
        kills.attempt()
        kills.site.sandbox.api.faults.add(Rule("status", path="ingresses", status=403, count=1))
        change(kills)

        def judged():
            return [each for each in kills.site.intents() if each.verdict and each.shown.checks]

        (intent,) = kills.site.until(judged)
    door = intent.shown.front_door
    assert (intent.verdict, door.served) == ("recovered", Served.NOT_MEASURED)
    assert why in door.why or "before the kill" in door.why  # as on a busy machine
