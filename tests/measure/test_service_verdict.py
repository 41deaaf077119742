"""The verdict of the Service check, from samples. The kill is sent at 0."""

from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess
from chaosd.evidence.checks.service import ServingCheck
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.account import tell
from chaosd.evidence.wording.serving_summary import describe_serving
from chaosd.history.old_records import upgrade_kill
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness
from chaosd.measure.results import with_check, with_grace, with_lost_tries
from chaosd.measure.service.kept_serving import (
    KillTimes,
    Observed,
    allow_for_failover,
    check_service,
    with_ports,
)
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request, Route
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot, Sample
from chaosd.measure.why import Why, blame_path
from tests.evidence.kills import checked
from tests.support.tables import named_rows

WEB = Serving("web", 8080, "main")
UNPROBED = replace(WEB, why_unprobed="container main has no readiness probe")
YES, NO, NOT_MEASURED = Served.YES, Served.NO, Served.NOT_MEASURED


def tries(fails: Callable[[float], bool] = lambda _: False, end: int = 20) -> list[Sample]:
    times = [number / 10 for number in range(-50, end * 10 + 1)]
    return [Sample(at, "connection refused" if fails(at) else "") for at in times]


def snapshots(
    empty: Callable[[float], bool] = lambda _: False, end: int = 20
) -> list[EndpointSnapshot]:
    times = [number / 2 for number in range(-10, end * 2 + 1)]
    return [EndpointSnapshot(at, serving_pods=0 if empty(at) else 2) for at in times]


def check(
    method: Method = Method.CONNECTIONS, served: Serving = WEB, replicas: int = 3, **seen: Any
) -> ServiceCheck:
    usual = {"kills": [KillTimes(0, 0.1)], "snapshots": snapshots(), "recovered_at": 15}
    usual["tries"] = [] if method is Method.ENDPOINTS else tries()
    return check_service(served, Route(method), Observed(**usual | seen), replicas)


def every_third(start: float, end: float) -> Callable[[float], bool]:
    """One of three pods fails."""
    return lambda at: start <= at <= end and round(at * 10) % 3 == 0


@pytest.mark.parametrize(
    ("fails", "served"),
    [
        (lambda _: False, YES),
        (every_third(0, 0.6), YES),
        (lambda at: at in (0.2, 9.0), YES),
        (every_third(0, 0.9), NOT_MEASURED),
        (lambda at: at in (0.2, 2.0), NOT_MEASURED),
        (every_third(0, 1.2), NO),
        (every_third(4, 12), NO),
    ],
)
def test_an_eviction_may_fail_single_requests_but_not_for_a_second(
    fails: Callable[[float], bool], served: Served
) -> None:
    assert check(tries=tries(fails)).served is served


def test_the_figures_are_those_since_the_kill() -> None:
    """Also the failures at the end, which had no control."""
    early = [snapshot for snapshot in snapshots() if not 4 < snapshot.at < 9]
    measured = check(tries=tries(lambda at: 1 <= at < 8), snapshots=early)
    assert measured == ServiceCheck(NO, "web", Method.CONNECTIONS, 203, 70, 6.9)


@pytest.mark.parametrize(
    ("fails", "served"),
    [
        (every_third(3, 4.2), YES),
        (every_third(3, 5.7), NOT_MEASURED),
        (every_third(3, 12), NO),
        (every_third(9, 12), NO),
    ],
)
def test_a_crash_may_cost_three_seconds_from_the_helpers_signal(
    fails: Callable[[float], bool], served: Served
) -> None:
    assert check(tries=tries(fails), kills=[KillTimes(0, 4)], is_crash=True).served is served


FAILING = tries(every_third(2, 9))


@pytest.mark.parametrize(
    ("seen", "why"),
    [
        ({"tries": tries(lambda at: at == -3 or 2 < at < 9)}, "failed before the kill"),
        ({"tries": FAILING[48:]}, "no time to try it before"),
        (
            {"tries": FAILING, "controls": [Sample(at, "timeout") for at in (3, 7)]},
            "remaining pods",
        ),
        (
            {
                "tries": FAILING,
                "snapshots": [snapshot for snapshot in snapshots() if not 1 < snapshot.at < 10],
            },
            "API server",
        ),
        (
            {
                "tries": FAILING,
                "snapshots": [replace(snapshot, read_seconds=2) for snapshot in snapshots()],
            },
            "API server",
        ),
    ],
    ids=["dirty baseline", "no baseline", "busy node", "no API server", "slow chaosd"],
)
def test_failures_without_a_control_are_inconclusive(seen: dict[str, Any], why: str) -> None:
    measured = check(**seen)
    assert measured.was_slow is ("snapshots" in seen or "no time" in why)
    assert measured.served is NOT_MEASURED
    assert why in measured.why


@named_rows(
    ("seen", "why"),
    {
        "gap in the requests": (
            {"tries": [attempt for attempt in tries() if not 1 < attempt.at < 3]},
            "had gaps",
        ),
        "requests end early": ({"tries": tries(end=10)}, "had gaps"),
        "not recovered": ({"recovered_at": None, "tries": tries(end=61)}, "not back"),
        "no serving endpoint": (
            {"snapshots": snapshots(lambda at: 2 < at < 9)},
            "no serving endpoint",
        ),
        "no readiness probe": ({"served": UNPROBED}, "no readiness probe"),
        "no readiness probe, by probe path": (
            {"served": UNPROBED, "method": Method.PROBE_PATH},
            "no readiness probe",
        ),
        "no readiness probe, by endpoints": (
            {"served": UNPROBED, "method": Method.ENDPOINTS},
            "no readiness probe",
        ),
        "Service for one pod": ({"served": replace(WEB, is_only_pod=True)}, "for this pod alone"),
        "always 404": (
            {"method": Method.PATH, "tries": [replace(attempt, status=404) for attempt in tries()]},
            "404",
        ),
        "endpoints empty for a moment": (
            {"method": Method.ENDPOINTS, "snapshots": snapshots(lambda at: at == 3)},
            "for a moment",
        ),
        "snapshots end early": (
            {"method": Method.ENDPOINTS, "snapshots": snapshots(end=2)},
            "could not always be read",
        ),
        "gap in the snapshots": (
            {"method": Method.ENDPOINTS, "snapshots": snapshots()[:12] + snapshots()[-5:]},
            "could not always be read",
        ),
    },
)
def test_no_workload_passes_a_check_that_could_not_have_failed(
    seen: dict[str, Any], why: str
) -> None:
    measured = check(**seen)
    assert measured.served is NOT_MEASURED
    assert why in measured.why


def test_the_owners_path_clears_a_pod_without_a_readiness_probe_if_it_was_asked() -> None:
    assert check(Method.PATH, UNPROBED).served is YES
    late = {"tries": tries(end=61), "snapshots": snapshots(end=90), "recovered_at": 90}
    assert check(Method.PATH, UNPROBED, **late).served is NOT_MEASURED
    assert check(Method.PATH, WEB, **late).served is YES


@pytest.mark.parametrize(
    "seen",
    [
        {"method": Method.ENDPOINTS},
        {"tries": tries(lambda _: True)[:5]},
        {"tries": tries(lambda at: 70 < at < 80, end=61), "recovered_at": 85},
    ],
    ids=["another protocol", "a NetworkPolicy", "after the last try"],
)
def test_a_service_without_a_serving_endpoint_failed_its_callers(seen: dict[str, Any]) -> None:
    measured = check(snapshots=snapshots(lambda at: 70 < at < 80, end=90), replicas=1, **seen)
    assert (measured.served, measured.method, measured.seconds) == (NO, Method.ENDPOINTS, 9)


def test_without_traffic_a_service_that_kept_an_endpoint_served() -> None:
    assert check(Method.ENDPOINTS).served is YES
    assert check(served=Serving()).served is Served.NO_SERVICE


def controls(error: Callable[[float], Sample | None]) -> list[Sample]:
    return [error(number / 2) or Sample(number / 2) for number in range(-10, 40)]


@pytest.mark.parametrize(
    ("error", "served"),
    [
        (lambda at: Sample(at, "status 503", 503) if 2 <= at <= 9 else None, NO),
        (lambda at: Sample(at, "refused", is_refused=True) if 2 <= at <= 9 else None, NO),
        (lambda at: Sample(at, "connection reset"), NO),
        (lambda at: Sample(at, "no answer") if 2 <= at <= 9 else None, NOT_MEASURED),
    ],
    ids=["all pods answer 503", "all pods refuse", "strict mTLS", "the network"],
)
def test_only_controls_that_fall_silent_excuse_failures(
    error: Callable[[float], Sample | None], served: Served
) -> None:
    assert check(Method.PATH, tries=FAILING, controls=controls(error)).served is served


@pytest.mark.parametrize(
    ("down", "outcome", "seen"),
    [
        (0, Outcome.RECOVERED, "kept its endpoints"),
        (1, Outcome.RECOVERED, "failed over: Service web, which selects one pod by its role, was"),
        (8, Outcome.RECOVERED, "down for 7.0 s"),
        (44, Outcome.FAILED, "did not keep serving"),
        (99, Outcome.FAILED, "did not keep serving"),
    ],
)
def test_a_primary_that_was_drawn_by_chance_may_fail_over(
    down: int, outcome: Outcome, seen: str
) -> None:
    primary = replace(WEB, is_only_pod=True, by_role=True)
    reads = snapshots(lambda at: 0 < at < down, end=20 if down == 99 else 60)
    observed = Observed([KillTimes(0, 0.1)], snapshots=reads, recovered_at=15)
    measured = allow_for_failover(check_service(primary, Route(), observed, 3), primary, observed)
    kill = checked(1, measured)
    assessment = assess(kill)
    assert assessment.outcome is outcome
    assert seen in describe_serving(kill)
    assert ("member: leader" in str(assessment.describe_coverage())) is (down in (1, 8))


@pytest.mark.parametrize("served", [WEB, UNPROBED])
def test_a_path_that_redirects_counts_as_connections(served: Serving) -> None:
    measured = check(Method.PATH, served, tries=[replace(tried, status=302) for tried in tries()])
    assert (measured.served, measured.method) == (YES, Method.CONNECTIONS)
    shown = Shown(checks={"a/Job/b": measured})
    coverage = ServingCheck("a/Job/b", FailureKind.EVICT, shown, False).coverage
    assert coverage.sentences.endswith("chaosd.io/check-path answers 302, not 2xx.")


def test_ports_are_named_only_if_one_was_tried() -> None:
    two = replace(WEB, shown_port="http", other_ports=("grpc",))
    tried = with_ports(check(), two)
    assert (tried.port, tried.unchecked) == ("http", ("grpc",))
    assert with_ports(check(Method.ENDPOINTS), two) == check(Method.ENDPOINTS)
    assert (tried.grpc, with_ports(check(), replace(two, protocol="grpc")).grpc) == (False, True)


# ---- together with the shutdown probe


def test_a_shortened_grace_period_is_not_blamed_on_the_workload() -> None:
    failed = check(tries=FAILING)
    assert with_grace(failed, WEB, 1).served is NOT_MEASURED
    assert with_grace(failed, WEB, 30) == with_grace(failed, WEB, None) == failed


def test_a_pod_that_was_ready_too_early_is_not_counted_as_serving() -> None:
    shown = with_check(Shown((Weakness("readyTooEarly", ""),)), "web", check())
    assert shown.checks["web"].served is NOT_MEASURED


def test_a_terminating_pod_that_served_is_no_outage() -> None:
    shown = Shown((Weakness("noReadyEndpoint", ""),))
    assert with_check(shown, "web", check()).weaknesses == ()
    assert with_check(shown, "web", check(tries=FAILING)).weaknesses == shown.weaknesses


def test_lost_requests_are_a_weakness_although_the_pod_accepted_connections() -> None:
    shown = with_lost_tries(Shown(passed={"dropsConnections": "it accepted"}), WEB, 2)
    assert (shown.passed, [weakness.code for weakness in shown.weaknesses]) == (
        {},
        ["dropsConnections"],
    )


@named_rows(
    ("seen", "can_path_help"),
    {
        "connections": ({}, True),
        "the probe's path": ({"method": Method.PROBE_PATH}, True),
        "endpoints": ({"method": Method.ENDPOINTS}, False),
        "a path, but Ready after the last request": (
            {
                "method": Method.PATH,
                "tries": tries(end=61),
                "snapshots": snapshots(end=90),
                "recovered_at": 90,
            },
            False,
        ),
    },
)
def test_repeating_is_no_advice_for_a_missing_readiness_probe(seen, can_path_help):
    result = check(served=UNPROBED, **seen)
    assert result.cause == "unprobed"
    of_earlier_release = replace(result, cause=None)
    for stored in (result, of_earlier_release):
        step = tell(upgrade_kill(checked(1, stored))).next_step
        assert step.startswith("Next: add a readiness probe")
        assert ("chaosd.io/check-path" in step) is can_path_help
    assert "check-path" not in tell(checked(1, replace(result, grpc=True))).next_step


def test_a_bad_path_is_still_named_if_there_is_no_readiness_probe():
    why = blame_path("must start with /")
    route = Route(Method.CONNECTIONS, why.text, cause=why.cause)
    seen = Observed(
        kills=[KillTimes(0, 0.1)], snapshots=snapshots(), recovered_at=15, tries=tries()
    )
    result = check_service(UNPROBED, route, seen, 3)
    account = tell(checked(1, result))
    assert result.served is NOT_MEASURED
    assert "must start with /" in account.cost
    assert "no readiness probe" in account.cost
    assert account.next_step.startswith("Next: name a working path")


def test_an_invalid_path_in_a_mesh_is_not_taken_for_a_missing_one():
    why = blame_path("must start with /")
    result = check(Method.ENDPOINTS).with_why(*why)
    assert "name a working path" in tell(checked(1, result)).next_step.lower()


def test_a_slow_chaosd_names_its_cpu_request():
    assert "CPU request" in tell(checked(1, check(tries=tries(end=10)))).next_step


@pytest.mark.parametrize("refused_at", [-5.0, -0.1])
def test_a_check_that_dropped_its_request_passes_only_by_connections(refused_at: float) -> None:
    route = Route(Method.PROBE_PATH, request=Request("/", "web"))
    route = route.without_request(Why("refused"), can_connect=True)
    seen = [replace(each, status=429) if each.at == refused_at else each for each in tries()]
    observed = Observed([KillTimes(0, 0.1)], seen, snapshots=snapshots(), recovered_at=15)
    result = check_service(WEB, route, observed, 3)
    assert (result.served, result.method) == (YES, Method.CONNECTIONS)
