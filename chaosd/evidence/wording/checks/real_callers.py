"""The sentences on which real clients stayed connected to a frozen pod, and for how long.

In a freeze, a pod hangs but stays up. chaosd's test requests open new connections, and soon avoid
it. A *real caller*, such as another workload with a gRPC channel, may stay on it. So chaosd reads
the frozen pod's sockets, ``CallersCheck`` judges them, and this class words that for results, the
report and the timeline on a kill's page.

For example: "a real caller, checkout, kept sending to the frozen pod for 44 s". chaosd saw only
sockets, so the words never say that a call failed.
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.caller_figures import describe_caller, describe_stay
from chaosd.evidence.checks.additional import Effect
from chaosd.evidence.checks.frozen_pod_callers import CallersCheck
from chaosd.evidence.timeline.caller_rows import caller_rows
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry, Unmeasured
from chaosd.evidence.wording.checks.base import AdditionalWording
from chaosd.ledger.shown import Served
from chaosd.text import several

_BEHIND_PROXY = "the pod's own proxy hides whether gRPC channels stay on the frozen pod"
_OVERRULED = "; what the witness saw decides the result instead"
_NOBODY = "no real caller that chaosd could identify sent to the frozen pod"


class CallersWording(AdditionalWording[CallersCheck]):
    """The words for the sockets of a frozen pod."""

    sees_failures = False  # a retry may have succeeded elsewhere

    @override
    def cost(self, *, in_full: bool = False) -> str | None:
        """Say who stayed on the frozen pod; None if there is nothing worth a place in a result.

        The long form (``in_full``) lists every caller. The short form names only the worst.
        """
        if in_full:
            return "; ".join(self._describe_each()) or _NOBODY
        check, main, record = self.check, self.check.main, self.check.record
        if check.harmed:
            others = len(check.harmed) - 1
            more = f"; {several(others, 'other caller')} also stayed on it" if others else ""
            # A witness is the owner's own test client. It can overrule a mere suspicion.
            excuse = _OVERRULED if check.is_overruled else ""
            return describe_stay(check.harmed[0], main.workload, main.shown.freeze) + more + excuse
        # Nobody was seen to be harmed. The remaining clauses only qualify a pass at the Service.
        if main.result.served is not Served.YES or check.result.effect is Effect.UNCHECKED:
            return None
        if record.is_behind_proxy:
            return _BEHIND_PROXY
        # The container ended in time and closed all connections, so no caller could stay.
        if record.were_freed:
            return None
        if record.why:
            return f"chaosd can't tell whether real callers stayed on the frozen pod: {record.why}"
        return describe_caller(check.tested, main.workload) if check.tested else _NOBODY

    def _describe_each(self) -> Iterator[str]:
        """Yield a clause for each recorded caller, and then what limits that list."""
        record = self.check.record
        for caller in record.seen:
            yield describe_caller(caller, self.check.main.workload, in_full=True)
        if record.more:
            yield f"{several(record.more, 'more caller')} sent to it"
        if record.is_behind_proxy:
            yield _BEHIND_PROXY
        elif record.were_freed:
            yield "the container ended, which closed all callers' connections"
        elif record.why:
            yield record.why

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Yield the callers' rows, and a note if callers may be missing or none was seen."""
        main, record = self.check.main, self.check.record
        yield from caller_rows(context, main.workload, record)
        if record.why and not record.were_freed:
            why = record.why if main.shown.callers else context.no_result
            yield Unmeasured("other real callers" if record.seen else "real callers", why)
        elif not (record.seen or record.were_freed):
            yield Unmeasured("real callers", _BEHIND_PROXY if record.is_behind_proxy else _NOBODY)

    @property
    @override
    def has_whole_cost(self) -> bool:
        """Whether a caller failed the kill, so that a result omits the Service's figures."""
        return self.check.result.effect is Effect.FAILS
