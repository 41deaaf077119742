"""Reduces a freeze's record to what it showed of the frozen pod's real clients.

A *freeze* suspends one pod of a *backend*, as if it hung, and chaosd reads who sends to that pod. A
good caller *lets go*: it closes its connection within the freeze's limit. If it lets go, but its
next connection waits at the frozen pod again, that is a *redial*. A *witness* (the owner's own test
client) can show that nobody came to harm.

``stuck_callers`` follows each caller through these summaries.
"""

from datetime import datetime

from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.evidence.assessment import assess_workloads
from chaosd.history.records import Kill
from chaosd.ledger.callers import Caller
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Served


class PastFreeze(Struct, frozen=True, gc=False):
    """What one freeze of a ``backend`` showed of its callers."""

    id: str
    at: datetime
    backend: str
    kind: FailureKind
    revision: Revision
    """The backend's release, and its *setup*: a hash of its probes, hooks and the like."""
    seen: tuple[Caller, ...] = ()
    """The callers that are judged: other workloads whose calls share an HTTP or gRPC connection."""
    stuck: tuple[Caller, ...] = ()
    """The callers that stayed, whether or not they have opted in to chaosd's tests."""
    is_clear: bool = False
    """Whether it was a clean test, with a complete summary of the callers."""
    has_unnamed_caller: bool = False
    """Whether a caller that chaosd can't name may have stayed."""
    were_freed: bool = False
    """Whether the backend saw no harm behind a proxy, or because the container ended in time."""
    redialed: tuple[Caller, ...] = ()
    """The callers that let go, but had a new connection waiting at the limit."""
    has_ended_in_time: bool = False
    """Whether the container ended by the limit, so that nobody can have stayed."""
    is_witnessed: bool = False
    """Whether the backend saw no harm, and a witness confirmed that."""
    left_service_seconds: float | None = None
    """How long after it froze the pod left its Service; None if it was not seen to."""
    has_service_failed: bool = False
    """Whether chaosd's own new connections failed beyond the limit, so that anybody's would."""

    def find(self, caller: str) -> Caller | None:
        """Return what a workload did in this freeze, if it was among the judged callers."""
        return next((seen for seen in self.seen if seen.workload == caller), None)

    def confirms(self, caller: str) -> bool:
        """Whether this caller sent to the frozen pod, and then let go for good."""
        seen = self.find(caller)
        return self.is_clear and seen is not None and seen.has_let_go and seen not in self.redialed

    def has_missed(self, caller: str) -> bool:
        """Whether it is certain that this caller was neither tested nor hurt."""
        is_absent = self.is_clear and not self.has_unnamed_caller and self.find(caller) is None
        return is_absent or self.has_ended_in_time


def summarize_freeze(kill: Kill) -> PastFreeze | None:
    """Summarize a freeze, even one that is under way; None for other kills."""
    if not facts_of(kill.kind.action).hangs:
        return None
    # A freeze without a result blames and clears nobody, but it can still use up a retest.
    freeze = PastFreeze(kill.id, kill.at, kill.workload, kill.kind, kill.revision)
    callers = kill.shown.callers
    if callers is None:
        return freeze
    assessed = assess_workloads(kill).get(kill.workload)
    if assessed is None or not assessed.outcome.is_conclusive:
        return freeze
    seen = tuple(caller for caller in callers.seen if caller.is_judged)
    # If the backend's test saw no harm, no redial is blamed: a witness can overrule the sockets.
    has_withstood = assessed.has_withstood
    suspects = () if has_withstood else seen
    # Any witness lets a backend pass beside a caller that hasn't opted in. But that caller hung all
    # the same. Only a database's witness speaks for its callers.
    is_excused = has_withstood and assessed.keeps_data
    let_go = (caller for caller in suspects if caller.has_let_go)
    check = assessed.checks.main.result
    has_proxy = callers.is_judged is False and bool(check.in_mesh or check.proxied)
    is_clean_pass = assessed.outcome.has_passed and not assessed.has_failed_probe
    return replace(
        freeze,
        seen=seen,
        stuck=tuple(caller for caller in seen if caller.is_stuck and not is_excused),
        is_clear=assessed.recovered and not (callers.why or assessed.has_failed_probe),
        has_unnamed_caller=bool(callers.more) or any(caller.workload is None for caller in seen),
        were_freed=(callers.were_freed or has_proxy) and has_withstood,
        left_service_seconds=kill.shown.freeze.left_service if kill.shown.freeze else None,
        is_witnessed=has_withstood and assessed.witnessed is not None,
        has_service_failed=check.served is Served.NO,
        redialed=tuple(caller for caller in let_go if caller.has_redialed(callers.limit)),
        has_ended_in_time=callers.were_freed and is_clean_pass,
    )
