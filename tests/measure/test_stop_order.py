"""The shutdown probe's verdicts and fixes behind a proxy, from made-up samples."""

import math

import pytest
import yaml
from msgspec.structs import replace

from chaosd.evidence.fixes.patches import is_patch
from chaosd.evidence.weakness_table import DROPS_CONNECTIONS as DROPS
from chaosd.evidence.weakness_table import READY_TOO_EARLY as EARLY
from chaosd.evidence.weakness_table import STOPS_BEFORE_PROXY as ORDER
from chaosd.ledger.shown import Shown, Weakness
from chaosd.measure.results import with_lost_tries
from chaosd.measure.service.containers import Patchable
from chaosd.measure.service.pod_shape import shape_of
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request
from chaosd.measure.shutdown.advice import fit_advice
from chaosd.measure.shutdown.behind_proxy import Calls, with_calls, without_calls
from chaosd.measure.shutdown.stop_and_start import Sample, Timeline
from chaosd.measure.shutdown.stop_order import stop_order_of
from chaosd.sandbox.writes import STRATEGIC_PATCH, apply_patch
from tests.measure.kills import codes
from tests.measure.shapes import GRACE, pod_of
from tests.support.tables import named_rows

BY_CONNECTIONS = Shown(passed={DROPS: "it accepted", EARLY: "it accepted"})
GET = {"httpGet": {"path": "/ready", "port": 8081}}
TCP = {"tcpSocket": {"port": 8081}}


def container(name, port, hook):
    """``hook`` is a sleep's seconds, or a command."""
    is_command = isinstance(hook, str)
    action = {"exec": {"command": hook.split()}} if is_command else {"sleep": {"seconds": hook}}
    lifecycle = {"lifecycle": {"preStop": action}} if hook else {}
    return {"name": name, "ports": [{"containerPort": port}], **lifecycle}


def spec_of(application, proxy, *others, **probes):
    kitchen = container("kitchen", 8081, application) | probes
    return {GRACE: 30, "containers": [kitchen, container("proxy", 8080, proxy), *others]}


def serving_of(spec, port=8080):
    shape = shape_of(pod_of(spec), port)
    return Serving("menu", port, shape.front or "kitchen", shape=shape, why_blind=shape.mesh or "")


def order_of(spec):
    return stop_order_of(pod_of(spec), serving_of(spec))


def calls(served, closed, status=502):
    is_error = status == 502
    return Calls(
        [
            Sample(at, status=200)
            if at < served
            else Sample(at, "status 502" * is_error, status, is_from_proxy=is_error)
            for at in (step / 5 for step in range(-10, round(closed * 5)))
        ],
        closed,
    )


UNPOOLED = Calls(calls(3, 3).samples, 3, is_pooled=False)


def judge(spec, seen):
    return with_calls(BY_CONNECTIONS, serving_of(spec), Timeline(), seen, order_of(spec))


def fix(code, spec, request=None, port=8080, **patchable):
    written = Patchable(tuple(each["name"] for each in spec["containers"]), **patchable)
    found, serving = Shown((Weakness(code, ""),)), serving_of(spec, port)
    shown = fit_advice(found, pod_of(spec), serving, request, keeps_data=False, patchable=written)
    return shown.weaknesses[0].remedy


def patched(spec, patch):
    return apply_patch(STRATEGIC_PATCH, spec, yaml.safe_load(patch)["spec"]["template"]["spec"])


@named_rows(
    ("sleeps", "seen", "found", "cleared"),
    {
        "equal sleeps": ((10, 10), calls(10, 10), set(), {DROPS, ORDER}),
        "the proxy is a second late": ((10, 11), calls(10, 11), set(), {DROPS, ORDER}),
        "only the proxy sleeps": ((0, 3), calls(0.1, 3), {ORDER}, set()),
        "nobody sleeps, and the proxy lingers": ((0, 0), calls(0.1, 3), {DROPS}, set()),
        "the proxy sleeps longer": ((5, 10), calls(5, 10), {ORDER}, {DROPS}),
        "the proxy ignores SIGTERM": ((10, 10), calls(10, 27), {ORDER}, {DROPS}),
        "the program waits by itself": ((0, 10), calls(10, 10), set(), {DROPS, ORDER}),
        "the proxy drains first": ((5, "drain"), calls(3, 3), set(), {DROPS, ORDER}),
        "a closed connection hides it": ((5, 20), calls(3, 3), {ORDER}, {DROPS}),
        "a 503 of unknown origin": ((10, 10), calls(0.1, 10, 503), set(), set()),
        "a gap early on": ((10, 10), Calls(calls(1, 1).samples, 10), set(), set()),
        "a gap later": ((10, 10), Calls(calls(5, 5).samples, 10), set(), {DROPS}),
        "gRPC, and equal sleeps": ((10, 10), UNPOOLED, set(), {DROPS, ORDER}),
        "gRPC, and an unknown hook": ((5, "drain"), UNPOOLED, set(), {DROPS}),
        "chaosd hung up": ((10, 10), Calls(calls(5, 5).samples, math.inf), set(), {DROPS}),
    },
)
def test_what_a_pooled_caller_shows(sleeps, seen, found, cleared):
    shown = judge(spec_of(*sleeps), seen)
    assert (codes(shown), shown.passed.keys() - {EARLY}) == (found, cleared)


def test_a_mesh_takes_its_callers_off_the_pod():
    meshed = spec_of(5, 10, {"name": "linkerd-proxy"})
    assert codes(judge(meshed, calls(5, 10))) == set()
    assert codes(judge(meshed, calls(1, 10))) == {ORDER}


def test_a_request_that_fails_before_the_kill_shows_nothing():
    assert "status 403" in calls(-1, 5, 403).baseline_problem(0)
    assert Calls([Sample(-3, status=301), *calls(0, 5).samples]).baseline_problem(0) is None


@pytest.mark.parametrize(
    ("sleeps", "found"),
    [((10, 10), set()), ((0, 10), {ORDER}), ((0, "sleep 10"), {ORDER}), (("flush", 10), set())],
)
def test_connections_to_a_proxy_clear_nothing(sleeps, found):
    shown = without_calls(BY_CONNECTIONS, order_of(spec_of(*sleeps)), "why")
    assert (shown.passed, codes(shown)) == ({}, found)
    assert shown.unknown.keys() == {DROPS, EARLY, ORDER} - found


def test_lost_tries_add_no_second_patch():
    spec = spec_of(0, 3)
    assert codes(with_lost_tries(judge(spec, calls(0, 3)), serving_of(spec), 5)) == {ORDER}


@pytest.mark.parametrize("has_sleep_action", [True, False])
@pytest.mark.parametrize(
    ("code", "sleeps", "sleep"),
    [
        (DROPS, (0, 0), 10),
        (ORDER, (0, 10), 10),
        (ORDER, (0, 3), 10),
        (ORDER, (5, 20), 20),
        (ORDER, ("sleep 1", "/bin/sleep 5"), 10),
    ],
)
def test_the_patch_gives_both_the_same_sleep(code, sleeps, sleep, has_sleep_action):
    spec = spec_of(*sleeps, {"name": "sql"})
    patch = fix(code, spec, has_sleep_action=has_sleep_action)
    before, after = order_of(spec), order_of(patched(spec, patch))
    assert after.application_sleep == after.proxy_sleep == sleep
    assert after.grace - sleep >= before.grace - before.application_sleep
    entries = yaml.safe_load(patch)["spec"]["template"]["spec"]["containers"]
    assert (entries[0]["name"], entries[-1]["name"]) == ("kitchen", "sql")


@pytest.mark.parametrize("sleeps", [(10, 10), (10, "drain"), ("flush", 10)])
def test_no_patch_if_no_sleep_would_help(sleeps):
    remedy = fix(ORDER, spec_of(*sleeps))
    assert not is_patch(remedy)
    assert "Make container proxy close its connections" in remedy


def test_a_sleep_command_that_failed_is_replaced():
    spec = spec_of("sleep 10", 10)
    kitchen, _ = patched(spec, fix(ORDER, spec, failed_sleeps={"kitchen": 10}))["containers"]
    assert kitchen["lifecycle"] == {"preStop": {"sleep": {"seconds": 10}}}


@pytest.mark.parametrize("sleep", [0, 10])
@pytest.mark.parametrize(
    ("sidecar", "setting"),
    [("linkerd-proxy", 'wait-before-exit-seconds: "10"'), ("istio-proxy", "DrainDuration: 10s")],
)
def test_the_setting_of_a_classic_sidecar_is_named(sleep, sidecar, setting):
    kitchen = container("kitchen", 8081, sleep)
    remedy = fix(DROPS, {"containers": [{"name": sidecar}, kitchen]}, port=8081)
    assert setting in " ".join(remedy.replace("#", "").split())
    assert is_patch(remedy) is not bool(sleep)
    native = [{"name": sidecar, "restartPolicy": "Always"}]
    assert sidecar not in fix(DROPS, {"containers": [kitchen], "initContainers": native}, port=8081)


@pytest.mark.parametrize(
    ("probes", "added", "port"),
    [
        ({"livenessProbe": GET}, "readinessProbe", 8081),
        ({"livenessProbe": GET, "readinessProbe": TCP}, "startupProbe", 8081),
        ({"readinessProbe": GET}, "startupProbe", 8080),
    ],
)
def test_a_late_application_gets_a_probe_and_can_still_be_measured(probes, added, port):
    spec = spec_of(10, 10, **probes)
    fixed = patched(spec, fix(EARLY, spec, Request("/ready", "menu")))
    to_proxy = {"httpHeaders": [{"name": "Host", "value": "menu"}]} if port == 8080 else {}
    assert fixed["containers"][0][added]["httpGet"] == {"path": "/ready", "port": port, **to_proxy}
    before, after = serving_of(spec).shape, serving_of(fixed).shape
    assert after.headers.host == ("menu" if to_proxy else None)
    assert replace(after, headers=before.headers) == before
