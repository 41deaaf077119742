"""What the samples of a cut from 10 s to 50 s amount to. The pod must be well at 110 s."""

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.outcome import Outcome
from chaosd.k8s.default_container import DEFAULT_CONTAINER
from chaosd.ledger.shown import CheckCause, Served
from chaosd.measure.cut.recovery import (
    PodState,
    Span,
    Try,
    Watched,
    check_cut_pod,
    find_weaknesses,
    is_over,
    without_unproven_pass,
)
from chaosd.measure.service.proxy_reach import with_reach_in_cut
from chaosd.sandbox.cuts import WHEN_CUT
from chaosd.sandbox.scenarios import HTTP
from tests.measure.kills import EVICT, PATH, PROBED, Kills, web
from tests.measure.pod_shapes import box, tcp
from tests.support.sandbox import Denial
from tests.support.tables import named_rows

SPAN = Span(reserved=5, began=10, ended=50, tolerance_seconds=60)
NEVER = 1000
# For tests that change the cluster during the cut: on a busy machine, they may stall for seconds.
LONG_CUT = EVICT.replace("evict", "cut, hold: 20s")


def watch(unready=(), failing=(), killed=NEVER, restarted=NEVER, unread=(), until=400):
    """Sample once a second, for as long as the measurement would."""
    watched = Watched([], [], has_path=True)
    for second in (second for second in range(until) if second not in unread):
        counts = int(second >= restarted), int(second >= killed)
        watched.states.append(PodState(second, second not in unready, *counts))
        watched.tries.append(Try(second - 0.1, second, "status 503" if second in failing else None))
        if is_over(SPAN, watched):
            break
    return watched


@named_rows(
    ("samples", "served", "well_after"),
    {
        "unaffected": ({}, Served.YES, 0),
        "comes back": ({"failing": range(10, 82), "unready": range(30, 60)}, Served.YES, 32),
        "back just in time": ({"failing": range(10, 109)}, Served.YES, 59),
        "keeps failing": ({"failing": range(10, NEVER)}, Served.NO, None),
        "one worker of four": ({"failing": range(10, NEVER, 4)}, Served.NO, None),
        "stray late failures": ({"failing": (105, 115)}, Served.NOT_MEASURED, None),
        "Ready too late": ({"unready": range(30, 112)}, Served.NO, None),
        "back after a restart": (
            {"unready": range(30, 150), "killed": 45, "restarted": 135},
            Served.YES,
            100,
        ),
        "unready after a restart": (
            {"unready": range(30, NEVER), "killed": 45, "restarted": 135},
            Served.NO,
            None,
        ),
        "unready once": ({"unready": (110,)}, Served.NOT_MEASURED, None),
        "unready once and failing": (
            {"unready": (110,), "failing": range(10, NEVER)},
            Served.NO,
            None,
        ),
        "unread during the cut": ({"unread": range(8, 100)}, Served.NOT_MEASURED, None),
        "unread after the cut": ({"unread": range(52, 100)}, Served.YES, None),
        "killed, no restart seen": ({"killed": 45}, Served.NOT_MEASURED, None),
        "unread at the deadline": (
            {"unready": range(30, 150), "unread": range(100, 160)},
            Served.NOT_MEASURED,
            None,
        ),
        "watch ends early": ({"until": 100}, Served.NOT_MEASURED, None),
    },
)
def test_only_not_coming_back_is_a_failure(samples, served, well_after):
    check, pod = check_cut_pod(SPAN, watch(**samples))
    assert (check.served, pod.well_after) == (served, well_after)


def weaknesses(watched):
    shown = find_weaknesses(SPAN, watched, "dns", is_complete=True)
    return [weakness.key for weakness in shown.weaknesses]


def test_a_restart_is_a_weakness_only_if_the_liveness_probe_caused_it():
    assert weaknesses(watch(killed=40, restarted=70)) == ["livenessNeedsDependency(dns)"]
    assert weaknesses(watch(restarted=20)) == []


def test_a_hang_is_a_weakness_only_on_a_ready_pod():
    hang = [Try(11, 50)]
    assert weaknesses(Watched(watch().states, hang)) == ["hangsWhileReady(dns)"]
    assert weaknesses(Watched(watch(unready=range(13, 50)).states, hang)) == []


def test_a_gap_rules_out_no_hang():
    untried = watch(unread=range(12, 50))
    unread = Watched(untried.states, [Try(13, 50)], has_path=True)
    for watched in (untried, unread):
        shown = find_weaknesses(SPAN, watched, "dns", is_complete=True)
        assert "hangsWhileReady(dns)" in shown.unknown.keys() - shown.passed.keys()


@pytest.mark.parametrize("was_limited", [False, True])
def test_a_gap_from_a_rate_limit_is_not_put_on_chaosds_cpu(was_limited):
    tries = watch(unread=range(12, 50)).tries
    watched = Watched(watch().states, tries, has_path=True, was_limited=was_limited)
    check, _ = check_cut_pod(SPAN, watched)
    assert check.served is Served.NOT_MEASURED
    assert ("429" in check.why, check.was_slow) == (was_limited, not was_limited)


@pytest.mark.parametrize(
    ("front", "error", "is_ruled_out"),
    [("nginx", None, False), ("nginx", "status 503", True), (None, None, True)],
)
def test_a_path_that_a_proxy_may_answer_rules_out_no_hang(front, error, is_ruled_out):
    tries = [Try(t.sent, t.ended, error if 20 < t.sent < 30 else None) for t in watch().tries]
    watched = Watched(watch().states, tries, has_path=True)
    check = with_reach_in_cut(*check_cut_pod(SPAN, watched), front)
    shown = find_weaknesses(SPAN, watched, "dns", is_complete=True)
    passed = without_unproven_pass(shown, check, "dns").passed
    assert ("hangsWhileReady(dns)" in passed) is is_ruled_out
    assert "livenessNeedsDependency(dns)" in passed


def test_a_cut_that_ended_early_rules_nothing_out():
    assert len(find_weaknesses(SPAN, watch(), "dns", is_complete=True).passed) == 2
    assert find_weaknesses(SPAN, watch(), "dns", is_complete=False).passed == {}


@pytest.mark.realtime
@pytest.mark.parametrize(
    ("behaviour", "outcome", "codes", "most_requests"),
    [
        ("hangs", Outcome.SURVIVED, ["hangsWhileReady"], 4),
        ("stays-broken", Outcome.FAILED, ["staysBroken"], 13),
        ("unused", Outcome.UNMEASURED, [], 14),
    ],
)
def test_a_whole_cut(tmp_path, behaviour, outcome, codes, most_requests):
    fill = web(2, PROBED, {WHEN_CUT: behaviour}, PATH | {"chaosd.io/cut": "dns"})
    kills = Kills(tmp_path, fill, EVICT.replace("evict", "cut, hold: 12s"))
    with kills.site, kills.daemon:
        shown = kills.next()
        (intent,) = kills.site.until(
            lambda: [each for each in kills.site.intents() if each.verdict]
        )
    assessment = assess_intent(intent)
    assert assessment.outcome is outcome, shown
    assert [weakness.code for _, weakness in assessment.weaknesses] == codes
    stored, judged = shown.checks[intent.workload], assessment.workloads[intent.workload].checks
    assert stored.served is (Served.NO if outcome is Outcome.FAILED else Served.YES)
    assert replace(stored, served=judged.result.served).with_why("") == judged.result.with_why("")
    assert 0 < shown.cut_pod.requests <= most_requests


@pytest.mark.realtime
@pytest.mark.parametrize("is_annotated", [False, True])
def test_a_cut_doubts_a_container_that_may_be_an_unknown_proxy(tmp_path, is_annotated):
    notes = {WHEN_CUT: "unused"} | ({DEFAULT_CONTAINER: "gate"} if is_annotated else {})

    def fill(cluster):
        web(2, PROBED | {"name": "gate"}, notes, PATH | {"chaosd.io/cut": "dns"})(cluster)
        with cluster.edit("deployments.apps", "shop", "web") as deployment:
            other = box("orders", 9000, probe=tcp(9000), image="orders:1")
            deployment["spec"]["template"]["spec"]["containers"].append(other)

    kills = Kills(tmp_path, fill, EVICT.replace("evict", "cut, hold: 12s"))
    with kills.site, kills.daemon:
        (check,) = kills.next().checks.values()
    assert (check.proxied and check.proxied.container) == (None if is_annotated else "gate")


@pytest.mark.realtime
def test_a_gap_from_failed_reads_is_not_put_on_chaosds_cpu(tmp_path):
    fill = web(2, PROBED, {WHEN_CUT: "fails"}, PATH | {"chaosd.io/cut": "dns"})
    kills = Kills(tmp_path, fill, EVICT.replace("evict", "cut, hold: 20s"))
    site, clock = kills.site, kills.context.clock
    with site, kills.daemon:
        kills.attempt()
        site.until(lambda: [each for each in site.intents() if each.result])
        # Otherwise chaosd ends the cut as soon as it can't read vetoes, before there is a gap.
        site.api.access.deny(Denial(verb="delete", resource="pods", namespace="chaosd"))
        site.api.access.deny(Denial(resource="pods", namespace="shop"))
        denied_at = clock.boot()
        site.until(lambda: clock.boot() > denied_at + 18)
        site.api.access.allow_all()
        (check,) = site.until(lambda: site.intents()[0].shown.checks).values()
    assert (check.served, check.was_slow) == (Served.NOT_MEASURED, False)
    assert check.why.endswith("permission denied")


@pytest.mark.realtime
def test_the_kubelets_event_tells_why_a_container_restarted_during_a_cut(tmp_path):
    fill = web(2, PROBED, notes={"chaosd.io/cut": "dns"})
    kills = Kills(tmp_path, fill, LONG_CUT)
    site = kills.site
    with site, kills.daemon:
        kills.attempt()
        (victim,) = site.until(lambda: [each.victim for each in site.intents() if each.result])
        event = {
            "metadata": {"namespace": "shop", "name": "killing"},
            "involvedObject": {"kind": "Pod", "name": victim.name, "uid": victim.uid},
            "reason": "Killing",
            "message": "Container web failed liveness probe, will be restarted",
        }
        site.cluster.add("events", event)
        with site.cluster.edit("pods", "shop", victim.name) as pod:
            pod["status"]["containerStatuses"][0]["restartCount"] += 1
        (intent,) = site.until(lambda: [each for each in site.intents() if each.shown.cut_pod])
    assert [each.key for each in intent.shown.weaknesses] == ["livenessNeedsDependency(dns)"]
    assert (intent.shown.cut_pod.restarts, intent.cut.seconds) == (1, 20)


@pytest.mark.realtime
def test_a_cut_without_packets_says_that_its_path_could_not_be_requested(tmp_path):
    notes = PATH | {"chaosd.io/cut": "dns"}
    grpc = {"ports": [HTTP | {"name": "grpc"}]}
    kills = Kills(
        tmp_path,
        web(2, grpc, {WHEN_CUT: "unused"}, notes),
        EVICT.replace("evict", "cut, hold: 12s"),
    )
    kills.site.cluster.remove("services", "shop", "web")
    with kills.site, kills.daemon:
        (check,) = kills.next().checks.values()
    assert (check.served, check.cause) == (Served.NOT_MEASURED, CheckCause.OWNERS_PATH)
    assert "needs a port that speaks HTTP/1.1" in check.why


@pytest.mark.realtime
@named_rows(
    ("before", "during", "why"),
    {
        "bad Service": ({"chaosd.io/check-service": "nowhere:80"}, {}, "chaosd.io/check-service"),
        "turned off": ({}, {"chaosd.io/shutdown-probe": "false"}, "withdrew the consent"),
    },
)
def test_a_cut_without_packets_says_what_stopped_its_requests(tmp_path, before, during, why):
    fill = web(2, PROBED, {WHEN_CUT: "unused"}, PATH | {"chaosd.io/cut": "dns"} | before)
    kills = Kills(tmp_path, fill, LONG_CUT)
    site = kills.site
    with site, kills.daemon:
        kills.attempt()
        site.until(lambda: [each for each in site.intents() if each.result])
        with site.cluster.edit("deployments.apps", "shop", "web") as item:
            item["metadata"]["annotations"] |= during
        (intent,) = site.until(lambda: [each for each in site.intents() if each.shown.checks])
    assert why in assess_intent(intent).workloads[intent.workload].checks.result.why
