"""Slow requests to a real server that stops well or badly."""

from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from threading import Event
from typing import Any

import pytest

from chaosd.api_client.clock import ServerClock
from chaosd.evidence.weakness_table import CUTS_REQUESTS, DROPS_CONNECTIONS
from chaosd.ledger.shown import Shown
from chaosd.measure.shutdown.in_flight import SlowRequest, Stop, evaluate_requests, why_unfit
from chaosd.measure.shutdown.slow_path import MAX_REQUESTS, SlowPlan, SlowRequests
from chaosd.measure.shutdown.victim_client import Peer
from chaosd.sandbox.scenarios import HTTP
from chaosd.sandbox.server import HttpPods
from tests.measure.kills import PROBED, SPEED, Kills, codes, web
from tests.measure.servers import CLOSING, HOST, OK, SlowServer, free_port, threads
from tests.support.marks import linux_only
from tests.support.waiting import until

FAST = 10
ERROR = OK.replace(b"200 OK", b"500 Cancelled")
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"


class Check:
    """A check of a server whose slow path takes 8 s, on a clock that runs fast."""

    def __init__(self, sleep: float = 0, grace: float = 600, seconds: float = 8) -> None:
        port = free_port()
        self.server = SlowServer((HOST, port), seconds / FAST)
        self.clock = ServerClock(speed=FAST)
        self.is_permitted = True
        self._peer = Peer(HOST, port, "web.shop.svc", is_permitted=lambda: self.is_permitted)
        self._stop = Stop(grace, sleep)
        self.has_ended = Event()
        """Set when it sends no more requests."""

    @contextmanager
    def killed(self) -> Iterator[None]:
        """Send the kill when the check is ready. After the block, the check has run out."""
        plan = SlowPlan("/slow", ("/ready", "/"), patience=60)
        with closing(self.server), threads() as start:
            self.holder = SlowRequests(self._peer, self._stop, self.clock, plan, start)
            start(self._hold)
            until(self.holder.ready.is_set)
            self.holder.record_kill(self.clock.boot())
            yield

    def _hold(self) -> None:
        self.holder.run()
        self.has_ended.set()

    def run(self) -> str:
        """Why nothing is known after a kill that the server ignores."""
        with self.killed():
            pass
        return self.holder.evaluate().unknown[CUTS_REQUESTS]

    def stopped_by(self, stop: Callable[[SlowServer], None]) -> Shown:
        with self.killed():
            until(lambda: self.server.slow_requests >= 3)
            stop(self.server)
        return self.holder.evaluate()


def drain_with_connection_close(server: SlowServer) -> None:
    server.quick = CLOSING


@pytest.mark.realtime
@pytest.mark.parametrize("stop", [SlowServer.close, drain_with_connection_close])
def test_a_server_that_finishes_its_requests_passes(stop: Callable[[SlowServer], None]) -> None:
    shown = Check().stopped_by(stop)
    assert ([*shown.passed], shown.weaknesses, shown.unknown) == ([CUTS_REQUESTS], (), {})


@pytest.mark.realtime
@pytest.mark.parametrize("last_words", [b"", OK[:-1], ERROR], ids=["nothing", "half", "500"])
def test_a_server_that_ends_its_requests_cuts_them(last_words: bytes) -> None:
    shown = Check().stopped_by(lambda server: server.abort(last_words))
    assert (codes(shown), shown.passed) == ({CUTS_REQUESTS}, {})


@pytest.mark.realtime
def test_half_an_answer_without_a_length_clears_nobody() -> None:
    def drain_too_briefly(server: SlowServer) -> None:
        drain_with_connection_close(server)
        until(check.has_ended.is_set)
        server.abort(b"HTTP/1.1 200 OK\r\n\r\nhalf")

    check = Check()
    shown = check.stopped_by(drain_too_briefly)
    assert (shown.passed, shown.weaknesses) == ({}, ())


@pytest.mark.realtime
def test_a_failed_request_is_followed_by_a_quick_one() -> None:
    """By the next slow one the pod may be gone, and nothing would show that it was stopping."""
    check = Check(seconds=3)
    with check.killed():
        check.server.fail(ERROR)
    assert check.server.paths.count(["/ready"]) > check.server.slow_requests + 1


@pytest.mark.realtime
def test_requests_are_few_and_each_follows_an_answer_on_its_connection() -> None:
    check = Check(seconds=3)
    assert "not seen starting to shut down" in check.run()
    assert (check.server.slow_requests, check.server.most_in_flight) == (MAX_REQUESTS, 2)
    assert {tuple(paths) for paths in check.server.paths} == {("/ready",), ("/ready", "/slow")}


@pytest.mark.realtime
def test_requests_wait_for_the_end_of_a_prestop_sleep() -> None:
    """Else all would be used up before SIGTERM."""
    check = Check(sleep=500)
    with check.killed():
        check.holder.close()
    assert check.server.slow_requests == 1


@pytest.mark.realtime
def test_no_request_could_last_until_the_pod_is_killed() -> None:
    check = Check(grace=20, seconds=4)
    check.run()
    assert check.server.slow_requests <= 9


def test_a_server_that_keeps_no_connection_gets_no_slow_request() -> None:
    check = Check()
    check.server.quick = CLOSING
    assert "keeps no connection open" in check.run()
    assert check.server.slow_requests == 0


def test_a_quick_request_that_is_refused_is_not_repeated() -> None:
    check = Check()
    check.server.quick = OK.replace(b"200 OK", b"401 Unauthorized")
    assert "refused a quick request (status 401)" in check.run()
    assert check.server.paths == [["/ready"], ["/"]]


def test_a_server_needs_no_page_at_its_root() -> None:
    check = Check(seconds=2)
    check.server.quick, check.server.slow = OK.replace(b"200 OK", b"404 Not Found"), ERROR
    assert "status 500" in check.run()
    assert check.server.paths == [["/ready"], ["/", "/slow"], ["/"]]


def test_nothing_is_sent_without_permission() -> None:
    check = Check()
    check.is_permitted = False
    assert "may still send" in check.run()
    assert check.server.paths == []


@pytest.mark.parametrize(
    ("answer", "why"),
    [
        (ERROR, "status 500"),
        (b"\x00garbage\r\n\r\n", "no http answer"),
        (b"HTTP/1.1 200 OK\r\nX: " + b"x" * 200_000, "no http answer"),
        (b"HTTP/1.1 200 OK\r\n\r\n" + bytes(17 * 2**20), "more than"),
        (CHUNKED + b"1\r\nx\r\n" * 20_000 + b"0\r\n\r\n", "pieces"),
    ],
    ids=["error", "garbage", "endless header", "endless body", "tiny chunks"],
)
def test_a_path_that_fails_its_trial_is_not_requested_again(answer: bytes, why: str) -> None:
    check = Check(seconds=2)
    check.server.slow = answer
    assert why in check.run()
    assert check.server.slow_requests == 1


@pytest.mark.parametrize(
    ("seconds", "stop", "why"),
    [(0.9, Stop(30), "over a second"), (8, Stop(30, 20), "the 10 s"), (8, Stop(30, 10), "None")],
)
def test_a_path_must_be_slow_and_fit_the_grace_period(seconds: float, stop: Stop, why: str) -> None:
    assert why in str(why_unfit(SlowRequest(0, seconds, 200), stop))


def request(sent: float, ended: float, status: int | None = 200, **more: Any) -> SlowRequest:
    return SlowRequest(sent, ended, status, **({"is_cut": not status, "is_accepted": True} | more))


@pytest.mark.parametrize(
    ("requests", "stopping"),
    [
        ([request(0, 2)], 3),
        ([request(0, 2)], -1),
        ([request(2.9, 4, None, is_accepted=False)], 3),
        ([request(-1, 1, None), request(2, 4)], 9),
        ([request(-1, 1, 500)], None),
        ([request(1, 4), request(2, 9, None, is_cut=False)], 3),
    ],
    ids=["over by then", "before the kill", "crossed", "served on", "not stopping", "timeout"],
)
def test_what_was_not_in_flight_at_the_stop_proves_nothing(
    requests: list[SlowRequest], stopping: float | None
) -> None:
    shown = evaluate_requests(requests, Stop(30, sent_at=0), stopping)
    assert ([*shown.unknown], shown.passed, shown.weaknesses) == ([CUTS_REQUESTS], {}, ())


class HastyPods(HttpPods):
    """Pods that cut their requests at SIGTERM."""

    def ready(self, pod: dict[str, Any]) -> bool:
        address = self.address(pod), HTTP["containerPort"]
        if address not in self._listeners:
            server: Any = SlowServer(address, 6 / SPEED)
            self._listeners[address] = server
        return super().ready(pod)

    def kill(self, pod: dict[str, Any]) -> None:
        server: Any = self._listeners.get((self.address(pod), HTTP["containerPort"]))
        if server:
            server.abort()
        super().kill(pod)


@pytest.mark.realtime
@linux_only
def test_a_prestop_sleep_does_not_hide_cut_requests(tmp_path: Path) -> None:
    """The trial takes longer than the baseline, and the kill waits for it."""
    sleeps = {"lifecycle": {"preStop": {"sleep": {"seconds": 8}}}}
    fill = web(2, PROBED | sleeps, notes={"chaosd.io/slow-path": "/slow"})
    kills = Kills(tmp_path, fill, kubelet=HastyPods)
    with kills.site, kills.daemon:
        results = (kills.next() for _ in range(4))  # a busy machine may spoil one
        shown = next(shown for shown in results if CUTS_REQUESTS not in shown.unknown)
    assert CUTS_REQUESTS in codes(shown)
    assert "but it cuts requests in flight" in shown.passed[DROPS_CONNECTIONS]
