"""The rules for a Service whose node has died, on made-up samples."""

import socket

import pytest
from msgspec.structs import replace

from chaosd.ledger.dead_node import DeadPods
from chaosd.ledger.shown import CheckCause, Method, Served, ServiceCheck
from chaosd.measure.dead_node.ports import FreshPorts
from chaosd.measure.dead_node.rules import (
    ReadOfOtherNodes,
    count_hidden_outage,
    count_stuck_tries,
    with_costs,
    withhold_if_excessive,
    withhold_if_others_lapsed,
    withhold_if_reads_had_gap,
    without_excused,
)
from chaosd.measure.service.kept_serving import (
    KillTimes,
    Observed,
    allow_for_failover,
    check_service,
)
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Route
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot, Sample
from chaosd.measure.why import blame_service

NOTICED = 48
ENDPOINTS = Route(Method.ENDPOINTS, why="not opted in", cause=CheckCause.NOT_OPTED_IN)
ONE_OF_THREE = DeadPods(pods=1, others=2)


def observe(*failing, empty=(0, 0)):
    """Each of ``failing`` has a first and a last second, and one in how many tries fail then."""

    def fails(step):
        return any(first <= step / 10 < last and step % n == 0 for first, last, n in failing)

    tries = [
        Sample(n / 10, "no answer") if fails(n) else Sample(n / 10, status=200)
        for n in range(-50, 1100)
    ]
    snapshots = [
        EndpointSnapshot(at, serving_pods=not empty[0] <= at < empty[1]) for at in range(-5, 110)
    ]
    return Observed([KillTimes(0, NOTICED)], tries, snapshots=snapshots, recovered_at=100)


def judge(observed):
    dead = with_costs(ONE_OF_THREE, observed, NOTICED)
    judged = without_excused(observed, NOTICED)
    check = check_service(Serving("web", 8080, "main"), Route(Method.PATH), judged, 3)
    return replace(withhold_if_excessive(check, dead, observed), dead=dead)


def test_the_share_of_the_dead_pods_is_excused_but_counted():
    check = judge(observe((6, 52.9, 3)))
    assert (check.served, check.failed) == (Served.YES, 0)
    assert (check.dead.failed, check.dead.tries, check.dead.seconds) == (157, 469, 46.8)


@pytest.mark.parametrize("late", [(50, 55, 3), (90, 92, 1)], ids=["routing", "a new pod"])
def test_what_fails_later_is_judged_by_the_limit_of_an_eviction(late):
    assert judge(observe((6, 50, 3), late)).served is Served.NO


@pytest.mark.parametrize(
    "observed", [observe((6, 50, 2)), observe((6, 50, 3), empty=(20, 25))], ids=["half", "empty"]
)
def test_more_than_their_share_is_no_pass_and_blames_nobody(observed):
    check = judge(observed)
    assert (check.served, check.cause) == (Served.NOT_MEASURED, CheckCause.BEYOND_SHARE)


@pytest.mark.parametrize(
    ("empty", "served"),
    [((NOTICED + 2, NOTICED + 3), Served.NOT_MEASURED), ((0, 0), Served.YES)],
    ids=["once", "never"],
)
def test_endpoints_pass_no_service_that_was_empty_just_after_the_notice(empty, served):
    observed = replace(observe(empty=empty), tries=[])
    judged = without_excused(observed, NOTICED)
    check = check_service(Serving("web", 8080, "main"), ENDPOINTS, judged, 3)
    check = withhold_if_excessive(check, ONE_OF_THREE, observed)
    assert (check.served, check.cause) == (served, CheckCause.NOT_OPTED_IN)


@pytest.mark.parametrize(
    ("empty", "seen"),
    [((29, 30), Served.NOT_MEASURED), ((0, 0), Served.YES)],
    ids=["once", "never"],
)
def test_a_quick_reboot_does_not_hide_that_all_pods_died(empty, seen):
    observed = replace(observe(empty=empty), tries=[])
    check = check_service(Serving("web", 8080, "main"), ENDPOINTS, observed, 2)
    assert (check.served, check.was_slow) == (seen, False)
    assert count_hidden_outage(check, ENDPOINTS, is_certain=True).served is Served.NO
    assert count_hidden_outage(check, ENDPOINTS, is_certain=False).served is Served.NOT_MEASURED


def test_a_gap_in_the_reads_may_hide_a_pod_that_served_elsewhere():
    observed = replace(observe(), tries=[])
    observed = replace(observed, snapshots=[it for it in observed.snapshots if not 1 < it.at < 70])
    check = check_service(Serving("web", 8080, "main"), ENDPOINTS, observed, 2)
    assert count_hidden_outage(check, ENDPOINTS, is_certain=True).served is Served.NOT_MEASURED


def by_endpoints(serving, empty=(0, 0)):
    observed = replace(observe(empty=empty), tries=[])
    check = check_service(serving, ENDPOINTS, observed, 2)
    return allow_for_failover(check, serving, observed)


def test_the_gap_of_a_failover_hides_how_long_the_dead_primary_was_listed():
    check = by_endpoints(Serving("web", 8080, "main", by_role=True), empty=(50, 56))
    assert check.is_failover
    check = count_hidden_outage(check, ENDPOINTS, is_certain=False)
    assert (check.served, check.is_failover) == (Served.NOT_MEASURED, False)


def test_a_readiness_probe_is_no_advice_for_a_service_whose_pods_all_died():
    check = by_endpoints(Serving("web", 8080, "main", why_unprobed="it has no readiness probe"))
    assert check.cause is CheckCause.UNPROBED
    check = count_hidden_outage(check, ENDPOINTS, is_certain=True)
    assert (check.served, check.cause) == (Served.NO, CheckCause.NOT_OPTED_IN)


@pytest.mark.parametrize(
    ("times", "expected"),
    [(range(30), Served.NO), ((1, 28), Served.NOT_MEASURED), ((28,), Served.NOT_MEASURED)],
    ids=["unbroken", "unread", "first read late"],
)
def test_a_stand_in_is_ruled_out_only_by_unbroken_reads(times, expected):
    check = by_endpoints(Serving("web", 8080, "main"), empty=(29, 30))
    check = withhold_if_reads_had_gap(
        check, [ReadOfOtherNodes(at, serves=False) for at in times], 0
    )
    check = count_hidden_outage(check, ENDPOINTS, is_certain=True)
    assert (check.served, check.was_slow) == (expected, expected is Served.NOT_MEASURED)


@pytest.mark.parametrize(("lapse", "expected"), [(None, Served.YES), (9, Served.NOT_MEASURED)])
def test_dead_pods_do_not_cover_for_a_pod_elsewhere_that_stopped_serving(lapse, expected):
    reads = [ReadOfOtherNodes(at, at != lapse) for at in range(NOTICED)]
    assert (
        withhold_if_others_lapsed(
            by_endpoints(Serving("web", 8080, "main")), ENDPOINTS, reads
        ).served
        is expected
    )
    requested = judge(observe((6, 50, 3)))
    assert withhold_if_others_lapsed(requested, Route(Method.PATH), reads) == requested


def test_a_service_of_one_pod_is_not_blamed_for_its_death():
    check = ServiceCheck(service="web-0", method=Method.ENDPOINTS)
    check = check.with_why(*blame_service("web-0", "is for this pod alone"))
    assert count_hidden_outage(check, ENDPOINTS, is_certain=True) == check


def test_connections_do_not_hide_that_every_request_failed():
    observed = observe((6, 50, 5), (6, 50, 7))
    tries = [replace(tried, is_request=round(tried.at * 10) % 5 == 0) for tried in observed.tries]
    assert judge(observed).served is Served.YES
    assert judge(replace(observed, tries=tries)).cause is CheckCause.BEYOND_SHARE


def test_a_control_that_failed_while_the_node_was_dying_excuses_nothing_later():
    observed = replace(observe((6, 56, 3)), controls=[Sample(52, "no answer")])
    assert judge(observed).served is Served.NO


@pytest.mark.parametrize(("until", "count"), [(75, 0), (75.5, 0), (80, 25)])
def test_it_is_stuck_only_if_it_fails_15_s_after_all_is_back(until, count):
    assert count_stuck_tries(observe((6, until, 2)), back=60) == count


def test_no_connection_reuses_a_source_port():
    sockets = FreshPorts()
    with socket.create_server(("127.0.0.1", 0), backlog=200) as server:

        def connect():
            with sockets.connect(*server.getsockname(), timeout=10) as connection:
                return connection.getsockname()[1]

        assert len({connect() for _ in range(150)}) == 150
