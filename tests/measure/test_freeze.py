"""The verdict on a freeze, from samples. The pod freezes at 0, one of three."""

from typing import Any

import msgspec
import pytest
import yaml
from msgspec.structs import replace

from chaosd.evidence.weakness_table import STAYS_IN_SERVICE
from chaosd.ledger.proxied import Proxied, Reach
from chaosd.ledger.shown import FrozenPod, Method, Served, ServiceCheck, Shown
from chaosd.measure.freeze.readiness import promised_seconds, suggest_probe
from chaosd.measure.freeze.time_in_service import FrozenContainer, Hold, evaluate_freeze
from chaosd.measure.service.containers import Container, ContainerProbe
from chaosd.measure.service.kept_serving import KillTimes, Observed
from chaosd.measure.service.pod_shape import Shape
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request, Route
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot, Sample
from tests.support.tables import named_rows

NEVER = 1000.0
HTTP = {"httpGet": {"path": "/ready", "port": "http"}}
TCP = {"tcpSocket": {"port": 8080}}
ROOT = Request("/", "web.shop.svc", strict=True)
BY_PATH = Route(Method.PATH, request=ROOT)
YES, NO, NOT_MEASURED = Served.YES, Served.NO, Served.NOT_MEASURED


def container(**fields: Any) -> Container:
    return msgspec.convert({"name": "main", **fields}, Container)


def observe(leaves: float, held: float = 60, replicas: int = 3) -> Observed:
    """Five requests a second go to the pods in turn. Those of the last 2 s get a late answer."""
    fails_until = min(leaves, held - 2)
    tries = [
        Sample(n / 5, "no answer")
        if n % replicas == 0 and 0 <= n / 5 <= fails_until
        else Sample(n / 5, status=200)
        for n in range(-40, 320)
    ]
    snapshots = [
        EndpointSnapshot(n / 2, is_victim_listed=not leaves <= n / 2 <= held, serving_pods=2)
        for n in range(-16, 130)
    ]
    return Observed([KillTimes(-3, 1)], tries, snapshots=snapshots)


def judge(
    observed: Observed, held: float = 60, hold: Hold | None = None, **changes: Any
) -> tuple[ServiceCheck, Shown]:
    frozen = FrozenContainer(
        container(readinessProbe=HTTP), Serving("web", 8080, "main"), BY_PATH, 3
    )
    return evaluate_freeze(replace(frozen, **changes), hold or Hold(0, held, held, 30), observed)


@pytest.mark.parametrize(
    ("leaves", "held", "served", "is_weak"),
    [
        (4, 60, YES, False),
        (30, 60, YES, False),
        (45, 60, NO, True),
        (NEVER, 60, NO, True),
        (4, 30, YES, False),
        (4, 20, NOT_MEASURED, False),
        (NEVER, 20, NOT_MEASURED, False),
        (NEVER, 33, NOT_MEASURED, False),
        (NEVER, 42, NO, True),
    ],
)
def test_callers_may_fail_for_the_tolerance_and_a_short_hold_proves_nothing(
    leaves: float, held: float, served: Served, *, is_weak: bool
) -> None:
    check, shown = judge(observe(leaves, held), held)
    assert check.served is served
    assert [weakness.code for weakness in shown.weaknesses] == [STAYS_IN_SERVICE] * is_weak
    assert (STAYS_IN_SERVICE in shown.passed) is (leaves <= 30)


def test_the_figures_count_from_the_first_hanging_request_if_the_ledger_is_late() -> None:
    _, shown = judge(observe(24), hold=Hold(2, 60, 60, 30))
    assert shown.freeze == FrozenPod(60, 30, callers_failed=24, left_service=24, promised=31)


@pytest.mark.parametrize("is_guess", [False, True])
def test_a_container_that_callers_may_not_need_may_stay_in_the_service(*, is_guess: bool) -> None:
    serving = Serving("web", 8080, "gate", shape=Shape("main", "gate", is_guess=is_guess))
    route = Route(why="no path", proxied=Proxied(Reach.NO_REQUEST, "gate"))
    _, shown = judge(replace(observe(NEVER), tries=()), serving=serving, route=route)
    assert bool(shown.weaknesses) is not is_guess


def test_the_probe_settings_explain_a_failure_but_do_not_excuse_it() -> None:
    slow = container(readinessProbe=HTTP | {"periodSeconds": 15})
    check, shown = judge(observe(44), container=slow)
    assert check.served is NO
    assert shown.weaknesses[0].said.endswith(
        "44 s, and its readiness probe may take 46 s to notice"
    )


@pytest.mark.parametrize("leaves", [4, NEVER])
def test_without_requests_only_the_endpoints_are_reported(leaves: float) -> None:
    observed = replace(observe(leaves), tries=())
    check, shown = judge(observed, route=Route(why="no path"), container=container())
    assert (check.served, check.why) == (NOT_MEASURED, "no path")
    assert shown.freeze is not None
    assert (shown.freeze.callers_failed, shown.freeze.stayed) == (None, leaves == NEVER)
    assert bool(shown.weaknesses) is (leaves == NEVER)


@pytest.mark.parametrize("route", [BY_PATH, Route(why="it is headless")])
def test_a_probe_that_noticed_is_not_blamed_for_a_service_that_publishes_unready_pods(
    route: Route,
) -> None:
    observed = observe(NEVER)
    unready = [replace(read, is_victim_ready=read.at < 4) for read in observed.snapshots]
    _, shown = judge(replace(observed, snapshots=unready), route=route)
    fixes = [weakness.remedy.partition(" from")[0] for weakness in shown.weaknesses]
    assert fixes == (["Remove publishNotReadyAddresses"] if route.request else [])
    assert shown.passed == {}


@pytest.mark.parametrize(("since", "status"), [(-NEVER, 403), (0, 503)])
def test_a_proxy_that_answers_for_a_frozen_pod_clears_nobody(since: float, status: int) -> None:
    observed = observe(NEVER)
    tries = [Sample(t.at, status=status if t.at >= since else 200) for t in observed.tries]
    route = Route(Method.PROBE_PATH, request=replace(ROOT, strict=False))
    check, _ = judge(replace(observed, tries=tries), route=route)
    assert (check.served, str(status) in check.why) == (NOT_MEASURED, True)


@pytest.mark.parametrize(
    ("changes", "served"),
    [
        ({}, YES),
        ({"is_serving": False}, NOT_MEASURED),
        ({"serving": Serving("web", 8080, "main", mesh_proxy="istio-proxy")}, NOT_MEASURED),
        ({"serving": Serving("web", 8080, "main", why_blind="chaosd has a sidecar")}, NOT_MEASURED),
    ],
    ids=["its own", "another container's", "a mesh's", "chaosd's own proxy's"],
)
def test_a_redirect_counts_if_the_frozen_container_sends_it(
    changes: dict[str, Any], served: Served
) -> None:
    observed = observe(4)
    tries = [tried if tried.error else replace(tried, status=302) for tried in observed.tries]
    assert judge(replace(observed, tries=tries), **changes)[0].served is served


def test_the_only_pod_fails_its_callers_also_without_requests() -> None:
    observed = observe(4)
    empty = [replace(read, serving_pods=int(read.is_victim_listed)) for read in observed.snapshots]
    check, _ = judge(replace(observed, tries=(), snapshots=empty), route=Route(), replicas=1)
    assert (check.served, check.method, check.seconds) == (NO, Method.ENDPOINTS, 56)


def test_a_spoiled_measurement_is_inconclusive() -> None:
    hung = observe(NEVER)
    controls = [Sample(at, "no answer") for at in range(64)]
    early = [Sample(-5, "no answer"), *hung.tries[20:]]
    gap = [tried for tried in observe(4).tries if not 33 < tried.at < 55]
    for observed, why in (
        (replace(hung, controls=controls), "could not reach the remaining pods"),
        (replace(hung, tries=early), "failed before the kill"),
        (replace(observe(4), tries=gap), "checks of it had gaps"),
    ):
        check, shown = judge(observed)
        assert (check.served, shown.freeze and shown.freeze.callers_failed) == (NOT_MEASURED, None)
        assert why in check.why
        assert check.was_slow is ("had gaps" in why)


def test_few_requests_to_one_of_many_pods_do_not_prove_survival() -> None:
    check, shown = judge(observe(NEVER, replicas=150), replicas=150)
    assert check.served is NOT_MEASURED
    assert shown.weaknesses


def test_a_frozen_container_that_callers_do_not_need_is_no_weakness() -> None:
    observed = replace(observe(NEVER), tries=observe(-1).tries)
    check, shown = judge(observed, container=container(name="logs"), is_serving=False)
    assert (check.served, shown.weaknesses) == (YES, ())


def test_a_restart_by_the_liveness_probe_is_the_workloads_own_defence() -> None:
    check, shown = judge(observe(12), hold=Hold(0, 12, 60, 30, restarted=True))
    assert check.served is YES
    assert shown.freeze is not None
    assert shown.freeze.restarted


TLS = {"httpGet": {"path": "/alive: {x}", "port": 8443, "scheme": "HTTPS"}}
ALIVE = {"httpGet": {"path": "/alive", "port": "https", "scheme": "HTTPS"}}
GRPC = {"grpc": {"port": 9000, "service": "live"}}
GRPC_TLS = {"grpc": {"port": 9000, "mode": "TLS"}}
H2C = {"httpGet": {"path": "/alive", "port": 8080, "protocol": "HTTP2"}}
SECRET = {"httpGet": {"port": 80, "httpHeaders": [{"name": "Authorization", "value": "x"}]}}
HOST = {"name": "Host", "value": "web.shop.svc"}
ASKED = {"httpGet": {"path": "/", "port": 8080, "httpHeaders": [HOST]}}


@named_rows(
    ("fields", "request_", "handler"),
    {
        "HTTP liveness": ({"readinessProbe": TCP, "livenessProbe": ALIVE}, None, ALIVE),
        "gRPC liveness": ({"livenessProbe": GRPC}, None, GRPC),
        "gRPC liveness with TLS": ({"livenessProbe": GRPC_TLS}, None, GRPC_TLS),
        "HTTP/2 liveness": ({"livenessProbe": H2C}, None, H2C),
        "requested path": ({"readinessProbe": TCP}, ROOT, ASKED),
        "requested path with TLS": (
            {},
            replace(ROOT, tls=True),
            {"httpGet": ASKED["httpGet"] | {"scheme": "HTTPS"}},
        ),
        "slow readiness with headers": (
            {"readinessProbe": SECRET | {"periodSeconds": 20, "timeoutSeconds": 5}},
            ROOT,
            SECRET,
        ),
        "only TCP": ({"readinessProbe": TCP}, None, None),
        "liveness with headers": ({"livenessProbe": SECRET}, None, None),
        "odd liveness path with TLS": ({"livenessProbe": TLS}, None, None),
        "long timeout": ({"readinessProbe": HTTP | {"timeoutSeconds": 20}}, ROOT, None),
    },
)
def test_a_suggested_probe_uses_only_a_path_that_is_known_to_work(
    fields: dict[str, Any], request_: Request | None, handler: dict[str, Any] | None
) -> None:
    before = container(**fields)
    is_blind = promised_seconds(before.readiness_probe) is None
    remedy = suggest_probe(before, 8080, request_, 30, is_blind=is_blind)
    assert "Authorization" not in remedy
    if handler is None:
        assert "readinessProbe:" not in remedy
        return
    (patch,) = yaml.safe_load(remedy)["spec"]["template"]["spec"]["containers"]
    merged = fields.get("readinessProbe", {}) | patch["readinessProbe"]
    assert {key: value for key, value in merged.items() if isinstance(value, dict)} == handler
    probe = msgspec.convert(merged, ContainerProbe)
    assert (promised_seconds(probe) or NEVER) <= 20
    assert probe.timeout_seconds >= (before.readiness_probe or probe).timeout_seconds


def test_a_path_that_a_probe_would_reject_is_not_suggested() -> None:
    hung = observe(NEVER)
    refused = [tried if tried.error else replace(tried, status=401) for tried in hung.tries]
    for tries, is_suggested in ((hung.tries, True), (refused, False)):
        _, shown = judge(replace(hung, tries=tries), container=container(readinessProbe=TCP))
        assert ("httpGet: {" in shown.weaknesses[0].remedy) is is_suggested


def test_an_exec_probe_that_missed_the_freeze_is_not_replaced() -> None:
    probe = {"exec": {"command": ["cat", "/ready"]}}
    _, shown = judge(observe(NEVER), container=container(readinessProbe=probe))
    assert "should have noticed within 31 s" in shown.weaknesses[0].said
    assert "readinessProbe:" not in shown.weaknesses[0].remedy


@pytest.mark.parametrize(("held", "served"), [(60, Served.NO_SERVICE), (3, NOT_MEASURED)])
def test_a_short_freeze_proves_nothing_without_a_service_either(
    held: float, served: Served
) -> None:
    check, shown = judge(Observed([KillTimes(-3, 1)], ()), held, serving=Serving())
    assert (check.served, shown.freeze, shown.frozen_pod.held) == (served, None, held)


def test_an_injected_container_gets_no_patch() -> None:
    _, shown = judge(observe(NEVER), container=container(), is_injected=True)
    assert shown.weaknesses[0].remedy.startswith("Container main is not in the pod template.")


@pytest.mark.parametrize(
    ("held", "back_at", "served"), [(33, NEVER, NOT_MEASURED), (45, NEVER, NO), (33, 20, YES)]
)
def test_another_service_does_not_pass_while_the_node_has_no_pod(
    held: float, back_at: float, served: Served
) -> None:
    observed = observe(4, held)
    local = [replace(read, serving_pods=not 4 <= read.at < back_at) for read in observed.snapshots]
    serving = Serving("plain", 8080, "main", local_service="web")
    check, _ = judge(replace(observed, snapshots=local), held, serving=serving)
    assert check.served is served
