"""The process's clock: how responses set it, and when it can't be trusted."""

import contextlib
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from email.utils import format_datetime

import pytest

from chaosd.api_client.api import Api
from chaosd.api_client.clock import ServerClock
from chaosd.calls import CallFailed
from chaosd.http import Reply
from tests.support.clock import VirtualClock
from tests.support.scripted import NO_RETRIES, ScriptedTransport, reply

SECOND = timedelta(seconds=1)


class Server:
    """An API server whose clock is right, and a process on a machine whose clock is ``off``."""

    def __init__(self, off: float = 0.0) -> None:
        self.time = VirtualClock()
        self.time.advance(0.37)
        self.clock = ServerClock(lambda: self.time.now() + off * SECOND, self.time.boot)

    def answer(self, ahead: float = 0.0, takes: float = 0.02, status: int = 200) -> None:
        """One answer, of a server whose clock is ``ahead``, dated half-way."""

        def answered() -> Reply:
            self.time.advance(takes / 2)
            date = format_datetime(self.time.now() + ahead * SECOND, usegmt=True)
            self.time.advance(takes / 2)
            return reply(status, date=date)

        self.hears(answered)

    def hears(self, answer: Reply | Callable[[], Reply]) -> None:
        """Any answer."""
        api = Api(ScriptedTransport([answer]), self.clock, retry=NO_RETRIES)
        with contextlib.suppress(CallFailed):
            api.seed()

    def wrong_by(self) -> float:
        """Seconds between the process's time and the true one."""
        return abs((self.clock.now() - self.time.now()).total_seconds())


@pytest.mark.parametrize("off", [-93_600.0, -7.0, 6.0, 93_600.0])
@pytest.mark.parametrize("takes", [0.0, 0.4, 1.9])
def test_a_machines_wrong_clock_does_not_matter(off: float, takes: float) -> None:
    """One answer tells the time to a second or so; more of them tell parts of a second too."""
    server = Server(off)
    server.answer(takes=takes)
    assert server.wrong_by() <= 1 + takes
    for _ in range(20):
        server.time.advance(4.07)
        server.answer()
    assert server.wrong_by() <= 0.1


def test_a_machines_right_clock_is_left_alone() -> None:
    """Nothing jumps to and fro with the whole seconds of answers."""
    server = Server(0.0)
    for _ in range(50):
        server.time.advance(0.13)
        server.answer()
        assert server.wrong_by() == 0


def test_a_later_change_of_the_machines_clock_has_no_effect() -> None:
    """Only the boot clock carries the time forward."""
    wrong = [timedelta(0)]
    time = VirtualClock()
    clock = ServerClock(lambda: time.now() + wrong[0], time.boot)
    wrong[0] = timedelta(hours=26)
    time.advance(30)
    assert clock.now() == time.now()


def test_the_time_is_in_doubt_until_an_answer_and_again_after_a_minute_without() -> None:
    """An old answer says nothing of the clock now; the next one makes it good at once."""
    server = Server()
    assert "has not reported its time" in server.clock.doubt()
    server.answer()
    server.time.advance(60)
    assert server.clock.doubt() is None
    server.time.advance(1)
    assert server.clock.doubt()
    server.answer()
    assert server.clock.doubt() is None


@pytest.mark.parametrize(
    "useless",
    [
        reply(200),
        reply(200, b"{}", date="yesterday"),
        reply(200, b"{}", date="Mon, 05 Jan 2026 09:00:00 -0000"),
    ],
)
def test_a_response_without_a_readable_date_is_ignored(useless: Reply) -> None:
    """No time is better than a wrong one."""
    server = Server()
    server.hears(useless)
    assert server.clock.doubt()


def test_slow_responses_and_gateway_responses_are_ignored() -> None:
    """They neither correct the time nor cast doubt on it."""
    server = Server()
    server.answer()
    server.answer(ahead=500, takes=10)
    server.answer(ahead=500, status=502)
    assert (server.clock.doubt(), server.wrong_by()) == (None, 0)


def test_a_slow_first_answer_corrects_a_wrong_machine_and_leaves_the_doubt() -> None:
    """What is written down meanwhile is not from days ahead."""
    server = Server(93_600.0)
    server.answer(takes=10)
    assert server.wrong_by() <= 11
    assert server.clock.doubt()


def test_the_time_is_in_doubt_while_api_servers_disagree() -> None:
    """Behind a load balancer, one of three has a clock of its own. The time stays as it was."""
    server = Server()
    for _ in range(30):
        server.answer()
        server.answer(ahead=3600)
        server.time.advance(5)
        assert "disagree about the time" in server.clock.doubt()
        assert server.wrong_by() == 0
    server.time.advance(56)
    server.answer()
    assert server.clock.doubt() is None


@pytest.mark.parametrize("by", [-3600.0, 3600.0])
def test_a_server_whose_clock_was_set_is_believed_after_a_while(by: float) -> None:
    """All answers say the same for a minute; then that is the time, after another minute."""
    server = Server()
    server.answer()
    doubts = []
    for _ in range(140):
        server.time.advance(1)
        server.answer(ahead=by)
        doubts.append(bool(server.clock.doubt()))
    assert doubts.index(False) in range(110, 130)
    assert not any(doubts[130:])
    assert abs(server.wrong_by() - abs(by)) < 1


def test_a_sped_up_clock_keeps_all_proportions() -> None:
    """Time, boot clock and waiting run at one speed."""
    passed = [0.0]
    start = datetime(2026, 3, 4, tzinfo=UTC)
    clock = ServerClock(lambda: start, lambda: passed[0], speed=10)
    passed[0] = clock.real(60)
    assert (clock.now() - start, clock.boot()) == (timedelta(seconds=60), 60)


def test_a_sped_up_clock_works_on_a_machine_that_has_been_up_for_years() -> None:
    """At this speed, the boot was before the year 1."""
    uptime = [timedelta(days=1000).total_seconds()]
    start = datetime(2026, 3, 4, tzinfo=UTC)
    clock = ServerClock(lambda: start, lambda: uptime[0], speed=1000)
    uptime[0] += 1
    assert clock.now() == start + 1000 * SECOND
    clock.synchronize(start + 1003 * SECOND, clock.boot(), clock.boot())
    assert (clock.now(), clock.doubt()) == (start + 1003 * SECOND, None)
