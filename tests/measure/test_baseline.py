"""The timeout of the owner's path follows the baseline's slowest answers. Real sockets."""

from contextlib import closing
from itertools import count
from threading import Event

import pytest

from chaosd.api_client.clock import ServerClock
from chaosd.ledger.shown import Method
from chaosd.measure.client.dial import TRY_TIMEOUT, Dialer
from chaosd.measure.service.baseline import NoisyBaseline, time_slowest_answer
from chaosd.measure.service.traffic_choice import Request, Route
from chaosd.measure.shutdown.stop_and_start import Sample
from chaosd.sandbox.listener import Listener
from tests.measure.servers import HOST, OK, free_port, threads
from tests.support.waiting import until

SLOW = 2.5


@pytest.mark.realtime
@pytest.mark.parametrize("pause", [0, 25], ids=["steady", "chaosd was stopped before"])
def test_a_slow_tail_gets_a_longer_timeout_and_is_then_no_failure(pause):
    numbers, turns = count(), count()

    def serve(connection):
        connection.recv(4096)
        if next(numbers) % 10 == 0:
            Event().wait(SLOW)
        connection.sendall(OK)

    port, clock = free_port(), ServerClock()
    route = Route(Method.PATH, address=HOST, port=port, request=Request("/", "web", strict=True))
    with closing(Listener((HOST, port), serve)), threads() as start:
        dialer = Dialer(route, port, clock, start, lambda: not 2 <= next(turns) < 2 + pause)
        baseline = NoisyBaseline(dialer, clock.boot() + 600)
        start(dialer.run)
        until(
            lambda: baseline.update(clock.boot()) or max([0, *dialer.durations().values()]) >= SLOW
        )
        baseline.end()
        dialer.stop()
    assert dialer.timeout > SLOW > TRY_TIMEOUT
    assert baseline.has_failures
    assert all(tried.is_served for tried in baseline.tries)


@pytest.mark.parametrize(("began", "slowest"), [(0.1, 0.5), (3.3, 3.5)], ids=["in", "after"])
def test_a_stop_of_chaosd_is_taken_off_only_the_answer_that_it_delayed(began, slowest):
    tries = [Sample(at) for at in (0.0, 0.1, 3.3, 3.4)]
    assert time_slowest_answer(tries, {0.0: 0.01, began: 3.5}) == pytest.approx(slowest)
