"""Puts the figures of the Service check into words, such as "9 of 160 test connections failed".

During a kill, the *Service check* sends test connections or requests (*tries*) to the workload's
Service, or only reads its endpoints. The functions here take what it stored, and return clauses
that results and timelines share, so that both give the same figures. They judge nothing.

The tries are chaosd's own, so the clauses always say "test", and never speak of users.
"""

from chaosd.ledger.request_path import quotable_path
from chaosd.ledger.shown import CheckCause, FrozenPod, Method, Served, ServiceCheck
from chaosd.text import several

NOT_TESTED = "chaosd didn't test whether it kept serving"


def in_seconds(seconds: float) -> str:
    """Format a measured time, with a decimal below ten seconds."""
    return f"{seconds:.{0 if seconds >= 10 else 1}f} s"


def describe_failed(failed: int, tries: str, seconds: float = 0.0) -> str:
    """Say how many tries failed, and over how many ``seconds`` if that is known.

    ``tries`` is the total in words, such as "160 test connections".
    """
    if not failed:
        return f"none of {tries} failed"
    return f"{failed:,} of {tries} failed" + (f", over {in_seconds(seconds)}" if seconds else "")


def describe_excused(count: int) -> str:
    """Say that a stopping pod answered ``count`` requests with 503, and why that is no failure."""
    requests = several(count, "test request")
    return f"the stopping pod answered {requests} with 503, which is normal on a readiness path"


def describe_tries(check: ServiceCheck, *, in_full: bool = False) -> str:
    """Count a check's tries, as in "160 test requests to /orders". ``in_full`` adds the Service."""
    noun = "connection" if check.method is Method.CONNECTIONS else "request"
    tries = several(check.tries, f"test {noun}")
    # Only some tries were requests, and the others just connected.
    if check.is_mixed and not in_full:
        tries = f"{check.tries:,} test connections and requests"
    # PATH is a path that the owner named. PROBE_PATH is that of the pod's own HTTP probe.
    path = quotable_path(check.path) if check.method is Method.PATH else None
    if path == "/":  # alone, it looks like punctuation
        path = "the path /"
    if check.method is Method.PROBE_PATH:
        path = "the health check's path" if in_full else name_health_check(check)
    if in_full:
        tries = f"{tries} for {path}" if path else tries
        return f"{tries} to {_name_service(check)}"
    return f"{tries} to {path}" if path else tries


def name_health_check(check: ServiceCheck) -> str:
    """Name the probe that a check requested, as in "its health check (/healthz)"."""
    if check.grpc:
        return "its gRPC health check"
    path = quotable_path(check.path)
    return f"its health check ({path})" if path else "its health check"


def describe_endpoints(check: ServiceCheck) -> str:
    """Say what a check saw that only read the Service's endpoints."""
    service = _name_service(check)
    if check.served is Served.YES:
        return f"{service} was never without a serving pod for long; it got no test requests"
    lasting = f" for {in_seconds(check.seconds)}" if check.seconds else ""
    where = " on the victim's node" if check.cause is CheckCause.NODE_LOCAL else ""
    return f"{service} had no serving pod{where}{lasting}"


def _name_service(check: ServiceCheck) -> str:
    return f"Service {check.service}" if check.service else "its Service"


def describe_frozen_pod(pod: FrozenPod) -> str:
    """Say when a frozen (suspended) pod left its Service, or was restarted."""
    # ``held`` is for how long it was frozen. Name the restart only if that came first.
    if pod.restarted and (pod.left_service is None or pod.left_service >= pod.held):
        return f"the frozen container was restarted after {in_seconds(pod.held)}"
    if pod.left_service is not None:
        return f"the frozen pod left its Service after {in_seconds(pod.left_service)}"
    if pod.stayed:
        return f"the frozen pod stayed in its Service for all {in_seconds(pod.held)}"
    return "the frozen pod was not seen leaving its Service"
