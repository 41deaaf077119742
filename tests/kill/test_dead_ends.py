"""``draw: evidence`` doesn't repeat a crash or freeze that can't get a verdict."""

from __future__ import annotations

from dataclasses import replace

from chaosd.config.model import Action
from chaosd.daemon.explain import explain
from chaosd.k8s.default_container import DEFAULT_CONTAINER
from chaosd.ledger.callers import Caller, Conduct, RealCallers
from chaosd.ledger.proxied import Alternative, HitContainer, HitRole, Proxied, Reach
from chaosd.ledger.shown import CheckCause, FrozenPod, Method, Served, ServiceCheck, Shown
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
        "requests": ({}, {}, {"service_check": "requests"}, True),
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
    caller = Caller(Conduct.LET_GO, "shop/Deployment/cart", has_opted_in=True, is_judged=True)
    _, process = after_one("freeze", NO_REQUEST, callers=RealCallers((caller,), limit=30))
    assert process.attempt().intent
