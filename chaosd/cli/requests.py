"""Ask the leader for one attempt through the ledger, and describe its answer."""

import secrets
from datetime import timedelta

from msgspec import Struct

from chaosd.calls import CallFailed
from chaosd.cli.output import Failed
from chaosd.cli.session import Session, identify_user, poll
from chaosd.config.model import Action
from chaosd.evidence.node_outages import describe_outages
from chaosd.kill.attempt import BEGUN, SKIPPED, UNKNOWN
from chaosd.kill.lead import read_spec, seconds_unrenewed
from chaosd.ledger.ledger import Intent, Request, Result
from chaosd.ledger.rules import (
    CANCELLED,
    REQUEST_LIFETIME,
    Refusal,
    action_id,
    cancel_request,
    post_request,
)
from chaosd.ledger.store import LedgerUnusable
from chaosd.ledger.verbs import describe_victim, verb
from chaosd.outputs.status import LEASE_LOST
from chaosd.refusals import describe_refusal
from chaosd.schedule.times import intent_id

NOT_TAKEN = "notTaken"
GOES_ON = "This stops nothing: `chaosd status` shows its progress, and `chaosd halt` stops it."
ANSWER_SECONDS = 2 * REQUEST_LIFETIME.total_seconds()
"""How long an answer may take. An attempt that began in time may outlast its request."""


class Answer(Struct, frozen=True):
    """A request as the ledger has it, and the intent that it led to, if any."""

    request: Request
    intent: Intent | None = None

    @property
    def result(self) -> str:
        """One of the values of ``AttemptResult.result``, or ``notTaken``."""
        if self.request.answer:
            return self.request.answer
        return str(self.intent.result or UNKNOWN) if self.intent else NOT_TAKEN

    @property
    def summary(self) -> str:
        """The result in one line."""
        intent = self.intent
        result = self.result
        victim = f" {describe_victim(intent)} (ID {intent.id})" if intent else ""
        past_tense = verb(intent.performed).did if intent else "killed"
        detail = f": {intent.detail}" if intent and intent.detail else ""
        outages = describe_outages(intent.outages) if intent else None
        would = "; ".join(filter(None, (f"would have {past_tense}{victim}", outages)))
        done = describe_done(intent) if intent else "killed"
        begun = f"began to {verb(intent.action).do}{victim}" if intent else "the kill has begun"
        summaries = {
            Result.KILLED: f"{done}; chaosd is watching its recovery",
            Result.DRY_RUN: f"dry run: {would}; nothing was touched",
            BEGUN: f"{begun}; `chaosd status` shows its progress",
            NOT_TAKEN: "the request was not picked up: is chaosd running?",
            UNKNOWN: (
                f"chaosd may have {past_tense}{victim or ' a victim'}; "
                "see `chaosd status` for the outcome"
            ),
            Result.UNCLEAR: f"chaosd may have {past_tense}{victim}{detail}",
        }
        return summaries.get(result, f"{result}{':' if victim else ''}{victim}{detail}")

    @property
    def refusal(self) -> tuple[str, ...]:
        """Why nothing was killed, as clauses with the real reason first. Never empty."""
        request = self.request
        clauses = describe_refusal(request.reasons, is_named=bool(request.workload), is_fresh=True)
        return clauses or (self.summary,)

    @property
    def document(self) -> dict[str, object]:
        """The fields of ``--output json``."""
        intent = self.intent
        return {
            "request": self.request.id,
            "result": self.result,
            "reasons": self.request.reasons,
            "intent": intent.id if intent else None,
            "workload": intent.workload if intent else None,
            "victim": intent.victim.path if intent else None,
            **({"outages": intent.outages} if intent and intent.outages else {}),
        }


def describe_done(intent: Intent) -> str:
    """Say what a kill did, in a line of progress."""
    done = f"{verb(intent.performed).past} {describe_victim(intent)} (ID {intent.id})"
    if intent.action == Action.MOVE_LEADER and intent.detail:  # only this names the successor
        return f"{done}: {intent.detail}"
    return done


def new_request(session: Session, policy: str, workload: str) -> Request:
    """Build a request that begins now. ``workload`` is empty for a random one."""
    now = session.clock.stamp()
    expires = now + REQUEST_LIFETIME
    return Request(secrets.token_hex(4), policy, identify_user(), now, expires, workload)


def read_leader_silence(session: Session) -> tuple[bool, timedelta]:
    """Whether chaosd's Lease has a holder, and for how long it has not been written."""
    lease = session.connection.lease.read()
    spec = read_spec(lease.text if lease else "{}")
    seconds = seconds_unrenewed(spec, session.clock.stamp())
    return bool(spec.holder_identity), timedelta(seconds=seconds)


def require_leader(session: Session) -> None:
    """Raise Failed unless a daemon is there to take a request."""
    is_held, silence = read_leader_silence(session)
    if not is_held or silence > LEASE_LOST:
        namespace = session.connection.namespace
        raise Failed(f"no leader in namespace {namespace}: is chaosd running?")


def post(session: Session, request: Request) -> str:
    """Write the request to the ledger, and return a confirmation. Raises Failed."""
    posted = session.store.change(lambda ledger: post_request(ledger, request))
    if isinstance(posted, Refusal):
        raise Failed(f"no attempt was requested: {posted.reasons[0].detail}")
    return f"asked for an attempt (request {request.id})"


def cancel(session: Session, request: Request) -> bool:
    """Cancel a request unless its kill has begun. Returns whether that is certain."""
    try:
        ledger = session.store.change(lambda ledger: cancel_request(ledger, request, SKIPPED))
    except CallFailed, LedgerUnusable:
        return False
    return not isinstance(ledger, Refusal) and ledger.requests.get(request.id, request).reasons == (
        CANCELLED,
    )


def read_answer(session: Session, request: Request) -> Answer:
    """Read what has become of a request so far."""
    ledger = session.store.read().ledger
    stored = ledger.requests.get(request.id) or request
    return Answer(stored, ledger.find(intent_id(action_id(request))))


def wait_for_answer(session: Session, request: Request) -> Answer:
    """Wait until the leader has answered, or can't any more."""
    return poll(
        lambda: read_answer(session, request),
        lambda answer: None if answer.request.answer else "waiting for the outcome",
        ANSWER_SECONDS,
    )
