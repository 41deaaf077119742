"""The moments of a kill are those of its samples."""

from chaosd.ledger.shown import Burst, Moments, Served, ServiceCheck
from chaosd.measure.moments import MAX_BURSTS, service_moments, with_listing, with_pods
from chaosd.measure.service.kept_serving import KillTimes, Observed
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot, Sample, Timeline

BEGAN = 100.0
KILL = (KillTimes(100.0, 100.2),)


def test_many_failures_are_stored_as_a_few_bursts_that_count_them_all() -> None:
    times = [100.5, 100.6, *(100.0 + number**2 for number in range(2, 12))]
    observed = Observed(KILL, [*(Sample(at, "refused") for at in times), Sample(230.0)])
    moments = service_moments(observed, ServiceCheck(Served.NO, tries=13, failed=12), BEGAN)
    assert (moments.hit, moments.tried) == (0.2, 130)
    assert len(moments.failures) == MAX_BURSTS
    assert moments.failures[0] == Burst(0.5, 49, 8)
    assert sum(burst.count for burst in moments.failures) == 12


def test_failures_that_the_check_does_not_count_are_not_drawn() -> None:
    observed = Observed(KILL, [Sample(101.0, "timeout")])
    assert service_moments(observed, ServiceCheck(tries=1), BEGAN).failures == ()


def listing(*states: tuple[float, bool]) -> Moments:
    snapshots = [EndpointSnapshot(at, is_victim_ready=is_ready) for at, is_ready in states]
    return with_listing(Moments(), Observed(KILL, snapshots=snapshots), BEGAN)


def test_only_a_pod_that_was_in_its_service_can_leave_it() -> None:
    crashed = listing((99, True), (100.5, True), (101, False), (102, False), (104, True))
    assert crashed == Moments(left=1, rejoined=4)
    assert listing((99, False), (101, False)) == Moments()


def test_uninformative_connections_give_no_moment() -> None:
    victim = [Sample(100.3), Sample(100.4, "refused"), Sample(100.5, "refused")]
    timeline = Timeline(victim, [Sample(107.0)], [EndpointSnapshot(106.0, is_successor_ready=True)])
    seen = with_pods(Moments(), timeline, BEGAN, is_blind=False)
    assert seen == Moments(accepted=0.3, refused=0.4, successor=6, serving=7)
    assert with_pods(Moments(), timeline, BEGAN, is_blind=True) == Moments(successor=6)
