"""Keeps slow requests in flight on a pod during its eviction, to see whether it finishes them.

The workload's owner names a *slow path*, which takes some seconds to answer, in the annotation
``chaosd.io/slow-path``. :class:`SlowRequests` runs on a thread from before the kill. It times the
path in one *trial*, and then overlaps requests for it, so that one is in flight at SIGTERM. The
workload passes if a request was in flight when the pod began to refuse or close connections, and
then succeeded. If the pod cut one off, it has the weakness ``cutsRequests``.

The kubelet doesn't say when it sends SIGTERM. So between the slow requests goes a *quick* GET,
which shows when the pod begins to stop. It is for the probe's path, the owner's ``check-path`` or
``/``, whichever the pod first doesn't refuse with a 4xx. Times are on the boot clock.
"""

import math
from contextlib import closing
from functools import partial
from http import HTTPStatus
from typing import override

from msgspec import Struct
from msgspec.structs import replace

from chaosd.api_client.clock import ServerClock
from chaosd.http import Deadline, describe_os_error
from chaosd.k8s.owner_keys import CHECK_PATH, SLOW_PATH
from chaosd.ledger.shown import Shown
from chaosd.measure.client.dial import StartThread
from chaosd.measure.client.http1 import HttpConnection
from chaosd.measure.client.wire import BadAnswer
from chaosd.measure.service.kept_serving import CLIENT_ERRORS
from chaosd.measure.shutdown.in_flight import (
    MAX_TRIAL_SECONDS,
    SlowRequest,
    Stop,
    evaluate_requests,
    why_unfit,
)
from chaosd.measure.shutdown.victim_client import Holder, Peer

MAX_REQUESTS = 20
"""Slow requests for one kill, including the trial."""
_MAX_IN_FLIGHT = 2
_MAX_PIECES = 10_000
"""Of one answer. Millions of tiny chunks would take the CPU from the checks of other workloads."""
QUICK_TIMEOUT = 1.0
"""Real seconds for a quick request."""
_TIME_TO_READ = 0.1  # seconds in which a server has begun to work on a request
_LEAD = 1.5  # seconds before SIGTERM at which the first request is sent
_SHORT_SLEEP = 4.0  # seconds: after a shorter hook, SIGTERM may come before the kill is confirmed


class SlowPlan(Struct, frozen=True):
    """What to request, and when."""

    path: str
    """The slow path."""
    quick_paths: tuple[str, ...]
    """The first one that the server doesn't refuse is used."""
    due: float = 0.0
    """When the kill is due."""
    patience: float = MAX_TRIAL_SECONDS
    """The seconds for which the kill waits for the trial."""


class _Connection(HttpConnection):
    """A connection to the victim that stays open between requests."""

    max_pieces = _MAX_PIECES

    def __init__(self, peer: Peer, deadline: Deadline) -> None:
        tls_host = peer.host if peer.tls else None
        super().__init__(peer.address, peer.port, deadline, tls_host, peer.sockets)
        self._peer = peer

    def fetch(self, path: str, deadline: Deadline) -> int:
        """Send a GET, and return the status of its complete answer. Raises OSError."""
        status = self.get(self._peer.host, path, deadline, keep=True, proto=self._peer.proto)
        self.read_to_end(deadline)
        return status


class _GiveUp(Exception):
    """No more requests are sent, for this reason."""


class SlowRequests(Holder):
    """Tries the slow path once, and then keeps it in flight until the victim begins to stop.

    Each slow request follows a quick one on the same connection. A server that closes connections
    has few workers, which slow requests would block, and even a sound one drops a connection that
    it has not yet accepted.
    """

    def __init__(
        self, peer: Peer, stop: Stop, clock: ServerClock, plan: SlowPlan, start: StartThread
    ) -> None:
        super().__init__(peer, stop, clock)
        self._plan = plan
        self._quick_paths = list(plan.quick_paths)
        self._start = start
        self._requests: list[SlowRequest] = []  # only the thread of a request replaces it
        self._accepted: set[int] = set()  # the indexes of requests that a quick one overtook
        self._stopping_at: float | None = None  # when the pod refused or closed a connection
        self._linger_seconds = 0.0  # seconds to wait for the end of a quick request that is overdue

    @override
    def _hold(self) -> str | None:
        try:
            # The trial shows whether the path works, and how long it takes.
            self._send(self._plan.patience)
            self._sleep_until(lambda: self._requests[0].ended)
            trial = self._requests[0]
            if why := why_unfit(trial, self._stop):
                return why
            if self._stop.sleep_seconds > _SHORT_SLEEP:
                # The preStop sleep leaves time to begin after the kill, so the kill needn't wait.
                self.ready.set()
                self._sleep_until(lambda: self._stop.sigterm_at - _LEAD)
            else:
                # SIGTERM may come at once, so the kill waits until a request is in flight.
                self._sleep_until(lambda: self._plan.due - 2 * _TIME_TO_READ)
            self._keep_in_flight(trial.ended - trial.sent)
        except _GiveUp as reason:
            return str(reason)
        return None

    def _keep_in_flight(self, seconds: float) -> None:
        """Send slow requests, which take ``seconds`` each, until the pod stops. Raises _GiveUp."""
        while len(self._requests) < MAX_REQUESTS:
            if self._clock.boot() + seconds > self._stop.let_go_at:
                break
            self._send(2 * seconds + _LEAD)
            self.ready.set()
            self._linger_seconds = seconds + _LEAD
            # Overlap them by half, so that one always has a good part of its time to go.
            self._wait_for_turn(self._requests[-1].sent + seconds / 2)
        # No more may be sent. Keep making quick requests until the last slow one has ended.
        while self._sleep_until(partial(float, self._clock.boot() + seconds / 4)):
            if self._requests[-1].ended < self._clock.boot():
                return
            self._connect().close()  # to see whether it begins to stop during the last one

    def _wait_for_turn(self, at: float) -> None:
        """Wait until ``at``, and until fewer than ``_MAX_IN_FLIGHT`` requests are in flight."""

        def turn_at() -> float:
            ends = sorted(request.ended for request in self._requests)
            return max(at, ends[-_MAX_IN_FLIGHT])

        def failed_at() -> float:
            newest = self._requests[-1]
            return math.inf if newest.has_succeeded else newest.ended

        self._sleep_until(lambda: min(turn_at(), failed_at()))
        if failed_at() < turn_at():
            self._connect().close()  # to see whether it is stopping, before it is gone
            self._sleep_until(turn_at)

    def _send(self, timeout: float) -> None:
        """Send a slow request, and see that the pod still serves others. Raises _GiveUp."""
        connection = self._connect()
        index = len(self._requests)
        request = SlowRequest(self._clock.boot())
        self._requests.append(request)
        try:
            self._start(partial(self._await_answer, index, connection, timeout))
        except RuntimeError:
            connection.close()
            raise _GiveUp("chaosd could start no more threads") from None
        self._sleep_until(lambda: request.sent + _TIME_TO_READ)
        self._connect().close()
        # The pod has answered a later request, so it had surely accepted this one.
        if self._requests[index].ended > self._clock.boot():
            self._accepted.add(index)

    def _await_answer(self, index: int, connection: _Connection, timeout: float) -> None:
        """Make the slow request number ``index``, on its own thread, and record how it ended."""
        request = self._requests[index]
        timeout = min(timeout, self._stop.let_go_at + 1 - request.sent)
        try:
            with closing(connection):
                status = connection.fetch(self._plan.path, Deadline(self._clock.real(timeout)))
            if connection.is_closed:
                request = replace(request, error="its answer has no length, so it may be cut short")
            else:
                request = replace(request, status=status)
        except TimeoutError:
            request = replace(request, error=f"no answer within {timeout:.0f} s")
        except OSError as error:
            # An answer that breaks the protocol or chaosd's limits wasn't cut off by the pod.
            is_cut = not isinstance(error, BadAnswer)
            request = replace(request, is_cut=is_cut, error=describe_os_error(error).lower())
        finally:
            self._requests[index] = replace(request, ended=self._clock.boot())

    def _connect(self) -> _Connection:
        """Open a connection that has answered a quick request and stays open. Raises _GiveUp.

        If the pod refuses or closes the connection, that is noted as the start of its shutdown.
        """
        if not self._may_send:
            raise _GiveUp("chaosd could not confirm that it may still send requests to the pod")
        began = self._clock.boot()
        quick = Deadline(QUICK_TIMEOUT)
        # gunicorn stops accepting at SIGTERM, but resets what waits only when it exits.
        linger = max(0.0, min(self._linger_seconds, self._stop.let_go_at - began))
        deadline = Deadline(QUICK_TIMEOUT + self._clock.real(linger))
        why = f"the pod took over {QUICK_TIMEOUT:g} s for a quick request"
        connection = None
        try:
            connection = _Connection(self._peer, deadline)
            path = self._quick_paths[0]
            status = connection.fetch(path, deadline)
            # Many servers simply have no page at their root, so that 404 is fine.
            is_refused = status in CLIENT_ERRORS and (status, path) != (HTTPStatus.NOT_FOUND, "/")
            if is_refused and not self._requests:  # the path is chosen before the trial
                connection.close()
                return self._connect_with_next_path(status)
            if not connection.is_kept:
                why = f"the server keeps no connection open, which {SLOW_PATH} needs"
                self._stopping_at = began
            elif quick.left > 0:
                return connection
        except TimeoutError:
            pass
        except OSError as error:
            why = f"a quick request to the pod failed ({describe_os_error(error).lower()})"
            if isinstance(error, ConnectionError):
                self._stopping_at = began
        if connection:
            connection.close()
        raise _GiveUp(why)

    def _connect_with_next_path(self, status: int) -> _Connection:
        """Drop a quick path that was refused, since a server may report each such request."""
        del self._quick_paths[0]
        if not self._quick_paths:
            why = f"the pod refused a quick request (status {status})"
            raise _GiveUp(f"{why}, so name a path that it accepts in {CHECK_PATH}")
        return self._connect()

    @override
    def evaluate(self) -> Shown:
        """Judge the slow requests so far, except for the first, which was the trial."""
        requests = [
            replace(request, is_accepted=index in self._accepted)
            for index, request in enumerate(list(self._requests))
        ]
        return evaluate_requests(requests[1:], self._stop, self._stopping_at, self._why_given_up)
