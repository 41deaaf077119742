"""The pooled caller on real sockets, and whole evictions of pods behind a proxy."""

import math
from contextlib import closing, contextmanager
from datetime import timedelta

import pytest
import yaml

from chaosd.api_client.clock import ServerClock
from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.weakness_table import DROPS_CONNECTIONS as DROPS
from chaosd.evidence.weakness_table import PROXY_KEEPS_CONNECTIONS
from chaosd.evidence.weakness_table import READY_TOO_EARLY as EARLY
from chaosd.evidence.weakness_table import STOPS_BEFORE_PROXY as ORDER
from chaosd.measure.service.traffic_choice import Request
from chaosd.measure.shutdown.in_flight import Stop
from chaosd.measure.shutdown.pooled_caller import PooledCaller
from chaosd.measure.shutdown.victim_client import Peer
from chaosd.sandbox.listener import Listener
from chaosd.sandbox.objects import is_deleting
from chaosd.sandbox.pods import LISTEN_AFTER
from chaosd.sandbox.scenarios import HTTP
from chaosd.sandbox.writes import STRATEGIC_PATCH, apply_patch
from tests.evidence.outputs import texts_of
from tests.measure.kills import CRASH, EVICT, PRE_STOP, PROBED, WEB, Kills, codes, web
from tests.measure.proxies import ENVOY, LINKERD, NGINX, Proxy, proxied_pods
from tests.measure.servers import HOST, OK, SlowServer, free_port, threads
from tests.support import scenarios
from tests.support.waiting import until

REQUEST = Request("/ready", "web", is_proxied=True)
REQUESTS = f"{EVICT}, serviceCheck: requests, spareFailed: false"
GET = {"httpGet": {"path": "/ready", "port": 8081}}
KITCHEN = {"name": "kitchen", "image": "kitchen", "ports": [{"containerPort": 8081}]}
PROXY = {"name": "proxy", "image": "nginx", "ports": [HTTP]}
MAIN = {"name": "main", "image": "web", "ports": [HTTP]}
MESH = [{"name": "linkerd-proxy", "image": "proxy", "restartPolicy": "Always"}]


@contextmanager
def calling(address, request=REQUEST, **peer):
    clock = ServerClock(speed=10)
    caller = PooledCaller(Peer(*address, "web", **peer), Stop(30), clock, lambda: request)
    with threads() as start, closing(caller):
        start(caller.run)
        yield caller


def wait_for_calls(caller):
    count = len(caller.calls.samples)
    until(lambda: len(caller.calls.samples) > count + 3)


@pytest.mark.parametrize("routed_until", [-math.inf, math.inf])
def test_it_keeps_one_connection_and_lets_go_before_the_grace_period_ends(routed_until):
    address = HOST, free_port()
    with closing(SlowServer(address, 0)) as server, calling(address) as caller:
        caller.routed_until = routed_until
        wait_for_calls(caller)
        caller.record_kill(caller.calls.samples[0].at - 27)
        until(lambda: caller.calls.ended)
    assert len(server.paths) == 1


@pytest.mark.parametrize("dialect", [NGINX, ENVOY, LINKERD])
def test_it_meets_the_errors_of_a_proxy(dialect):
    with closing(Proxy(dialect)) as proxy, calling(proxy.address) as caller:
        wait_for_calls(caller)
        proxy.application = None
        assert until(lambda: caller.calls.proxy_errors)[0].status == dialect.dead.status


def test_a_closed_connection_is_no_failure_and_is_dialed_again_only_while_the_pod_is_routed():
    def answer_once(connection):
        connection.recv(4096)
        connection.sendall(OK)

    address = HOST, free_port()
    with closing(Listener(address, answer_once)), calling(address) as caller:
        wait_for_calls(caller)
        caller.routed_until = -math.inf
        until(lambda: caller.calls.ended)
    assert all(sample.is_served for sample in caller.calls.samples)


@pytest.mark.parametrize("grpc", [False, True])
def test_only_http_calls_count_as_pooled(grpc):
    request = Request("/ready", "web", grpc=grpc, is_proxied=True)
    with closing(Proxy(ENVOY)) as proxy, calling(proxy.address, request) as caller:
        wait_for_calls(caller)
    assert caller.calls.since(0).is_pooled is not grpc


def test_the_port_of_a_probes_host_is_not_in_the_server_name():
    hellos = []
    address = HOST, free_port()
    request = Request("/ready", "a" * 63 + ":8443", tls=True)
    listener = Listener(address, lambda connection: hellos.append(connection.recv(4096)))
    with closing(listener), calling(address, request):
        until(lambda: hellos)
    assert b"a" * 63 in hellos[0]
    assert b":8443" not in hellos[0]


def test_nothing_is_sent_without_permission():
    asked = []
    with (
        closing(Proxy(NGINX)) as proxy,
        calling(proxy.address, is_permitted=lambda: asked.append(1)) as caller,
    ):
        until(lambda: len(asked) > 3)
    assert not caller.calls.samples


class SeparateStops(proxied_pods(NGINX)):
    """The last container is the application, and obeys its own hook and readiness probe."""

    def ready(self, pod):
        is_ready = super().ready(pod)
        listens = self._listens_at[pod["metadata"]["uid"]] <= self._cluster.now()
        return is_ready and (listens or "readinessProbe" not in pod["spec"]["containers"][-1])

    def observe(self, change):
        super().observe(change)
        if change.resource == "pods" and change.new and self._has_stopped(change.new):
            self._set_application(change.new, None)

    def _set_application(self, pod, application):
        super()._set_application(pod, None if self._has_stopped(pod) else application)

    def _has_stopped(self, pod):
        return is_deleting(pod) and "lifecycle" not in pod["spec"]["containers"][-1]


def filled(containers, native=(), notes=None):
    def fill(cluster):
        web(2, {}, notes)(cluster)
        with cluster.edit("deployments.apps", "shop", "web") as deployment:
            spec = deployment["spec"]["template"]["spec"]
            spec.update(containers=containers, initContainers=list(native))
        scenarios.settle(cluster)

    return fill


def kill_until(kills, is_wanted):
    for _ in range(4):  # a busy machine may spoil a measurement
        if is_wanted(shown := kills.next()):
            return shown
    raise AssertionError(shown)


def roll_out(cluster, patch):
    old = set(cluster.keys("pods"))
    with cluster.edit("deployments.apps", "shop", "web") as deployment:
        deployment.update(apply_patch(STRATEGIC_PATCH, deployment, yaml.safe_load(patch)))
    until(lambda: old.isdisjoint(key for key in cluster.keys("pods") if key[0] == "shop"))


LATE = {LISTEN_AFTER: "5"}
FLAWED = {
    "only the proxy sleeps": (ORDER, filled([PROXY | PRE_STOP, KITCHEN | {"readinessProbe": GET}])),
    "no sleep": (DROPS, filled([PROXY, KITCHEN | {"readinessProbe": GET}])),
    "late": (
        EARLY,
        filled([PROXY | PRE_STOP, KITCHEN | PRE_STOP | {"livenessProbe": GET}], notes=LATE),
    ),
    "no sleep in a mesh": (DROPS, filled([MAIN | PROBED], MESH)),
    "late in a mesh": (
        EARLY,
        filled([MAIN | PRE_STOP | {"livenessProbe": PROBED["readinessProbe"]}], MESH, LATE),
    ),
}


@pytest.mark.realtime
@pytest.mark.timeout(180)
@pytest.mark.parametrize(("code", "fill"), FLAWED.values(), ids=FLAWED)
def test_a_weakness_is_found_patched_and_confirmed(tmp_path, code, fill):
    def is_found(shown):
        has_cost = shown.kept and shown.kept.proxy_errors  # for the texts below
        return code in codes(shown) and (has_cost or code != ORDER)

    kills = Kills(tmp_path, fill, REQUESTS, SeparateStops)
    with kills.site, kills.daemon:
        found = kill_until(kills, is_found)
        assert codes(found) == {code}
        roll_out(kills.site.cluster, found.weaknesses[0].remedy)
        assert not kill_until(kills, lambda shown: code in shown.passed).weaknesses
        until(lambda: all(intent.closed_at for intent in kills.site.intents()))
        killed = kills.site.intents(result="killed")  # a stalled attempt sends nothing
        intents = sorted(killed, key=lambda intent: intent.reserved_at, reverse=True)
    assessed = [assess_intent(intent).workloads[WEB] for intent in intents]
    assert [fixed.code for fixed in Progress(assessed, assessed[0].revision).fixed] == [code]
    if code == ORDER:
        texts = texts_of(next(intent for intent in intents if code in codes(intent.shown)))
        assert "NOT SURVIVED" in texts["pipeline"]
        assert "Errors from its proxy" in texts["page"]
        assert "Stop the application and its proxy together" in texts["page"]
        for output in ("pipeline", "event", "table", "message", "history"):
            assert "a connection that chaosd kept open" in texts[output].lower(), output


@pytest.mark.realtime
@pytest.mark.parametrize(
    "keys", [f"{EVICT}, serviceCheck: connections", REQUESTS], ids=["connections", "requests"]
)
def test_the_hooks_show_a_sleep_on_the_proxy_alone_if_no_request_does(tmp_path, keys):
    sleeping = PROXY | PROBED | {"lifecycle": {"preStop": {"sleep": {"seconds": 10}}}}
    kills = Kills(tmp_path, filled([sleeping, KITCHEN | {"readinessProbe": GET}]), keys)
    with kills.site, kills.daemon:
        shown = kills.next()
    assert codes(shown) == {ORDER}
    patch = yaml.safe_load(shown.weaknesses[0].remedy)["spec"]["template"]["spec"]
    assert patch["containers"] == [{"name": "kitchen", "lifecycle": sleeping["lifecycle"]}]
    assert shown.passed.keys().isdisjoint({DROPS, EARLY})


class SlowRestart(proxied_pods(NGINX)):
    """A crashed application needs 6 s to listen again. Its proxy is the last container."""

    def _server_address(self, pod):
        proxy_only = {**pod["spec"], "containers": pod["spec"]["containers"][-1:]}
        return super()._server_address({**pod, "spec": proxy_only})

    def kill(self, pod):
        super().kill(pod)
        self._listens_at[pod["metadata"]["uid"]] = self._cluster.now() + timedelta(seconds=6)

    def ready(self, pod):
        is_ready, now = super().ready(pod), self._cluster.now()
        return is_ready and self._listens_at.get(pod["metadata"]["uid"], now) <= now


@pytest.mark.realtime
def test_a_proxy_that_keeps_its_client_through_a_crash_is_found(tmp_path):
    fill = filled([KITCHEN | {"readinessProbe": GET}, PROXY])
    kills = Kills(tmp_path, fill, f"{CRASH}, serviceCheck: requests", SlowRestart)
    with kills.site, kills.daemon:
        shown = kill_until(kills, lambda shown: shown.weaknesses)
    assert codes(shown) == {PROXY_KEEPS_CONNECTIONS}
    assert shown.kept.error == "status 502"


def test_it_leaves_a_draining_server_only_while_that_serves():
    with closing(Proxy(NGINX)) as proxy, calling(proxy.address) as caller:
        application, proxy.application = proxy.application, None
        until(lambda: caller.calls.proxy_errors)
        caller.is_draining = True
        wait_for_calls(caller)
        proxy.application = application
        until(lambda: caller.calls.ended)
    assert caller.calls.samples[-1].is_served
