"""The timeline of one kill: what was seen when, and what was not measured.

Times are seconds since chaosd began the kill. Nothing here estimates one: a row whose time was not
recorded has no marks.
"""

from collections.abc import Iterator

from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.config.model import Action
from chaosd.evidence.assessment import assess
from chaosd.evidence.cascades import explain_hurt
from chaosd.evidence.checks.table import additional_checks, checks_of
from chaosd.evidence.interference import choose_first_cause
from chaosd.evidence.service_figures import describe_failed, in_seconds
from chaosd.evidence.timeline.context import NOT_RECORDED, TimelineContext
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
    whole_seconds,
)
from chaosd.evidence.witness import (
    describe_outage,
    describe_writes,
    is_outage_too_long,
    why_incomplete,
)
from chaosd.evidence.wording.checks.table import wording_of, wording_of_additional
from chaosd.evidence.wording.findings.bystanders import describe_counted
from chaosd.evidence.wording.interference import describe_change
from chaosd.history.kinds import TAINT, nouns
from chaosd.history.records import Kill
from chaosd.k8s.meta import NODE, WorkloadKey
from chaosd.ledger import traffic
from chaosd.ledger.ledger import Verdict
from chaosd.ledger.shown import Served
from chaosd.ledger.verbs import verb
from chaosd.ledger.witnessed import Witnessed
from chaosd.text import as_sentence, several

_MAX_NAMED = 10
_STEPS = ("emptied", "signal", "down", "back", "ready", "held", "undone", "recovered")
_LATE = ("healed", "waiting", "deadline")


def build_timeline(
    kill: Kill, elapsed: float, *, is_measuring: bool
) -> tuple[tuple[Row, ...], tuple[Unmeasured, ...]]:
    """List what was seen of a kill that began ``elapsed`` seconds ago, and what was not.

    ``is_measuring``: results may still come. Whatever is missing for one reason is named together.
    """
    kill = _end_fault_by_recovery(kill)
    entries = list(_Timeline(kill, elapsed, is_measuring=is_measuring).entries())
    by_reason: dict[str, list[str]] = {}
    for entry in entries:
        if isinstance(entry, Unmeasured):
            by_reason.setdefault(entry.why, []).append(entry.what)
    rows = tuple(entry for entry in entries if isinstance(entry, Row))
    # A node's steps come in no fixed order. Of a pod's, only a late recovery and its deadline.
    rows = _in_order(rows, (*_STEPS, *_LATE) if kill.planned else _LATE)
    return rows, tuple(Unmeasured(_join(names), why) for why, names in by_reason.items())


def _in_order(rows: tuple[Row, ...], codes: tuple[str, ...]) -> tuple[Row, ...]:
    """Sort the rows with these codes by time. Other rows keep their places."""
    timed = [row for row in rows if row.code in codes and row.marks]
    steps = iter(sorted(timed, key=lambda row: row.marks[-1].end))
    return tuple(next(steps) if row in timed else row for row in rows)


def _end_fault_by_recovery(kill: Kill) -> Kill:
    """Keep the end of a freeze or cut from being drawn after the recovery, which follows it.

    The recovery is rounded to whole seconds, and the end is by the clock of a node.
    """
    times = kill.times
    if not (facts_of(kill.kind.action).lasts and times and times.undone and kill.seconds):
        return kill
    return replace(kill, times=replace(times, undone=min(times.undone, float(kill.seconds))))


def _join(names: list[str]) -> str:
    more = len(names) - _MAX_NAMED
    return ", ".join(names[:_MAX_NAMED]) + (f" and {more:,} more" if more > 0 else "")


def _lost_writes(witnessed: Witnessed, label: str) -> Row:
    note = as_sentence(describe_writes(witnessed))
    if not witnessed.lost:
        return Row("lost", label, "none seen", (), Tone.GOOD, note)
    at = witnessed.lost_at
    if at is None:
        return Row("lost", label, "no time recorded", (), Tone.BAD, note)
    return Row("lost", label, f"found {by_time(at)}", mark_moment(at), Tone.BAD, note)


class _Timeline:
    """Yields the entries of one kill, in the order in which they usually happen."""

    def __init__(self, kill: Kill, elapsed: float, *, is_measuring: bool) -> None:
        self._kill = kill
        self._elapsed = elapsed
        self._shown = kill.shown
        self._times = kill.times
        self._action = kill.kind.action
        self._facts = facts_of(self._action)
        self._key = WorkloadKey.parse(kill.workload)
        assessments = assess(kill).workloads.items()
        only_reported = (
            name
            for name, assessment in assessments
            if assessment.interference or not assessment.measurement.is_check_judged
        )
        self._context = TimelineContext(kill, is_measuring, frozenset(only_reported))

    def entries(self) -> Iterator[Entry]:
        if self._key.kind == NODE and not self._key.namespace:
            yield from self._node()
        else:
            yield self._signal()
            if self._key.namespace and self._times and self._times.emptied is not None:
                yield self._last_eviction(self._times.emptied)
            checks = checks_of(self._kill)
            for check in reversed(checks):
                yield from wording_of(check).timeline(self._context)
            for additional in additional_checks(checks[0]):
                yield from wording_of_additional(additional).timeline(self._context)
        yield from self._changes()
        yield from self._witnesses()
        yield from self._etcd()
        yield from self._recovery()
        yield from self._hung_callers()
        yield from self._others()

    def _signal(self) -> Entry:
        told_to = self._facts.told_to
        label = f"Told to {told_to}" if told_to else verb(self._action).label
        hit = self._context.hit_at
        if hit is None:
            why = "it was not confirmed" if self._kill.unclear else "its time was not recorded"
            return Unmeasured("the signal", why if self._times else NOT_RECORDED)
        if self._facts.lasts:  # by the clock of its node
            label = f"{nouns(self._kill.kind)[0].capitalize()} began"
            return Row(
                "signal", label, f"at about {whole_seconds(hit)}", (Mark(Shape.SIGNAL, hit, hit),)
            )
        if self._action is Action.REBOOT and self._kill.seconds:  # it is confirmed only afterwards
            hit = min(hit, self._kill.seconds)
        return Row("signal", label, by_time(hit), (Mark(Shape.SIGNAL, 0.0, hit),))

    def _changes(self) -> Iterator[Row]:
        for workload, changes in self._shown.changes.items():
            if changes:
                change = choose_first_cause(changes)
                whose = "" if workload == self._kill.workload else f" to {workload}"
                by = max(change.by, 0.0)
                marks = (Mark(Shape.SOMETIME, max(change.after, 0.0), by),)
                note = as_sentence(describe_change(change))
                yield Row("changed", f"Another change{whose}", by_time(by), marks, note=note)

    def _witnesses(self) -> Iterator[Entry]:
        witnesses = self._shown.witnesses
        for workload in sorted(witnesses, key=lambda name: not witnesses[name].lost):
            witnessed = witnesses[workload]
            whose = "" if workload == self._kill.workload else f" of {workload}"
            why = why_incomplete(witnessed)
            if witnessed.outage or why is None:
                yield self._outage(witnessed, f"Outage{whose}, as your test client saw it")
            else:
                yield Unmeasured(f"the witness's outage{whose}", why)
            if witnessed.lost is None and why is None:
                why = "its witness reads nothing back"
            if witnessed.lost or why is None:
                yield _lost_writes(witnessed, f"Lost writes{whose}")
            else:
                yield Unmeasured(f"lost writes{whose}", why)

    def _outage(self, witnessed: Witnessed, label: str) -> Row:
        kind = self._kill.kind
        marks = tuple(Mark(Shape.FAILING, *outage) for outage in witnessed.outages)
        when = failing_time(marks, has_failures=True)
        if not witnessed.outage:
            return Row("outage", label, "none seen", tone=Tone.GOOD)
        tone = Tone.BAD if is_outage_too_long(witnessed, kind) else Tone.NEUTRAL
        return Row(
            "outage", label, when, marks, tone, f"It had {describe_outage(witnessed, kind)}."
        )

    def _last_eviction(self, emptied: float) -> Row:
        marks = (Mark(Shape.SIGNAL, emptied, emptied),)
        return Row("emptied", "Last pod evicted", by_time(emptied), marks)

    def _node(self) -> Iterator[Entry]:
        times = self._times
        checks = (checks_of(self._kill, name)[0] for name in self._kill.workloads[1:])
        for check in sorted(checks, key=lambda check: check.result.served is not Served.NO):
            yield from wording_of(check).timeline(self._context)
        if times is None:
            yield Unmeasured("the steps on the node", NOT_RECORDED)
            return
        if times.emptied is not None:
            yield self._last_eviction(times.emptied)
        if times.told is not None:
            yield from self._machine(times.told, times.hit)
        elif self._action not in (Action.DRAIN, TAINT):
            yield self._signal()
        # The kill's own recovery waits for the node, so it can be much later.
        seconds = [self._kill.fate_of(name).seconds for name in self._kill.workloads[1:]]
        if seconds and None not in seconds:
            last = max(filter(None, seconds), default=0)
            when = f"about {whole_seconds(last)}"
            yield Row("ready", "Its workloads were Ready again", when, mark_moment(last), Tone.GOOD)
        if times.held is not None and (times.undone is not None or self._kill.is_held):
            end = max(times.held, self._elapsed if times.undone is None else times.undone)
            when = whole_seconds(end - times.held) + (" so far" if times.undone is None else "")
            marks = (Mark(Shape.WAITING, times.held, end),)
            note = "That is on purpose: it is the policy's hold."
            yield Row("held", "Node kept out of service", f"for {when}", marks, note=note)
        if times.undone is not None:
            marks = (Mark(Shape.SIGNAL, times.undone, times.undone),)
            label = "Taint or node gone" if self._kill.is_node_gone else "Taint removed"
            yield Row("undone", label, by_time(times.undone), marks)

    def _machine(self, told: float, confirmed: float | None) -> Iterator[Row]:
        """Nothing reports when a machine goes down. Only its return proves a reboot."""
        action = self._kill.planned or self._action
        label = f"Told to {facts_of(action).told_to or verb(action).do}"
        yield Row("signal", label, f"at {sampled_time(told)}", (Mark(Shape.SIGNAL, told, told),))
        back = self._kill.node_pods.back_seconds if self._kill.node_pods else None
        seen = [at for at in (confirmed, back) if at is not None]
        if seen and action is Action.REBOOT:
            end = max(told, min(seen))
            when = f"between {sampled_time(told)} and {whole_seconds(end)}"
            yield Row("down", "Node went down", when, (Mark(Shape.SOMETIME, told, end),))
        if back is not None:
            at = max(told, back)
            yield Row("back", "Node Ready again", f"about {whole_seconds(at)}", mark_moment(at))

    def _etcd(self) -> Iterator[Entry]:
        for name, cost in self._kill.etcd.items():
            note = (
                f"{cost.failed:,} of {several(cost.reads, 'test read')} failed. It had no leader"
                f" for {in_seconds(cost.leaderless)}."
            )
            when = failing_time((), has_failures=cost.failed > 0)
            yield Row("etcd", f"Failed reads of etcd {name}", when, note=note)
        if self._action in (Action.KILL, Action.MOVE_LEADER) and not self._kill.etcd:
            yield Unmeasured("failed reads of etcd", self._context.no_result)

    def _recovery(self) -> Iterator[Entry]:
        kill = self._kill
        times = self._times
        if kill.seconds is not None:
            # Whole seconds, as the conditions of pods have.
            marks = (Mark(Shape.WAITING, 0.0, kill.seconds), *mark_moment(kill.seconds))
            note = f"The deadline was {whole_seconds(times.deadline)}." if times else None
            when = f"about {whole_seconds(kill.seconds)}"
            yield Row("recovered", "Recovered", when, marks, Tone.GOOD, note)
            return
        has_failed = kill.verdict == Verdict.NOT_RECOVERED
        if kill.ended is None and not kill.unclear and (has_failed or not kill.verdict):
            marks = (Mark(Shape.WAITING, 0.0, self._elapsed),)
            when = f"{whole_seconds(self._elapsed)} so far"
            tone = Tone.BAD if has_failed else Tone.OPEN
            if not kill.is_held:  # the hold has its own row
                yield Row("waiting", "Not recovered yet", when, marks, tone)
        elif times and times.healed is not None:
            marks = (Mark(Shape.WAITING, 0.0, times.healed), *mark_moment(times.healed))
            yield Row("healed", "Healthy again, too late", by_time(times.healed), marks, Tone.BAD)
        else:
            why = "chaosd did not see it recover" if times else NOT_RECORDED
            yield Unmeasured("the recovery", why)
        if times and (has_failed or kill.ended is None):
            marks = (Mark(Shape.LIMIT, times.deadline, times.deadline),)
            yield Row("deadline", "Deadline", f"at {whole_seconds(times.deadline)}", marks)

    def _hung_callers(self) -> Iterator[Row]:
        for caller in self._shown.hung:
            failed = describe_failed(caller.failed, several(caller.tries, "late test request"))
            note = f"It had no pod on this node, but {failed}."
            title = f"{caller.workload} kept failing"
            yield Row("hung", title, "after the others were back", (), Tone.OPEN, note)

    def _others(self) -> Iterator[Entry]:
        others = self._shown.bystanders
        what = "other workloads"
        if others is None:
            yield Unmeasured(what, self._context.no_result)
            return
        if not others.watched:
            yield Unmeasured(what, others.why or "none was stable enough to watch")
            return
        if others.why:
            yield Unmeasured(f"some {what}", others.why)
        if not (others.hurt or self._shown.hung):
            note = f"chaosd watched {several(others.watched, 'stable workload')}."
            note += f" {describe_counted(others)}"
            yield Row("others", "Harm to other workloads", "none seen", (), Tone.GOOD, note)
        # They are read once before the kill and once after it, so the moment is not known.
        marks = (Mark(Shape.SOMETIME, 0.0, others.seconds),)
        when = f"within {whole_seconds(others.seconds)}"
        for hurt in others.hurt:
            symptoms = [f"{several(hurt.unready, 'pod')} lost readiness"] if hurt.unready else []
            symptoms += [several(hurt.restarts, "restart")] if hurt.restarts else []
            if hurt.errors:
                failed = several(hurt.errors, "real request")
                symptoms.append(f"{failed} failed within {whole_seconds(traffic.AFTER)}")
            note = f"{', '.join(symptoms)}. That may be a coincidence."
            note = explain_hurt(hurt, self._shown) or note
            title = f"{hurt.workload} was affected"
            if hurt.unready or hurt.restarts:
                yield Row("hurt", title, when, marks, Tone.OPEN, note)
            else:
                yield Row("hurt", title, "real requests failed", (), Tone.OPEN, note)
        if others.more:
            yield Row("hurt", f"{others.more:,} more were affected", when, marks, Tone.OPEN)
