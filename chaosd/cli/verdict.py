"""``chaosd attempt --verdict``: wait for what the kill shows, and tell a pipeline."""

import math
import time
from datetime import datetime, timedelta

import typer
from msgspec import Struct
from msgspec.structs import replace

from chaosd.calls import CallFailed, ServerFault, Unanswered
from chaosd.cli.junit import Case, render_junit
from chaosd.cli.output import Failed, describe_error, note, write
from chaosd.cli.requests import (
    ANSWER_SECONDS,
    GOES_ON,
    Answer,
    cancel,
    describe_done,
    new_request,
    post,
    read_answer,
    read_leader_silence,
    require_leader,
)
from chaosd.cli.session import Session, poll
from chaosd.cli.turn import MAX_REQUESTS, is_waiting_for_turn, seconds_for_turn, wait_for_turn
from chaosd.evidence.assessment import Assessment, Caveat, assess_intent
from chaosd.evidence.checks.failover import timed_seconds
from chaosd.evidence.completeness import is_being_measured
from chaosd.evidence.coverage import BlindSpot
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.result import CODES, Ending, KillResult
from chaosd.evidence.timeline.rows import Tone
from chaosd.evidence.wording.account import Account, Word, tell_intent
from chaosd.evidence.wording.conclusion import conclude
from chaosd.evidence.wording.next_step import WAIT
from chaosd.history.kinds import kind_of_failure
from chaosd.history.records import whole_record
from chaosd.kill.attempt import BEGUN
from chaosd.kill.measurement_plan import is_measured
from chaosd.ledger.ledger import CHECKING_BALANCER, Intent, Request, Result
from chaosd.ledger.shown import Bystanders, Shown
from chaosd.ledger.store import LedgerUnusable
from chaosd.ledger.verbs import describe_victim, verb
from chaosd.ledger.witness_rules import awaited_workloads
from chaosd.ledger.witnessed import Witnessed
from chaosd.outputs.pages.node_fates import format_fates
from chaosd.outputs.status import LEASE_LOST
from chaosd.refusals import next_step, summary_of
from chaosd.text import as_sentence

_AFTER_DEADLINE = timedelta(minutes=5)
"""How long after the kill's deadline the command waits by default. Real traffic comes last."""
_MAX_LEADERLESS = timedelta(minutes=2)
"""How long the command waits for a restarted daemon, or a standby, to take over."""
INTERRUPTED = 130
_CHECK_STATUS = "Next: see what chaosd is doing: chaosd status"
_ONLY_RECOVERED = (
    "The exit code is {code}, because no test proved that it kept working. If it is enough for you"
    " that its pods are Ready again, add --no-strict."
)


class AttemptState(Struct, frozen=True):
    """What is known of an attempt. ``waiting`` says what is still to come; None if nothing is."""

    result: KillResult
    account: Account
    more: tuple[str, ...] = ()
    """What only ``--verbose`` prints."""
    waiting: str | None = None
    assessment: Assessment = Assessment(Outcome.INCONCLUSIVE)
    is_strict: bool = True

    @property
    def summary(self) -> str:
        """The result on one line: its word and its cost."""
        return self.account.summary

    @property
    def details(self) -> tuple[str, ...]:
        """All that follows the summary."""
        return (self.account.next_step, *self.more, *self.account.warnings)

    def with_warnings(self, *warnings: str) -> AttemptState:
        """Add sentences that are always printed."""
        account = replace(self.account, warnings=(*self.account.warnings, *warnings))
        return replace(self, account=account)

    @property
    def ending(self) -> Ending:
        """How the command ends: its ``verdict.outcome``, exit code and JUnit element."""
        return CODES[self.result].choose_ending(is_strict=self.is_strict)

    def finish(self, *, is_strict: bool, is_interrupted: bool = False) -> AttemptState:
        """Apply the command's ``--no-strict``, and mention it if it would have made a pass."""
        state = replace(self, is_strict=is_strict)
        if is_interrupted or state.ending == CODES[self.result].choose_ending(is_strict=False):
            return state
        return state.with_warnings(_ONLY_RECOVERED.format(code=state.ending.exit_code))


class VerdictDocument(Struct, frozen=True, rename="camel"):
    """The field ``verdict`` of the JSON. docs/output.md explains its fields."""

    kill_result: KillResult
    outcome: str
    summary: str
    details: tuple[str, ...]
    complete: bool
    kind: str | None
    recovery_seconds: float | None
    failover_seconds: float | None
    weaknesses: tuple[str, ...]
    also_hurt: tuple[str, ...] | None
    result: str
    caveats: tuple[Caveat, ...]
    measured_by: str | None
    blind_spots: tuple[BlindSpot, ...]
    witnesses: dict[str, Witnessed]
    account: Account


def judge_answer(answer: Answer, now: datetime, *, has_service_check: bool) -> AttemptState:
    """Decide what an attempt has shown so far."""
    intent = answer.intent
    if intent is None:
        return _judge_request(answer, now)
    if intent.dry_run:
        return AttemptState(KillResult.NOT_KILLED, tell_intent(intent))
    conclusion = conclude(intent, now, is_measured=has_service_check)
    waiting = None if conclusion.is_final else _describe_wait(intent)
    return AttemptState(
        conclusion.result, conclusion.account, conclusion.details, waiting, conclusion.assessment
    )


def _judge_request(answer: Answer, now: datetime) -> AttemptState:
    """The state of a request that has no intent."""
    request = answer.request
    if request.answer in (Result.KILLED, Result.UNCLEAR, BEGUN):
        cost = "chaosd no longer has its record of this kill."
        step = "Next: look it up: chaosd history"
        return AttemptState(
            KillResult.INCONCLUSIVE, Account(Word.INCONCLUSIVE, _title(request), cost, step)
        )
    if request.answer or (now - request.at).total_seconds() > ANSWER_SECONDS:
        state = _not_killed(request, _why_refused(answer), _step_after_refusal(request))
        return replace(state, more=tuple(reason.text for reason in request.reasons))
    cost = "chaosd has not answered yet, and may still kill."
    account = Account(Word.PENDING, _title(request), cost, WAIT, Tone.OPEN)
    return AttemptState(KillResult.PENDING, account, waiting="waiting for an answer")


def _why_refused(answer: Answer) -> str:
    """Give the first reason, and name what was skipped if chaosd chose it."""
    why, *rest = answer.refusal
    skipped = summary_of(answer.request.reasons)
    return f"{why}; {skipped}" if skipped in rest else why


def _step_after_refusal(request: Request) -> str:
    return f"Next: {next_step(request.reasons)}." if request.reasons else _CHECK_STATUS


def _not_killed(request: Request, why: str, next_step: str) -> AttemptState:
    account = Account(Word.NOT_KILLED, _title(request), as_sentence(why), next_step)
    return AttemptState(KillResult.NOT_KILLED, account)


def _title(request: Request) -> str:
    return ", ".join(filter(None, (request.workload, f"policy {request.policy}")))


def _describe_wait(intent: Intent) -> str:
    seen = f" ({intent.seen})" if intent.seen else ""
    if intent.result is None:
        return f"waiting for chaosd to {verb(intent.action).do} {describe_victim(intent)}{seen}"
    if intent.result is not Result.KILLED:
        return f"waiting for chaosd to finish with {describe_victim(intent)}{seen}"
    if intent.verdict is None and intent.seen == CHECKING_BALANCER:
        return f"checking the load balancer of {intent.workload}, which has recovered"
    if intent.verdict is None:
        return f"waiting for {intent.workload} to recover{seen}"
    if awaited := awaited_workloads(intent):
        return f"waiting for the witness of {min(awaited)} (your test client) to report"
    if intent.shown.traffic_due:
        return "waiting for Prometheus to count the errors that users got"
    return "waiting for the last measurements"


class _Wait:
    """Follows one request. ``answer`` and ``state`` are always the newest that are known."""

    def __init__(self, session: Session, request: Request) -> None:
        self._session = session
        configuration = session.valid_configuration
        policy = configuration.policy(request.policy) if configuration else None
        self._has_service_check = policy is None or is_measured(policy)
        self._has_told_victim = False
        self._may_be_posted = False
        self.answer = Answer(request)
        self.state = _not_killed(request, "nothing was killed", _CHECK_STATUS)

    def run(self, timeout: float | None) -> None:
        """Post the request, and wait until there is nothing more to learn, or no time left."""
        session = self._session
        began = time.monotonic()
        self._ask_in_turn(began, timeout)
        intent = self.answer.intent
        if intent and self.state.waiting:
            if timeout is None:
                seconds = (
                    intent.recover_by + _AFTER_DEADLINE - session.clock.now()
                ).total_seconds()
            else:
                seconds = timeout - (time.monotonic() - began)
            poll(self._read, lambda progress: progress, seconds)
        is_timed_out = self.state.waiting is not None
        self.cancel()
        if is_timed_out:
            self.give_up(f"The command timed out after {time.monotonic() - began:.0f} s.")

    def cancel(self) -> None:
        """Cancel a request that has no answer yet, so that no kill begins unwatched."""
        request = self.answer.request
        if not self._may_be_posted or request.answer or self.answer.intent:
            return
        if cancel(self._session, request) and self.state.waiting:
            why = "the request was cancelled before a kill began"
            self.state = _not_killed(request, why, _CHECK_STATUS)

    def _ask_in_turn(self, began: float, timeout: float | None) -> None:
        """Request the kill, and ask again while other kills are in the way.

        Stops at an intent, or at an answer that waiting for other kills won't change.
        """
        session = self._session
        end = began + (timeout or math.inf)
        last_turn = began + seconds_for_turn(timeout)
        require_leader(session)
        for number in range(1, MAX_REQUESTS + 1):
            self._post()
            # The kill's deadline is known only once there is an intent.
            poll(self._read, self._wait_for_intent, min(end - time.monotonic(), 2 * ANSWER_SECONDS))
            if not is_waiting_for_turn(self.answer):
                return
            if number == MAX_REQUESTS or not wait_for_turn(session, self.answer, last_turn):
                break
            require_leader(session)
            request = self.answer.request
            self.answer = Answer(new_request(session, request.policy, request.workload))
        self.give_up(f"Its turn did not come in {time.monotonic() - began:.0f} s.")

    def _post(self) -> None:
        """Write the request to the ledger.

        From the moment that the request may be in the ledger, a kill can't be ruled out.
        """
        request = self.answer.request
        unposted = self.state
        self._may_be_posted = True
        self.state = judge_answer(self.answer, request.at, has_service_check=False)
        try:
            note(post(self._session, request))
        except Unanswered, ServerFault:
            raise
        except CallFailed, Failed, LedgerUnusable:
            self.state = unposted
            raise

    def _wait_for_intent(self, progress: str | None) -> str | None:
        return None if self.answer.intent else progress

    def _read(self) -> str | None:
        """Read the ledger, and return what is being waited for."""
        session = self._session
        answer = read_answer(session, self.answer.request)
        if self.answer.intent and answer.intent is None:
            raise Failed("the ledger no longer has this kill")
        now = session.clock.now()
        self.answer = answer
        self.state = judge_answer(answer, now, has_service_check=self._has_service_check)
        intent = answer.intent
        if intent and intent.result is Result.KILLED and not self._has_told_victim:
            self._has_told_victim = True
            note(describe_done(intent))
        if self.state.waiting is None:
            return None
        is_held, silence = read_leader_silence(session)
        if intent and silence > _MAX_LEADERLESS:
            raise Failed(f"chaosd has had no leader for {silence.total_seconds():.0f} s")
        if is_held and silence <= LEASE_LOST:
            return self.state.waiting
        return "chaosd has no leader; waiting for one of its own pods to take over"

    def give_up(self, why: str) -> None:
        """End with what is known, and say why there is no more."""
        state = self.state
        advice = (GOES_ON,) if state.waiting else ()
        self.state = state.with_warnings(why, *advice)


def run_for_verdict(
    session: Session,
    request: Request,
    timeout: float | None,
    *,
    as_junit: bool,
    is_strict: bool,
    is_verbose: bool,
) -> None:
    """Run the request, print what it showed whatever goes wrong, and exit with its code."""
    wait = _Wait(session, request)
    is_interrupted = False
    try:
        wait.run(timeout)
    except KeyboardInterrupt:
        wait.cancel()
        wait.give_up("The command was interrupted.")
        is_interrupted = True
    except (CallFailed, Failed, LedgerUnusable) as error:
        wait.give_up(f"The command had to stop ({describe_error(error, read_only=True)}).")
    state = wait.state.finish(is_strict=is_strict, is_interrupted=is_interrupted)
    if as_junit:
        typer.echo(render_junit(_as_case(wait.answer, state, session.clock.now())))
        note(state.summary)
    else:
        lines = (*state.account.body, *(state.more if is_verbose else ()))
        details = (f"  {line}" for line in lines)
        session.print_change(as_document(wait.answer, state), state.account.headline, *details)
        intent = wait.answer.intent
        if not session.json and intent and (kill := whole_record(intent)):
            is_measuring = is_being_measured(intent, session.clock.now())
            for line in format_fates(kill, state.result, is_verbose, is_measuring=is_measuring):
                write(f"  {line}")  # wrapping would break the table
    raise typer.Exit(INTERRUPTED if is_interrupted else state.ending.exit_code)


def as_document(answer: Answer, state: AttemptState) -> dict[str, object]:
    """Build the document that ``--output json`` prints."""
    return {**answer.document, "verdict": as_verdict(answer.intent, state)}


def as_verdict(intent: Intent | None, state: AttemptState) -> VerdictDocument:
    """Build the field ``verdict`` of the JSON output."""
    shown = intent.shown if intent else Shown()
    bystanders = shown.bystanders or Bystanders()
    weaknesses = assess_intent(intent).weaknesses if intent else []
    is_killed = state.result is not KillResult.NOT_KILLED
    return VerdictDocument(
        kill_result=state.result,
        outcome=state.ending.outcome,
        summary=state.summary,
        details=state.details,
        complete=state.waiting is None,
        kind=str(kind_of_failure(intent)) if intent else None,
        recovery_seconds=intent.recovery_seconds if intent else None,
        failover_seconds=timed_seconds(shown.failover),
        weaknesses=tuple(dict.fromkeys(weakness.code for _, weakness in weaknesses)),
        also_hurt=tuple(hurt.workload for hurt in bystanders.hurt) if bystanders.watched else None,
        result=CODES[state.result].outcome if is_killed else state.result,
        caveats=tuple(sorted(state.assessment.caveats)),
        measured_by=state.assessment.measured_by,
        blind_spots=state.assessment.blind_spots,
        witnesses=shown.witnesses,
        account=state.account,
    )


def _as_case(answer: Answer, state: AttemptState, now: datetime) -> Case:
    """Build the JUnit test case for an attempt.

    The name stays the same from run to run, so that a CI system can show the test's history.
    """
    request = answer.request
    workload = answer.intent.workload if answer.intent else request.workload
    return Case(
        group=f"chaosd.{request.policy}",
        name=workload or "any workload",
        began=request.at,
        seconds=(now - request.at).total_seconds(),
        problem=state.ending.junit,
        message=state.summary,
        details=state.details,
    )
