"""Real traffic after kills that must cost errors, and of the workloads around the victim."""

import math
from collections.abc import Callable, Iterator
from datetime import timedelta
from typing import Any
from urllib.request import urlopen

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action, TargetKind
from chaosd.config.model import Prometheus as Server
from chaosd.evidence.assessment import assess, assess_intent
from chaosd.evidence.cascades import find_falls
from chaosd.evidence.completeness import is_complete
from chaosd.evidence.judged_figures import judge_figures
from chaosd.evidence.traffic_rule import Level, is_harm_repeated, judge_traffic
from chaosd.evidence.weakness_table import FAILS, KEEPS_FAILING
from chaosd.evidence.wording.findings.bystanders import describe_bystanders
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.action_state import Role
from chaosd.ledger.ledger import Intent, workload_hash
from chaosd.ledger.shown import Bystanders, Hurt, Method, Served, ServiceCheck, Shown
from chaosd.ledger.traffic import Counted
from chaosd.measure.traffic.allowance import unavoidable_seconds
from chaosd.measure.traffic.other_kills import is_mixed_with_another_kill
from chaosd.measure.traffic.victim_errors import HitService, RealTraffic
from tests.evidence.kills import KEPT
from tests.evidence.outputs import record_of
from tests.measure.front_door.routes import install, route
from tests.measure.traffic_shop import Shop
from tests.outputs.witness_stories import SOUND
from tests.support import scenarios
from tests.support.scenes.scene import only
from tests.support.traffic import KILLED, ask, counted, serve_scrapes
from tests.victims.etcd.stub import Request, Stub, http

pytestmark = pytest.mark.realtime

type Rates = Callable[[int], tuple[float, float]]
"""Successes and errors in one second, by the seconds since the kill."""


def failing(since: int, until: int, successes: float = 0, errors: float = 10) -> Rates:
    return lambda second: (successes, errors) if since <= second < until else (10, 0)


SERVICES = {
    "quiet": failing(0, 0),
    "brief": failing(0, 3),
    "retried": failing(0, 3, errors=1000),
    "minute": failing(0, 60),
    "for-good": failing(0, 999),
    "one-in-three": failing(0, 999, 7, 3),
    "timeouts": failing(0, 999, errors=0.2),
    "sick": failing(-9999, 999, 5, 5),
    "falling": failing(-40, 999),
    "later": failing(64, 999),
}
_ENVOY = 'envoy_cluster_upstream_rq_xx{envoy_response_code_class="CLASS",envoy_cluster_name='
NAMESAKES = {
    'traefik_service_requests_total{code="CODE",service="shop-web-api-80@kubernetes"}': failing(
        0, 3
    ),
    _ENVOY + '"httproute/shop/routed/rule/0"}': failing(0, 0),
    _ENVOY + '"httproute/shop/routed/rule/1"}': failing(0, 3),
}
"""Series whose names don't say which Service they count."""


def killed_twice(second: int) -> tuple[float, float]:
    """It failed for 3 s in this kill, and in one that came 5 minutes earlier."""
    return failing(0, 3)(second if second >= 0 else second + 300)


def newly_called(second: int) -> tuple[float, float]:
    """Its traffic began 100 s before the kill, after which half of it failed for 45 s."""
    return (0, 0) if second < -100 else failing(0, 45, 5, 5)(second)


def scrapes() -> Iterator[str]:
    # Without these, most of the gateway's Services would fail, which blames none of them.
    controls = {f"control{number}": failing(0, 0) for number in range(12)}
    for name, rates in (SERVICES | controls | {"new": newly_called, "twice": killed_twice}).items():
        for index, code in enumerate((200, 502)):
            labels = f'code="{code}",service="shop-{name}-80@kubernetes"'
            series = f"traefik_service_requests_total{{{labels}}}"
            total = 0.0
            for second in range(-1200, 300):
                if second % 15 == 0 and total:
                    yield f"{series} {int(total)} {KILLED + second}"
                total += rates(second)[index]
    for name, rates in NAMESAKES.items():
        for index, code in enumerate((200, 502)):
            total = 0.0
            for second in range(-1200, 300):
                if second % 15 == 0 and total:
                    series = name.replace("CODE", str(code)).replace("CLASS", str(code // 100))
                    yield f"{series} {int(total)} {KILLED + second}"
                total += rates(second)[index]
    for second in range(-1200, 300, 15):
        yield f'up{{job="gateway"}} 1 {KILLED + second}'
    # A second gateway that sees no errors must not clear what the first one leaves in doubt.
    labels = 'namespace="shop",service="falling",status="200"'
    for second in range(-1200, 300, 15):
        yield f"nginx_ingress_controller_requests{{{labels}}} {second + 1201} {KILLED + second}"


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with serve_scrapes(scrapes(), tmp_path_factory.mktemp("kills")) as url:
        yield Server(url=url, alerts="none")


@pytest.mark.parametrize(
    ("service", "unavoidable", "found_in"),
    [
        ("quiet", 10, "passed"),
        ("brief", 10, "passed"),
        ("retried", 10, "unknown"),
        ("minute", 10, "weaknesses"),
        ("minute", 70, "passed"),
        ("for-good", 70, "weaknesses"),
        ("for-good", 200, "unknown"),
        ("one-in-three", 10, "weaknesses"),
        ("timeouts", 10, "weaknesses"),
        ("new", 10, "weaknesses"),
        ("sick", 10, "unknown"),
        ("falling", 10, "unknown"),
    ],
)
def test_only_errors_beyond_the_cost_of_a_kill_are_a_weakness(
    server: Server, service: str, unavoidable: float, found_in: str
) -> None:
    shown = ask(server, service, unavoidable=unavoidable)
    weaknesses = [weakness.code for weakness in shown.weaknesses]
    codes = {"weaknesses": weaknesses, "passed": [*shown.passed], "unknown": [*shown.unknown]}
    assert {name: found for name, found in codes.items() if found} == {found_in: [KEEPS_FAILING]}


@pytest.mark.parametrize("service", ["for.good", 'x"} or vector(1) #', ".*"])
def test_a_name_that_no_service_can_have_finds_nothing(server: Server, service: str) -> None:
    assert ask(server, service) == Shown()


def open_shop(server: Server, victim: str = "quiet", **keys: Any) -> Shop:
    return Shop(server, victim, (*SERVICES, "uncounted"), **keys)


def test_a_caller_that_fails_while_it_stays_ready_is_named(server: Server) -> None:
    """Not one that fails briefly, or was failing anyway. The history waits for it."""
    shop = open_shop(server)
    assert "Only readiness and restarts" in describe_bystanders(only(shop.scene).shown.bystanders)
    bystanders = shop.count().bystanders
    assert bystanders is not None
    named = {hurt.workload.rpartition("/")[2] for hurt in bystanders.hurt}
    assert named == {"minute", "for-good", "one-in-three", "timeouts", "later"}
    sentence = describe_bystanders(bystanders)
    assert "shop/Deployment/minute failed 600 requests while it stayed Ready" in sentence
    assert "Real requests to 28 Services were counted too" in sentence
    shop.scene.run(700)
    (kill,) = shop.process.context.history.kills(pytest.fail)
    assert kill.shown.bystanders == bystanders


def test_errors_that_begin_during_a_later_kill_are_not_put_on_this_one(server: Server) -> None:
    shop = open_shop(server)
    intent = only(shop.scene)
    at = intent.reserved_at + timedelta(seconds=55)
    other = replace(intent, id="other", workload="shop/Deployment/uncounted", reserved_at=at)
    shop.process.context.change(lambda old: replace(old, outcomes={**old.outcomes, "other": other}))
    shop.count_all()
    first = shop.process.context.store.newest().ledger.find(intent.id)
    assert first is not None
    assert first.shown.bystanders is not None
    named = {hurt.workload.rpartition("/")[2] for hurt in first.shown.bystanders.hurt}
    assert named & {"for-good", "later"} == {"for-good"}


@pytest.mark.parametrize(
    ("action", "codes"), [(Action.EVICT, [FAILS]), (Action.CRASH, [])], ids=["evict", "crash"]
)
def test_seconds_of_errors_are_a_weakness_only_after_an_eviction(
    server: Server, action: Action, codes: list[str]
) -> None:
    shop = open_shop(server, "brief", action=action)
    shop.hit("brief")
    stored = shop.count()
    assert (stored.weaknesses, stored.passed, stored.real_errors) == ((), {}, {})
    shown = judge_figures(record_of(only(shop.scene)))
    assert [weakness.code for weakness in shown.weaknesses] == codes
    assert [*shown.passed] == ([] if codes else [KEEPS_FAILING])


@pytest.mark.parametrize(
    ("name", "said"),
    [("brief", "'weaknesses': ['users got 30 errors"), ("quiet", "'passed': ['users got no more")],
)
def test_the_log_says_what_real_traffic_showed(server: Server, name: str, said: str) -> None:
    shop = open_shop(server, name)
    shop.hit(name)
    shop.count_all()
    assert said in shop.process.context.report.lines[-1]


def add_earlier_harm(shop: Shop, place: str, intent: Intent, **figures: Any) -> None:
    """Record an eviction with real errors 5 minutes earlier, in the ledger or in the history."""
    context = shop.process.context
    at = intent.reserved_at - timedelta(minutes=5)
    traffic = {intent.workload: replace(counted(30), **figures)}
    times = dict.fromkeys(("reserved_at", "settled_at", "verdict_at", "closed_at"), at)
    earlier = replace(intent, id="earlier", recovered_at=at, shown=Shown(traffic=traffic), **times)
    if place == "history":
        context.history.record([earlier], context.clock.now(), pytest.fail)
    else:
        context.change(lambda old: replace(old, outcomes={**old.outcomes, earlier.id: earlier}))


@pytest.mark.parametrize(("name", "place"), [("brief", "history"), ("twice", "ledger")])
def test_harm_in_two_kills_in_a_row_fails_the_second(server: Server, name: str, place: str) -> None:
    """The first one's errors are no noise, and the second one's record needs no other."""
    shop = open_shop(server, name)
    second = only(shop.scene).id
    shop.hit(name)
    add_earlier_harm(shop, place, only(shop.scene))
    shop.count_all()
    intent = shop.process.context.store.newest().ledger.find(second)
    assert intent is not None
    assert assess(record_of(intent)).outcome == "failed"


def add_other_kill(shop: Shop, workload: str, seconds: float, **fields: Any) -> None:
    """Record a kill of another workload that took 10 s, so many ``seconds`` after the shop's."""
    intent = only(shop.scene)
    at = intent.reserved_at + timedelta(seconds=seconds)
    ends = ("settled_at", "verdict_at", "recovered_at", "closed_at")
    times = dict.fromkeys(ends, at + timedelta(seconds=10))
    fields = times | {"workload": workload, "uids": {}, "workloads": ()} | fields
    other = replace(intent, id="other", reserved_at=at, **fields)
    shop.process.context.change(lambda old: replace(old, outcomes={**old.outcomes, "other": other}))


def read_traffic(shop: Shop, intent_id: str) -> Counted:
    shop.count_all()
    intent = shop.process.context.store.newest().ledger.find(intent_id)
    assert intent is not None
    return intent.shown.traffic[intent.workload]


def level_of(traffic: Counted) -> Level | None:
    reading = judge_traffic(traffic)
    return reading and reading.level


DATABASE, THEIRS = "shop/Deployment/db", "other/Deployment/db"
SERVED = Shown(checks={DATABASE: KEPT})


@pytest.mark.parametrize(
    ("name", "other", "seconds", "fields", "level"),
    [
        ("brief", DATABASE, 1, {}, Level.SUSPECT),
        ("brief", DATABASE, -30, {}, Level.SUSPECT),
        ("brief", DATABASE, 1, {"shown": SERVED, "action": Action.CRASH}, Level.SUSPECT),
        ("brief", THEIRS, 1, {"target": TargetKind.CONTROL_PLANE}, Level.SUSPECT),
        ("brief", DATABASE, 1, {"shown": SERVED}, Level.HARM),
        ("brief", DATABASE, 1, {"dry_run": True}, Level.HARM),
        ("brief", DATABASE, 50, {}, Level.HARM),  # the errors were over by then
        ("brief", DATABASE, -120, {}, Level.HARM),
        ("brief", THEIRS, 1, {}, Level.HARM),
        ("quiet", DATABASE, 1, {}, Level.CALM),
    ],
)
def test_errors_are_no_harm_if_a_kill_of_a_dependency_may_explain_them(
    server, name, other, seconds, fields, level
):
    shop = open_shop(server, name)
    own = only(shop.scene).id
    shop.hit(name)
    add_other_kill(shop, other, seconds, **fields)
    assert level_of(read_traffic(shop, own)) is level


@pytest.mark.parametrize(
    ("other", "target", "name"),
    [
        (DATABASE, TargetKind.POD, DATABASE),
        ("Node/n1", TargetKind.NODE, "Node/n1"),
        (THEIRS, TargetKind.POD, None),
        (THEIRS, TargetKind.CONTROL_PLANE, None),
    ],
)
def test_the_other_kill_is_named_unless_it_is_of_another_namespace(
    server: Server, other: str, target: TargetKind, name: str | None
) -> None:
    shop = open_shop(server, "brief")
    own = only(shop.scene).id
    shop.hit("brief")
    add_other_kill(shop, other, 1, target=target)
    assert read_traffic(shop, own).other_kill == name


@pytest.mark.parametrize(("earlier", "is_repeat"), [(THEIRS, False), ("third/Deployment/db", True)])
def test_harm_does_not_repeat_if_another_namespace_lost_the_same_workload_each_time(
    server: Server, earlier: str, is_repeat: bool
) -> None:
    shop = open_shop(server, "brief")
    intent = only(shop.scene)
    shop.hit("brief")
    add_other_kill(shop, THEIRS, 1)
    add_earlier_harm(shop, "history", intent, suspects=(workload_hash(earlier),))
    assert is_harm_repeated(read_traffic(shop, intent.id)) is is_repeat


@pytest.mark.parametrize(
    ("namespace", "service", "level"),
    [
        ("shop-web", "api", Level.UNKNOWN),
        ("shop-web", "cart", Level.HARM),
        ("shop", "web", Level.HARM),  # it has no port "api-80"
    ],
)
def test_errors_blame_nobody_if_traefik_has_one_name_for_two_services(
    server: Server, namespace: str, service: str, level: Level
) -> None:
    shop = open_shop(server, "web-api")
    scenarios.deployment(shop.scene.cluster, namespace, service, 1)
    scenarios.endpoints(shop.scene.cluster, namespace, service)
    shop.hit("web-api")
    assert level_of(read_traffic(shop, only(shop.scene).id)) is level


def test_errors_are_no_harm_if_a_namesake_cant_be_ruled_out(server: Server) -> None:
    shop = open_shop(server, "web-api")
    shop.scene.fault(do="status", status=403, path="namespaces/shop-web/", count=99)
    shop.hit("web-api")
    assert level_of(read_traffic(shop, only(shop.scene).id)) is Level.SUSPECT


def test_a_bystander_is_not_named_for_the_errors_of_a_namesake(server: Server) -> None:
    shop = open_shop(server, "quiet")
    scenarios.deployment(shop.scene.cluster, "shop-for", "good", 1)
    scenarios.endpoints(shop.scene.cluster, "shop-for", "good")
    bystanders = shop.count().bystanders
    assert bystanders is not None
    named = {hurt.workload.rpartition("/")[2] for hurt in bystanders.hurt}
    assert named & {"for-good", "minute"} == {"minute"}


@pytest.mark.parametrize(
    ("backends", "level"),
    [
        ([[{"name": "routed"}], [{"name": "routed"}]], Level.HARM),
        ([[{"name": "routed"}], [{"name": "api"}]], Level.CALM),
        ([[{"name": "routed"}], [{"name": "routed", "namespace": "other"}]], Level.CALM),
        ([[{"name": "api"}], [{"name": "routed"}, {"name": "canary"}]], None),
    ],
)
def test_envoy_gateway_counts_only_the_rules_that_lead_to_the_service(
    server: Server, backends: list[Any], level: Level | None
) -> None:
    shop = open_shop(server, "routed")
    rules = [{"backendRefs": references} for references in backends]
    install(shop.scene.cluster, route("shop/routed") | {"spec": {"rules": rules}})
    shop.hit("routed")
    assert level_of(read_traffic(shop, only(shop.scene).id)) is level


def test_envoy_gateway_counts_a_route_of_any_name(server: Server) -> None:
    shop = open_shop(server, "cart")
    rules = [{"backendRefs": [{"name": name}]} for name in ("api", "cart")]
    install(shop.scene.cluster, route("shop/routed") | {"spec": {"rules": rules}})
    shop.hit("cart")
    assert level_of(read_traffic(shop, only(shop.scene).id)) is Level.HARM


@pytest.mark.parametrize("first_scrape", [990, math.inf], ids=["just scraped", "not yet"])
def test_a_prometheus_that_lost_its_data_gets_time_to_find_the_counters(
    first_scrape: float,
) -> None:
    """One that never scrapes anything, because it only has alerts, withholds no pass."""

    def answer(request: Request) -> bytes:
        asks_up = "count%28up%29" in request.path
        is_up = asks_up and float(request.path.split("time=")[-1]) > first_scrape
        value = [{"metric": {}, "value": [1000, "1000"]}]
        result = value if is_up or "vector" in request.path else []
        return http({"status": "success", "data": {"resultType": "vector", "result": result}})

    with Stub(answer) as stub:
        shop = open_shop(Server(url=stub.url, alerts="none"))
        shop.hit("quiet")
        assert shop.count().traffic_due
        shop.scene.run(125)
        shop.run_queries()
    assert only(shop.scene).shown.traffic == {"shop/Deployment/quiet": Counted(pods=2)}


@pytest.mark.parametrize("name", ["brief", "uncounted"])
def test_the_result_waits_until_real_traffic_is_counted(server: Server, name: str) -> None:
    shop = open_shop(server, name)
    clock = shop.process.context.clock
    shop.hit(name)
    assert not is_complete(only(shop.scene), clock.now())
    shop.count_all()
    assert is_complete(only(shop.scene), clock.now())


def test_a_clock_that_was_ahead_at_the_kill_leaves_the_ledger_readable(server: Server) -> None:
    shop = open_shop(server, "brief")
    intent = only(shop.scene)
    ahead = replace(intent, reserved_at=intent.reserved_at + timedelta(hours=1))
    service = HitService(WorkloadKey.parse(intent.workload), "brief", shop.since)
    shop.await_counts(ahead, [service])
    assert only(shop.scene).shown.traffic_due


def test_counts_that_come_after_the_result_are_dropped(server: Server) -> None:
    """Or the history would contradict the exit code."""
    shop = open_shop(server, "brief")
    shop.hit("brief")
    shop.traffic.count_due()
    shop.scene.run(400)
    assert is_complete(only(shop.scene), shop.process.context.clock.now())
    shop.run_queries()
    assert not any(each.sources for each in only(shop.scene).shown.traffic.values())


@pytest.mark.parametrize(
    ("answer", "why"),
    [
        ({"warnings": ["a store is down"]}, "Prometheus warns: a store is down"),
        ({"status": "error"}, "chaosd could not query Prometheus"),
    ],
)
def test_a_failing_prometheus_clears_no_workload_and_says_why(
    answer: dict[str, Any], why: str
) -> None:
    data = {"resultType": "vector", "result": [{"metric": {}, "value": [1, "5000"]}]}
    with Stub(http({"status": "success", "data": data} | answer)) as stub:
        shop = open_shop(Server(url=stub.url, alerts="none"))
        shop.hit("quiet")
        shop.count_all()
    shop.scene.run(400)
    intent = only(shop.scene)
    assert is_complete(intent, shop.process.context.clock.now())
    assert not judge_figures(record_of(intent)).passed
    assert why in assess_intent(intent).workloads[intent.workload].checks.result.why
    assert "not requests" in describe_bystanders(intent.shown.bystanders)


def test_only_the_log_has_the_error_of_a_failed_query() -> None:
    error = "query processing would load too many samples into memory"
    with Stub(http({"status": "error", "error": error}, 422)) as stub:
        shop = open_shop(Server(url=stub.url, alerts="none"))
        shop.hit("quiet")
        shop.count_all()
    lines = [line for line in shop.process.tape.lines if "real traffic not counted" in line]
    assert lines
    assert all(f"{stub.url}: {error}" in line for line in lines)
    assert error not in str(only(shop.scene))


@pytest.mark.parametrize("failing_query", ["time", "count_over_time", "last_over_time", "resets"])
def test_a_failed_query_is_tried_again(server: Server, failing_query: str) -> None:
    failures = [http(b"no healthy upstream", 503)]

    def forward(request: Request) -> bytes:
        if failing_query in request.path and failures:
            return failures.pop()
        with urlopen(server.url + request.path) as response:
            return http(response.read())

    with Stub(forward) as stub:
        shop = open_shop(Server(url=stub.url, alerts="none"), "brief")
        shop.forget_waiting()
        shop.hit("brief")
        assert shop.count().traffic_due
        shop.scene.run(16)
        shop.run_queries()
    intent = only(shop.scene)
    assert level_of(intent.shown.traffic[intent.workload]) is Level.HARM


def test_the_next_leader_finishes_the_count(server: Server) -> None:
    shop = open_shop(server, "brief")
    shop.hit("brief")
    shop.traffic.count_due()
    shop.forget_waiting()
    shop.traffic = RealTraffic(shop.process.context, shop.process.connection.api, lambda do: do())
    assert level_of(read_traffic(shop, only(shop.scene).id)) is Level.HARM


def test_a_try_that_hung_leaves_the_counts_of_another_leader() -> None:
    def fail_late(_: Request) -> bytes:
        shop.process.context.showed(only(shop.scene).id, Shown(traffic=finished))
        return http(b"no healthy upstream", 503)

    finished = {"shop/Deployment/quiet": counted(0)}
    with Stub(fail_late) as stub:
        shop = open_shop(Server(url=stub.url, alerts="none"))
        shop.forget_waiting()
        shop.hit("quiet")
        shop.run_queries()
    assert only(shop.scene).shown.traffic == finished


def test_real_errors_withdraw_the_pass_of_a_drained_workload(server: Server) -> None:
    shop = open_shop(server)
    names = ("brief", "sick")
    checks = {f"shop/Deployment/{name}": ServiceCheck(Served.YES) for name in names}
    shop.process.context.showed(only(shop.scene).id, Shown(checks=checks))
    shop.hit(*names)
    assert shop.count().checks == checks
    shown = judge_figures(record_of(only(shop.scene)))
    brief, sick = shown.checks.values()
    assert (brief.served, sick.served, shown.weaknesses) == (Served.NOT_MEASURED, Served.YES, ())
    assert "users got 30 errors" in brief.why


@pytest.fixture(scope="module")
def eviction(server: Server) -> Intent:
    return only(open_shop(server).scene)


def test_what_each_kind_of_kill_must_cost(eviction: Intent) -> None:
    assert unavoidable_seconds(eviction) == 0
    assert unavoidable_seconds(replace(eviction, action=Action.CRASH)) == 10
    assert unavoidable_seconds(replace(eviction, action=Action.FREEZE, hold=40)) == 50
    assert unavoidable_seconds(replace(eviction, role=Role(True, lease_seconds=15))) == 45


def test_an_eviction_is_not_blamed_for_a_crash_that_follows_it(eviction: Intent) -> None:
    def is_mixed(action: Action, seconds: float) -> bool:
        at = eviction.reserved_at + timedelta(seconds=seconds)
        other = replace(eviction, id="other", action=action, reserved_at=at, closed_at=at)
        return is_mixed_with_another_kill(eviction, eviction.workload, [eviction, other])

    assert is_mixed(Action.CRASH, 100)
    assert not any(is_mixed(Action.CRASH, seconds) for seconds in (-100, 300))
    assert not is_mixed(Action.EVICT, 100)


@pytest.mark.parametrize(("kills", "is_weakness"), [(5, False), (6, True)])
def test_errors_must_repeat_more_often_than_restarts(kills: int, is_weakness: bool) -> None:
    """They are watched for longer, and known to be absent for only ten minutes before."""
    bystanders = Bystanders(1, (Hurt("shop/Deployment/api", calm=600, errors=50),), seconds=35)
    (falls,) = find_falls([bystanders] * kills)
    assert falls.is_weakness is is_weakness


@pytest.mark.parametrize(
    ("service", "outage", "outcome"),
    [("minute", 55, "survived"), ("minute", 4, "unmeasured"), ("retried", 4, "unmeasured")],
)
def test_a_stores_witness_excuses_errors_only_for_the_outage_that_it_saw(
    server, service, outage, outcome
):
    shop = open_shop(server, service)
    intent = only(shop.scene)
    name = intent.workload
    own_calls = ServiceCheck(Served.NO, method=Method.CONNECTIONS, tries=99, failed=40, seconds=4)
    witnessed = replace(SOUND, outage=outage, tolerance=60)
    shown = Shown(checks={name: own_calls}, witnesses={name: witnessed})
    store = replace(intent, with_data=(name,), shown=shown)
    shop.process.context.change(lambda old: replace(old, intents={}, outcomes={store.id: store}))
    shop.hit(service)
    shop.count_all()
    assert assess_intent(only(shop.scene)).outcome == outcome
