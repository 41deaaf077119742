"""When a deleted pod gets its signals, and with which exit code it ends.

It follows `killContainer` in k8s.io/kubernetes/pkg/kubelet/kuberuntime.
"""

import re
from dataclasses import dataclass

from chaosd.sandbox.objects import Json, field

SIGKILLED = 137
SIGTERMED = 143
_MIN_GRACE_SECONDS = 2
"""The kubelet always leaves this much between SIGTERM and SIGKILL, also after a long hook."""
_SLEEP = re.compile(r"\bsleep (\d{1,9})\b")


@dataclass(frozen=True, slots=True)
class Termination:
    """Seconds after the deletion: until the pod's server stops, and until its containers exit."""

    serves_for: float
    runs_for: float
    exit_code: int


def plan_termination(pod: Json, on_sigterm: str, stop_seconds: float) -> Termination:
    """How a pod ends whose program needs `stop_seconds` after SIGTERM.

    `on_sigterm` is "ignore" (it goes on serving), "die" (it has no handler), or anything else for
    a program that closes its port and exits with 0.
    """
    grace = pod["metadata"].get("deletionGracePeriodSeconds", 0)
    sigterm = min(grace, max(map(_pre_stop_seconds, pod["spec"]["containers"]), default=0))
    sigkill = max(grace, sigterm + _MIN_GRACE_SECONDS)
    if on_sigterm == "ignore":
        return Termination(sigkill, sigkill, SIGKILLED)
    if on_sigterm == "die":
        return Termination(sigterm, sigterm, SIGTERMED)
    if sigterm + stop_seconds > sigkill:
        return Termination(sigterm, sigkill, SIGKILLED)
    return Termination(sigterm, sigterm + stop_seconds, 0)


def _pre_stop_seconds(container: Json) -> int:
    """How long its preStop hook sleeps, by the `sleep` action or by a command that says so."""
    command = field(container, "lifecycle.preStop.exec.command") or ()
    if sleep := _SLEEP.search(" ".join(map(str, command))):
        return int(sleep[1])
    return int(field(container, "lifecycle.preStop.sleep.seconds") or 0)


def failing_probe_seconds(pod: Json) -> int | None:
    """How long the HTTP readiness probe of its first container takes to fail; None without one."""
    probe = field(next(iter(pod["spec"]["containers"]), None), "readinessProbe") or {}
    if "httpGet" not in probe:
        return None
    return int(probe.get("periodSeconds", 10) * probe.get("failureThreshold", 3))
