"""A pass says what was requested, what failed and the limit, and claims no more than that."""

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.wording.account import tell_intent
from chaosd.ledger.ledger import StepAction
from chaosd.ledger.request_path import MAX_PATH_LENGTH, quotable_path
from chaosd.ledger.shown import FrozenPod, Method, Served, Shown
from tests.evidence.every_kill import DRAIN, GOOD, KILLS, REQUESTS
from tests.evidence.outputs import gauge_labels, texts_of
from tests.outputs.stories import DROPS, POD, SERVED, step
from tests.outputs.witness_stories import SOUND, witnessed
from tests.support.intents import WEB
from tests.support.tables import named_rows

ORDERS = replace(REQUESTS, path="/orders")
HEALTH = replace(REQUESTS, method=Method.PROBE_PATH, path="/healthz")
CONNECTED = replace(SERVED, method=Method.CONNECTIONS)
FAILING = replace(ORDERS, served=Served.NO, failed=40, seconds=4)
UNFELT = replace(SOUND, outage=0, outages=(), failed=0, unknown=0)


def checked(check, intent=GOOD, **fields):
    return replace(intent, shown=Shown(checks={WEB: check}, **fields))


def drained(checks):
    evictions = (
        step(number, replace(POD, name=f"pod-{number}"), 1, StepAction.EVICT, name)
        for number, name in enumerate(checks, 2)
    )
    return replace(DRAIN, steps=(DRAIN.steps[0], *evictions), shown=Shown(checks=checks))


SLOW_FREEZE = checked(
    replace(ORDERS, tries=445, failed=115, seconds=24),
    KILLS["frozen"],
    freeze=FrozenPod(60, 30, 24, left_service=23),
)


@named_rows(
    ("intent", "cost", "is_all_clear"),
    {
        "the owner's path": (checked(ORDERS), "None of 160 test requests to /orders failed.", True),
        "an old record": (checked(REQUESTS), "None of 160 test requests failed.", True),
        "a witness": (witnessed(GOOD, UNFELT), "saw no outage", True),
        "a health check": (checked(HEALTH), "(/healthz) answered all 160 test requests.", False),
        "a health check among connections": (
            checked(replace(HEALTH, is_mixed=True)),
            "answered every test request, and none of 160 test connections failed.",
            False,
        ),
        "connections": (checked(CONNECTED), "None of 160 test connections failed.", False),
        "an eviction's failures": (
            checked(replace(ORDERS, failed=2, seconds=0.4)),
            "failed, over 0.4 s, which is within the limit of 1 s.",
            False,
        ),
        "a crash's failures": (
            checked(replace(ORDERS, failed=5, seconds=1.5), KILLS["crash"]),
            "failed, over 1.5 s, which is within the limit of 3 s.",
            False,
        ),
        "a freeze's failures": (SLOW_FREEZE, "115 of 445 test requests to /orders failed", False),
        "a witness's outage": (witnessed(GOOD, SOUND), "an outage of 12 s", False),
        "a witness's failures": (
            witnessed(checked(ORDERS), replace(UNFELT, ok=38, failed=10, lost=None)),
            "saw 10 failures in 48 test operations, but no full outage (the limit is 45 s).",
            False,
        ),
    },
)
def test_only_a_real_test_without_failures_is_an_all_clear(intent, cost, is_all_clear):
    account = tell_intent(intent)
    assert cost in account.cost
    assert assess_intent(intent).workloads[WEB].has_withstood
    outputs = " ".join(texts_of(intent).values())
    assert ("nothing to fix" in outputs) is is_all_clear


@named_rows(
    ("check", "lead"),
    {
        "a health check": (
            HEALTH,
            "Good so far, but not a pass yet: chaosd tested only its health check.",
        ),
        "connections": (
            CONNECTED,
            "Good so far, but not a pass yet: chaosd tested only connections.",
        ),
        "failures": (
            replace(HEALTH, failed=2, seconds=0.4),
            "Within the limit, but not a pass yet: chaosd tested only its health check.",
        ),
        "endpoints": (replace(SERVED, method=Method.ENDPOINTS), "Neither a pass nor a failure."),
    },
)
def test_a_recovery_says_what_it_is_worth_and_ends_with_one_command(check, lead):
    account = tell_intent(checked(replace(check, route_path="/")))
    assert account.word == "recovered"
    assert account.next_step == (
        f"{lead} To test what users get, name a page that they request:"
        " kubectl -n shop annotate deployment/web chaosd.io/check-path=/"
    )


def test_a_recovery_with_a_weakness_says_that_it_is_no_failure_and_what_to_fix():
    intent = checked(HEALTH, weaknesses=(DROPS,))
    lead = (
        'Neither a pass nor a failure, but chaosd found a weakness: "Drops requests at each'
        ' deploy". Fix: add a preStop sleep'
    )
    assert tell_intent(intent).next_step.startswith(lead)
    silent = {name for name, text in texts_of(intent).items() if lead not in text}
    assert silent <= {"table", "report"}


@pytest.mark.parametrize("weaknesses", [(), (DROPS,)])
def test_a_freezes_pass_says_that_streams_were_not_tested(weaknesses):
    intent = replace(SLOW_FREEZE, shown=replace(SLOW_FREEZE.shown, weaknesses=weaknesses))
    silent = [name for name, text in texts_of(intent).items() if "streams" not in text]
    assert silent in ([], ["table"])


def test_a_slow_freeze_that_passed_says_how_to_shorten_it():
    assert "make its readiness probe notice a hang sooner" in tell_intent(SLOW_FREEZE).next_step


def test_a_pass_by_a_stores_witness_names_no_limit_that_was_exceeded():
    account = tell_intent(witnessed(checked(FAILING), UNFELT))
    assert account.word == "survived"
    assert account.cost.endswith("However, 40 of 160 test requests to /orders failed, over 4.0 s.")


def test_outputs_say_that_it_was_a_test():
    intent = checked(FAILING)
    texts = texts_of(intent) | {"dashboard": gauge_labels(intent)["cost"]}
    expected = "chaosd evicted this pod as a test. 40 of 160 test requests to /orders failed"
    assert {name for name in texts if expected not in texts[name]} == {"table", "report"}
    assert "over 4.0 s. The limit is 1 s." in texts["dashboard"]


def test_the_dashboard_keeps_the_figures_if_not_all_fits():
    label = gauge_labels(replace(KILLS["down"], cause="x" * 170))["cost"]
    assert label == tell_intent(replace(KILLS["down"], cause="x" * 170)).cost


@pytest.mark.parametrize("name", ["unclear", "etcd", "plug-in that evicts"])
def test_the_intro_names_no_action_that_it_is_unsure_of(name):
    assert tell_intent(KILLS[name]).intro == "This was a test by chaosd."


def test_a_drain_names_its_workloads_worst_first():
    names = [f"shop/Deployment/service-{number}" for number in range(7)]
    checks = {name: replace(FAILING, seconds=2 + number) for number, name in enumerate(names)}
    cost = tell_intent(drained(checks)).cost
    assert cost.startswith(f"{names[6]}: 40 of 160")
    assert f"{', '.join(names[5:1:-1])} and 2 more workloads did not survive either." in cost


@pytest.mark.parametrize(
    ("path", "quoted"),
    [
        ("/orders?token=secret", "/orders"),
        ("/orders;jsessionid=secret", "/orders"),
        ("/" + "x" * 2000, "/" + "x" * (MAX_PATH_LENGTH - 4) + "..."),
        ("/x failed. Found nothing to fix", None),
        ("/<!channel>", None),
        ("/\n", None),
        ("", None),
    ],
)
def test_a_tenants_path_is_plain_and_short(path, quoted):
    assert quotable_path(path) == quoted
    cost = tell_intent(checked(replace(ORDERS, path=path))).cost
    assert f"test requests{f' to {quoted}' if quoted else ''} failed." in cost
