"""Puts into words what a real client did while the pod that it calls was frozen.

A *freeze* suspends a container, as if it hung. Meanwhile chaosd reads the pod's sockets, and stores
a ``Caller`` for each workload that sent to it. A good caller disconnects soon, and a *stuck* one
stays beyond the freeze's limit. Results, timelines and the report share these clauses, such as "a
real caller, checkout, kept sending to the frozen pod for 44 s". Sockets don't show answers, so no
clause says that a call failed.

``victim`` is the frozen pod's workload, as ``namespace/Kind/name``. Times are seconds since the pod
froze.
"""

from chaosd.evidence.service_figures import in_seconds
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
    # A sentence must not begin with a workload's name, which would get a capital.
    subject = name_caller(caller, victim)
    if caller.workload == victim:
        subject = f"another pod or container of {subject}"
    elif caller.workload:
        subject = f"a real caller, {subject},"
    text = f"{subject} {_describe_conduct(caller)}"
    # To disconnect helps little if the next connection goes to the frozen pod again.
    queued_until = caller.queued_until or 0
    if in_full and caller.closed is not None and queued_until > caller.closed:
        text += f", but a new connection waited there until {in_seconds(queued_until)}"
    notes = [f"port {caller.port}"] if in_full else []
    # Such a caller can't fail the kill, so the reader must learn why it doesn't count.
    lacks_opt_in = caller.is_judged and caller.workload and not caller.has_opted_in
    if lacks_opt_in and (caller.has_let_go or (in_full and caller.is_stuck)):
        notes.append("it has not opted in to chaosd's tests")
    return f"{text} ({', '.join(notes)})" if notes else text


def describe_stay(caller: Caller, victim: str, pod: FrozenPod | None) -> str:
    """Say in a clause how a caller stayed on the frozen ``pod`` for too long."""
    text = describe_caller(caller, victim, in_full=not caller.is_stuck)
    left = pod.left_service if pod else None
    # Kubernetes had done its part by then, which shows that the fix lies in the caller.
    if caller.conduct is Conduct.KEPT_SENDING and left is not None and left < caller.last:
        text += f", though that pod left its Service after {in_seconds(left)}"
    # The manifests don't say that the port speaks gRPC, so the kind of connection is a guess.
    if caller.is_stuck and not caller.is_grpc:
        text += " (the connection may be HTTP/2 or a WebSocket)"
    return text


def describe_sending(caller: Caller) -> str:
    """Say for how long a caller sent to the frozen pod: "for 44 s", or "from 38 s to 44 s"."""
    last = in_seconds(caller.last)
    is_late = caller.first > _LATE_SECONDS
    return f"from {in_seconds(caller.first)} to {last}" if is_late else f"for {last}"


def _describe_conduct(caller: Caller) -> str:
    """Say what a caller did with its connection, in a phrase that follows its name."""
    if caller.conduct is Conduct.KEPT_SENDING:
        return f"kept sending to the frozen pod {describe_sending(caller)}"
    if caller.closed is None:
        return "sent to the frozen pod, and kept its connection open"
    closed = in_seconds(caller.closed)
    if caller.conduct is Conduct.LET_GO:
        return f"disconnected from the frozen pod within {closed}"
    if caller.conduct is Conduct.WAITED:
        return f"disconnected from the frozen pod only after {closed}"
    # A caller that exits closes its connections too, and chaosd couldn't tell which it was.
    return f"disconnected from the frozen pod within {closed}, or stopped"
