"""What the Service check measured, in words. These are chaosd's own tries, never real users."""

from __future__ import annotations

from chaosd.ledger.shown import FrozenPod, Method, Served, ServiceCheck
from chaosd.text import several

NOT_TESTED = "chaosd didn't test whether it kept serving"


def in_seconds(seconds: float) -> str:
    """Format a measured time, with a decimal below ten seconds."""
    return f"{seconds:.{0 if seconds >= 10 else 1}f} s"


def describe_tries(check: ServiceCheck) -> str:
    """Count a check's tries in words, such as "160 test connections"."""
    noun = "connection" if check.method is Method.CONNECTIONS else "request"
    return several(check.tries, f"test {noun}")


def describe_failed(failed: int, tries: str, seconds: float = 0.0) -> str:
    """Say how many of the ``tries`` failed, and over how many ``seconds`` if that is known."""
    if not failed:
        return f"none of {tries} failed"
    return f"{failed:,} of {tries} failed" + (f", over {in_seconds(seconds)}" if seconds else "")


def figures(check: ServiceCheck) -> str:
    """Describe what a check measured."""
    service = f"Service {check.service}" if check.service else "its Service"
    lasting = f" for {in_seconds(check.seconds)}" if check.seconds else ""
    if check.method in (None, Method.ENDPOINTS):
        if check.served is Served.YES:
            return f"{service} was never without a serving pod for long; it got no test requests"
        return f"{service} had no serving pod{lasting}"
    path = " for the probe's path" if check.method is Method.PROBE_PATH else ""
    seconds = check.seconds if check.served is Served.NO else 0.0
    text = describe_failed(check.went_wrong, f"{describe_tries(check)}{path} to {service}", seconds)
    return f"{text}; {describe_excused(check.excused)}" if check.excused else text


def reword_stored(why: str) -> str:
    """Reword a stored reason in which "callers" means chaosd's own check."""
    if not why.startswith("callers failed, but the policy"):
        return why
    unit = " grace period" if why.endswith(" s") else ""
    return f"the test{why.removeprefix('callers')}{unit}"


def describe_excused(count: int) -> str:
    """Name the errors of a readiness path that count as no failure."""
    requests = several(count, "test request")
    return f"the stopping pod answered {requests} with 503, which is normal on a readiness path"


def freeze_figures(pod: FrozenPod) -> str:
    """Describe for how long test requests failed, and when the frozen pod left its Service."""
    parts = []
    if pod.callers_failed:
        tolerance = f"the limit is {pod.tolerance:g} s"
        parts.append(f"test requests failed for {in_seconds(pod.callers_failed)} ({tolerance})")
    if pod.restarted and (pod.left_service is None or pod.left_service >= pod.held):
        parts.append(f"the frozen container was restarted after {in_seconds(pod.held)}")
    elif pod.left_service is not None:
        parts.append(f"the frozen pod left its Service after {in_seconds(pod.left_service)}")
    elif pod.stayed:
        parts.append(f"the frozen pod stayed in its Service for all {in_seconds(pod.held)}")
    else:
        parts.append("the frozen pod was not seen leaving its Service")
    return ", and ".join(parts)
