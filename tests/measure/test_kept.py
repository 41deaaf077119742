"""From the requests on a kept connection to the result of an eviction or a crash."""

import math
from contextlib import closing

import msgspec
import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.assessment import assess
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.weakness_table import (
    DROPS_CONNECTIONS,
    FAILS_KEPT_CONNECTIONS,
    PROXY_KEEPS_CONNECTIONS,
    STOPS_BEFORE_PROXY,
)
from chaosd.evidence.wording.account import tell
from chaosd.history.old_records import upgrade_kill
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Burst, Method, Moments, Served, Shown, Weakness
from chaosd.measure.service.application_port import ApplicationPort
from chaosd.measure.service.containers import ServingPod
from chaosd.measure.service.pod_shape import Shape, shape_of
from chaosd.measure.service.readiness_path import Senders
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request
from chaosd.measure.shutdown.behind_proxy import Calls
from chaosd.measure.shutdown.kept_connection import evaluate_crash, record_calls
from chaosd.measure.shutdown.pooled_caller import DIRECT_CALLERS
from chaosd.measure.shutdown.stop_and_start import Sample
from tests.evidence.kills import KEPT, WEB, claim_of, kill
from tests.measure.pod_shapes import APP, PORT, SERVER, box, pod_of
from tests.measure.pods import META
from tests.measure.proxies import NGINX, Proxy, answering
from tests.support.tables import named_rows

SERVED = Sample(0, status=200)
OF_PROXY = Sample(0, "status 502", 502, is_from_proxy=True)
UNKNOWN = Sample(0, status=503)
TIMED_OUT = Sample(0, "no answer within 2 s")
CHECK = replace(KEPT, method=Method.PROBE_PATH)


def calls(answer, seconds, *, ended=None, then=()):
    """Five requests a second. From 3 s after the kill, they get this answer."""
    answers = [SERVED] * 20 + [answer] * (round(seconds * 5) + 1) + [*then]
    return Calls([replace(each, at=step / 5 - 1) for step, each in enumerate(answers)], ended)


def evicted(calls, *codes, in_mesh=False, **more):
    weaknesses = tuple(Weakness(code, "it stopped", "sleep") for code in codes)
    checks = {WEB: replace(CHECK, in_mesh=in_mesh)}
    return kill(1, shown=Shown(weaknesses, checks=checks, kept=record_calls(calls, 0), **more))


def status_after(failed, retest):
    kills = (
        kill(2, shown=failed, revision=Revision("1", "flawed")),
        kill(1, shown=retest, revision=Revision("2", "fixed")),
    )
    return Progress(assess(each).workloads[WEB] for each in kills).status


def crashed(calls):
    shown = replace(evaluate_crash(calls, 0, "nginx"), checks={WEB: CHECK})
    return kill(1, action=Action.CRASH, shown=shown)


@named_rows(
    ("record", "outcome", "words"),
    {
        "a proxy outlives its application": (
            evicted(calls(OF_PROXY, 9), STOPS_BEFORE_PROXY),
            "failed",
            "46 test requests failed (status 502), over 9.0 s",
        ),
        "neither sleeps": (evicted(calls(OF_PROXY, 9), DROPS_CONNECTIONS), "failed", "9.0 s"),
        "two hooks end a moment apart": (
            evicted(calls(OF_PROXY, 0.4)),
            "withstood",
            "within the limit",
        ),
        "an unknown sender": (evicted(calls(UNKNOWN, 9)), "recovered", "status 503"),
        "errors that end": (evicted(calls(OF_PROXY, 9, then=[SERVED])), "recovered", "9.0 s"),
        "a request hangs": (evicted(calls(TIMED_OUT, 0, ended=math.inf)), "recovered", "no answer"),
        "it says that it isn't Ready": (
            evicted(calls(replace(UNKNOWN, is_excused=True), 9)),
            "withstood",
            "normal on a readiness path",
        ),
        "in a mesh": (evicted(calls(OF_PROXY, 9), in_mesh=True), "withstood", "doesn't count"),
        "only its hooks show it": (evicted(Calls(), STOPS_BEFORE_PROXY), "recovered", "can fail"),
        "a record of 0.2.0": (
            upgrade_kill(
                evicted(
                    Calls(), STOPS_BEFORE_PROXY, moments={WEB: Moments(stranded=Burst(0, 9.4, 47))}
                )
            ),
            "failed",
            "9.4 s",
        ),
    },
)
def test_an_eviction_passes_only_if_the_kept_connection_agrees(record, outcome, words):
    assessed = assess(record).workloads[WEB]
    assert claim_of(assessed) == outcome
    assert words in tell(record).cost


@pytest.mark.parametrize("served", [Served.YES, Served.NO, Served.NOT_MEASURED])
@pytest.mark.parametrize(
    ("then", "now", "status"),
    [
        (Method.PROBE_PATH, Method.PROBE_PATH, "recovered"),
        (Method.PROBE_PATH, Method.PATH, "passed"),
        (Method.PATH, Method.PATH, "passed"),
        (Method.PATH, Method.PROBE_PATH, "changed"),
        (Method.PROBE_PATH, Method.ENDPOINTS, "changed"),
    ],
)
def test_the_same_requests_confirm_a_fix_whatever_the_service_check_said(served, then, now, status):
    failed = evicted(calls(OF_PROXY, 9), STOPS_BEFORE_PROXY).shown
    failed = replace(failed, checks={WEB: replace(CHECK, served=served, method=then)})
    passed = Shown(
        passed={STOPS_BEFORE_PROXY: "no error"}, checks={WEB: replace(CHECK, method=now)}
    )
    assert status_after(failed, passed) == status


@pytest.mark.parametrize("served", [Served.YES, Served.NOT_MEASURED])
@named_rows(
    ("seen", "method", "status"),
    {
        "no error": (calls(SERVED, 9), Method.PROBE_PATH, "recovered"),
        "errors within the limit": (calls(OF_PROXY, 0.4), Method.PROBE_PATH, "recovered"),
        "the same errors": (calls(OF_PROXY, 9, then=[SERVED]), Method.PROBE_PATH, "changed"),
        "no requests": (Calls(), Method.CONNECTIONS, "changed"),
    },
)
def test_its_failure_is_fixed_only_if_requests_succeed(served, seen, method, status):
    failed = evicted(calls(OF_PROXY, 9), DROPS_CONNECTIONS).shown
    failed = replace(failed, checks={WEB: replace(CHECK, served=served)})
    retest = evicted(seen, passed={DROPS_CONNECTIONS: "it sleeps"}).shown
    assert (
        status_after(failed, replace(retest, checks={WEB: replace(CHECK, method=method)})) == status
    )


OWN = Sample(0, "status 503", 503, is_reused=True)


def evicted_directly(seen):
    kept = record_calls(seen, 0, is_direct=True)
    return Shown(checks={WEB: replace(CHECK, method=Method.PATH)}, kept=kept)


@named_rows(
    ("seen", "outcome"),
    {
        "503s to the end": (calls(OWN, 1.2), "failed"),
        "one 503, and then it closes": (calls(OWN, 0, ended=3), "survived"),
        "it serves again": (calls(OWN, 9, then=[SERVED]), "recovered"),
        "a rate limit": (calls(Sample(0, status=429), 9), "recovered"),
        "its readiness path": (calls(replace(UNKNOWN, is_excused=True), 9), "recovered"),
    },
)
def test_the_applications_own_errors_fail_an_eviction(seen, outcome):
    assessed = assess(kill(1, shown=evicted_directly(seen))).workloads[WEB]
    assert assessed.outcome == outcome
    codes = [weakness.code for weakness in assessed.weaknesses]
    assert codes == [FAILS_KEPT_CONNECTIONS] * (outcome == "failed")


def test_one_last_503_on_each_connection_fails_nothing_however_late_chaosd_reads_it():
    before = [replace(SERVED, at=step / 5 - 1) for step in range(20)]
    last = [replace(OWN, at=3 + 0.7 * caller) for caller in range(DIRECT_CALLERS)]
    shown = evicted_directly(Calls([*before, *last], last[-1].at))
    assert assess(kill(1, shown=shown)).workloads[WEB].outcome == "survived"


def test_a_stopping_pod_may_fail_a_health_check_that_its_owner_named():
    """Only a readiness probe's 503s are excused as they come. This may be a 500, or liveness."""
    shown = evicted_directly(calls(OWN, 9))
    shown = replace(shown, checks={WEB: replace(shown.checks[WEB], is_health_check=True)})
    assessed = assess(kill(1, shown=shown)).workloads[WEB]
    assert (assessed.outcome, [*assessed.weaknesses]) == ("recovered", [])


def test_only_a_kept_connection_confirms_their_fix():
    failed, retest = evicted_directly(calls(OWN, 5)), evicted_directly(calls(SERVED, 5))
    assert status_after(failed, retest) == "passed"
    assert status_after(failed, replace(retest, kept=None)) == "changed"


def test_a_connection_that_failed_before_the_kill_shows_nothing():
    assert record_calls(calls(OF_PROXY, 9), sent=5) is None


@named_rows(
    ("seen", "outcome", "is_weak", "is_ruled_out"),
    {
        "the proxy keeps its client": (calls(OF_PROXY, 6, then=[SERVED]), "recovered", True, False),
        "an unknown sender": (calls(UNKNOWN, 6, then=[SERVED]), "recovered", False, False),
        "the proxy lets go": (calls(OF_PROXY, 0, ended=3), "withstood", False, True),
        "a quick restart": (calls(OF_PROXY, 1, then=[SERVED]), "withstood", False, False),
        "chaosd hung up": (calls(TIMED_OUT, 0, ended=math.inf), "recovered", False, False),
    },
)
def test_a_crash_that_hurts_only_the_kept_connection(seen, outcome, is_weak, is_ruled_out):
    assessed = assess(crashed(seen)).workloads[WEB]
    assert claim_of(assessed) == outcome
    assert [each.code for each in assessed.weaknesses] == [PROXY_KEEPS_CONNECTIONS] * is_weak
    assert (PROXY_KEEPS_CONNECTIONS in assessed.shown.passed) == is_ruled_out


@pytest.mark.parametrize(
    ("before", "probe", "is_permitted", "statuses"),
    [
        (200, {}, True, [503]),
        (403, {}, True, []),
        (200, {}, False, []),
        (200, {"path": "/other"}, True, []),
        (200, {"host": "localhost"}, True, []),
    ],
)
def test_the_application_is_asked_only_as_its_kubelet_does(before, probe, is_permitted, statuses):
    with closing(Proxy(NGINX)) as server:
        address, port = server.address
        get = {"path": "/ready", "port": port} | probe
        item = {
            "metadata": {**META, "name": "a"},
            "spec": {"containers": [{"name": "app", "readinessProbe": {"httpGet": get}}]},
            "status": {"podIP": address},
        }
        serving = Serving("web", 80, "apache", shape=Shape("app", front="apache"))
        own = ApplicationPort(msgspec.convert(item, ServingPod), serving, lambda: is_permitted)
        for status, through_proxy in ((before, SERVED), (200, SERVED), (503, UNKNOWN)):
            server.application = answering(status)
            own.compare(Request("/ready", "web"), through_proxy)
    assert [answer.status for answer in own.answers] == statuses


@named_rows(
    ("pod", "is_direct"),
    {
        "a sidecar": (pod_of(SERVER, box("other")), False),
        "the annotation": (pod_of(SERVER, box("other"), default="app"), True),
        "a native sidecar": (
            pod_of(SERVER, initContainers=[box("other", restartPolicy="Always")]),
            True,
        ),
        "a native proxy": (
            pod_of(APP, initContainers=[box("other", PORT, restartPolicy="Always")]),
            False,
        ),
        "the annotation names Apache": (
            pod_of(box("httpd", PORT), box("php-fpm"), default="httpd"),
            False,
        ),
    },
)
def test_a_503_is_the_applications_if_no_container_behind_it_can_have_stopped(pod, is_direct):
    shape = shape_of(pod, PORT)
    serving = Serving("web", PORT, shape.front or shape.application, shape=shape)
    assert Senders.of(pod, serving).is_direct is is_direct


@pytest.mark.parametrize("seen", [calls(OF_PROXY, 6), calls(OF_PROXY, 0, ended=3)])
def test_an_application_that_misses_its_sidecar_is_not_called_a_proxy(seen):
    assert evaluate_crash(seen, 0, None) == Shown(kept=record_calls(seen, 0))


def test_a_request_that_hangs_is_not_taken_for_a_failed_readiness_check():
    kept = record_calls(calls(TIMED_OUT, 0, ended=math.inf), 0, is_readiness_path=True)
    assert not kept.may_be_unready


@pytest.mark.parametrize("is_readiness_path", [False, True])
def test_without_a_known_proxy_the_step_is_to_name_the_application(is_readiness_path):
    kept = record_calls(calls(UNKNOWN, 9), 0, is_readiness_path=is_readiness_path)
    step = tell(kill(1, shown=Shown(checks={WEB: CHECK}, kept=kept))).next_step
    assert "name the application" in step


def test_the_limit_is_passed_while_the_errors_last():
    assessed = assess(evicted(calls(OF_PROXY, 1.4), STOPS_BEFORE_PROXY)).workloads[WEB]
    assert assessed.checks.overruling.over_limit_at == 4
