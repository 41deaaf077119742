"""A pod that fails its readiness path while it stops, as the Service check sees it."""

import msgspec
import pytest
import yaml
from msgspec.structs import replace

from chaosd.evidence.assessment import assess
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.wording.account import tell
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import CheckCause, Method, Served
from chaosd.measure.service.containers import Patchable, ServingPod
from chaosd.measure.service.ingress_ports import RoutedPort, suggest_page
from chaosd.measure.service.kept_serving import (
    KillTimes,
    Observed,
    check_service,
    count_lost_at_stop,
)
from chaosd.measure.service.readiness_path import Senders, is_readiness_path
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request, Route
from chaosd.measure.shutdown.readiness_fix import delay_readiness
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot, Sample
from chaosd.sandbox.pods import START, UNREADY_ON_SHUTDOWN
from tests.evidence.findings import showed
from tests.evidence.kills import NOW
from tests.measure.kills import PROBED, WEB, Kills, codes, web
from tests.measure.pods import META
from tests.support.marks import linux_only
from tests.support.tables import named_rows

SERVING = Serving("web", 8080, "app")
KILL = KillTimes(0, 0.1)
UNREADY = Sample(2, "status 503", 503)


@named_rows(
    ("name", "probe", "path", "is_url", "expected"),
    {
        "the same": ("app", ("/up", 8080), "/up", False, True),
        "another spelling": ("app", ("up", 8080), "/up/?full", False, True),
        "the liveness path": ("app", ("/up", 8080), "/live", False, False),
        "its admin port": ("app", ("/", 9000), "/", False, False),
        "behind the server": ("backend", ("/up", 9000), "/up", False, True),
        "a prefix": ("app", ("/up", 8080), "/api/up", False, False),
        "a URL's prefix": ("app", ("/up", 8080), "/api/up", True, True),
        "a longer word": ("app", ("/up", 8080), "/signup", True, False),
        "below the root": ("app", ("/", 8080), "/cart/", True, False),
    },
)
def test_which_path_is_the_readiness_probes(name, probe, path, is_url, expected):
    container = {
        "name": name,
        "readinessProbe": {"httpGet": {"path": probe[0], "port": probe[1]}},
        "livenessProbe": {"httpGet": {"path": "/live", "port": 8080}},
    }
    item = {"metadata": {**META, "name": "a"}, "spec": {"containers": [container]}}
    pod = msgspec.convert(item, ServingPod)
    assert is_readiness_path(path, pod, SERVING, is_url=is_url) is expected


def pod_with(probe, *, is_sidecar=False):
    probed = {"name": "probed", "readinessProbe": probe}
    spec = {"containers": [probed]}
    if is_sidecar:
        sidecars = [probed | {"restartPolicy": "Always"}]
        spec = {"containers": [{"name": "app"}], "initContainers": sidecars}
    return msgspec.convert({"metadata": {**META, "name": "a"}, "spec": spec}, ServingPod)


@pytest.mark.parametrize(
    "path",
    [
        *("/api/up/", "/api/up?a=/b", "/api/up#a", "/api/up;a=b", "/api/%75p", "/api%2Fup"),
        *("/api//up", "//api/up", "/api/./up", "/a/../api/up", "/API/Up"),
    ],
)
def test_another_spelling_of_a_probes_path_is_the_health_check(path):
    assert pod_with({"httpGet": {"path": "/api/up"}}).is_health_check(path)
    assert pod_with({"httpGet": {"path": path}}).is_health_check("/api/up")


@pytest.mark.parametrize("is_sidecar", [False, True])
@pytest.mark.parametrize(
    "probe",
    [
        {"httpGet": {"path": "/up"}},
        {"exec": {"command": ["curl", "-f", "http://localhost:8080/up"]}},
        {"exec": {"command": ["sh", "-c", "wget -qO- 'localhost:$PORT/up'||exit 1"]}},
        {"exec": {"command": ["sh", "-c", "curl 127.0.0.1/a && curl https://$POD_IP/up?full"]}},
    ],
)
def test_each_probe_that_requests_a_path_makes_it_the_health_check(probe, is_sidecar):
    pod = pod_with(probe, is_sidecar=is_sidecar)
    assert [*filter(pod.is_health_check, ["/up", "/", "/up/a", "/signup", None])] == ["/up"]


@pytest.mark.parametrize("kind", ["readinessProbe", "livenessProbe", "startupProbe"])
@pytest.mark.parametrize(
    "probe",
    [
        {"httpGet": {"port": 80}},
        {"httpGet": {"path": "/?probe=1", "port": 9000}},
        {"exec": {"command": ["curl", "-f", "http://localhost:8080"]}},
        {"exec": {"command": ["sh", "-c", "wget -qO- $POD_IP:8080/"]}},
    ],
)
def test_the_root_is_the_health_check_if_any_probe_requests_it(kind, probe):
    pod = pod_of({"name": "nginx"}, {"name": "app", kind: probe})
    assert [*filter(pod.is_health_check, ["/", "/?a=b", "/orders", None])] == ["/", "/?a=b"]
    assert pod.is_health_check("/", is_url=True)
    assert not pod.is_health_check("/orders/", is_url=True)


def pod_of(*containers):
    spec = {"containers": containers}
    return msgspec.convert({"metadata": {**META, "name": "a"}, "spec": spec}, ServingPod)


def test_a_page_stays_a_page_with_the_startup_probe_that_chaosd_suggests():
    app = {"name": "app", "readinessProbe": {"tcpSocket": {"port": 80}}}
    request = Request("/orders", "web.shop.svc", strict=True)
    patch = delay_readiness(pod_of(app), Serving(container="app", port=80), request, Patchable())
    (change,) = yaml.safe_load(patch)["spec"]["template"]["spec"]["containers"]
    assert change["startupProbe"]["httpGet"]["path"] == "/orders"
    assert not pod_of(app | change).is_health_check("/orders")


@pytest.mark.parametrize(
    ("routed", "page"),
    [(["/"], None), (["/", "/orders/new", "/orders", None], "/orders"), ([], None)],
)
def test_only_a_routed_path_that_no_probe_requests_is_suggested(routed, page):
    pod = pod_with({"httpGet": {"path": "/"}})
    routes = [RoutedPort("web", "http", path) for path in routed]
    assert suggest_page(routes, pod.is_health_check) == page


def test_a_command_that_sends_no_request_has_no_path():
    assert not pod_with({"exec": {"command": ["pg_isready", "-h", "localhost"]}}).is_health_check(
        "/"
    )


def test_a_file_that_a_probe_reads_is_no_health_check():
    assert not pod_with({"exec": {"command": ["cat", "/up"]}}).is_health_check("/up")


def observe(until, failure=UNREADY, controls=()):
    """Every other request fails ``until`` then. The pod ends after 8 s."""
    tries = [
        replace(failure if 0 < step < 10 * until and step % 2 else Sample(0, "", 200), at=step / 10)
        for step in range(-50, 200)
    ]
    snapshots = [EndpointSnapshot(step / 2) for step in range(-10, 41)]
    return Observed([KILL], tries, controls, snapshots, 15)


def judge(observed, method=Method.PATH, **senders):
    observed = observed.with_senders(Senders(**{"is_direct": True} | senders), [(KILL, 8)])
    return showed(1, check=check_service(SERVING, Route(method), observed, 2))


@named_rows(
    ("observed", "is_direct", "outcome"),
    {
        "its own answers": (observe(4), True, "recovered"),
        "maybe a proxy's": (observe(4), False, "unmeasured"),
        "too few to matter": (observe(0.4), False, "recovered"),
        "maybe another pod's": (observe(4, controls=[UNREADY]), True, "unmeasured"),
        "after its end": (observe(12), True, "failed"),
        "a proxy's error": (observe(4, replace(UNREADY, is_from_proxy=True)), False, "failed"),
        "another status": (observe(4, Sample(0, "status 502", 502)), True, "failed"),
    },
)
def test_only_a_stopping_pods_own_503_is_excused(observed, is_direct, outcome):
    assert assess(judge(observed, is_direct=is_direct)).outcome == outcome


def test_a_probe_that_redirects_confirms_the_fix_of_its_own_failure():
    def evict(days, until, **more):
        observed = observe(until, Sample(0, "refused", is_refused=True))
        tries = [replace(each, status=302) if each.status else each for each in observed.tries]
        observed = Observed([KILL], tries, (), observed.snapshots, 15)
        check = check_service(SERVING, Route(Method.PROBE_PATH), observed, 2)
        return showed(days, check=check, **more)

    patched = Revision("4", "bbbb")
    kills = [evict(9, 6), evict(1, 0, revision=patched)]
    assert [assess(kill).outcome for kill in kills] == ["failed", "recovered"]
    assert Progress.of_kills(WEB, kills, NOW, patched).fixed


def own_port(answer):
    return {"own_answers": [replace(answer, at=step / 5) for step in range(20)]}


@named_rows(
    ("has_mark", "senders", "outcome"),
    {
        "nothing shows the sender": (False, {}, "unmeasured"),
        "Envoy passed it on": (True, {}, "recovered"),
        "Envoy passed on another proxy's": (True, {"trusts_mark": False}, "unmeasured"),
        "its own port says the same": (False, own_port(Sample(0, "", 503)), "recovered"),
        "its own port is closed": (
            False,
            own_port(Sample(0, "refused", is_refused=True)),
            "failed",
        ),
        "its own port serves": (False, own_port(Sample(0, "", 200)), "failed"),
        "its own port is silent": (False, own_port(Sample(0, "no answer")), "unmeasured"),
    },
)
def test_a_503_through_a_proxy_is_excused_only_if_it_is_the_applications(
    has_mark, senders, outcome
):
    observed = observe(1.5, Sample(0, "", 503, has_mark=has_mark))
    kill = judge(observed, Method.PROBE_PATH, is_direct=False, **senders)
    assert assess(kill).outcome == outcome
    assert ("7 test requests with 503, which is normal" in tell(kill).cost) == (
        outcome == "recovered"
    )


def test_a_few_503s_of_an_unknown_sender_are_named_as_failed():
    assert tell(judge(observe(0.4), is_direct=False)).cost.startswith(
        "2 of 202 test requests to its health check failed"
    )


def test_failures_near_the_limit_hide_no_other_errors():
    observed = observe(4)
    tries = [Sample(each.at, "refused") if 9 < each.at < 10 else each for each in observed.tries]
    assert "got 503" in tell(judge(replace(observed, tries=tries), is_direct=False)).cost


def test_the_step_is_another_path_and_no_sleep():
    assert count_lost_at_stop(observe(4).with_senders(Senders(), [(KILL, 8)])) == 0
    steps = {spot.what: spot.step for spot in assess(judge(observe(4))).blind_spots}
    assert "that no Kubernetes probe requests" in steps["error responses"]
    assert steps["error responses"] in tell(judge(observe(4), is_direct=False)).next_step


@pytest.mark.realtime
@linux_only
def test_a_whole_eviction_does_not_accuse_it(tmp_path):
    """The only pod gets all requests until its successor is Ready."""
    sleeps = {"lifecycle": {"preStop": {"sleep": {"seconds": 10}}}}
    behavior = {UNREADY_ON_SHUTDOWN: "true", START: "3"}
    fill = web(1, PROBED | sleeps, behavior, {"chaosd.io/check-path": "/ready"})
    shown = Kills(tmp_path, fill).first(lambda check: check.served is Served.YES)
    assert (shown.checks[WEB].cause, codes(shown)) == (CheckCause.READINESS_PATH, set())
