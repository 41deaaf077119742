"""One kill, for its own page: its account, what to fix, and its timeline."""

from datetime import datetime

from msgspec import Struct

from chaosd.evidence.assessment import assess
from chaosd.evidence.checks.table import checks_of
from chaosd.evidence.coverage import BlindSpot
from chaosd.evidence.fixes.fix_list import Fix, fixes_after
from chaosd.evidence.judged_figures import with_judged_figures
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.result import CODES, KillResult, result_of_kill
from chaosd.evidence.timeline.rows import Row, Tone, Unmeasured
from chaosd.evidence.wording.account import Account, tell
from chaosd.evidence.wording.conclusion import conclude
from chaosd.history.records import Kill
from chaosd.ledger.ledger import Intent, Verdict
from chaosd.ledger.verbs import from_dependency, verb
from chaosd.outputs.pages.node_fates import WorkloadFate, count_unlisted, list_workload_fates
from chaosd.outputs.pages.timeline import build_timeline
from chaosd.outputs.status import KillView
from chaosd.text import as_sentence, several


class Story(Struct, frozen=True, rename="camel"):
    """One action of chaosd. ``kill`` is its record, or None if it touched nothing.

    ``summary`` is the start of its ``account``, and ``notes`` are more sentences. ``timeline`` has
    what was seen, in seconds since ``at``, and ``unmeasured`` what was not. Until ``is_final``,
    results may still come. While the workload has not recovered, ``look`` is a command that shows
    why, and ``command`` makes chaosd stop waiting.

    ``kill_result`` is what the kill showed, and ``outcome`` is coarser. ``coverage`` says how it
    was measured, and ``blind_spots`` what that can't see. A node's kill has the ``fates`` of its
    workloads, except for ``unlisted`` pods.
    """

    id: str
    at: datetime
    policy: str
    workload: str
    victim: str
    account: Account
    summary: str
    tone: Tone
    kill_result: KillResult
    is_final: bool = True
    kill: Kill | None = None
    notes: tuple[str, ...] = ()
    fixes: tuple[Fix, ...] = ()
    timeline: tuple[Row, ...] = ()
    unmeasured: tuple[Unmeasured, ...] = ()
    look: str | None = None
    command: str | None = None
    outcome: Outcome | None = None
    coverage: str | None = None
    blind_spots: tuple[BlindSpot, ...] = ()
    fates: tuple[WorkloadFate, ...] = ()
    unlisted: int = 0

    @property
    def did(self) -> str:
        """What chaosd did, to follow the name of the policy."""
        kill = self.kill
        if kill is None:
            return f"chose {self.victim}"
        forms = verb(kill.kind.action)
        did = f"may have {forms.did}" if kill.unclear else forms.past
        if kill.kind_under_way is not kill.kind:
            return f"began to {verb(kill.kind_under_way.action).do} {kill.victim}"
        name = kill.victim.rpartition("/")[2]
        more = sum(pod != name for pods in kill.others.values() for pod in pods)
        if not more:
            return f"{did} {kill.victim}{from_dependency(checks_of(kill)[0].subject)}"
        if kill.workload in kill.others:
            return f"{did} {kill.victim} and {several(more, 'more pod')}"
        if kill.shown.without_drain:
            return f"{did} {kill.victim} with {several(more, 'pod')} on it"
        return f"{did} {kill.victim} and evicted {several(more, 'pod')}"


def story_of_intent(intent: Intent, now: datetime) -> Story:
    """Tell an action that is still in the ledger."""
    conclusion = conclude(intent, now)
    if kill := Kill.of(intent):
        view = KillView.of(intent, now)
        return story_of_kill(kill, now, view, is_measuring=not conclusion.is_final)
    account = conclusion.account
    return Story(
        id=intent.id,
        at=intent.reserved_at,
        policy=intent.policy,
        workload=intent.workload,
        victim=intent.victim.path,
        account=account,
        summary=account.summary,
        tone=account.tone,
        kill_result=conclusion.result,
        is_final=conclusion.is_final and intent.closed_at is not None,
    )


def story_of_kill(
    kill: Kill, now: datetime, view: KillView | None = None, *, is_measuring: bool = False
) -> Story:
    """Tell a kill from its record. ``view`` is what the ledger knows of it besides."""
    assessment = assess(kill)
    account = view.account if view else tell(kill)
    result = view.kill_result if view else result_of_kill(kill, assessment)
    fixes = fixes_after(assessment)
    tone = account.tone
    if fixes and tone in (Tone.GOOD, Tone.NEUTRAL):
        tone = Tone.OPEN
    elapsed = max(0.0, (now - (view.at if view else kill.at)).total_seconds())
    timeline, unmeasured = build_timeline(kill, elapsed, is_measuring=is_measuring)
    notes = [kill.shortfall]
    if kill.verdict != Verdict.NOT_RECOVERED:  # its fix has the cause
        notes.append(kill.why)
    elif view and view.state and view.seen not in kill.why:
        notes.append(f"last seen: {view.seen}")
    return Story(
        id=kill.id,
        at=kill.at,
        policy=kill.policy,
        workload=kill.workload,
        victim=kill.victim,
        account=account,
        summary=account.summary,
        tone=tone,
        kill_result=result,
        is_final=kill.ended is not None and not is_measuring,
        kill=with_judged_figures(kill),
        notes=tuple(as_sentence(note) for note in notes if note),
        fixes=fixes,
        timeline=timeline,
        unmeasured=unmeasured,
        look=(view.look or None) if view else None,
        command=(view.command or None) if view else None,
        outcome=CODES[result].outcome,
        coverage=assessment.describe_coverage(),
        blind_spots=assessment.blind_spots,
        fates=list_workload_fates(kill, assessment, is_measuring=is_measuring),
        unlisted=count_unlisted(kill),
    )
