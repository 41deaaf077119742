"""From the answers at a front door to the account, the patch and the confirmed fix."""

import random
from datetime import timedelta

import msgspec
import pytest
import yaml
from msgspec.structs import replace

from chaosd.evidence.assessment import assess
from chaosd.evidence.fleet.causes import group_by_cause
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.wording.account import details_of, tell
from chaosd.history.old_records import upgrade_kill
from chaosd.ledger.ledger import Revision
from chaosd.ledger.refusing_hosts import MAX_REFUSING_HOSTS, hosts_to_leave_alone, with_refusal
from chaosd.ledger.shown import DoorCause, DoorResult, Method, Served, Shown, Weakness
from chaosd.ledger.witnessed import Witnessed
from chaosd.measure.front_door.advice import Evicted, with_front_door
from chaosd.measure.front_door.lag import (
    Observed,
    count_tries,
    find_clues,
    fit_sleep_seconds,
    judge_tries,
)
from chaosd.measure.service.containers import Patchable, ServingPod
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.shutdown.stop_and_start import Sample
from tests.evidence.findings import drops, fleet_of, of_chart
from tests.evidence.kills import KEPT, NOW, WEB, kill
from tests.measure.pods import META
from tests.support.tables import named_rows

INSIDE = replace(KEPT, method=Method.PATH, has_balancer=True)
SOUND = Shown(passed={"cutsRequests": ""}, checks={WEB: INSIDE})


def observe(fails, pods=2, sleep=4, status=502, **more):
    """Ten requests a second, until the check stops by its own rule."""
    observed = Observed(pods, [], sleep_seconds=sleep, ended_at=sleep + 1, **more)
    for step in range(6000):
        at = step / 10
        observed.tries.append(Sample(at, f"status {status}", status) if fails(at) else Sample(at))
        if step % 20 == 0 and observed.is_over(at):
            break
    return observed


def lagging(lag, pods=2, sleep=4, seed=0, **more):
    chance = random.Random(seed).random
    return observe(lambda at: sleep < at < lag and chance() < 1 / pods, pods, sleep, **more)


def judged(observed, **fields):
    return judge_tries(count_tries(DoorResult("Ingress web", **fields), observed), observed)


def showed(observed, earlier=(), shown=SOUND, hook=None, **fields):
    lifecycle = {"preStop": hook or {"sleep": {"seconds": observed.sleep_seconds}}}
    spec = {"containers": [{"name": "app", "lifecycle": lifecycle}, {"name": "proxy"}]}
    pod = msgspec.convert({"metadata": {**META, "name": "a"}, "spec": spec}, ServingPod)
    serving = Serving(container="app", grace_seconds=26 + observed.sleep_seconds)
    evicted = Evicted(pod, serving, Patchable(("app", "proxy")))
    return with_front_door(shown, judged(observed, **fields), evicted, earlier)


@pytest.mark.parametrize("pods", [2, 10])
def test_with_random_balancing_the_sleep_covers_the_lag(pods):
    for seed in range(30):
        result = judged(lagging(25, pods, seed=seed))
        assert result.served is Served.NO
        assert 30 <= fit_sleep_seconds(result) <= 40
    assert judged(lagging(25, pods, sleep=30)).served is Served.YES


@named_rows(
    ("observed", "why"),
    {
        "two errors": (observe(lambda at: at in (6, 7)), "too few to judge"),
        "far apart": (observe(lambda at: at in (6, 7, 11)), "may be chance"),
        "many strays": (observe(lambda at: 0 < at < 90 and at % 8 == 0), "may be chance"),
        "a pause": (replace(lagging(0), tries=lagging(0).tries[40:]), "too far apart"),
        "a pause as it stops": (
            replace(lagging(0), tries=lagging(0).tries[:40] + lagging(0).tries[60:]),
            "too far apart",
        ),
        "few": (replace(lagging(0), tries=lagging(0).tries[::4]), "too few"),
        "never ended": (replace(lagging(0), ended_at=None), "time limit"),
        "51 pods": (lagging(0, 51), "Among 51 pods"),
    },
)
def test_stray_errors_and_gaps_leave_a_blind_spot(observed, why):
    record = kill(1, shown=showed(observed))
    assessment = assess(record)
    assert (assessment.outcome, assessment.weaknesses) == ("survived", [])
    assert "balancerLags" not in record.shown.passed
    step = tell(record).next_step
    assert "Not tested: requests through its load balancer." in step
    assert why in step
    assert ("Ingress web failed" in tell(record).cost) == bool(observed.failures)


@named_rows(
    ("observed", "why"),
    {
        "a late blip": (observe(lambda at: at in (30, 30.1, 30.2)), "may be chance"),
        "late 500s": (observe(lambda at: at in (20, 22, 24), status=500), "status 500"),
        "500s all along": (observe(lambda at: at in (4, 6, 8, 19, 31), status=500), "status 500"),
        "while it slept": (
            replace(lagging(25), sleep_seconds=20, ended_at=21),
            "still in its preStop sleep",
        ),
        "a control": (lagging(25, controls=[Sample(9, "refused")]), "its other pods failed"),
        "a leaky bucket": (lagging(999), "rate limit"),
        "a fixed window": (observe(lambda at: 10 < at % 60 < 20), "rate limit"),
        "a later ban": (observe(lambda at: at in (4.2, 4.4, 4.6) or 30 < at < 50), "rate limit"),
        "a ban": (observe(lambda at: at > 4), "rate limit"),
    },
)
def test_other_failures_accuse_nobody_and_are_no_pass(observed, why):
    record = kill(1, shown=showed(observed))
    assessment = assess(record)
    assert (assessment.outcome, assessment.weaknesses) == ("unmeasured", [])
    assert "loadBalancer" in [spot.code for spot in assessment.blind_spots]
    assert "balancerLags" not in record.shown.passed
    account = tell(record)
    assert why in account.cost
    assert "Ingress web failed" in account.cost
    assert "load balancer's log" in account.next_step
    assert "kept serving" not in " ".join(details_of(record))


@pytest.mark.parametrize(("start", "outcome"), [(4, "failed"), (8, "failed"), (8.5, "unmeasured")])
@pytest.mark.parametrize("status", [None, 404, 500, 503])
def test_a_total_outage_is_the_pods_if_it_begins_at_its_stop(start, status, outcome):
    record = kill(1, shown=showed(observe(lambda at: start <= at < 15, status=status)))
    assert assess(record).outcome == outcome
    is_lag = outcome == "failed" and status in (None, 503)
    assert [each.code for each in record.shown.weaknesses] == (["balancerLags"] if is_lag else [])


@named_rows(
    ("fails", "outcome"),
    {
        "an outage": (lambda at: 10 < at < 20, "unmeasured"),
        "strays": (lambda at: 0 < at < 90 and at % 8 == 0, "survived"),
    },
)
def test_a_kill_of_an_earlier_release_is_judged_by_its_bursts(fails, outcome):
    door = replace(judged(observe(fails)), together=None)
    assert assess(upgrade_kill(kill(1, shown=replace(SOUND, front_door=door)))).outcome == outcome


def unready(until, status=503, *, is_from_proxy=False):
    """The pod has no sleep, and drains by itself for 12 s."""
    tries = lagging(until, sleep=0, status=status).tries
    tries += [Sample(tries[-1].at + step / 10) for step in range(1, 100)]
    tries = [replace(each, is_from_proxy=is_from_proxy) for each in tries]
    return Observed(2, tries, sleep_seconds=0, ended_at=12, is_readiness_path=True)


@pytest.mark.parametrize("status", [404, 500, 503])
def test_the_readiness_path_accuses_nobody_while_the_pod_runs(status):
    record = kill(1, shown=showed(unready(8, status)))
    assert (assess(record).outcome, record.shown.weaknesses) == ("unmeasured", ())
    assert "that no Kubernetes probe requests" in tell(record).next_step


def test_the_readiness_path_counts_afterwards_or_as_a_proxys_error():
    assert judged(unready(8, is_from_proxy=True)).served is Served.NO
    assert judged(unready(8, 502)).served is Served.NO
    late = judged(unready(25))
    assert (late.served, round(late.failures[0].first)) == (Served.NO, 12)
    assert late.failed == sum(burst.count for burst in late.failures)


PROBE = {"readinessProbe": {"httpGet": {}}}
HOOK = {"lifecycle": {"preStop": {"sleep": {"seconds": 10}}}}
EARLY, DROPS, LAGS = "readyTooEarly", "dropsConnections", "balancerLags"


@named_rows(
    ("container", "observed", "codes"),
    {
        "no probe, no hook": ({}, lagging(18, sleep=0), [EARLY, DROPS]),
        "no probe": (HOOK, replace(lagging(18, sleep=3), sleep_seconds=10, ended_at=11), [EARLY]),
        "over before the new pod": ({}, lagging(2.5, sleep=0), [LAGS]),
        "a probe": (PROBE, lagging(18, sleep=0), [LAGS]),
        "a backend's 500s": (PROBE, lagging(2, sleep=0, status=500), [DROPS]),
        "500s despite a hook": (PROBE | HOOK, lagging(14, sleep=10, status=500), []),
        "two 502s": (PROBE, observe(lambda at: at in (0.2, 0.4), sleep=0), [DROPS]),
        "two late 502s": (PROBE, observe(lambda at: at in (20, 21), sleep=0), []),
        "the readiness path": (PROBE, unready(8), []),
        "a rate limit": ({}, lagging(999, sleep=0), []),
    },
)
def test_the_fix_for_a_url_fits_the_pod_and_the_time_of_the_failures(container, observed, codes):
    spec = {"containers": [{"name": "app", **container}]}
    pod = msgspec.convert({"metadata": {**META, "name": "a"}, "spec": spec}, ServingPod)
    serving = Serving(
        container="app", why_unprobed=None if "readinessProbe" in container else "none"
    )
    clues = find_clues(replace(observed, successor_ready_at=3))
    result = judged(observed, is_url=True)
    shown = with_front_door(Shown(), result, Evicted(pod, serving), None, clues)
    assert [each.code for each in shown.weaknesses] == codes
    assert all("seconds: 10" in each.remedy for each in shown.weaknesses if each.code == DROPS)


def warming(start, end, seed=0, sleep=15, ready_at=3, also=lambda _: False, **more):
    """One of two pods fails from ``start`` to ``end``. The victim ends a second after its sleep."""
    chance = random.Random(seed).random
    return observe(
        lambda at: (start <= at < end and chance() < 0.5) or also(at),
        sleep=sleep,
        successor_ready_at=ready_at,
        **more,
    )


def at_url(observed, unprobed=None):
    spec = {"containers": [{"name": "app", **PROBE, **HOOK}]}
    pod = msgspec.convert({"metadata": {**META, "name": "a"}, "spec": spec}, ServingPod)
    evicted = Evicted(pod, Serving(container="app", why_unprobed=unprobed))
    result = judged(observed, is_url=True)
    shown = with_front_door(Shown(), result, evicted, None, find_clues(observed))
    return shown.front_door.served, [each.code for each in shown.weaknesses]


@named_rows(
    "times",
    {
        "while the victim sleeps": {"start": 2.5, "end": 10},
        "a slow balancer": {"start": 10, "end": 16, "sleep": 20},
        "beyond the victim's end": {"start": 3, "end": 25},
        "after the victim's end": {"start": 20, "end": 28, "sleep": 5, "ready_at": 20},
        "and the balancer lags": {"start": 3, "end": 8, "also": lambda at: 15 < at < 16},
    },
)
@pytest.mark.parametrize("status", [500, 502, 503])
@pytest.mark.parametrize("unprobed", [None, "its probe only connects"])
def test_a_url_finds_a_pod_that_is_ready_too_early(times, status, unprobed):
    for seed in range(10):
        assert at_url(warming(**times, seed=seed, status=status), unprobed) == (Served.NO, [EARLY])


@named_rows(
    "observed",
    {
        "before the new pod was Ready": warming(0, 8),
        "long after it was Ready": warming(15, 20, sleep=30),
        "a victim that stops at once": warming(0, 2.5, ready_at=0.5),
        "no new pod": warming(3, 8, ready_at=None),
        "a stall of the balancer": warming(0, 0, also=lambda at: 3 < at < 6),
        "a blip": warming(0, 0, also=lambda at: 3 < at < 3.5),
        "a URL that flaps": warming(3, 6, also=lambda at: 30 < at < 31),
        "background errors": warming(3, 6, also=lambda at: at % 7 == 0),
        "the victim's readiness path": warming(3, 12, status=503, is_readiness_path=True),
    },
)
def test_other_failures_during_the_sleep_blame_no_new_pod(observed):
    assert at_url(observed) == (Served.NOT_MEASURED, [])


def test_a_lag_that_begins_as_the_new_pod_is_ready_stays_a_lag():
    assert at_url(warming(10, 18, sleep=10, ready_at=10)) == (Served.NO, [LAGS])


def test_the_daemon_leaves_the_new_pod_to_its_direct_test():
    assert judged(warming(3, 10)).served is Served.NOT_MEASURED


def test_a_total_outage_may_come_back():
    # With least connections, the pod gets all requests again whenever the balancer retries it.
    assert judged(observe(lambda at: 4 < at < 8 or 18 < at <= 22)).failures[-1].last == 22


def test_stray_errors_neither_hide_a_lag_nor_lengthen_the_sleep():
    observed = observe(lambda at: (4 < at < 10 and round(at * 10) % 2) or at in (38, 66))
    observed.tries[200] = Sample(20, "status 500", 500)
    result = judged(observed)
    assert (result.served, fit_sleep_seconds(result), round(result.seconds)) == (Served.NO, 20, 6)


def test_a_sleep_that_did_not_happen_excuses_nothing():
    assert judged(replace(lagging(25), sleep_seconds=60)).served is Served.NO


def test_the_account_names_the_balancer_and_the_patch_covers_the_pod():
    record = kill(1, shown=showed(lagging(25)))
    account = tell(record)
    assert account.word == "not survived"
    assert "test requests through Ingress web failed, over 2" in account.cost
    assert account.next_step.endswith(f"sending it requests. Get the patch: chaosd report {WEB}")
    assert "none of 140 test requests to Service web failed" in " ".join(details_of(record))
    (weakness,) = record.shown.weaknesses
    pod = yaml.safe_load(weakness.remedy)["spec"]["template"]["spec"]
    assert pod["terminationGracePeriodSeconds"] == 66
    assert [each["lifecycle"]["preStop"]["sleep"]["seconds"] for each in pod["containers"]] == [
        40,
        40,
    ]
    assert "Every rollout and drain" in weakness.remedy


def test_a_hook_that_runs_a_command_gets_a_sentence():
    (weakness,) = showed(lagging(25), hook={"exec": {}}).weaknesses
    assert "wait 36 s longer" in weakness.remedy


def test_with_more_than_ten_pods_it_is_not_measured_and_has_the_fix():
    account = tell(kill(1, shown=showed(lagging(25, 11))))
    assert account.word == "not measured"
    assert "among 11 pods" in account.cost
    assert "Fix: make the pod sleep in preStop" in account.next_step


def test_a_pass_clears_the_blind_spot_of_that_balancer_only():
    record = kill(1, shown=showed(lagging(0)))
    assert tell(record).next_step == (
        "Found nothing to fix. chaosd can't test streams and idle keep-alive connections."
    )
    assert "up to 1 s too early could be missed" in " ".join(details_of(record))
    second = kill(1, shown=showed(lagging(0), other="Ingress inner"))
    assert tell(second).next_step.startswith("Found nothing to fix. Not tested: Ingress inner.")


@pytest.mark.parametrize(("lag", "outcome"), [(0, "survived"), (25, "failed"), (999, "unmeasured")])
def test_a_url_can_fail_or_pass_a_workload(lag, outcome):
    unsent = Shown(checks={WEB: replace(INSIDE, method=Method.ENDPOINTS)})
    record = kill(1, shown=showed(lagging(lag), None, unsent, is_url=True))
    assert assess(record).outcome == outcome
    assert f"of {record.shown.front_door.tries:,} test requests" in tell(record).cost


def test_it_agrees_with_the_other_weaknesses():
    dropping = replace(SOUND, weaknesses=(drops(),))
    assert showed(lagging(2, sleep=0), shown=dropping).weaknesses == (drops(),)
    lags, dropped = showed(lagging(25, sleep=0), shown=dropping).weaknesses
    assert ("seconds: 40" in lags.remedy, "seconds" in dropped.remedy) == (True, False)
    early = replace(SOUND, weaknesses=(Weakness("readyTooEarly", ""),))
    assert showed(lagging(25), shown=early).front_door.served is Served.NOT_MEASURED


@named_rows(
    ("earlier", "now", "code"),
    {
        "health checks": ([lagging(13)], lagging(34, sleep=25), "balancerOutlastsSleep"),
        "shortened again": ([lagging(34, sleep=25)], lagging(13), "balancerOutlastsSleep"),
        "half the advice": ([lagging(25)], lagging(25, sleep=15), "balancerLags"),
        "much shorter": ([lagging(13)], lagging(27, sleep=25), "balancerLags"),
        "the same sleep": ([lagging(25)], lagging(45), "balancerLags"),
        "a pass since": ([lagging(0), lagging(13)], lagging(34, sleep=25), "balancerLags"),
    },
)
def test_no_longer_sleep_is_suggested_once_one_has_not_helped(earlier, now, code):
    (weakness,) = showed(now, [*map(judged, earlier)]).weaknesses
    assert (weakness.code, "seconds:" in weakness.remedy) == (code, code == "balancerLags")


def progress(*results, **more):
    """Each kill has another setup."""
    kills = (
        kill(9 - day, shown=shown, revision=Revision(f"{day}", f"{day}"), **more)
        for day, shown in enumerate(results)
    )
    return Progress(assess(each).workloads[WEB] for each in kills)


def test_only_a_pass_at_the_same_door_confirms_the_fix():
    failed, passed = showed(lagging(13)), showed(lagging(0))
    assert [(each.code, each.has_failed) for each in progress(failed).to_fix] == [
        ("balancerLags", True)
    ]
    cached = replace(SOUND, front_door=DoorResult(why="a cache", cause=DoorCause.CACHE))
    elsewhere = replace(passed.front_door, route="Ingress inner", other="Ingress web")
    for blind in (SOUND, cached, replace(passed, front_door=elsewhere)):
        assert progress(failed, blind).status == "changed"
    assert [each.code for each in progress(failed, passed).fixed] == ["balancerLags"]
    again = showed(lagging(34, sleep=25), [failed.front_door])
    assert not progress(failed, again).to_retest
    assert progress(failed, again, passed).status == "passed"


def test_a_failure_at_the_door_needs_a_pass_there_even_without_a_weakness():
    failed = replace(showed(lagging(13)), weaknesses=())
    cached = replace(SOUND, front_door=DoorResult(why="a cache", cause=DoorCause.CACHE))
    passed = showed(lagging(0))
    elsewhere = replace(passed.front_door, route="Ingress inner", other="Ingress web")
    worse = replace(failed, checks={WEB: replace(INSIDE, served=Served.NO)})
    for failures in ([failed], [failed, worse], [failed, worse, worse]):
        for blind in (SOUND, cached, replace(passed, front_door=elsewhere)):
            assert progress(*failures, blind).status == "changed"
        assert progress(*failures, passed).status == "passed"


def test_a_failure_at_a_second_door_does_not_replace_that_at_the_first():
    failed = replace(showed(lagging(13)), weaknesses=())
    at_second = [
        replace(each, front_door=replace(each.front_door, route="Ingress b", other="Ingress web"))
        for each in (failed, showed(lagging(0)))
    ]
    assert progress(*at_second).status == "passed"
    assert progress(failed, *at_second).status == "changed"


def test_a_failure_at_the_door_needs_a_pass_there_after_a_rollback():
    at_door, passed = replace(showed(lagging(13)), weaknesses=()), showed(lagging(0))
    inside = replace(SOUND, checks={WEB: replace(INSIDE, served=Served.NO)})
    for retest, status in ((SOUND, "changed"), (passed, "passed")):
        story = zip("abbac", (at_door, passed, inside, inside, retest), strict=True)
        kills = (
            kill(9 - day, shown=shown, revision=Revision(f"{day}", setup))
            for day, (setup, shown) in enumerate(story)
        )
        assert Progress(assess(each).workloads[WEB] for each in kills).status == status


def test_errors_at_the_door_that_a_witness_tolerates_do_not_hold_up_another_fix():
    intact = Witnessed(ok=500, lost=0, is_read_back=True, is_final=True, tolerance=30)
    lossy = replace(showed(lagging(13)), weaknesses=(), witnesses={WEB: replace(intact, lost=3)})
    retested = progress(lossy, replace(SOUND, witnesses={WEB: intact}), with_data=(WEB,))
    assert [each.code for each in retested.fixed] == ["losesData"]


def test_an_unchecked_door_does_not_bring_the_short_sleep_back():
    dropping = replace(SOUND, weaknesses=(drops(),))
    kills = kill(2, shown=showed(lagging(25, sleep=0), shown=dropping)), kill(1, shown=dropping)
    to_fix = Progress(assess(each).workloads[WEB] for each in kills).to_fix
    assert [each.code for each in to_fix if "seconds:" in each.remedy] == ["balancerLags"]


def test_a_chart_gets_no_patch():
    services = fleet_of(*of_chart("base", 3, *showed(lagging(25)).weaknesses))
    (cause,) = group_by_cause(services.workloads)
    assert (cause.services, cause.remedy) == (3, None)


def test_a_refusal_lasts_a_week_and_no_tenant_pushes_it_out():
    refusals = with_refusal({}, "shop", "a", NOW)
    for number in range(MAX_REFUSING_HOSTS):
        refusals = with_refusal(refusals, "loud", f"h{number}", NOW + timedelta(hours=1))
    assert len(refusals) == MAX_REFUSING_HOSTS
    assert "a" in hosts_to_leave_alone(refusals, NOW + timedelta(days=6.9))
    assert "a" not in hosts_to_leave_alone(refusals, NOW + timedelta(days=7))


def test_a_sleep_command_that_did_not_wait_is_replaced():
    shown = showed(lagging(20, sleep=0), hook={"exec": {"command": ["sleep", "10"]}})
    (weakness,) = shown.weaknesses
    assert "sleep of 30 s. Its preStop hook didn't wait" in weakness.said
    assert "preStop: {exec: null, sleep: {seconds: 30}}" in weakness.remedy
