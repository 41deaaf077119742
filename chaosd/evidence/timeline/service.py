"""Builds the timeline rows of an eviction or a crash, to show an owner why test requests failed.

During a kill, the *Service check* sends test requests or connections to the workload's Service, or
only reads its endpoints. In an eviction, chaosd also follows the old pod (the *victim*) and its
replacement. The kill's record has the resulting times as ``Moments``, in seconds since it began.
:class:`ServiceRows` turns them into rows for the kill's web page, and gives a reason for each that
is missing. A freeze extends it.

For example, "Last connection accepted" at 0.1 s and "Left its Service" by 1.5 s mean that the pod
stopped before traffic had moved away.
"""

from collections.abc import Iterator

from chaosd.actions import facts_of
from chaosd.evidence.service_figures import (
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
    failing_time,
    mark_moment,
    sampled_time,
    seen_row,
    whole_seconds,
)
from chaosd.evidence.weakness_table import DROPS_CONNECTIONS, READY_TOO_EARLY
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.failure_kind import Extent
from chaosd.ledger.shown import Method, Moments, Served, ServiceCheck
from chaosd.text import as_sentence


class ServiceRows:
    """Yields the timeline entries of one workload, in the order in which they usually happen.

    ``result`` is the workload's Service check, which is already judged.
    """

    def __init__(self, context: TimelineContext, workload: str, result: ServiceCheck) -> None:
        self._context = context
        self._workload = workload
        self._result = result
        self._kill = kill = context.kill
        self._shown = kill.shown
        self._action = facts_of(kill.kind.action)
        self._moments = kill.shown.moments.get(workload, Moments())
        self._weaknesses = {weakness.code for weakness in kill.shown.weaknesses}

    def entries(self) -> Iterator[Entry]:
        """Yield all of the workload's entries."""
        workload = self._workload
        # A node or an etcd cluster has no namespace, and no Service.
        if not WorkloadKey.parse(workload).namespace:
            return
        has_service = self._result.served is not Served.NO_SERVICE
        why_no_requests = (
            "it is a worker" if self._result.service else "no Service selects its pods"
        )
        # The kill wasn't aimed at this workload, as in a drain, so it gets only one row.
        if workload != self._kill.workload:
            if has_service:
                yield self._build_requests_entry(f"Failed test requests to {workload}")
            else:
                yield Unmeasured(f"requests to {workload}", why_no_requests)
            return
        if not has_service:
            yield Unmeasured("connections and requests", why_no_requests)
        elif self._action.removes_pod or self._action.keeps_pod:
            yield from self._build_victim_entries()
            yield self._build_requests_entry("Failed test requests")
        yield from self._build_comeback_entries()
        if self._action.removes_pod and has_service:
            yield from self._build_new_pod_entries()

    def _build_comeback_entries(self) -> Iterator[Entry]:
        """Show when a crashed or frozen pod was back in its Service."""
        if self._moments.rejoined is not None:
            yield seen_row("rejoined", "Back in its Service", self._moments.rejoined, Tone.GOOD)

    def _build_left_service_entry(self) -> Entry:
        if self._moments.left is None:
            return self._context.missing("when it left its Service", "it was not seen leaving")
        return seen_row("left", "Left its Service", self._moments.left)

    def _explain_missing_time(self, if_followed: str) -> str:
        """Say why a pod's time is missing. ``if_followed`` applies if chaosd did follow pods."""
        is_one_pod = self._kill.kind.extent is Extent.ONE and not self._kill.others
        if self._action.removes_pod and is_one_pod:
            return if_followed
        return "chaosd follows pods only when it evicts a single one that isn't the leader"

    def _build_victim_entries(self) -> Iterator[Entry]:
        """Show when the victim last accepted a connection, left its Service, and ended."""
        moments = self._moments
        accepted = moments.accepted
        if accepted is not None:
            note = "It was never seen to refuse one."
            if moments.refused is not None:
                note = f"It refused them from {sampled_time(moments.refused)} on."
            when = f"at {sampled_time(accepted)}" if accepted >= 0 else "just before the kill"
            tone = Tone.BAD if DROPS_CONNECTIONS in self._weaknesses else Tone.NEUTRAL
            yield Row(
                "accepted", "Last connection accepted", when, mark_moment(accepted), tone, note
            )
        elif self._action.removes_pod:
            # ``blind`` is the stored reason why chaosd couldn't connect to the pod.
            why = self._explain_missing_time(self._shown.blind or "the pod wasn't checked")
            yield self._context.missing("the last connection accepted", why)
        yield self._build_left_service_entry()
        if moments.ended is not None:
            yield seen_row("ended", "Pod ended", moments.ended)

    def _build_new_pod_entries(self) -> Iterator[Entry]:
        """Show when the replacement was Ready and, if that was too early, when it answered."""
        ready_at = self._moments.successor
        if ready_at is None:
            why = self._explain_missing_time("no new pod was seen Ready in its Service")
            yield self._context.missing("when the new pod was Ready", why)
            return
        is_early = READY_TOO_EARLY in self._weaknesses
        tone = Tone.BAD if is_early else Tone.GOOD
        recovered_at = self._kill.seconds
        when = by_time(ready_at)
        note = None
        # Its Service lags behind, but the workload can't have recovered before the pod was Ready.
        if recovered_at is not None and round(ready_at) > recovered_at:
            note = f"chaosd saw it in its Service {when}."
            when = f"by about {whole_seconds(recovered_at)}"
            ready_at = recovered_at
        yield Row("successor", "New pod Ready", when, mark_moment(ready_at), tone, note)
        if is_early and self._moments.serving is not None:
            yield seen_row("serving", "New pod first answered", self._moments.serving)

    def _build_requests_entry(self, label: str) -> Entry:
        """Show when test requests failed or, if none were sent, when no pod served."""
        workload, check, moments = self._workload, self._result, self._moments
        is_aimed_at = workload == self._kill.workload
        if check.served is Served.NOT_MEASURED and not check.tries:
            what = "failed test requests" if is_aimed_at else f"requests to {workload}"
            if check.why:
                return Unmeasured(what, check.why)
            return self._context.missing(what, "its Service was not checked")

        marks = [Mark(Shape.FAILING, burst.first, burst.last) for burst in moments.failures]
        if moments.outage and check.method is Method.ENDPOINTS:
            marks = [Mark(Shape.FAILING, *moments.outage)]
        has_failures = bool(check.went_wrong) or check.served is Served.NO
        when = failing_time(marks, has_failures=has_failures)
        if moments.tried is not None:
            marks.insert(0, Mark(Shape.WATCHED, 0.0, moments.tried))

        if check.method in (None, Method.ENDPOINTS):
            label = "No serving pod" if is_aimed_at else f"No serving pod in {workload}"
        note = as_sentence(_describe_check(check))
        if check.served is Served.NOT_MEASURED:
            note += f" That is inconclusive, because {check.why}."
        # A drain reaches each workload at another time, so the row shows when.
        if not is_aimed_at and moments.hit is not None:
            marks.append(Mark(Shape.SIGNAL, moments.hit, moments.hit))
            note += f" Its first pod was evicted {by_time(moments.hit)}."

        # Failures within the limit are neither good nor bad.
        tone = Tone.GOOD if check.served is Served.YES and not has_failures else Tone.NEUTRAL
        if check.served is Served.NO:
            tone = self._context.failure_tone(workload)
        return Row("requests", label, when, tuple(marks), tone, note)


def _describe_check(check: ServiceCheck) -> str:
    """Give the figures of a Service check in a clause, with a duration only if it failed."""
    if check.method in (None, Method.ENDPOINTS):
        return describe_endpoints(check)
    seconds = check.seconds if check.served is Served.NO else 0.0
    text = describe_failed(check.went_wrong, describe_tries(check, in_full=True), seconds)
    return f"{text}; {describe_excused(check.excused)}" if check.excused else text
