"""What the exit of an evicted pod shows."""

from typing import Any

import msgspec
import pytest
import yaml

from chaosd.k8s.pods import ContainerStatus
from chaosd.measure.shutdown.pod_exit import PodExit, evaluate_ending
from tests.measure.pods import pod

SLEEPS = [
    {"sleep": {"seconds": 30}},
    {"exec": {"command": ["sleep", "30"]}},
    {"exec": {"command": ["/bin/sh", "-c", "sleep 30"]}},
]


def at_the_end(code: int, reason: str = "Error") -> PodExit:
    """It lasted for its 30 s."""
    status = {"name": "main", "state": {"terminated": {"exitCode": code, "reason": reason}}}
    return PodExit(30, 32, (msgspec.convert(status, ContainerStatus),))


def hooked(hook: dict[str, Any]) -> Any:
    return pod(lifecycle={"preStop": hook})


@pytest.mark.parametrize("victim", [pod(), hooked({"sleep": {"seconds": 10}})])
def test_exit_code_137_at_the_end_of_the_grace_period_is_an_ignored_sigterm(victim: Any) -> None:
    (weakness,) = evaluate_ending(victim, 30, at_the_end(137)).weaknesses
    assert weakness.code == "ignoresSigterm"
    assert "container main was killed at the end of its 30 s" in weakness.said


@pytest.mark.parametrize("code", [0, 137])
@pytest.mark.parametrize("hook", SLEEPS)
def test_a_hook_that_uses_up_the_grace_period_is_blamed_and_not_the_program(
    hook: dict[str, Any], code: int
) -> None:
    shown = evaluate_ending(hooked(hook), 30, at_the_end(code))
    (weakness,) = shown.weaknesses
    assert weakness.code == "preStopUsesGracePeriod"
    spec = yaml.safe_load(weakness.remedy)["spec"]["template"]["spec"]
    assert spec == {"terminationGracePeriodSeconds": 60}
    assert ("ignoresSigterm" in shown.passed) is (code == 0)


def test_a_hook_of_unknown_length_may_be_the_cause() -> None:
    victim = hooked({"exec": {"command": ["/drain.sh"]}})
    (weakness,) = evaluate_ending(victim, 30, at_the_end(137)).weaknesses
    assert "its preStop hook doesn't end in time, or it ignores SIGTERM" in weakness.said


@pytest.mark.parametrize("ending", [PodExit(2, 3), at_the_end(0), at_the_end(143)])
def test_a_pod_that_ends_by_itself_is_cleared_however_late_that_is_seen(ending: PodExit) -> None:
    shown = evaluate_ending(pod(), 30, ending)
    assert (shown.weaknesses, [*shown.passed]) == ((), ["ignoresSigterm"])


@pytest.mark.parametrize(
    "ending",
    [
        PodExit(30, 32),
        PodExit(600),
        at_the_end(137, "OOMKilled"),
        at_the_end(137, "ContainerStatusUnknown"),
    ],
)
def test_without_an_exit_code_of_the_kubelets_kill_nobody_is_blamed_or_cleared(
    ending: PodExit,
) -> None:
    shown = evaluate_ending(pod(), 30, ending)
    assert (shown.weaknesses, shown.passed, [*shown.unknown]) == ((), {}, ["ignoresSigterm"])


def test_a_hook_is_not_blamed_for_time_in_which_the_pod_was_not_read() -> None:
    assert evaluate_ending(hooked(SLEEPS[1]), 30, PodExit(1, 40)).weaknesses == ()


@pytest.mark.parametrize("closed", ["main", "other", None])
def test_a_server_that_stopped_listening_is_told_to_close_its_connections(
    closed: str | None,
) -> None:
    """It got SIGTERM. If it just exited, it would cut requests."""
    ending = msgspec.structs.replace(at_the_end(137), closed_container=closed)
    (weakness,) = evaluate_ending(pod(), 30, ending).weaknesses
    assert ("Connection: close" in weakness.remedy) is (closed == "main")
    assert ("ignore SIGTERM" in weakness.said) is (closed != "main")


def test_a_hook_is_not_cleared_by_time_in_which_the_pod_was_not_read() -> None:
    """A pass would confirm that the hook no longer uses up the grace period."""
    ending = msgspec.structs.replace(at_the_end(0), still_running_at=1)
    shown = evaluate_ending(hooked(SLEEPS[1]), 30, ending)
    assert (shown.weaknesses, shown.passed, [*shown.unknown]) == ((), {}, ["ignoresSigterm"])
