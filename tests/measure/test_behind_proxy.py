"""The Service check measures the application, and never passes it for its proxy's answers."""

from contextlib import closing

import msgspec
import pytest
from msgspec.structs import replace

from chaosd.daemon.explain import explain
from chaosd.evidence.weakness_table import STAYS_IN_SERVICE
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.measurement_plan import Subject
from chaosd.ledger.proxied import HitContainer, HitRole, Proxied, Reach
from chaosd.ledger.shown import Method, Served, ServiceCheck
from chaosd.measure.client.dial import dial
from chaosd.measure.client.first_request import settle_route
from chaosd.measure.service.kept_serving import KillTimes, Observed, check_service
from chaosd.measure.service.proxy_reach import with_reach_in_crash, with_reach_in_freeze
from chaosd.measure.service.readiness_path import Senders
from chaosd.measure.service.service_choice import choose_serving
from chaosd.measure.service.services import Service, ServiceSlice
from chaosd.measure.service.traffic_choice import HEALTH_CALL, Request, choose_route
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot, Sample
from chaosd.sandbox.pods import LISTEN_AFTER
from chaosd.sandbox.scenarios import HTTP
from tests.measure import proxies
from tests.measure.kills import CRASH, EVICT, FREEZE, PRE_STOP, PROBED, WEB, Kills, codes, web
from tests.measure.pod_shapes import (
    APP,
    ENVOY,
    EXPORTER,
    NGINX,
    PORT,
    SERVER,
    box,
    get,
    pod_of,
    tcp,
)
from tests.measure.pods import META
from tests.measure.proxies import Answer, Proxy, answering, proxied_pods
from tests.support.tables import named_rows

TIMES = [step / 10 for step in range(200)]
KILL = KillTimes(5.0, 6.0)
FAST_CGI = box("app", 9000, probe=tcp(9000))


def routed(*containers, requests=True, **owner):
    """How a pod with these containers serves, and the route to it."""
    metadata = {**META, "name": "web", "labels": {"kubernetes.io/service-name": "web"}}
    ports = [{"name": "http", "port": PORT}]
    spec = {"clusterIP": "127.0.0.9", "selector": {"app": "web"}, "ports": ports}
    service = msgspec.convert({"metadata": metadata, "spec": spec}, Service)
    endpoints = [{"targetRef": {"uid": uid}} for uid in "12"]
    part = {"metadata": metadata, "endpoints": endpoints, "ports": ports}
    subject = Subject(WorkloadKey.parse(WEB), "web-1", 2, requests=requests, **owner)
    served = choose_serving(
        pod_of(*containers), [msgspec.convert(part, ServiceSlice)], [service], subject
    )
    return served, choose_route(subject, served, service, [], [])


def tries(start=0.0, end=0.0, **answer):
    return [Sample(at, **(answer if start <= at < end else {"status": 200})) for at in TIMES]


def checked(served, route, samples=None):
    snapshots = [EndpointSnapshot(at) for at in TIMES]
    observed = Observed([KILL], samples or tries(), snapshots=snapshots, recovered_at=19)
    return check_service(served, route, observed.with_senders(Senders(), [(KILL, 15)]), 2)


@named_rows(
    ("containers", "owner", "path", "reach"),
    {
        "the application's probe": ([APP, NGINX], {}, "/up", Reach.TRUSTED),
        "an unprobed proxy": ([APP, box("nginx", PORT)], {}, "/up", Reach.TRUSTED),
        "a mesh": ([SERVER, box("istio-proxy")], {}, "/up", Reach.TRUSTED),
        "the owner's path": ([FAST_CGI, NGINX], {"path": "/shop"}, "/shop", Reach.TRUSTED),
        "connections": ([APP, NGINX], {"requests": False}, None, Reach.NOT_ASKED),
        "the proxy's probe": ([FAST_CGI, NGINX], {}, "/nginx-up", Reach.NO_REQUEST),
        "no request": ([FAST_CGI, ENVOY], {}, None, Reach.NO_REQUEST),
        "a bad path": ([APP, NGINX], {"path": "a b"}, None, Reach.NO_REQUEST),
    },
)
def test_what_is_sent_and_what_it_reaches(containers, owner, path, reach):
    served, route = routed(*containers, **owner)
    assert (route.request and route.request.path) == path
    check = checked(served, route)
    assert (check.served, check.proxied.reach) == (Served.YES, reach)
    assert checked(served, route, tries(6, 9, error="reset")).served is Served.NO


@pytest.mark.parametrize("requests", [False, True])
@named_rows(
    "containers",
    {
        "the tutorial's pod": [{**SERVER, "image": "nginxinc/nginx-unprivileged:stable"}],
        "a log shipper": [box("logs"), SERVER],
        "an exporter": [SERVER, EXPORTER],
    },
)
def test_a_pod_without_a_proxy_is_checked_like_a_plain_server(containers, requests):
    served, route = routed(*containers, requests=requests)
    assert route == routed(SERVER, requests=requests)[1]
    method = Method.PROBE_PATH if requests else Method.CONNECTIONS
    assert checked(served, route) == ServiceCheck(Served.YES, "web", method, tries=152)


def test_a_probes_host_is_not_given_to_chaosds_own_sidecar():
    app = box("app", 8080, probe=get("/up", 8080, Host="bank.example"))
    assert routed(app, NGINX)[1].request.host == "bank.example"
    assert routed(app, NGINX, why_blind="a sidecar")[1].request.host == "web.shop.svc"


def test_a_refuted_request_is_not_trusted_again():
    refuted = frozenset({routed(APP, NGINX)[1].proxied.request})
    assert not routed(APP, NGINX, refuted=refuted)[1].reaches_application
    assert not routed(APP, NGINX, refuted=refuted, path="/up")[1].reaches_application
    assert routed(APP, NGINX, refuted=refuted, path="/shop")[1].reaches_application


@named_rows(
    ("samples", "served"),
    {
        "a 503 from either": (tries(5, 8, status=503), Served.NOT_MEASURED),
        "one that Envoy passed on": (tries(5, 12, status=503, has_mark=True), Served.YES),
        "later, maybe an error page": (tries(10, 14, status=503), Served.NOT_MEASURED),
    },
)
def test_a_readiness_error_accuses_nobody(samples, served):
    assert checked(*routed(APP, ENVOY), samples).served is served


@pytest.mark.parametrize("owner", [{}, {"path": "/shop"}])
def test_redirects_to_a_login_prove_nothing(owner):
    check = checked(*routed(APP, NGINX, **owner), tries(0, 99, status=302))
    assert check.stops_at_proxy or check.served is Served.NOT_MEASURED


def ask(proxy, request):
    return dial(0, *proxy.address, request, 30)


@pytest.mark.parametrize("grpc", [False, True])
@pytest.mark.parametrize(
    "dialect", ["NGINX", "APACHE", "LINKERD", "ENVOY", "ENVOY_WITH_ERROR_PAGE"]
)
def test_a_proxys_errors_are_failures_and_the_applications_are_not(dialect, grpc):
    route = routed(APP, NGINX)[1]
    if grpc:
        route = replace(route, request=Request(HEALTH_CALL, "web", grpc=True, is_proxied=True))
    with closing(Proxy(getattr(proxies, dialect))) as proxy:
        request = settle_route(route, lambda request: ask(proxy, request)).request
        proxy.application = answering(503)
        assert not ask(proxy, request).error
        proxy.application = None
        assert ask(proxy, request).error
        proxy.own_answer = Answer(504, grpc_status=4)
        assert ask(proxy, request).error
        proxy.own_answer = getattr(proxies, dialect).denied
        assert not settle_route(route, lambda request: ask(proxy, request)).reaches_application


def test_apaches_error_page_is_no_proxys_if_apache_is_the_application():
    with closing(Proxy(proxies.APACHE)) as apache:
        apache.own_answer = proxies.APACHE.dead
        answer = ask(apache, routed(SERVER)[1].request)
    assert (answer.status, answer.is_from_proxy) == (503, False)


def moved(location):
    return Answer(301, headers=(("Location", location),))


@named_rows(
    ("answers", "path"),
    {
        "2xx": ({"/up": Answer(204)}, "/up"),
        "a slash": ({"/up": moved("/up/"), "/up/": Answer(200)}, "/up/"),
        "a slash in a URL": ({"/up": moved("http://a.invalid/up/"), "/up/": Answer(200)}, "/up/"),
        "two redirects": ({"/up": moved("/up/"), "/up/": moved("/up//")}, "/nginx-up"),
        "a login page": ({"/up": moved("/login?next=/up/")}, "/nginx-up"),
        "a password": ({"/up": Answer(401)}, "/nginx-up"),
        "no route": ({"/up": Answer(502)}, "/nginx-up"),
    },
)
def test_the_first_request_must_answer_2xx(answers, path):
    with closing(Proxy(proxies.NGINX)) as proxy:

        def send(request):
            proxy.own_answer = answers[request.path]
            return ask(proxy, request)

        route = settle_route(routed(APP, NGINX)[1], send)
    assert (route.request.path, route.reaches_application) == (path, path != "/nginx-up")


@named_rows(
    ("of_victim", "reach"),
    {
        "it keeps answering": (tries(), Reach.REFUTED),
        "it fails, and is restarted": (tries(5.5, 5.9, error="status 502"), Reach.SHOWN),
        "an unknown error page": (tries(5.5, 7, status=503), Reach.SHOWN),
        "a rate limit": (tries(5.5, 7, status=429), Reach.UNCLEAR),
        "it never answered": (tries(0, 99, error="reset"), Reach.UNCLEAR),
        "no answer came meanwhile": (tries()[:55] + tries()[160:], Reach.UNCLEAR),
    },
)
def test_the_victim_shows_whether_the_request_could_fail(of_victim, reach):
    check = ServiceCheck(Served.YES, proxied=Proxied(Reach.TRUSTED, "nginx", "hash"))
    observed = Observed([KILL], victim_tries=of_victim)
    assert with_reach_in_crash(check, observed).proxied.reach is reach
    assert with_reach_in_freeze(check, observed, 15).proxied.reach is reach


REQUESTS = ", serviceCheck: requests"
OWN_PAGE = Answer(200)


def behind_nginx(folder, keys, own_answer=None, container=PROBED, pods=None):
    port = HTTP["containerPort"]

    class Pods(proxied_pods(proxies.NGINX, own_answer)):
        def _server_address(self, pod):
            return super()._server_address(pod) and (self.address(pod), port)

    def fill(cluster):
        web(2, container | PRE_STOP | {"ports": [{**HTTP, "containerPort": 3000}]}, pods)(cluster)
        with cluster.edit("deployments.apps", "shop", "web") as deployment:
            nginx = box("nginx", port, probe=get("/", port), **PRE_STOP)
            deployment["spec"]["template"]["spec"]["containers"].append(nginx)
        with cluster.edit("services", "shop", "web") as service:
            service["spec"]["ports"][0]["targetPort"] = port

    return Kills(folder, fill, keys, Pods)


def is_measured(check):
    return check.served is not Served.NOT_MEASURED


def next_measured(kills):
    """A busy machine may spoil a measurement, and the check then says so."""
    for _ in range(5):
        shown = kills.next()
        if is_measured(check := shown.checks[WEB]) and check.proxied.reach is not Reach.UNCLEAR:
            break
    return shown


@pytest.mark.realtime
@named_rows(
    ("keys", "own_answer", "reach"),
    {
        "an eviction": (EVICT + REQUESTS, None, Reach.TRUSTED),
        "a crash": (CRASH + REQUESTS, None, Reach.SHOWN),
        "a freeze, and its own page": (FREEZE, OWN_PAGE, Reach.REFUTED),
        "a login": (EVICT + REQUESTS, Answer(401), Reach.NO_REQUEST),
    },
)
def test_whole_kills(tmp_path, keys, own_answer, reach):
    kills = behind_nginx(tmp_path, keys, own_answer)
    with kills.site, kills.daemon:
        shown = next_measured(kills)
    check = shown.checks[WEB]
    assert (check.served, check.proxied.reach) == (Served.YES, reach)
    assert shown.container == (
        None if "evict" in keys else HitContainer("main", "main", HitRole.APPLICATION)
    )


@pytest.mark.realtime
def test_a_late_listener_fails(tmp_path):
    kills = behind_nginx(
        tmp_path,
        EVICT + REQUESTS,
        container={"livenessProbe": PROBED["readinessProbe"]},
        pods={LISTEN_AFTER: "8"},
    )
    assert kills.first(is_measured).checks[WEB].served is Served.NO


@pytest.mark.realtime
def test_a_frozen_application_that_stays_ready_gets_its_fix(tmp_path):
    container = {"readinessProbe": tcp(3000)}
    shown = behind_nginx(tmp_path, FREEZE, OWN_PAGE, container).first(is_measured)
    assert shown.checks[WEB].stops_at_proxy
    assert codes(shown) == {STAYS_IN_SERVICE}
    assert shown.freeze.callers_failed is None


@pytest.mark.realtime
def test_explain_knows_what_a_crash_has_refuted(tmp_path):
    kills = behind_nginx(tmp_path, CRASH + REQUESTS, OWN_PAGE)

    def read_best():
        context = kills.context
        ledger = context.store.read().ledger
        answer = explain(
            WEB, kills.daemon.connection, context.loaded.configuration, ledger, {"web": ()}, {}
        )
        return answer.policies[0].workloads[0].at_best

    with kills.site, kills.daemon:
        kills.site.until(lambda: kills.context.store.last)
        assert kills.site.until(read_best).advice.startswith("To check error responses")
        assert next_measured(kills).checks[WEB].proxied.reach is Reach.REFUTED
        best = kills.site.until(read_best)
    assert best.outcome == "recovered"
    assert "a path that the proxy passes on" in best.advice


@pytest.mark.realtime
def test_a_kill_notes_that_a_sidecar_is_no_proxy(tmp_path):
    def fill(cluster):
        web(2, PROBED | PRE_STOP)(cluster)
        with cluster.edit("deployments.apps", "shop", "web") as deployment:
            deployment["spec"]["template"]["spec"]["containers"].append(box("proxy"))

    check = Kills(tmp_path, fill).first(lambda check: check.tries > 0).checks[WEB]
    assert (check.is_unproxied, check.proxied) == (True, None)
