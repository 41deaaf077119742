"""Builds the *account* of a kill: the three lines with which every output begins.

They say whether it passed, what happened, and what to do now. Commands, pages, Events and messages
all print them, so that they can't disagree. For example::

    NOT SURVIVED  shop/Deployment/web, eviction of web-7f9c-x2k4p
      chaosd evicted this pod as a test. 9 of 160 test connections failed, over 1.6 s. ...
      Fix: add a preStop sleep, so that the pod serves until traffic has moved away.

The input is a ``Kill``, the record of an action that touched something, or an ``Intent``, the
ledger's record of an attempt, which may have killed nothing. An ``Assessment`` is what the kill
proved of each workload that it hit. ``kill.shown`` has the stored measurements.

Nothing else writes a kill's headline. ``cost`` words the second line, and ``next_step`` the third.
"""

from collections.abc import Iterable, Iterator, Mapping
from enum import StrEnum

from msgspec import Struct

from chaosd.evidence.assessment import Assessment, assess
from chaosd.evidence.cascades import describe_others, warn_of_hurt
from chaosd.evidence.checks.table import checks_of, checks_of_intent
from chaosd.evidence.coverage import BlindSpot, BlindSpotKind
from chaosd.evidence.node_outages import describe_outages
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.result import KillResult, result_of_intent, result_of_kill
from chaosd.evidence.tested_container import describe_hit
from chaosd.evidence.timeline.rows import Tone, whole_seconds
from chaosd.evidence.witness import describe_writes
from chaosd.evidence.wording.cost import describe_cost
from chaosd.evidence.wording.dead_node import describe_tested_callers, warn_of_dead_node
from chaosd.evidence.wording.interference import describe_late_change
from chaosd.evidence.wording.intro import WAS_A_TEST, introduce
from chaosd.evidence.wording.next_step import (
    WAIT,
    describe_next_step,
    step_after_denial,
    step_to_explain,
)
from chaosd.evidence.wording.node_pods import describe_fates, list_fates
from chaosd.evidence.wording.partial_drain import count_moved, describe_full_drain, describe_moves
from chaosd.evidence.wording.serving_summary import describe_serving
from chaosd.evidence.wording.worth_of_pass import warn_of_open_connections
from chaosd.history.kinds import TAINT, WITHOUT_DRAIN, kind_of_failure, nouns
from chaosd.history.records import Kill, whole_record
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.ledger import Intent, Result, Verdict
from chaosd.ledger.verbs import describe_victim, from_dependency, verb
from chaosd.ledger.witnessed import Witnessed
from chaosd.text import as_sentence, one_line

_END_DRY_RUN = "Next: to do it for real, set dryRun: false in the policy."
_AVOID_OUTAGES = (
    "Next: before you set dryRun: false, check that each of those workloads may go down. If"
    " not, label it chaosd.io/enabled=false, or run chaosd risks to see whether it can have a pod"
    " on another node."
)


class Word(StrEnum):
    """A result, for people. Programs read :class:`KillResult`."""

    SURVIVED = "survived"
    RECOVERED = "recovered"
    NOT_SURVIVED = "not survived"
    NOT_RECOVERED = "not recovered"
    LOST_DATA = "lost data"
    NOT_MEASURED = "not measured"
    INCONCLUSIVE = "inconclusive"
    PENDING = "pending"
    NOT_KILLED = "not killed"


WORDS: Mapping[KillResult, tuple[str, Tone]] = {
    KillResult.SURVIVED: (Word.SURVIVED, Tone.GOOD),
    KillResult.RECOVERED: (Word.RECOVERED, Tone.NEUTRAL),  # only a survival is green
    KillResult.SURVIVED_WITH_CAVEAT: (f"{Word.SURVIVED}, with a caveat", Tone.OPEN),
    KillResult.RECOVERED_WITH_CAVEAT: (f"{Word.RECOVERED}, with a caveat", Tone.OPEN),
    KillResult.NOT_SURVIVED: (Word.NOT_SURVIVED, Tone.BAD),
    KillResult.NOT_RECOVERED: (Word.NOT_RECOVERED, Tone.BAD),
    KillResult.LOST_DATA: (Word.LOST_DATA, Tone.BAD),
    KillResult.NOT_MEASURED: (Word.NOT_MEASURED, Tone.NEUTRAL),
    KillResult.INCONCLUSIVE: (Word.INCONCLUSIVE, Tone.NEUTRAL),
    KillResult.PENDING: (Word.PENDING, Tone.OPEN),
    KillResult.NOT_KILLED: (Word.NOT_KILLED, Tone.NEUTRAL),
}
"""The word that begins each result's headline, and the tone that gives it a color."""


class Account(Struct, frozen=True, rename="camel"):
    """One kill, for people: whether it passed, what happened, and what to do now."""

    word: str
    """The result, such as "not survived"."""
    title: str
    """The workload and the failure, such as "shop/Deployment/web, eviction of web-1"."""
    cost: str
    """What the kill cost the workload's clients, or why that isn't known."""
    next_step: str
    tone: Tone = Tone.NEUTRAL
    warnings: tuple[str, ...] = ()
    """Further lines. They are rare, and no output leaves them out."""
    intro: str = ""
    """The sentence before the cost, which says that it was a test. Empty if nothing was killed."""

    @property
    def headline(self) -> str:
        """The first line."""
        return one_line(f"{self.word.upper()}  {self.title}")

    @property
    def what_happened(self) -> str:
        """The second line. A table of kills needs only the ``cost``."""
        return f"{self.intro} {self.cost}".lstrip()

    @property
    def body(self) -> tuple[str, ...]:
        """The lines below the headline. They may quote a tenant's text, which must add no line."""
        return tuple(map(one_line, (self.what_happened, self.next_step, *self.warnings)))

    @property
    def summary(self) -> str:
        """The first two lines as one."""
        return f"{self.headline}. {self.body[0]}"


def tell(
    kill: Kill,
    workload: str | None = None,
    *,
    is_measuring: bool = False,
    assessment: Assessment | None = None,
) -> Account:
    """Give the account of a kill, or of what it did to one ``workload``, such as one of a drain.

    ``is_measuring``: a measurement that decides the result may still come. To tell each workload of
    a drain, pass the kill's ``assessment``, so that it is made once.
    """
    assessment = assessment or assess(kill)
    name = workload or kill.workload
    if name != kill.workload:
        assessment = assessment.of_workload(name)
    title = _write_kill_title(kill, name)
    warnings, intro = tuple(_list_warnings(kill, assessment, name)), introduce(kill)
    result = result_of_kill(kill, assessment, is_measuring=is_measuring)
    word, tone = WORDS[result]
    # A verdict says whether the pods are back. With one, only a measurement is still awaited.
    if result is KillResult.PENDING and kill.verdict:
        if kill.shown.awaits_api_reads and kill.verdict == Verdict.INCONCLUSIVE.word:
            cost = "The Kubernetes API is still being measured."
        elif kill.shown.traffic_due:
            cost = "It has recovered. chaosd is waiting for Prometheus to count its users' errors."
        else:
            cost = "It has recovered. chaosd is still measuring the effects."
        return Account(word, title, cost, WAIT, tone, warnings, intro)
    # The lines below a pending headline must not announce a result.
    if result is KillResult.PENDING and assessment.deciding:
        assessment = Assessment(Outcome.PENDING)
    cost = describe_cost(kill, assessment, name)
    step = describe_next_step(kill, assessment, name)
    return Account(word, title, cost, step, tone, warnings, intro)


def _write_kill_title(kill: Kill, workload: str) -> str:
    """Write the title of a recorded kill, for the node or any workload that it hit."""
    is_target = workload == kill.workload
    api, drain = kill.shown.kubernetes_api, kill.shown.partial_drain
    if drain and kill.action != TAINT:
        title = f"{workload}, partial drain"
        title += f": {describe_moves(kill, drain)}" if is_target else f" of {kill.victim}"
    elif kill.kind is FailureKind.KILL and api and api.role:  # of an etcd member, such as "leader"
        title = f"{workload}, kill of the {api.role} {kill.victim.rpartition('/')[2]}"
    else:
        title = _write_title(workload, kill.kind_under_way, kill.victim, checks_of(kill)[0].subject)
    if kill.shown.without_drain:
        title += WITHOUT_DRAIN
    if kill.shown.container and is_target:
        title += f" (container {kill.shown.container.name})"
    return title


def tell_intent(
    intent: Intent, workload: str | None = None, *, is_measuring: bool = False
) -> Account:
    """Give the account of an attempt from its entry in the ledger. It may have killed nothing."""
    if kill := whole_record(intent):
        assessment = assess(kill)
        # An intent whose kill is unclear never gets a verdict, and would look pending for ever.
        is_unjudged = assessment.outcome is Outcome.PENDING
        if is_unjudged and result_of_intent(intent, assessment) is KillResult.INCONCLUSIVE:
            assessment = Assessment(Outcome.INCONCLUSIVE)
        return tell(kill, workload, is_measuring=is_measuring, assessment=assessment)
    subject = checks_of_intent(intent, intent.workload)[0].subject
    title = _write_title(intent.workload, kind_of_failure(intent), intent.victim.path, subject)
    if intent.is_partial_drain:
        title = f"{intent.workload}, partial drain"
    if intent.is_without_drain:
        title += WITHOUT_DRAIN
    if intent.dry_run and intent.result not in (Result.REFUSED, Result.FAILED):
        would = f"It would have {verb(intent.performed).did} {describe_victim(intent)}."
        if drain := intent.shown.partial_drain:
            moved = count_moved(drain, len(intent.chosen))
            would = " ".join((f"It would have moved {moved}.", *describe_full_drain(drain)))
        cost = f"The policy is a dry run. {would}"
        if outages := describe_outages(intent.outages):
            return Account(Word.NOT_KILLED, title, f"{cost} {as_sentence(outages)}", _AVOID_OUTAGES)
        return Account(Word.NOT_KILLED, title, cost, _END_DRY_RUN)
    if intent.result is None:
        return Account(Word.PENDING, title, "Nothing has been killed yet.", WAIT)
    if intent.result in (Result.REFUSED, Result.FAILED):
        what = "was refused" if intent.result is Result.REFUSED else "failed"
        attempt = "dry run" if intent.dry_run else "kill"
        cost = as_sentence(": ".join(filter(None, (f"the {attempt} {what}", intent.detail))))
        step = step_after_denial(intent.detail) or step_to_explain(intent.workload)
        return Account(Word.NOT_KILLED, title, cost, step)
    return _tell_abridged(intent, title)


def tell_loss(intent: Intent, workload: str, witnessed: Witnessed) -> Account:
    """Give the account of a workload whose witness (the owner's test client) lost a write.

    It says LOST DATA even if the kill itself has no clear result.
    """
    account = tell_intent(intent, workload)
    if account.word is Word.LOST_DATA:
        return account
    cost = f"It lost data ({describe_writes(witnessed)}). {account.cost}"
    step = "Next: read its witness's log."
    return Account(Word.LOST_DATA, account.title, cost, step, Tone.BAD, intro=account.intro)


def _tell_abridged(intent: Intent, title: str) -> Account:
    """Give the account of a kill whose measurements were dropped from a full ledger."""
    dropped = "The measurements were dropped from chaosd's ConfigMap, which was full."
    step = f"Next: see the full result: chaosd history {intent.workload}"
    if result_of_intent(intent) is KillResult.NOT_RECOVERED:
        cost = f"It did not recover in time. {dropped}"
        return Account(Word.NOT_RECOVERED, title, cost, step, Tone.BAD, intro=WAS_A_TEST)
    if intent.recovery_seconds is not None:
        dropped = f"It recovered in {whole_seconds(intent.recovery_seconds)}. {dropped}"
    return Account(Word.INCONCLUSIVE, title, dropped, step, intro=WAS_A_TEST)


def _write_title(workload: str, kind: FailureKind, victim: str, dependency: str | None) -> str:
    """Name a workload and its failure, as in "shop/Deployment/web, eviction of web-1".

    ``dependency`` is what a cut kept the pod from reaching.
    """
    failure = "taint" if kind.action == TAINT else nouns(kind)[0]
    name = victim.rpartition("/")[2]
    if kind.extent is Extent.LEADER:
        failure += f" {name}"
    elif kind is FailureKind.MOVE_LEADER:
        failure += f" from the member {name}"
    elif kind is FailureKind.KILL:
        failure = f"kill of the member {name}"
    # A node is its own victim, and isn't named twice.
    elif kind.extent is Extent.ONE and name != WorkloadKey.parse(workload).name:
        failure += f" of {name}"
    return f"{workload}, {failure}{from_dependency(dependency)}"


def warn_of_unchecked_data(outcome: Outcome, spots: Iterable[BlindSpot]) -> str | None:
    """Warn of unchecked data after a pass, which must not seem to vouch for what nobody read."""
    is_blind = outcome.has_passed and any(spot.code is BlindSpotKind.DATA for spot in spots)
    return "Not tested: whether it lost data." if is_blind else None


def _list_warnings(kill: Kill, assessment: Assessment, workload: str) -> Iterator[str]:
    """Yield the lines that follow the next step in the account of ``workload``."""
    # After a clean pass, the next step names what wasn't tested. If that line is taken by a caveat
    # or a fix, the most important gaps get lines of their own.
    has_other_step = assessment.caveats or assessment.weaknesses
    if has_other_step and (
        data := warn_of_unchecked_data(assessment.outcome, assessment.blind_spots)
    ):
        yield data
    if has_other_step and (streams := warn_of_open_connections(kill, assessment)):
        yield streams
    own = assessment.workloads.get(workload)
    # Somebody's change, such as a rollout, may have prolonged a failure that is judged by time.
    if own and own.failed and not (own.stayed_down or own.has_lost_data):
        late_change = describe_late_change(own.checks.main)
        if late_change:
            yield as_sentence(late_change)
    yield from describe_fates(kill, workload)
    yield from warn_of_dead_node(kill, workload)
    # The rest is about the kill as a whole, and is told only for the victim's own workload.
    if workload != kill.workload:
        return
    if kill.shown.partial_drain and not kill.left:  # else some of that forecast has come true
        yield from describe_full_drain(kill.shown.partial_drain)
    if hit := describe_hit(checks_of(kill)[0]):
        yield hit
    yield from warn_of_hurt(kill.shown)
    yield from (as_sentence(f"Ignored: {text}") for text in kill.shown.ignored)


def details_of(kill: Kill) -> tuple[str, ...]:
    """Give a kill's details in sentences: all figures, how they were measured, each weakness."""
    assessment = assess(kill)
    texts: list[str | None] = [kill.shortfall, kill.why]
    is_judged = kill.verdict in (Verdict.RECOVERED, Verdict.NOT_RECOVERED)
    if kill.seconds is not None:
        # A drain's time includes its hold, for which the node stays out of service on purpose.
        is_drain = kill.kind is FailureKind.DRAIN
        ending = "the drain and its hold were over" if is_drain else "it recovered"
        texts.append(f"{ending} in {whole_seconds(kill.seconds)}")
    texts += list_fates(kill)
    # A stall of the Kubernetes API fails a kill even if it kept chaosd from seeing the recovery.
    if is_judged or (kill.shown.kubernetes_api and assessment.outcome is Outcome.FAILED):
        texts += (f"Result: {describe_serving(kill)}", assessment.describe_coverage())
    if is_judged or assessment.weaknesses:
        for workload, weakness in assessment.weaknesses:
            whose = "" if workload == kill.workload else f" of {workload}"
            texts.append(f"Weakness{whose}: {weakness.said}")
            if kill.shown.kubernetes_api:  # other fixes are in the report, which lists no etcd
                texts.append(weakness.remedy)
        texts += (describe_tested_callers(kill), describe_others(kill.shown))
    return tuple(as_sentence(text) for text in texts if text)
