"""Publish each result and verdict once: as Events, log lines and metrics."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from chaosd.evidence.completeness import complete_by
from chaosd.evidence.result import CODES, FAILURES, result_of_intent
from chaosd.evidence.strangers import without_strangers
from chaosd.evidence.wording.account import tell_intent
from chaosd.evidence.wording.conclusion import has_conclusion
from chaosd.history.kinds import kind_of_failure
from chaosd.kill.context import Context
from chaosd.kill.events import EventSender, build_step_events
from chaosd.kill.log_events import IntentEvent, Operation
from chaosd.kill.measurement_plan import is_measured
from chaosd.ledger.action_state import Thaw
from chaosd.ledger.ledger import REPORTED, Intent, Leader, Ledger, Result, Verdict
from chaosd.ledger.rules import claim_conclusion
from chaosd.ledger.witness_rules import hit_workloads
from chaosd.review.events import (
    Stage,
    build_conclusion_events,
    build_events,
    build_later_events,
    build_loss_events,
    find_losses,
    find_revision_time,
)

type _Key = Stage | Verdict
_REPEATED_STAGES = (Stage.LOSS, Stage.REVISION)
"""Each workload on a node can bring these about, at a time of its own."""
_CONCLUSIONS = (Stage.CONCLUSION, Stage.REVISION)
_CLEAR_VERDICTS = (Verdict.RECOVERED, Verdict.NOT_RECOVERED)


@dataclass(slots=True)
class _Done:
    """The stages of one intent that need no more counting, and those that have their Events."""

    counted: set[tuple[_Key, datetime | None]] = field(default_factory=set)
    published: set[tuple[_Key, datetime | None]] = field(default_factory=set)


class EventPublisher:
    """Creates the Events of results and verdicts, each once across all processes.

    Those that became known while this process led are also logged, and counted in its metrics.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._sender = EventSender(context)
        self._done: dict[str, _Done] = {}  # by intent ID
        self._term: Leader | None = None  # this process's latest term

    def publish_all(self, ledger: Ledger) -> None:
        """Report what is new. A former leader only counts what is left from its own term.

        An error about one intent is raised only after all others have had their turn.
        """
        context = self._context
        self._term = term = context.leader.entry or self._term
        if term is None or context.clock.doubt():
            return  # it is unknown what is new
        successor = ledger.leader if ledger.leader != term else None
        intents = [intent for intent in ledger.all_intents() if not intent.is_abridged]
        self._done = {it.id: self._done[it.id] for it in intents if it.id in self._done}
        errors = []
        for intent in intents:
            try:
                self._publish_new(intent, term, successor)
            except Exception as error:  # noqa: BLE001 - raised below
                errors.append(error)
        if errors:
            raise errors[0]

    def _publish_new(self, intent: Intent, term: Leader, successor: Leader | None) -> None:
        """Count and publish each stage of one intent that has lately become known."""
        now = self._context.clock.now()
        for stage, at in self._list_stages(intent, now):
            if at is None or now - at > REPORTED:
                continue
            done = self._done.setdefault(intent.id, _Done())
            key = (stage, at if stage in _REPEATED_STAGES else None)
            if stage in _CONCLUSIONS:
                # It waits for measurements, so its time doesn't tell in whose term it became known.
                is_own = _is_counted(intent) and self._claim_conclusion(intent, at, term)
            else:
                is_own = term.since <= at and (successor is None or at < successor.since)
            if is_own and key not in done.counted:
                done.counted.add(key)  # first, so that an error can't make it count twice
                self._count(intent, stage)
            is_due = key not in done.published and self._context.leading
            if is_due and self._publish(intent, stage, now):
                done.published.add(key)

    def _claim_conclusion(self, intent: Intent, at: datetime, term: Leader) -> bool:
        """Whether this process is the one to count a conclusion. The ledger decides that."""
        context = self._context
        is_claimed = intent.concluded is not None and intent.concluded[0] == at
        if context.leading and not is_claimed:
            ledger = context.try_change(
                Operation("conclude intent", intent.id),
                lambda ledger: claim_conclusion(ledger, intent.id, at, term.term),
            )
            intent = (ledger and ledger.find(intent.id)) or intent
        return intent.concluded == (at, term.term)

    def _list_stages(self, intent: Intent, now: datetime) -> Iterator[tuple[_Key, datetime | None]]:
        """Yield the stages of an intent, each with the time at which it became known, if it has."""
        # Being forgiven is a new verdict. An unclear result that is resolved is no new result.
        yield Stage.RESULT, intent.settled_at if intent.result else None
        yield Stage.THAW, _thawed_at(intent)
        yield Stage.LOSS, _lost_at(intent)
        if intent.verdict:
            yield intent.verdict, intent.verdict_at
        if intent.shown.bystanders and intent.shown.bystanders.hurt:
            yield Stage.BYSTANDERS, intent.verdict_at or intent.settled_at
        if intent.verdict in _CLEAR_VERDICTS or _has_failed_anyway(intent):
            policy = self._context.policy(intent.policy)
            if now >= complete_by(intent, is_measured=not policy or is_measured(policy)):
                revised_at = find_revision_time(intent)
                stage = Stage.REVISION if revised_at else Stage.CONCLUSION
                yield stage, revised_at or intent.verdict_at

    def _count(self, intent: Intent, stage: _Key) -> None:
        report = self._context.report
        if isinstance(stage, Verdict):
            report.judged(intent)
        elif stage is Stage.RESULT:
            report.settled(intent)
        elif stage is Stage.LOSS:
            lost = {name: witnessed.lost for name, witnessed in find_losses(intent).items()}
            report.stepped(intent, IntentEvent.DATA_LOST, writes=lost)
        elif stage in _CONCLUSIONS:
            codes = CODES[result_of_intent(intent)]
            report.stepped(
                intent,
                IntentEvent.CONCLUDED,
                failure=str(kind_of_failure(intent)),
                outcome=codes.concluded,
                proved=str(codes.outcome),
                summary=tell_intent(intent).summary,
                **({"revised": True} if stage is Stage.REVISION else {}),
            )

    def _publish(self, intent: Intent, stage: _Key, now: datetime) -> bool:
        intent = without_strangers(intent)
        if isinstance(stage, Verdict):
            return self._sender.send(intent, build_events(intent, verdict=True))
        if stage is Stage.RESULT:
            # Each step's Event was created with the step, unless a crash or an error prevented it.
            events = [*build_step_events(intent), *build_events(intent, verdict=False)]
            return self._sender.send(intent, events)
        if stage in _CONCLUSIONS:
            return self._sender.send(intent, build_conclusion_events(intent, now))
        if stage is Stage.LOSS:
            return self._sender.send(intent, build_loss_events(intent, now))
        return self._sender.send(intent, build_later_events(intent, stage, now))


def _has_failed_anyway(intent: Intent) -> bool:
    """Whether a kill has failed, although a change or a stalled API left its recovery unjudged."""
    has_evidence = bool(intent.shown.changes or intent.shown.kubernetes_api or intent.node_pods)
    is_unjudged = intent.verdict is Verdict.INCONCLUSIVE
    return is_unjudged and has_evidence and result_of_intent(intent) in FAILURES


def _is_counted(intent: Intent) -> bool:
    """Whether its conclusion gets a log line and a metric, besides its Event."""
    return has_conclusion(kind_of_failure(intent), intent.shown) or bool(hit_workloads(intent))


def _thawed_at(intent: Intent) -> datetime | None:
    """When its freeze or cut ended; None if that still lasts, or never began."""
    fault = intent.fault
    if fault is None or fault.thaw is Thaw.NOT_FROZEN:
        return None
    return fault.thawed_at if intent.result in (Result.KILLED, Result.UNCLEAR) else None


def _lost_at(intent: Intent) -> datetime | None:
    """When a witness last reported its first loss; None if none lost a write."""
    seconds = [shown.lost_at or 0.0 for shown in find_losses(intent).values()]
    return intent.reserved_at + timedelta(seconds=max(seconds)) if seconds else None
