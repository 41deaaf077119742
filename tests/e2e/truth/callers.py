"""What the independent client saw, and whether that counts as "served".

Its longest run of failures decides. Between the two ``_BOUNDS`` of an action, either answer of
chaosd is accepted.
"""

import json
import subprocess
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from tests.e2e.cluster import Cluster
from tests.e2e.disturbance import overlaps
from tests.e2e.manifests import Workload

CONTROL = Workload("control", replicas=1)
_MAX_GAP = 1.5
"""Failures that are further apart are separate. With one bad pod of two, most are much closer."""
_MAX_FREEZE_GAP = 4.0
"""A frozen pod is one of three, and gets that share of the requests for much longer."""
_BOUNDS = {
    "evict": (0.7, 1.5),
    "drain": (0.7, 1.5),
    "take": (0.7, 1.5),
    "crash": (2.3, 4.0),
    "freeze": (10, 20),
}
"""Seconds of failing requests below which callers were served, and above which they were not. The
limits are 1 s, 3 s and 15 s. Near them, two clients that sample may fairly differ."""
_TIMEOUT = 2
"""Seconds that the client waits for an answer."""
_SLOW_TIMEOUT = 10
_LEAD = 3
"""Requests count from this many seconds before the kill. Earlier ones have ended by then."""
CONTROL_FAILED = "requests for the control failed at the same time"

type Request = tuple[float, str | None]
"""When it began, and its error."""


@dataclass(frozen=True)
class Met:
    """``served`` is "yes", "no", "noService", "borderline", or "disturbed" if that depends on
    requests that failed together with the control's. ``explained`` counts those. ``seconds`` is the
    longest run of failures. ``slow`` counts the slow requests on kept connections, and ``lost``
    those of them that failed."""

    served: str
    requests: int = 0
    errors: dict[str, int] | None = None
    seconds: float = 0.0
    failed_at: tuple[float, ...] = ()
    slow: int = 0
    lost: int = 0
    explained: int = 0

    @property
    def disturbance(self) -> str | None:
        """What the control met, if it explains every failed request."""
        return CONTROL_FAILED if 0 < self.explained == len(self.failed_at) else None


def judge(
    action: str,
    service: Sequence[Request],
    control: Sequence[Request],
    slow: Sequence[Request] = (),
    asked_at: float = 0.0,
) -> Met:
    """Grade the requests that the kill can have hit. It was asked for at ``asked_at``."""
    service = [(started, error) for started, error in service if started >= asked_at - _LEAD]
    assert service, "the client sent nothing during the kill"
    slow = [(started, error) for started, error in slow if started >= asked_at - _SLOW_TIMEOUT]
    failed_at = [started for started, error in service if error]
    stalls = [(started, started + _TIMEOUT) for started, error in control if error]
    unexplained = [at for at in failed_at if not overlaps(stalls, at, at + _TIMEOUT)]
    served, seconds = _grade(action, failed_at)
    if served != _grade(action, unexplained)[0]:
        served = "disturbed"
    errors = Counter(error for _, error in service if error)
    lost = sum(error is not None for _, error in slow)
    figures = (len(service), dict(errors), round(seconds, 2), tuple(failed_at), len(slow), lost)
    return Met(served, *figures, explained=len(failed_at) - len(unexplained))


def _grade(action: str, failed_at: Sequence[float]) -> tuple[str, float]:
    seconds = _longest_run(failed_at, _MAX_FREEZE_GAP if action == "freeze" else _MAX_GAP)
    served_below, failed_above = _BOUNDS[action]
    if seconds < served_below:
        return "yes", seconds
    return "no" if seconds > failed_above else "borderline", seconds


def _longest_run(times: Sequence[float], max_gap: float) -> float:
    longest = 0.0
    first = previous = float("-inf")
    for time in times:
        if time - previous > max_gap:
            first = time
        previous = time
        longest = max(longest, time - first)
    return longest


class Client:
    """A script that calls a Service from a ``pod`` until it is stopped."""

    def __init__(self, cluster: Cluster, namespace: str, *script: str, pod: str = "client") -> None:
        self._process = subprocess.Popen(
            ["kubectl", "-n", namespace, "exec", "-i", pod, "--", "python3", *script],
            env=cluster.environ,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        assert self._process.stdout.readline() == "started\n"

    def stop(self) -> dict[str, list[Request]]:
        """Return its requests: for the "service" and the "control", or the "slow" ones."""
        output, _ = self._process.communicate(timeout=60)
        return json.loads(output)


def scripts_for(workload: Workload, slow_callers: int) -> Iterator[tuple[str, ...]]:
    """Yield the command lines of a workload's clients."""
    target = (workload.protocol, workload.name, str(workload.ports[workload.protocol]))
    if slow_callers:
        yield ("pool.py", *target, str(slow_callers))
    if workload.has_service:
        yield ("client.py", *target, CONTROL.name)
