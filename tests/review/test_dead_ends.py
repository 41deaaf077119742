"""``draw: evidence`` doesn't repeat a crash or freeze that can't get a verdict."""

from dataclasses import replace

import pytest

from chaosd.config.model import Action
from chaosd.daemon.explain import explain
from chaosd.k8s.default_container import DEFAULT_CONTAINER
from chaosd.ledger.callers import Caller, Conduct, Protocol, RealCallers
from chaosd.ledger.proxied import Alternative, HitContainer, HitRole, Proxied, Reach
from chaosd.ledger.shown import CheckCause, FrozenPod, Method, Served, ServiceCheck, Shown
from chaosd.measure.client.first_request import settle_route
from chaosd.measure.service.kept_serving import KillTimes, Observed, check_service, why_odd_baseline
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request, Route
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot, Sample
from tests.measure.kills import PROBED, WEB
from tests.support.scenes.freezes import FREEZE, scene_of
from tests.support.scenes.silent_meter import SilentMeter
from tests.support.tables import named_rows

PASSED = ServiceCheck(Served.YES, method=Method.PROBE_PATH)
SIDECAR = HitContainer("logs", "web", HitRole.SIDECAR)
ASSUMED = HitContainer("web", "web", HitRole.APPLICATION)
UNTESTED = Alternative("main", "web", is_untested=True)
NO_SERVICE = ServiceCheck(Served.NO_SERVICE)
NO_REQUEST = ServiceCheck(method=Method.ENDPOINTS, why="it has no HTTP probe at port 8080")


def through_proxy(reach):
    return ServiceCheck(Served.YES, method=Method.PROBE_PATH, proxied=Proxied(reach, "nginx"))


def after_one(action, check, draw="evidence", **shown):
    scene, process = scene_of(replace(FREEZE, action=Action(action), draw=draw), without=("plan",))
    process.context.instruments.kill_meter = SilentMeter()
    intent = process.attempt().intent
    scene.run(90)
    frozen = FrozenPod(40, 30) if action == "freeze" else None
    process.context.showed(intent.id, Shown(checks={WEB: check}, freeze=frozen, **shown))
    return scene, process


@named_rows(
    ("action", "check", "is_repeated"),
    {
        "a worker": ("crash", NO_SERVICE, False),
        "a freeze without a request": ("freeze", NO_REQUEST, False),
        "a proxy that answers": ("crash", through_proxy(Reach.REFUTED), False),
        "an eviction": ("evict", NO_SERVICE, True),
        "a pass": ("crash", through_proxy(Reach.SHOWN), True),
        "a restart between two requests": ("crash", through_proxy(Reach.UNCLEAR), True),
        "a slow chaosd": ("crash", ServiceCheck(why="gaps", was_slow=True), True),
        "a failed read": ("freeze", NO_REQUEST.with_why("500", CheckCause.SERVICE_UNREAD), True),
    },
)
def test_only_a_kill_that_can_show_more_is_repeated(action, check, is_repeated):
    scene, process = after_one(action, check)
    said = explain(WEB, process.connection, scene.configuration, scene.ledger(), {"web": ()}, {})
    ended = process.attempt()
    assert (ended.intent is not None) is is_repeated
    assert ("nothingToShow" not in str(ended.reasons)) is is_repeated
    assert ("nothingToShow" not in str(said)) is is_repeated


def test_a_person_or_a_random_draw_may_repeat_it():
    assert after_one("crash", NO_SERVICE)[1].attempt(workload=WEB).intent
    assert after_one("crash", NO_SERVICE, "random")[1].attempt().intent


@named_rows(
    ("container", "notes", "keys", "is_repeated"),
    {
        "a new image": ({"image": "web:2"}, {}, {}, False),
        "a new probe": (PROBED, {}, {}, True),
        "a path": ({}, {"chaosd.io/check-path": "/"}, {}, True),
        "another check": ({}, {}, {"service_check": "connections"}, True),
    },
)
def test_a_change_that_can_help_earns_another(container, notes, keys, is_repeated):
    scene, process = after_one("crash", through_proxy(Reach.NOT_ASKED))
    with scene.cluster.edit("deployments.apps", "shop", "web") as web:
        web["spec"]["template"]["spec"]["containers"][0] |= container
        web["metadata"].setdefault("annotations", {}).update(notes)
    (policy,) = scene.configuration.policies
    scene.file.write(replace(scene.configuration, policies=(replace(policy, **keys),)), "second")
    scene.run(120)
    assert (process.attempt().intent is not None) is is_repeated


@named_rows(
    ("check", "shown"),
    {
        "a sidecar": (PASSED, {"container": SIDECAR}),
        "a worker's sidecar": (NO_SERVICE, {"container": SIDECAR}),
        "an unknown proxy": (PASSED, {"container": ASSUMED, "alternative": UNTESTED}),
    },
)
def test_a_crash_that_missed_the_application_waits_for_the_next_release(check, shown):
    scene, process = after_one("crash", check, **shown)
    assert "nothingToShow" in str(process.attempt().reasons)
    with scene.cluster.edit("deployments.apps", "shop", "web") as web:
        web["spec"]["template"]["metadata"]["annotations"] = {DEFAULT_CONTAINER: "main"}
    scene.run(120)
    assert process.attempt().intent


def test_a_freeze_that_a_real_caller_can_fail_is_repeated():
    caller = Caller(
        Conduct.LET_GO,
        "shop/Deployment/cart",
        has_opted_in=True,
        is_judged=True,
        protocol=Protocol.GRPC,
    )
    _, process = after_one("freeze", NO_REQUEST, callers=RealCallers((caller,), limit=30))
    assert process.attempt().intent


TO_PROXY = Route(Method.CONNECTIONS, proxied=Proxied(Reach.NO_REQUEST, "nginx"))
TO_APPLICATION = Route(
    Method.PROBE_PATH,
    request=Request("/", "web"),
    proxied=Proxied(Reach.TRUSTED, "nginx"),
    fallback=TO_PROXY,
)


def is_crashed_again(route, *early, **serving):
    """After a crash in which all tries but the ``early`` ones succeeded."""
    times = [number / 10 for number in range(-40, 200)]
    tries = [*early, *map(Sample, times)]
    snapshots = [EndpointSnapshot(at, serving_pods=2) for at in times]
    observed = Observed([KillTimes(0, 0.1)], tries, (), snapshots, recovered_at=15, is_crash=True)
    check = check_service(Serving("web", 8080, "main", **serving), route, observed, 3)
    return after_one("crash", check)[1].attempt().intent is not None


@named_rows(
    ("answer", "is_repeated"),
    {
        "a rate limit": (Sample(-5, status=429), True),
        "nginx's rate limit": (Sample(-5, status=503), True),
        "a timeout": (Sample(-5, "no answer within 1 s"), True),
        "a login": (Sample(-5, status=401), False),
    },
)
def test_a_first_request_that_may_work_next_time_is_no_dead_end(answer, is_repeated):
    assert is_crashed_again(settle_route(TO_APPLICATION, lambda _: answer)) is is_repeated


@pytest.mark.parametrize(("status", "is_repeated"), [(429, True), (404, False)])
def test_a_later_rate_limit_is_no_dead_end(status, is_repeated):
    answer = Sample(-5, status=status)
    why = why_odd_baseline([answer], Method.PROBE_PATH)
    for can_connect in (True, False):
        route = TO_APPLICATION.without_request(why, can_connect=can_connect)
        assert is_crashed_again(route) is is_repeated
    assert is_crashed_again(TO_APPLICATION, answer) is is_repeated
    only_proxy_is_probed = {
        "why_unprobed": "main has no readiness probe",
        "has_http_readiness": True,
    }
    assert is_crashed_again(TO_APPLICATION, answer, **only_proxy_is_probed) is is_repeated


RATE_LIMITED = NO_REQUEST.with_why("429", CheckCause.TEMPORARY_ERROR)


def kill_again(scene, process, check):
    intent = process.attempt().intent
    scene.run(90)
    process.context.showed(intent.id, Shown(checks={WEB: check}))


@pytest.mark.parametrize(("between", "is_repeated"), [(RATE_LIMITED, False), (PASSED, True)])
def test_an_error_in_three_kills_in_a_row_is_a_dead_end(between, is_repeated):
    scene, process = after_one("crash", RATE_LIMITED)
    kill_again(scene, process, between)
    kill_again(scene, process, RATE_LIMITED)
    ended = process.attempt()
    assert (ended.intent is not None) is is_repeated
    assert ("nothingToShow" not in str(ended.reasons)) is is_repeated


def test_a_probe_that_always_fails_is_not_frozen_again_and_again():
    unavailable = ServiceCheck(method=Method.PROBE_PATH, tries=200).with_why(
        *why_odd_baseline([Sample(-5, status=503)], Method.PROBE_PATH)
    )
    scene, process = after_one("freeze", unavailable)
    for _ in range(2):
        kill_again(scene, process, unavailable)
    assert "nothingToShow" in str(process.attempt().reasons)


def test_errors_under_an_earlier_setup_do_not_count():
    scene, process = after_one("crash", RATE_LIMITED)
    kill_again(scene, process, RATE_LIMITED)
    with scene.cluster.edit("deployments.apps", "shop", "web") as web:
        web["spec"]["template"]["spec"]["containers"][0] |= PROBED
    scene.run(120)
    kill_again(scene, process, RATE_LIMITED)
    assert process.attempt().intent


def test_each_release_may_have_fixed_a_lasting_error():
    scene, process = after_one("crash", RATE_LIMITED)
    for _ in range(2):
        kill_again(scene, process, RATE_LIMITED)
    with scene.cluster.edit("deployments.apps", "shop", "web") as web:
        web["spec"]["template"]["spec"]["containers"][0]["image"] = "web:2"
    scene.run(120)
    kill_again(scene, process, RATE_LIMITED)
    assert "nothingToShow" in str(process.attempt().reasons)
