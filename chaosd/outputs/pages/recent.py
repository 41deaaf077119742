"""The last day by workload, for the first screen: who was killed, is it back, what to fix."""

from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from datetime import datetime, timedelta

from msgspec import Struct

from chaosd.evidence.assessment import Assessment, assess
from chaosd.evidence.coverage import name_blind_spots
from chaosd.evidence.fixes.fix_list import fixes_of, name_problem
from chaosd.evidence.fleet.progress import Fixed, Progress
from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.past_freeze import summarize_freeze
from chaosd.evidence.stuck_callers import StuckCallers
from chaosd.evidence.timeline.rows import Tone, whole_seconds
from chaosd.evidence.weakness_table import LOSES_DATA, WEAKNESSES
from chaosd.evidence.wording.account import Account, tell
from chaosd.evidence.wording.checks.failover import describe_leaderless
from chaosd.evidence.workload_assessment import WorkloadAssessment, since_last_change
from chaosd.history.kinds import TAINT, nouns
from chaosd.history.records import Kill
from chaosd.ledger.ledger import Verdict
from chaosd.ledger.node_pods import NodePods

SPAN = timedelta(hours=24)
_WORST_FIRST = (Tone.BAD, Tone.OPEN, Tone.NEUTRAL, Tone.GOOD)


class Killed(Struct, frozen=True):
    """A workload or node that was hit ``count`` times, most recently by the kill ``last``.

    ``back`` says whether it is back, in the colour ``tone``. ``outcome`` is that of its last kill,
    and ``failed_before`` an earlier failure that still counts. ``unchecked`` names its blind spots.
    ``fixes`` has the title of each fix, with the id of the kill that showed the need.
    ``is_measured`` is false if no fix could have been found. ``is_old``: the last kill is more than
    a day old, and still open. ``confirmed`` are the fixes that these kills have confirmed.
    """

    workload: str
    count: int
    last: Kill
    tone: Tone
    back: str
    fixes: dict[str, str]
    is_measured: bool
    is_old: bool
    outcome: Outcome
    unchecked: str | None
    failed_before: Kill | None
    account: Account
    confirmed: tuple[Fixed, ...] = ()

    @property
    def has_failed(self) -> bool:
        """Whether a failure counts against it, the last kill's or an earlier one."""
        return self.outcome is Outcome.FAILED or self.failed_before is not None

    @property
    def failure(self) -> str:
        """The kind of its last kill, as a noun."""
        noun = nouns(self.last.kind_under_way, without_drain=self.last.shown.without_drain)[0]
        return f"unconfirmed {noun}" if self.last.unclear else noun


def recently_killed(
    kills: Iterable[Kill],
    now: datetime,
    measuring: Container[str] = (),
    withdrawals: Callable[[str], Sequence[int]] = lambda _: (),
) -> list[Killed]:
    """List what was hit in the last day, or is still down from before. The worst comes first.

    ``measuring`` has the ids of the kills whose outcome may still change.
    """
    hits: dict[str, list[tuple[Kill, Assessment]]] = {}
    for kill in sorted(kills, key=lambda kill: kill.at, reverse=True):
        if kill.action == TAINT or (kill.ended and kill.at < now - SPAN):
            continue
        assessment = assess(kill)
        for workload in kill.workloads:
            hits.setdefault(workload, []).append((kill, assessment))
    rows = [
        _summarize(workload, its_hits, now, measuring, withdrawals(workload))
        for workload, its_hits in hits.items()
    ]
    return sorted(
        rows,
        key=lambda row: (
            WEAKNESSES[LOSES_DATA].fix not in row.fixes,
            row.tone is not Tone.BAD,
            not row.has_failed,
            not row.fixes,
            _WORST_FIRST.index(row.tone),
        ),
    )


def describe_fixed(fixed: Fixed, workload: str) -> str:
    """Say in a sentence which problem a kill has shown to be gone."""
    problem = name_problem(fixed.code, fixed.action)
    return f"Fix confirmed for {workload}: this test no longer finds “{problem}”."


def describe_recent(rows: Sequence[Killed]) -> str:
    """Sum up the last day in a few short sentences."""
    if not rows:
        return "No kill is on record for the last 24 hours."
    names = [row.workload for row in rows[:2]]
    who = " and ".join(names) if len(rows) <= 2 else f"{names[0]} and {len(rows) - 1:,} others"
    first = next((row for row in rows if row.fixes), None)
    fixes = ""
    if first:
        title = next(iter(first.fixes))
        fixes = f" First, {title[0].lower()}{title[1:]} ({first.workload})."
    hit = (
        "may have disrupted" if any(row.last.unclear for row in rows) else "deliberately disrupted"
    )
    when = "In the last 24 hours"
    if old := sum(row.is_old for row in rows):
        when = "More than 24 hours ago" if old == len(rows) else f"{when} or earlier"
    return f"{when}, chaosd {hit} {who}. {_describe_state(rows)}{fixes}"


def _describe_state(rows: Sequence[Killed]) -> str:
    """Say how many are Ready again, and what went wrong with the first of those that failed."""
    ready = [row for row in rows if row.tone is Tone.GOOD]
    state = f"{len(ready):,} of {len(rows):,} {'is' if len(ready) == 1 else 'are'} known to be"
    if len(ready) == len(rows):
        state = {1: "It is", 2: "Both are"}.get(len(rows), "All are")
    elif len(rows) == 1:
        state = "It is not known to be"
    failed = [row for row in ready if row.has_failed]
    if not failed:
        return f"{state} Ready again."
    worst = failed[0]
    who = "it" if len(rows) == 1 else worst.workload
    summary = f"{state} Ready again, but {who} failed a test."
    if len(failed) > 1:
        summary = f"{state} Ready again, but {len(failed):,} of those failed a test, such as {who}."
    account = tell(worst.failed_before, worst.workload) if worst.failed_before else worst.account
    return f"{summary} {account.cost}"


def _list_open_fixes(
    assessed: WorkloadAssessment,
    progress: Progress,
    stuck_callers: Container[str],
    *,
    is_over: bool,
) -> Iterator[str]:
    """Yield the titles of a kill's fixes that are still due. ``is_over``: its failure isn't."""
    stored = {weakness.code: weakness for weakness in assessed.stored_weaknesses}
    for fix in fixes_of(assessed.workload, assessed):
        is_cleared = is_over
        if weakness := stored.get(fix.code):
            standing = progress.standing_of_weakness(weakness.key)
            is_cleared = not (standing.needs_fix or standing is Standing.UNCONFIRMED)
        if fix.caller:
            is_cleared = fix.caller not in stuck_callers
        if not is_cleared:
            yield f"{fix.title} in its caller {fix.caller}" if fix.caller else fix.title


def _find_stuck_callers(workload: str, kills: Iterable[Kill]) -> set[str]:
    stuck = StuckCallers(filter(None, map(summarize_freeze, kills)))
    return {stay.caller for stay in stuck.at_backend(workload, Standing.OPEN)}


def _summarize(
    workload: str,
    hits: Sequence[tuple[Kill, Assessment]],
    now: datetime,
    measuring: Container[str],
    withdrawals: Sequence[int],
) -> Killed:
    """Sum up the kills of one workload, given newest first.

    The report's judgement decides what still needs a fix. A caller clears its own by letting go.
    """
    assessments = [*filter(None, (assessment.workloads.get(workload) for _, assessment in hits))]
    progress = Progress(assessments, withdrawals=withdrawals)
    counted = {assessed.kill_id for assessed in since_last_change(assessments)}
    stuck_callers = _find_stuck_callers(workload, (kill for kill, _ in hits))
    fixes: dict[str, str] = {}
    is_measured = False
    failed: Kill | None = None
    for kill, assessment in hits:
        assessed = assessment.workloads.get(workload)
        if assessed is None:
            continue
        is_over = kill.id not in counted
        if assessed.has_own_failure:
            is_over = not progress.standing_of_failure(assessed.kind, assessed.dependency).needs_fix
        for title in _list_open_fixes(assessed, progress, stuck_callers, is_over=is_over):
            fixes.setdefault(title, kill.id)
        is_measured |= assessed.is_decided
        if failed is None and assessed.failed and not is_over:
            failed = kill
    last, assessment = hits[0]
    assessed = assessment.workloads.get(workload)
    tone, back = describe_return(last, workload)
    outcome = assessment.of_workload(workload).outcome
    spots = assessed.coverage.blind_spots if assessed and assessed.is_decided and not failed else ()
    return Killed(
        workload=workload,
        count=len(hits),
        last=last,
        tone=tone,
        back=back,
        fixes=dict(sorted(fixes.items(), key=lambda fix: fix[0] != WEAKNESSES[LOSES_DATA].fix)),
        is_measured=is_measured,
        is_old=last.at < now - SPAN,
        outcome=outcome,
        unchecked=name_blind_spots(spots),
        failed_before=None if failed is last else failed,
        account=tell(last, workload, is_measuring=last.id in measuring, assessment=assessment),
        confirmed=progress.fixed,
    )


def describe_return(kill: Kill, workload: str) -> tuple[Tone, str]:
    """Answer "Ready again?" for one of a kill's workloads."""
    fate = kill.fate_of(workload)
    if workload == kill.workload and kill.is_node_gone and fate.verdict == Verdict.RECOVERED:
        return Tone.NEUTRAL, "it was removed"
    if fate.verdict == Verdict.RECOVERED and (workload != kill.workload or kill.seconds is None):
        seconds = kill.seconds if fate.seconds is None else fate.seconds
        return Tone.GOOD, "yes" if seconds is None else f"yes, within {whole_seconds(seconds)}"
    if kill.seconds is not None:
        if leaderless := describe_leaderless(kill.shown.failover):
            return Tone.GOOD, f"yes, it {leaderless}"
        within = "in" if workload == kill.workload else "within"
        return Tone.GOOD, f"yes, {within} {whole_seconds(kill.seconds)}"
    if kill.times and kill.times.healed is not None:
        return Tone.GOOD, "yes, but late" if workload == kill.workload else "yes"
    if kill.ended or kill.unclear:
        return Tone.NEUTRAL, "not known"
    # A node's workloads get their verdicts only when the node is back in service.
    if not kill.verdict and fate.seconds is not None:
        return Tone.GOOD, f"yes, within {whole_seconds(fate.seconds)}"
    if kill.verdict != Verdict.NOT_RECOVERED:
        is_held = kill.is_held and workload == kill.workload
        return Tone.OPEN, "kept out of service on purpose" if is_held else "not yet"
    is_down = workload == kill.workload or workload in (kill.node_pods or NodePods()).awaited
    return (Tone.BAD, "no") if is_down else (Tone.NEUTRAL, "not known")
