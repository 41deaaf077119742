"""Report what chaosd does, as log lines and in its counters."""

from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any

from structlog.types import FilteringBoundLogger

from chaosd.evidence.node_outages import describe_outages
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.traffic_findings import with_traffic_findings
from chaosd.evidence.wording.serving_summary import sum_up_serving, sum_up_while_counting
from chaosd.kill.context import Context
from chaosd.kill.log_events import IntentEvent, Operation, log_line_of
from chaosd.ledger.ledger import Intent, Verdict
from chaosd.ledger.shown import Served, Shown
from chaosd.outputs.logs.changes import LoggedState, reason_fields
from chaosd.outputs.logs.etcd_log import (
    cost_fields,
    describe_backup,
    describe_members,
    describe_snapshot,
)
from chaosd.outputs.logs.log import Repeats, mask_varying
from chaosd.outputs.metrics.metrics import HALT_SOURCES, Metrics
from chaosd.outputs.status import HaltNow, Status, current_status
from chaosd.reasons import Code, Reasons
from chaosd.schedule.times import intent_id

_WARNINGS = (IntentEvent.DATA_LOST, IntentEvent.TRAFFIC_NOT_COUNTED)
_EVENTS_OF_A_STEP = frozenset(
    {
        IntentEvent.NO_ANSWER,
        IntentEvent.UNDER_WAY,
        IntentEvent.FENCED,
        IntentEvent.SETTLED,
        IntentEvent.NOT_SETTLED,
    }
)


class Reporter:
    """Counts and logs what the engine reports."""

    def __init__(
        self, metrics: Metrics, logger: FilteringBoundLogger, now: Callable[[], datetime]
    ) -> None:
        self._metrics = metrics
        self._logger = logger
        self._now = now
        self._repeats = Repeats(now)
        self._status_states: dict[Hashable, object] = {}  # as last logged
        self._backup_states: dict[Hashable, object] = {}

    def attempted(
        self, policy: str, target: str, action_id: str, result: str, reasons: Reasons
    ) -> None:
        """Count an attempt that has ended, and log it with every reason."""
        self._metrics.attempted(policy, target, result, reasons)
        is_late = any(reason.code is Code.TOO_LATE for reason in reasons)
        if is_late and action_id.endswith("#0"):  # count a slot once, however many victims it has
            self._metrics.missed(policy)
        fields: dict[str, Any] = {"actionId": action_id, "policy": policy, "result": result}
        if result == "skipped":
            fields["reasons"] = reason_fields(reasons)
        else:
            fields["intent"] = intent_id(action_id)
        self._logger.info("attempt ended", **fields)

    def stepped(self, intent: Intent, what: str, **fields: object) -> None:
        """Log an event in an intent's life. Identical lines are limited to one a minute."""
        step = _step_fields(intent) if what in _EVENTS_OF_A_STEP else {}
        # The line that ends the wait for real traffic is no repeat: only it has `served`.
        key = (intent.id, what, str(fields), step.get("step"), intent.shown.traffic_due)
        repeated = self._repeats.due(key)
        if repeated is None:
            return
        is_warning = fields.get("verdict") == Verdict.NOT_RECOVERED or what in _WARNINGS
        if what == IntentEvent.SHOWED:
            sum_up = sum_up_while_counting if intent.shown.traffic_due else sum_up_serving
            served, serving = sum_up(intent)
            fields |= {"served": str(served or ""), "serving": serving}
            unknown = with_traffic_findings(intent.shown, intent.workload).unknown
            fields |= {"unknown": dict(unknown)} if unknown and not intent.shown.traffic_due else {}
            is_warning = served is Served.NO
        elif what == IntentEvent.CONCLUDED:
            outcome = str(fields["outcome"])
            self._metrics.concluded(intent, outcome, is_revised="revised" in fields)
            is_warning = outcome == Outcome.FAILED
        log = self._logger.warning if is_warning else self._logger.info
        log(str(what), **_intent_fields(intent), **step, **_without_empty(fields), **repeated)

    def showed(self, intent: Intent, part: Shown) -> None:
        """Log a part of a kill's measurements, with what real traffic adds to it."""
        event, fields = log_line_of(with_traffic_findings(part, intent.workload))
        self.stepped(intent, event, **fields)

    def settled(self, intent: Intent) -> None:
        """Count and log a result. Only one process is told about each."""
        self._metrics.settled(intent)
        outcome = {"result": str(intent.result), "action": str(intent.performed)}
        outages = describe_outages(intent.outages) if intent.dry_run else None
        fields = _without_empty({**outcome, "detail": outages or intent.shortfall or intent.detail})
        self._logger.info("result reported", **_intent_fields(intent), **fields)

    def judged(self, intent: Intent) -> None:
        """Count and log a verdict. Only one process is told about each."""
        self._metrics.judged(intent)
        verdict = intent.verdict.word if intent.verdict else ""
        self._logger.info(
            "verdict reported", **_intent_fields(intent), verdict=verdict, **cost_fields(intent)
        )

    def observed(self, context: Context) -> None:
        """Update the gauges and log what has changed, after a read of the ledger."""
        # First, so that no scrape sees a usable ledger without its frozen pods.
        self._metrics.observed(context)
        self.record_status(current_status(context), context.observer.ledger_error_type)
        states = [
            state
            for backups in context.etcd.backups.values()
            for state in (*describe_backup(backups), *describe_snapshot(backups))
        ]
        self._backup_states = self._log_changes(self._backup_states, states)

    def record_status(self, status: Status, ledger_error: type[Exception] | None = None) -> None:
        """Hand a new status to the gauges, and log what has changed since the last one.

        ``ledger_error`` is the cause of its ``ledger_problem``, whose words vary from read to read.
        """
        self._metrics.record_status(status)
        states = list(_states_to_log(status, ledger_error))
        self._status_states = self._log_changes(self._status_states, states)

    def _log_changes(
        self, before: Mapping[Hashable, object], states: Sequence[LoggedState]
    ) -> dict[Hashable, object]:
        """Log each state that differs from ``before``, and return all for the next call."""
        for state in states:
            if before.get(state.key, False) != state.state:
                getattr(self._logger, state.level)(state.event, **state.fields)
        return {state.key: state.state for state in states}

    def noted(self, what: str, **fields: object) -> None:
        """Log an event. It is a warning if it has a ``problems`` field that is not empty."""
        log = self._logger.warning if fields.get("problems") else self._logger.info
        log(what, **fields)

    def failed(self, what: str | Operation, error: BaseException) -> None:
        """Count an internal failure, and log it the first time and then once a minute.

        ``what`` becomes a metric label: pass an Operation if it names an intent or a policy. An
        error that is not one of chaosd's own types is logged with its traceback.
        """
        label = what.label if isinstance(what, Operation) else what
        self._metrics.failed(label)
        error_type = type(error)
        text = str(error) or error_type.__name__
        repeated = self._repeats.due((label, error_type.__name__, mask_varying(text)))
        if repeated is None:
            return
        fields = {"doing": str(what), "error": text, "kind": error_type.__name__, **repeated}
        if error_type.__module__.partition(".")[0] == "chaosd":
            self._logger.warning("failed", **fields)
        else:
            self._logger.error("failed", exc_info=error, **fields)


def _states_to_log(status: Status, ledger_error: type[Exception] | None) -> Iterator[LoggedState]:
    """Yield every state whose change is logged."""
    problem = status.ledger_problem
    yield LoggedState(
        "ledger",
        (ledger_error or True) if problem else False,
        "error" if problem else "info",
        "the ledger can't be used: no kills" if problem else "the ledger can be used again",
        {"why": problem} if problem else {},
    )
    halts = {halt.source: halt for halt in status.halts}
    for source in HALT_SOURCES:
        halt = halts.get(source)
        event = "halted" if halt else "halt taken back"
        fields = _halt_fields(halt) if halt else {}
        yield LoggedState(
            ("halt", source), bool(halt), "warning", event, {"source": source, **fields}
        )
    for policy in status.policies:
        name = {"policy": policy.name}
        closed = not policy.window.open
        event = "window closed" if closed else "window opened"
        yield LoggedState(("window", policy.name), closed, "info", event, name)
        event = "paused" if policy.paused else "resumed"
        yield LoggedState(("pause", policy.name), policy.paused, "warning", event, name)
    yield from map(describe_members, status.etcd)


def _halt_fields(halt: HaltNow) -> dict[str, Any]:
    """Build the log fields of a halt. Only a halt by command has a start time."""
    fields: dict[str, Any] = {"who": halt.who, "why": halt.why}
    fields |= {"since": halt.since} if halt.since else {"firstSeen": halt.seen_since}
    return fields | ({"until": halt.until} if halt.until else {})


def _intent_fields(intent: Intent) -> dict[str, Any]:
    """Build the fields that every line about an intent has."""
    fields: dict[str, Any] = {
        "intent": intent.id,
        "actionId": intent.action_id,
        "policy": intent.policy,
        "workload": intent.workload,
        "victim": intent.victim.path,
    }
    return fields | ({"dryRun": True} if intent.dry_run else {})


def _step_fields(intent: Intent) -> dict[str, Any]:
    """Name the pod that a drain's newest step is about."""
    if not intent.steps or intent.steps[-1].victim.uid == intent.victim.uid:
        return {}
    step = intent.steps[-1]
    return {"step": step.number, "pod": step.victim.path}


def _without_empty(fields: Mapping[str, object]) -> dict[str, Any]:
    """Drop the fields whose value is an empty string."""
    return {key: value for key, value in fields.items() if value != ""}
