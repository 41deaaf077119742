"""Draws the timeline of an eviction or a crash, to show an owner why test requests failed.

For example, "Last connection accepted" at 0.1 s and "Left its Service" by 1.5 s mean that the pod
stopped before traffic had moved away.
"""

from collections.abc import Iterator

from chaosd.actions import facts_of
from chaosd.evidence.codes import DROPS_CONNECTIONS, READY_TOO_EARLY
from chaosd.evidence.figures import (
    describe_endpoints,
    describe_excused,
    describe_failed,
    describe_tries,
)
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import (
    Entry,
    Mark,
    Row,
    Shape,
    Tone,
    Unmeasured,
    by_time,
    point,
    sampled_time,
    seen_row,
    time_span,
    whole_seconds,
)
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.failure_kind import Extent
from chaosd.ledger.shown import Method, Moments, Served, ServiceCheck
from chaosd.text import as_sentence


class ServiceRows:
    """Yields the entries of one workload, in the order in which they usually happen."""

    def __init__(self, context: TimelineContext, workload: str, result: ServiceCheck) -> None:
        self._context = context
        self._workload = workload
        self._result = result
        self._kill = kill = context.kill
        self._shown = kill.shown
        self._facts = facts_of(kill.kind.action)
        self._moments = kill.shown.moments.get(workload, Moments())
        self._weaknesses = {weakness.code for weakness in kill.shown.weaknesses}

    def entries(self) -> Iterator[Entry]:
        """Yield the workload's entries. One that a drain hit has only the row of its requests."""
        name = self._workload
        if not WorkloadKey.parse(name).namespace:
            return
        if name == self._kill.workload:
            yield from self._own_entries()
        elif self._result.served is Served.NO_SERVICE:
            yield Unmeasured(f"requests to {name}", self._why_uncalled)
        else:
            yield self._requests(f"Failed test requests to {name}")

    @property
    def _why_uncalled(self) -> str:
        return "it is a worker" if self._result.service else "no Service selects its pods"

    def _own_entries(self) -> Iterator[Entry]:
        has_service = self._result.served is not Served.NO_SERVICE
        if not has_service:
            yield Unmeasured("connections and requests", self._why_uncalled)
        elif self._facts.removes_pod or self._facts.keeps_pod:
            yield from self._victim()
            yield self._requests("Failed test requests")
        yield from self._comeback()
        if self._facts.removes_pod and has_service:
            yield from self._successor()

    def _comeback(self) -> Iterator[Entry]:
        if self._moments.rejoined is not None:
            yield seen_row("rejoined", "Back in its Service", self._moments.rejoined, Tone.GOOD)

    def _left_service(self) -> Entry:
        if self._moments.left is None:
            return self._context.missing("when it left its Service", "it was not seen leaving")
        return seen_row("left", "Left its Service", self._moments.left)

    def _why_not_followed(self, otherwise: str) -> str:
        is_one_pod = self._kill.kind.extent is Extent.ONE and not self._kill.others
        if self._facts.removes_pod and is_one_pod:
            return otherwise
        return "chaosd follows pods only when it evicts a single one that isn't the leader"

    def _victim(self) -> Iterator[Entry]:
        moments = self._moments
        if moments.accepted is not None:
            yield self._last_connection(moments.accepted)
        elif self._facts.removes_pod:
            why = self._why_not_followed(self._shown.blind or "the pod wasn't checked")
            yield self._context.missing("the last connection accepted", why)
        yield self._left_service()
        if moments.ended is not None:
            yield seen_row("ended", "Pod ended", moments.ended)

    def _last_connection(self, accepted: float) -> Row:
        refused = self._moments.refused
        note = "It was never seen to refuse one."
        if refused is not None:
            note = f"It refused them from {sampled_time(refused)} on."
        when = f"at {sampled_time(accepted)}" if accepted >= 0 else "just before the kill"
        tone = Tone.BAD if DROPS_CONNECTIONS in self._weaknesses else Tone.NEUTRAL
        return Row("accepted", "Last connection accepted", when, point(accepted), tone, note)

    def _successor(self) -> Iterator[Entry]:
        moments = self._moments
        if moments.successor is None:
            why = self._why_not_followed("no new pod was seen Ready in its Service")
            yield self._context.missing("when the new pod was Ready", why)
            return
        is_early = READY_TOO_EARLY in self._weaknesses
        tone = Tone.BAD if is_early else Tone.GOOD
        at = moments.successor
        recovered = self._kill.seconds
        when = by_time(at)
        note = None
        # Its Service lags behind, but the workload can't have recovered before it was Ready.
        if recovered is not None and round(at) > recovered:
            note = f"chaosd saw it in its Service {when}."
            when = f"by about {whole_seconds(recovered)}"
            at = recovered
        yield Row("successor", "New pod Ready", when, point(at), tone, note)
        if is_early and moments.serving is not None:
            yield seen_row("serving", "New pod first answered", moments.serving)

    def _requests(self, label: str) -> Entry:
        workload = self._workload
        check = self._result
        is_own = workload == self._kill.workload
        if check.served is Served.NOT_MEASURED and not check.tries:
            what = "failed test requests" if is_own else f"requests to {workload}"
            if check.why:
                return Unmeasured(what, check.why)
            return self._context.missing(what, "its Service was not checked")
        moments = self._moments
        marks = [Mark(Shape.FAILING, burst.first, burst.last) for burst in moments.failures]
        if moments.outage and check.method is Method.ENDPOINTS:
            marks = [Mark(Shape.FAILING, *moments.outage)]
        has_failed = bool(check.failed) or check.served is Served.NO
        when = "no time recorded" if has_failed else "none seen"
        if marks:
            when = time_span(max(0.0, marks[0].start), max(0.0, marks[-1].end))
        if moments.tried is not None:
            marks.insert(0, Mark(Shape.WATCHED, 0.0, moments.tried))
        if not is_own and moments.hit is not None:
            marks.append(Mark(Shape.SIGNAL, moments.hit, moments.hit))
        if check.method in (None, Method.ENDPOINTS):
            label = "No serving pod" if is_own else f"No serving pod in {workload}"
        note = as_sentence(_describe(check))
        if check.served is Served.NOT_MEASURED:
            note += f" That is inconclusive, because {check.why}."
        if not is_own and moments.hit is not None:
            note += f" Its first pod was evicted {by_time(moments.hit)}."
        good = Tone.GOOD if check.served is Served.YES and not has_failed else Tone.NEUTRAL
        tone = self._context.failure_tone(workload) if check.served is Served.NO else good
        return Row("requests", label, when, tuple(marks), tone, note)


def _describe(check: ServiceCheck) -> str:
    if check.method in (None, Method.ENDPOINTS):
        return describe_endpoints(check)
    seconds = check.seconds if check.served is Served.NO else 0.0
    text = describe_failed(check.went_wrong, describe_tries(check, in_full=True), seconds)
    return f"{text}; {describe_excused(check.excused)}" if check.excused else text
