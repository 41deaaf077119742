"""Timeouts count against a workload only if its remaining pods caused them, not the network."""

import socket

import pytest
from msgspec.structs import replace

from chaosd.evidence.wording.account import tell
from chaosd.ledger.shown import CheckCause, Method, Served
from chaosd.measure.client.dial import dial, judge_error
from chaosd.measure.client.wire import Silence
from chaosd.measure.service.kept_serving import (
    KillTimes,
    Observed,
    check_service,
    count_lost_at_stop,
)
from chaosd.measure.service.overload import as_sibling, mark_overload
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request, Route
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot, Sample
from tests.evidence.kills import checked
from tests.support.tables import named_rows

HUNG = Sample(0, "no answer within 2 s", is_timeout=True, has_hung=True)
UNCONNECTED = replace(HUNG, has_hung=False)
RECOVERED_AT = 15


def samples(first, last, failure=HUNG, *, every=0.5):
    times = (round(-5 + step * every, 1) for step in range(int(65 / every)))
    return [
        replace(failure, at=at) if first <= at <= last else Sample(at, status=200) for at in times
    ]


def observe(controls, *, failing=(1, 20), read_took=0.0):
    return Observed(
        kills=[KillTimes(0, 0.1)],
        tries=samples(*failing, every=0.1),
        controls=mark_overload({"web-b": controls}, 0, RECOVERED_AT),
        snapshots=[EndpointSnapshot(each.at, read_seconds=read_took) for each in samples(0, 0)],
        recovered_at=RECOVERED_AT,
    )


def judge(observed):
    return check_service(Serving("web", 8080, "main"), Route(Method.PATH), observed, 2)


def test_a_remaining_pod_that_accepts_connections_but_hangs_fails_the_kill():
    observed = observe(samples(1, 20))
    check = judge(observed)
    assert (check.served, check.cause) == (Served.NO, CheckCause.OVERLOAD)
    assert tell(checked(1, check)).next_step.startswith("Fix: add a replica")
    assert count_lost_at_stop(observed) == 0  # no preStop sleep would help


@named_rows(
    ("controls", "failing", "cause"),
    {
        "connections time out too": (samples(1, 20, UNCONNECTED), (1, 20), CheckCause.SLOW_PODS),
        "it long outlasts the recovery": (samples(1, 59), (1, 59), CheckCause.SLOW_PODS),
        "it never served": (samples(1, 20)[12:], (1, 20), CheckCause.SLOW_PODS),
        "it hung before the kill": (samples(-1, 20), (1, 20), None),
        "only two requests hung": (samples(2, 2.5), (1, 3), None),
    },
)
def test_otherwise_nobody_is_blamed(controls, failing, cause):
    check = judge(observe(controls, failing=failing))
    assert (check.served, check.cause) == (Served.NOT_MEASURED, cause)


def test_a_siblings_timeouts_say_nothing_of_the_workloads_own_pods():
    controls = [as_sibling(tried) for tried in samples(1, 20)]
    check = judge(replace(observe([]), controls=controls))
    assert (check.served, check.cause) == (Served.NOT_MEASURED, None)


def test_a_slow_chaosd_neither_blames_nor_suspects_the_pods():
    check = judge(observe(samples(1, 20), read_took=1.5))
    assert (check.served, check.cause, check.was_slow) == (Served.NOT_MEASURED, None, True)


@pytest.mark.parametrize("request_", [Request("/", "web"), Request("/", "web", tls=True)])
def test_a_server_that_accepts_nothing_has_hung(request_):
    """The kernel completes the handshake for it. The timeout is short, so a pause may use it up."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        tries = (dial(0, *server.getsockname(), request_, 0.2) for _ in range(50))
        assert any(tried.has_hung for tried in tries)


@pytest.mark.parametrize("error", [TimeoutError(), Silence(0.9)])
def test_a_timeout_that_the_connection_or_a_pause_has_used_up_is_no_hang(error):
    tried = judge_error(0, error, 2.0)
    assert (tried.is_timeout, tried.has_hung) == (True, False)
