"""The eviction of a backend is judged by the errors that the gateway counts for other Services.

One Prometheus has a day of each story, as if those were clusters. The victim is ``stock``, and
``cart`` calls it.
"""

from collections.abc import Iterator
from urllib.request import urlopen

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.config.model import Prometheus as Server
from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.completeness import is_complete
from chaosd.evidence.selection.past_kills import summarize_kill
from chaosd.evidence.strangers import without_strangers
from chaosd.evidence.traffic_findings import with_traffic_findings
from chaosd.evidence.weakness_table import FAILS_CALLERS
from chaosd.evidence.wording.account import tell_intent
from chaosd.evidence.wording.long_form import describe_measurement
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Bystanders, Hurt, Shown
from chaosd.ledger.traffic import Counted, OtherServices
from chaosd.measure.traffic.victim_errors import RealTraffic
from tests.evidence.outputs import record_of
from tests.measure.backends import (
    CALM,
    CART,
    DAY,
    EARLIER,
    FIRST,
    HEALTH,
    HOUR,
    MAIL,
    STOCK,
    Eviction,
)
from tests.measure.traffic_shop import Shop
from tests.support import scenarios
from tests.support.traffic import KILLED, counted, serve_scrapes
from tests.victims.etcd.stub import Request, Stub, http

pytestmark = pytest.mark.realtime

STORIES: dict[str, dict[str, tuple[int, ...]]] = {
    "calm": {"shop-cart": ()},
    "once": {"shop-cart": (0,)},
    "twice": {"shop-cart": (EARLIER, 0)},
    "again": {"shop-cart": (FIRST, EARLIER, 0)},
    "incident": {"shop-cart": (FIRST, EARLIER, -400, 0)},
    "elsewhere": {"site-cart": (FIRST, EARLIER, 0)},
    "flaps": {"shop-cart": (*range(-DAY + 1000, -2000, 1300), FIRST, EARLIER, 0)},
    "daily": {"shop-cart": (-DAY, 0)},
    "flapped yesterday": {"shop-cart": (*range(-DAY, -2000, 4700), 0)},
    "a little everywhere": dict.fromkeys(("shop-cart", *CALM), (0,)),
    "idle": {"shop-cart": ()},
    "hourly": {"shop-cart": tuple(range(-10 * HOUR, 1, HOUR))},
    "after another": {"shop-cart": (-200, 0)},
    "stalls": dict.fromkeys(("shop-cart", "shop-web", *CALM), (FIRST, EARLIER, 0)),
    "unscraped": {"shop-cart": ()},
}
"""When each Service fails all its requests for 6 s, in seconds since the kill."""


def scrapes() -> Iterator[str]:
    for story, services in STORIES.items():
        end = 20 if story == "unscraped" else 300
        times = [*range(-DAY - 600, -2400, 60), *range(-2400, end, 15)]
        yield from (f'up{{story="{story}"}} 1 {KILLED + at}' for at in times)
        for name, bursts in (CALM | services).items():
            labels = f'story="{story}",service="{name}-80@kubernetes"'
            for at in times if bursts else times[-260:]:
                errors = sum(8 * min(6, max(0, at - start - 5)) for start in bursts)
                errors = min(2, errors) if story == "a little everywhere" else errors
                requests = 1 if story == "idle" else 8 * (at - times[0])
                for code, total in ((200, requests - errors), (502, errors)):
                    if total:
                        series = f'traefik_service_requests_total{{code="{code}",{labels}}}'
                        yield f"{series} {total} {KILLED + at}"


@pytest.fixture(scope="module")
def url(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with serve_scrapes(scrapes(), tmp_path_factory.mktemp("backends")) as url:
        yield url


def codes_of(intent: Intent) -> list[str]:
    return [weakness.code for _, weakness in assess_intent(intent).weaknesses]


@pytest.mark.parametrize(
    ("story", "outcome"),
    [
        ("calm", "survived"),
        ("once", "recovered"),
        ("elsewhere", "recovered"),  # even in a namespace that chaosd knows nothing of
        ("flaps", "recovered"),
        ("daily", "survived"),
        ("flapped yesterday", "recovered"),  # at the same time, by chance
        ("hourly", "survived"),
        ("stalls", "recovered"),
        ("a little everywhere", "recovered"),
        ("unscraped", "unmeasured"),
    ],
)
def test_a_pass_needs_calm_counts_of_the_other_services(url, story, outcome):
    eviction = Eviction(url, story)
    assert not is_complete(eviction.intent, eviction.context.clock.now())
    intent = eviction.count()
    assert assess_intent(intent).outcome == outcome
    assert not codes_of(intent)
    (summary,) = summarize_kill(record_of(intent))
    assert summary.awaits_repeat is (outcome == "recovered")


@pytest.mark.parametrize(("story", "seconds"), [("daily", -DAY), ("after another", -200)])
def test_errors_in_an_earlier_kill_excuse_none_in_this_one(url, story, seconds):
    eviction = Eviction(url, story)
    eviction.add_other_victim(seconds)
    assert assess_intent(eviction.count()).outcome == "recovered"


@pytest.mark.parametrize("story", ["calm", "idle"])
def test_only_a_gateway_with_requests_shows_that_callers_no_longer_fail(url, story):
    intent = Eviction(url, story).count()
    shown = with_traffic_findings(intent.shown, STOCK)
    assert (FAILS_CALLERS in shown.passed) is (story == "calm")
    assert assess_intent(intent).outcome == "survived"


def test_the_first_strike_says_whose_users_failed_and_what_to_try(url):
    intent = Eviction(url, "once", HEALTH).count()
    account = tell_intent(intent)
    assert account.word == "recovered"
    assert f"Users of {CART} got 48 errors, which may be chance" in account.cost
    assert "Next: name a page that its callers request" in account.next_step
    assert assess_intent(intent).workloads[STOCK].may_be_chance(FAILS_CALLERS)


def test_a_repeat_fails_the_backend_and_is_its_only_finding(url):
    eviction = Eviction(url, "again", HEALTH)
    eviction.add_strikes()
    eviction.add_other_victim()
    intent = eviction.count()
    account = tell_intent(intent)
    assert account.word == "not survived"
    assert account.next_step.startswith("Fix: name a page that its callers request")
    assert f"Users of {CART} got 48 errors, as in 2 earlier such tests" in account.cost
    assert all(fix in account.next_step for fix in ("preStop", "reconnect", "chaosd.io/check-path"))
    assert (codes_of(intent), eviction.list_weak_bystanders()) == ([FAILS_CALLERS], [])


def test_events_and_metrics_have_that_result_without_the_callers_name(url):
    eviction = Eviction(url, "elsewhere", HEALTH)
    cluster = eviction.shop.scene.cluster
    scenarios.deployment(cluster, "site", "cart", 1)
    scenarios.endpoints(cluster, "site", "cart")
    eviction.add_strikes("site/Deployment/cart")
    eviction.add_other_victim()
    eviction.shop.scene.run(5)
    for pod in cluster.all("pods", "site"):
        pod["metadata"]["creationTimestamp"] = "2020-01-01T00:00:00Z"
    intent = eviction.count()
    assert "site/Deployment/cart" in tell_intent(intent).cost
    published = tell_intent(without_strangers(intent))
    assert (published.word, "1 other Service" in published.cost) == ("not survived", True)
    assessed = assess_intent(intent).workloads[STOCK]
    assert (
        "site"
        not in f"{published} {assessed.weaknesses} {describe_measurement(assessed.measurement)}"
    )


def test_if_the_backends_page_kept_answering_the_caller_needs_the_fix(url):
    eviction = Eviction(url, "again")
    eviction.add_strikes()
    eviction.add_other_victim()
    intent = eviction.count()
    account = tell_intent(intent)
    assert (account.word, "they reconnect" in account.next_step) == ("recovered", True)
    assert (codes_of(intent), eviction.list_weak_bystanders()) == ([], [CART])


def restart_caller(eviction: Eviction) -> None:
    for pod in eviction.shop.scene.cluster.all("pods", "shop"):
        if pod["metadata"]["name"].startswith("cart"):
            pod["metadata"]["creationTimestamp"] = f"{eviction.intent.reserved_at:%FT%TZ}"


@pytest.mark.parametrize(
    "doubt", ["flaps", "no other victim", "fails in any kill", "rollout", "other kill", "stall"]
)
def test_errors_that_may_have_another_cause_only_withhold_the_pass(url, doubt):
    eviction = Eviction(url, {"flaps": "flaps", "stall": "stalls"}.get(doubt, "again"), HEALTH)
    eviction.add_strikes(calm=1300 if doubt == "flaps" else 4 * HOUR)
    if doubt == "fails in any kill":
        eviction.add_other_victim(-1500, Hurt(CART, errors=48))
    elif doubt != "no other victim":
        eviction.add_other_victim(3 if doubt == "other kill" else -1500)
    if doubt == "rollout":
        restart_caller(eviction)
    assessed = assess_intent(eviction.count()).workloads[STOCK]
    assert (assessed.outcome, assessed.has_withstood) == ("recovered", False)
    assert eviction.list_weak_bystanders() == []


def test_errors_beside_another_kill_still_say_whose_users_failed(url):
    eviction = Eviction(url, "once", HEALTH)
    eviction.add_other_victim(3)
    intent = eviction.count()
    assert f"Users of {CART} got 48 errors" in tell_intent(intent).cost
    assert not codes_of(intent)


def test_two_evictions_blame_nobody_even_after_a_calm_day(url):
    eviction = Eviction(url, "twice", HEALTH)
    eviction.add_strikes(calm=DAY, times=(EARLIER,))
    eviction.add_other_victim()
    assert assess_intent(eviction.count()).outcome == "recovered"


@pytest.mark.parametrize(("has_kill", "outcome"), [(False, "recovered"), (True, "failed")])
def test_errors_end_the_calm_unless_they_came_in_another_victims_kill(url, has_kill, outcome):
    eviction = Eviction(url, "incident", HEALTH)
    eviction.add_strikes()
    eviction.add_other_victim()
    eviction.add(-1200, Shown(bystanders=Bystanders(6, counted=6)), "shop/Deployment/web")
    if has_kill:
        bystanders = Bystanders(6, (Hurt(CART, errors=48),), counted=6)
        eviction.add(-400, Shown(bystanders=bystanders), "shop/Deployment/prices")
    assert assess_intent(eviction.count()).outcome == outcome


def test_a_stall_in_the_only_other_kill_shows_no_schedule(url):
    eviction = Eviction(url, "incident", HEALTH)
    eviction.add_strikes()
    stalled = Shown(
        bystanders=Bystanders(6, (Hurt(CART, errors=48),), counted=6),
        traffic={MAIL: Counted(others=OtherServices(6, 288, is_widespread=True))},
    )
    eviction.add(-400, stalled, MAIL)
    assert codes_of(eviction.count()) == [FAILS_CALLERS]


def test_failures_of_chaosds_own_requests_need_no_other_victim(url):
    eviction = Eviction(url, "again", replace(HEALTH, failed=2))
    eviction.add_strikes()
    assert assess_intent(eviction.count()).outcome == "failed"


def test_a_backend_that_all_services_call_fails_when_that_repeats(url):
    eviction = Eviction(url, "stalls")
    eviction.add_strikes(is_widespread=True)
    eviction.add_other_victim()
    assert assess_intent(eviction.count()).outcome == "failed"
    assert eviction.list_weak_bystanders() == []


@pytest.mark.parametrize(
    ("was_widespread", "outcome"), [(None, "unmeasured"), (False, "unmeasured"), (True, "failed")]
)
def test_a_stall_of_the_gateway_is_no_strike_unless_it_repeats(url, was_widespread, outcome):
    eviction = Eviction(url, "stalls", victim="web")
    if was_widespread is not None:
        harm = replace(counted(30), is_widespread=was_widespread)
        eviction.add(EARLIER, Shown(traffic={eviction.intent.workload: harm}))
    intent = eviction.count()
    assert assess_intent(intent).outcome == outcome
    assert bool(codes_of(intent)) is (outcome == "failed")


def test_the_next_leader_counts_without_the_pods_that_the_last_one_read(url):
    eviction = Eviction(url, "once")
    shop = eviction.shop
    eviction.context.showed(eviction.intent.id, Shown(bystanders=Bystanders(why="restarted")))
    shop.traffic.count_due()
    shop.forget_waiting()
    shop.traffic = RealTraffic(eviction.context, shop.process.connection.api, lambda do: do())
    intent = eviction.count()
    assert (assess_intent(intent).outcome, record_of(intent).affected) == ("recovered", (CART,))


@pytest.mark.parametrize("failing_query", ["sum+by+%28exported", "resets", "%3A5s%5D", "%3A60s%5D"])
def test_no_failed_query_is_swallowed(url, failing_query):
    failures = [http(b"no healthy upstream", 503)]

    def forward(request: Request) -> bytes:
        if failing_query in request.path and failures:
            return failures.pop()
        with urlopen(url + request.path) as response:
            return http(response.read())

    with Stub(forward) as stub:
        eviction = Eviction(stub.url, "once")
        assert assess_intent(eviction.count()).outcome == "unmeasured"
        eviction.shop.scene.run(16)
        eviction.shop.run_queries()
    assert assess_intent(eviction.intent).outcome == "recovered"


def test_a_crash_excuses_the_errors_until_its_recovery(url):
    server = Server(url=url, alerts="none", cluster_labels='story="once"')
    bystanders = Shop(server, "stock", ["cart"], action=Action.CRASH).count().bystanders
    assert bystanders is not None
    assert (bystanders.counted, bystanders.hurt) == (6, ())
