"""What samples of a kill show: when it is a weakness, and what they can't tell."""

from collections.abc import Sequence

import msgspec
import pytest
import yaml

from chaosd.ledger.shown import SECOND_REPLICA, Shown, Weakness
from chaosd.measure.service.containers import Patchable
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request
from chaosd.measure.shutdown.readiness_fix import delay_readiness
from chaosd.measure.shutdown.stop_and_start import (
    EndpointSnapshot,
    Sample,
    Timeline,
    evaluate_shutdown,
)
from tests.measure.pods import pod

WEB = Serving("web", 8080, "main")


def refusal(at: float) -> Sample:
    return Sample(at, "connection refused", is_refused=True)


def connections(until: float, start: float = -5.0, end: float = 40.0) -> list[Sample]:
    """A try each tenth of a second, accepted before ``until``."""
    times = [round(start + number / 10, 1) for number in range(round((end - start) * 10))]
    return [Sample(at) if at < until else refusal(at) for at in times]


def begun(ready: float, accepts: float) -> tuple[list[Sample], list[EndpointSnapshot]]:
    """A successor, and looks each half second at a Service of two, from which the victim is gone
    after 3 s."""
    tries = [refusal(at / 10) if at / 10 < accepts else Sample(at / 10) for at in range(200)]
    times = [number / 2 for number in range(-10, 80)]
    return tries, [EndpointSnapshot(at, at < 3, at < 0, 1, at >= ready) for at in times]


def shown(found: Sequence[Weakness]) -> dict[str, str]:
    return {weakness.code: weakness.said for weakness in found}


@pytest.mark.parametrize(
    ("stopped", "weak"), [(0.2, True), (1.9, True), (2.1, False), (10.3, False)]
)
def test_a_pod_that_stops_before_its_endpoints_are_removed_drops_connections(
    stopped: float, *, weak: bool
) -> None:
    """Nodes learn up to two seconds after its Service that a pod takes no more requests."""
    successor, snapshots = begun(4, 3.9)
    result = evaluate_shutdown(WEB, Timeline(connections(stopped), successor, snapshots), 2)
    weaknesses = result.weaknesses
    figure = f"{stopped:.1f} s after it was told to stop"
    if weak:
        assert figure in shown(weaknesses)["dropsConnections"]
        assert "- name: main\n          lifecycle:\n            preStop: " in weaknesses[0].remedy
    else:
        assert weaknesses == ()
        assert f"for {stopped - 0.1:.1f} s after" in result.passed["dropsConnections"]


def test_a_pod_that_accepts_connections_until_it_is_gone_drops_none() -> None:
    """The samples end with the pod, so there may be no refusal among them."""
    result = evaluate_shutdown(WEB, Timeline(connections(50, end=10)), 2)
    assert result.passed == {
        "dropsConnections": "it accepted connections for 9.9 s after it was told to stop"
    }


def test_a_short_grace_period_is_made_longer_by_the_sleep() -> None:
    """Or the sleep would use it up, and each pod would be killed at its end."""
    short = msgspec.structs.replace(WEB, grace_seconds=12)
    (weakness,) = evaluate_shutdown(short, Timeline(connections(0.1)), 2).weaknesses
    assert "terminationGracePeriodSeconds: 22\n" in weakness.remedy


@pytest.mark.parametrize(("accepts", "said"), [(10.0, "Ready 6 s before"), (4.3, "")])
def test_a_pod_that_is_ready_before_it_serves_is_reported_with_the_gap(
    accepts: float, said: str
) -> None:
    """Requests are sent there from then on."""
    successor, snapshots = begun(4, accepts)
    weaknesses = evaluate_shutdown(
        WEB, Timeline(connections(12), successor, snapshots), 2
    ).weaknesses
    assert said in shown(weaknesses).get("readyTooEarly", "")
    assert len(weaknesses) == bool(said)


def test_time_without_samples_shows_no_weakness() -> None:
    """Here nobody looked for three seconds, as on a busy machine."""
    _, snapshots = begun(4, 0)
    tries = [refusal(3.9), Sample(7.0)]
    late = [snapshot for snapshot in snapshots if not 0 < snapshot.at < 3]
    assert evaluate_shutdown(WEB, Timeline(connections(2.1), tries, late), 2).weaknesses == ()


def test_time_without_samples_clears_no_weakness() -> None:
    """Here it may have stopped at once."""
    tries = [connection for connection in connections(0.2) if not 0 < connection.at < 3]
    unknown = {"dropsConnections": "chaosd's checks had a gap while the pod stopped"}
    assert evaluate_shutdown(WEB, Timeline(tries), 2) == Shown(unknown=unknown)


@pytest.mark.parametrize(("stopped", "weak"), [(0.2, True), (10.2, False)])
def test_a_kill_whose_answer_comes_late_is_timed_from_its_request(
    stopped: float, *, weak: bool
) -> None:
    """Here it is known only after 12 s, when a preStop sleep of 10 s is over."""
    seen = Timeline(connections(stopped), sent=0).since(12)
    assert bool(evaluate_shutdown(WEB, seen, 2).weaknesses) is weak


def test_a_pod_that_never_accepted_connections_did_not_stop_accepting_them() -> None:
    """The first try of a short baseline may time out only after the kill."""
    dropped = Timeline([Sample(at + 0.5, "no answer within 1 s") for at in range(5)])
    result = evaluate_shutdown(WEB, dropped.since(0.1), 2)
    assert result.weaknesses == ()
    assert "no answer within 1 s" in result.blind


def test_a_fix_is_detected_even_where_connections_are_uninformative() -> None:
    """Else a workload in a mesh would keep its weaknesses for good."""
    meshed = Serving("web", 8080, why_blind="istio-proxy accepts them in its place")
    assert evaluate_shutdown(meshed, Timeline(snapshots=begun(4, 4)[1]), 2).passed == {
        "noReadyEndpoint": "its Service always had a ready pod",
    }


@pytest.mark.parametrize(("replicas", "remedy"), [(1, SECOND_REPLICA), (2, "")])
def test_the_time_without_any_ready_pod_is_measured(replicas: int, remedy: str) -> None:
    """The longest in one piece; a single check that finds none may be a moment."""
    snapshots = [
        EndpointSnapshot(at / 2, ready_pods=int(at / 2 < 1 or at / 2 >= 22 or at == 20))
        for at in range(60)
    ]
    (weakness,) = evaluate_shutdown(
        WEB, Timeline(connections(50), snapshots=snapshots), replicas
    ).weaknesses
    assert weakness == Weakness(
        "noReadyEndpoint", "no pod of Service web was ready for 11 s", remedy
    )
    blink = [EndpointSnapshot(at / 2, ready_pods=int(at != 9)) for at in range(60)]
    assert (
        evaluate_shutdown(WEB, Timeline(connections(50), snapshots=blink), replicas).weaknesses
        == ()
    )


def test_connections_that_fail_before_the_kill_are_not_blamed_on_the_workload() -> None:
    """A NetworkPolicy may keep chaosd out; and one lost packet afterwards is no end."""
    closed = [Sample(5.1 + at / 10, "no answer within 1 s" if at else "") for at in range(50)]
    blind = evaluate_shutdown(WEB, Timeline(closed, sent=9).since(10), 2)
    assert blind.weaknesses == ()
    assert "no answer within 1 s" in blind.blind
    slow = Timeline([refusal(at / 10) if at > 92 else Sample(at / 10) for at in range(200)], sent=9)
    (weakness,) = evaluate_shutdown(WEB, slow.since(10), 2).weaknesses  # its answer took a second
    assert weakness.said.startswith("a pod stopped accepting connections as soon as it was told")
    lost = [Sample(at / 10, "lost" if at == 1 else "") for at in range(-50, 100)]
    assert evaluate_shutdown(WEB, Timeline(lost), 2).weaknesses == ()


def test_a_shortened_grace_period_is_not_blamed_on_the_workload() -> None:
    """This pod would sleep for 10 s, and end by itself."""
    snapshots = [
        EndpointSnapshot(at / 2, has_victim=at / 2 < 7, is_victim_ready=False) for at in range(40)
    ]
    assert (
        evaluate_shutdown(WEB, Timeline(connections(1), snapshots=snapshots), 2, grace=1) == Shown()
    )


def test_a_slow_response_is_dated_at_its_request() -> None:
    """So the victim wasn't listed for 4 s, and its sleep of 5 s is enough."""
    snapshots = [
        EndpointSnapshot(4.0, read_seconds=4.5),
        EndpointSnapshot(4.5, is_victim_ready=False),
    ]
    assert evaluate_shutdown(WEB, Timeline(connections(5), snapshots=snapshots), 2).weaknesses == ()


def test_time_without_reads_clears_no_weakness() -> None:
    """Meanwhile the Service may have had no pod, and a new one may have refused connections."""
    tries, snapshots = begun(8, 15)
    seen = Timeline(
        (), tries[-1:], [snapshot for snapshot in snapshots if not 1 < snapshot.at < 20]
    )
    assert {"readyTooEarly", "noReadyEndpoint"}.isdisjoint(evaluate_shutdown(WEB, seen, 2).passed)


def test_a_new_pod_that_is_not_reached_at_first_is_neither_blamed_nor_cleared() -> None:
    """The network may need a while to let chaosd through to it."""
    tries = [Sample(at, "no answer within 1 s" if at < 7 else "") for at in range(3, 8)]
    result = evaluate_shutdown(WEB, Timeline((), tries, begun(4, 0)[1]), 2)
    assert result.weaknesses == ()
    assert "readyTooEarly" not in result.passed


@pytest.mark.parametrize("unprobed", ["it has no readiness probe", None])
def test_accepted_connections_clear_only_a_pod_whose_probe_calls_it(unprobed: str | None) -> None:
    """A server may accept connections, and answer 503 while it warms up."""
    served = msgspec.structs.replace(WEB, why_unprobed=unprobed)
    successor, snapshots = begun(4, 3.9)
    result = evaluate_shutdown(served, Timeline(connections(12), successor, snapshots), 2)
    assert ("readyTooEarly" in result.passed) is (unprobed is None)
    assert ("readyTooEarly" in result.unknown) is (unprobed is not None)


def test_errors_on_the_owners_path_show_a_pod_that_is_ready_too_early() -> None:
    """The suggested probe asks the same path, which stays text in YAML."""
    request = Request("/a: {b}#", "web.shop.svc", strict=True)
    tries = [Sample(at, "status 503", 503) for at in range(4, 12)] + [Sample(12, "", 200)]
    (weakness,) = evaluate_shutdown(
        WEB, Timeline((), tries, begun(4, 0)[1]), 2, request=request
    ).weaknesses
    assert weakness.said == "a new pod was Ready 7 s before it answered without an error"
    remedy = delay_readiness(pod(), WEB, request, Patchable())
    (container,) = yaml.safe_load(remedy)["spec"]["template"]["spec"]["containers"]
    assert container["readinessProbe"]["httpGet"]["path"] == "/a: {b}#"


def test_a_service_for_one_pod_of_several_may_be_empty() -> None:
    """Each member of a database may have one."""
    own = msgspec.structs.replace(WEB, is_only_pod=True)
    away = Timeline(snapshots=[EndpointSnapshot(at, ready_pods=0) for at in range(10)])
    assert evaluate_shutdown(own, away, 2).weaknesses == ()
    assert evaluate_shutdown(own, away, 1).weaknesses != ()
