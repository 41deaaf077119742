"""The clauses for what a real caller of a frozen pod did, which results and timelines share.

For example: "a real caller, checkout, kept sending to the frozen pod for 44 s". chaosd sees only
the pod's sockets, so they never say that a call failed.
"""

from chaosd.evidence.figures import in_seconds
from chaosd.ledger.callers import Caller, Conduct
from chaosd.ledger.shown import FrozenPod

_LATE_SECONDS = 5
"""A caller that first sent later than this did not send all the time."""


def name_caller(caller: Caller, victim: str) -> str:
    """Name a caller briefly, with its namespace unless the workload ``victim`` shares that."""
    if caller.workload is None:
        return "an unknown caller"
    namespace, name = caller.workload.partition("/")[0], caller.workload.rpartition("/")[2]
    return name if victim.startswith(f"{namespace}/") else f"{namespace}/{name}"


def describe_caller(caller: Caller, victim: str, *, in_full: bool = False) -> str:
    """Say in a clause what a caller did. ``in_full`` adds the port, and any new connection."""
    text = f"{_introduce(caller, victim)} {_describe_conduct(caller)}"
    notes = [f"port {caller.port}"] if in_full else []
    is_stranger = caller.is_judged and caller.workload and not caller.has_opted_in
    if is_stranger and (caller.has_let_go or (in_full and caller.is_stuck)):
        notes.append("it has not opted in to chaosd's tests")
    if (
        in_full
        and caller.closed is not None
        and (queued := caller.queued_until or 0) > caller.closed
    ):
        text += f", but a new connection waited there until {in_seconds(queued)}"
    return f"{text} ({', '.join(notes)})" if notes else text


def describe_stay(caller: Caller, victim: str, pod: FrozenPod | None) -> str:
    """Say in a clause how a caller stayed on the frozen ``pod`` for too long."""
    text = describe_caller(caller, victim, in_full=not caller.is_stuck)
    left = pod.left_service if pod else None
    if caller.conduct is Conduct.KEPT_SENDING and left is not None and left < caller.last:
        text += f", though that pod left its Service after {in_seconds(left)}"
    if caller.is_stuck and not caller.is_grpc:
        text += " (the connection may be HTTP/2 or a WebSocket)"
    return text


def _introduce(caller: Caller, victim: str) -> str:
    """A sentence must not begin with the caller's name, which would get a capital."""
    name = name_caller(caller, victim)
    if caller.workload == victim:
        return f"another pod or container of {name}"
    return f"a real caller, {name}," if caller.workload else name


def describe_sending(caller: Caller) -> str:
    """Say how long it sent: "for 44 s", or "from 38 s to 44 s"."""
    last = in_seconds(caller.last)
    is_late = caller.first > _LATE_SECONDS
    return f"from {in_seconds(caller.first)} to {last}" if is_late else f"for {last}"


def _describe_conduct(caller: Caller) -> str:
    if caller.conduct is Conduct.KEPT_SENDING:
        return f"kept sending to the frozen pod {describe_sending(caller)}"
    if caller.closed is None:
        return "sent to the frozen pod, and kept its connection open"
    closed = in_seconds(caller.closed)
    if caller.conduct is Conduct.LET_GO:
        return f"disconnected from the frozen pod within {closed}"
    if caller.conduct is Conduct.WAITED:
        return f"disconnected from the frozen pod only after {closed}"
    return f"disconnected from the frozen pod within {closed}, or stopped"
