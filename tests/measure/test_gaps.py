"""A gap in the samples of an eviction is no all-clear, and confirms no fix."""

from pathlib import Path

import pytest

from chaosd.ledger.shown import Served, ServiceCheck, Shown
from chaosd.measure.results import with_check
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.shutdown.stop_and_start import (
    EndpointSnapshot,
    Sample,
    Timeline,
    describe_gap,
    evaluate_shutdown,
)
from tests.daemon.site import EVICTION
from tests.measure import kills
from tests.support.marks import linux_only
from tests.support.sandbox import Rule

WEB = Serving("web", 8080, "main")
READS = [
    EndpointSnapshot(at / 2, is_victim_ready=at < 0, is_successor_ready=at >= 8)
    for at in range(-10, 60)
]
"""Two a second. The new pod is Ready after 4 s."""


def refusal(at: float) -> Sample:
    return Sample(at, "connection refused", is_refused=True)


def connections(until: float) -> list[Sample]:
    return [Sample(at / 10) if at / 10 < until else refusal(at / 10) for at in range(-50, 200)]


GAPS = {
    "stopped in a gap": ("dropsConnections", Timeline([Sample(-0.1), refusal(3), refusal(3.1)])),
    "gone after a gap": ("dropsConnections", Timeline([Sample(-0.1)])),
    "one refusal": ("dropsConnections", Timeline([Sample(-0.1), refusal(0.1)])),
    "never tried": ("dropsConnections", Timeline()),
    "kill confirmed late": ("dropsConnections", Timeline(connections(3)).since(3)),
    "new pod tried late": (
        "readyTooEarly",
        Timeline(connections(12), [refusal(3.9), Sample(9)], READS),
    ),
    "new pod never tried": ("readyTooEarly", Timeline(connections(12), (), READS)),
    "first read is late": (
        "noReadyEndpoint",
        Timeline(connections(12), [Sample(20)], READS[50:]),
    ),
}


def served_with(timeline: Timeline, serving: Serving = WEB, grace: float | None = None) -> Served:
    """What becomes of a Service check in which no try failed."""
    gap = describe_gap(serving, timeline, grace)
    return with_check(Shown(), "web", ServiceCheck(Served.YES), gap).checks["web"].served


@pytest.mark.parametrize(("code", "timeline"), GAPS.values(), ids=GAPS)
def test_a_gap_clears_no_weakness_and_is_no_pass(code: str, timeline: Timeline) -> None:
    result = evaluate_shutdown(WEB, timeline, 2)
    assert result.weaknesses == ()
    assert code not in result.passed
    assert code in result.unknown
    assert served_with(timeline) is Served.NOT_MEASURED


def test_a_first_try_that_meets_the_kill_is_a_gap_and_no_network_policy() -> None:
    late = Timeline([refusal(0.5)])
    assert "gap" in evaluate_shutdown(WEB, late, 2).blind
    assert served_with(late) is Served.NOT_MEASURED


@pytest.mark.parametrize("stopped", [0.1, 1.9, 2.0, 2.1, 10])
def test_unbroken_samples_have_no_gap(stopped: float) -> None:
    assert served_with(Timeline(connections(stopped), [Sample(4.1)], READS)) is Served.YES


def test_samples_that_could_show_nothing_are_not_missed() -> None:
    assert served_with(Timeline(), Serving("web", 8080, why_blind="a mesh")) is Served.YES
    assert served_with(Timeline([Sample(-4, "no answer within 1 s")])) is Served.YES
    assert served_with(Timeline(), grace=1) is Served.YES


@pytest.mark.realtime
@linux_only
def test_a_stop_that_cannot_be_dated_withholds_the_pass_of_a_whole_kill(tmp_path: Path) -> None:
    """No try of the Service fails, but the eviction is confirmed only as the pod's sleep ends."""
    daemon = kills.Kills(tmp_path, kills.web(3, kills.PROBED | kills.PRE_STOP))
    daemon.site.api.faults.add(Rule("delay", "after", path=EVICTION, seconds=3.5))
    shown = daemon.first(lambda check: "gap while the pod stopped" in check.why)
    assert shown.checks[kills.WEB].served is Served.NOT_MEASURED
    assert "dropsConnections" in shown.unknown
