"""Why an action must stop although its request was sent: the one place that decides it.

A helper pod may take half a minute to start, and a freeze lasts for minutes. Meanwhile the observer
keeps asking here. To add a reason for both, add it to ``Target.recheck`` or to ``call_off_reason``.
A reason that only ends a fault goes into :meth:`CallOffs.against_fault`.
"""

from contextlib import suppress
from functools import partial
from typing import Protocol, runtime_checkable

from msgspec.structs import replace

from chaosd.calls import CallFailed
from chaosd.kill.admission import call_off_reason
from chaosd.kill.context import Context
from chaosd.kill.executor import Executor, failed_call_reason
from chaosd.kill.guards import under_way_reasons
from chaosd.kill.log_events import IntentEvent, Operation
from chaosd.ledger.ledger import AHEAD, Intent, Ledger, Step, StepAction, StepState
from chaosd.ledger.rules import put_intent
from chaosd.reasons import Code, Reasons
from chaosd.victims.helper_steps import acts_once, call_off_detail
from chaosd.victims.target import Scope
from chaosd.victims.timing import not_after

_CHECK_EVERY_SECONDS = 2.0
_MAX_DOUBT_SECONDS = 5.0
"""How long a fault goes on while vetoes or a witness can't be read, or etcd may be electing."""
_DOUBTS = (Code.UNREADABLE, Code.FORBIDDEN, Code.ETCD_QUORUM, Code.WITNESS_UNREACHABLE)
_SYMPTOMS = (Code.WITNESS_UNSAFE, Code.WITNESS_STALLED)
_MAX_UNREPORTED_SECONDS = 2.0
"""A witness notices a freeze before the kubelet reports that the helper has begun it."""
_VETOES = (Code.VETOED, Code.WINDOW_CLOSED)


@runtime_checkable
class ProcessKiller(Protocol):
    """A Target that kills processes, which leave no trace in the cluster."""

    def is_victim_down(self, scope: Scope, intent: Intent, step: Step) -> bool:
        """Whether the step's process has stopped answering. Raises CallFailed."""


def pending_helper_step(intent: Intent) -> Step | None:
    """The step whose helper pod may still kill, unless it is called off. A freeze has its thaw."""
    step = intent.unsettled
    if step is None or not acts_once(step.action):
        return None
    return None if call_off_detail(step) else step


def call_off_helper(ledger: Ledger, intent_id: str, why: str) -> Ledger:
    """Record why a pending helper must not act. From then on, every fence deletes its pod."""
    intent = ledger.intents.get(intent_id)
    step = pending_helper_step(intent) if intent else None
    if intent is None or step is None:
        return ledger
    steps = (*intent.steps[:-1], replace(step, detail=why))
    return put_intent(ledger, replace(intent, steps=steps))


class CallOffs:
    """Checks pending helpers and faults that are in effect. Its pauses use the boot clock."""

    def __init__(self, context: Context, executor: Executor) -> None:
        self._context = context
        self._executor = executor
        self._check_at: dict[str, float] = {}
        self._in_doubt_since: dict[str, float] = {}
        self._symptoms_since: dict[str, float] = {}

    def stop_pending_helpers(self) -> None:
        """Call off each helper pod that would not be created now. Raises like the store."""
        context = self._context
        ledger = context.store.newest().ledger  # without the steps that were just settled
        for key in self._check_at.keys() - ledger.intents.keys():
            del self._check_at[key]
            self._in_doubt_since.pop(key, None)
        for key in self._symptoms_since.keys() - ledger.intents.keys():
            del self._symptoms_since[key]
        for intent in ledger.unsettled():
            step = pending_helper_step(intent)
            if step is None or intent.id in context.work.executing:
                continue
            # By then it refuses by itself, and whatever is down may be its doing.
            if context.clock.now() > not_after(intent, step) + AHEAD:
                continue
            if why := self._stop_reason(intent) or self._against_start(intent, step):
                self._call_off(intent, why)

    def against_fault(self, intent: Intent) -> str | None:
        """Return why a freeze must not begin, or must end now. No read of a victim raises."""
        if why := self._stop_reason(intent):
            return why
        fault = intent.fault
        if fault is None or fault.ending_at or not intent.steps:
            return None  # no slow read may delay a thaw
        if step := intent.unsettled:
            why = self._against_start(intent, step)
            if not (why and self._has_begun(intent, step)):
                return why
            # The freeze itself may be the cause. It has begun, even if that can't be recorded.
            intent = replace(intent, steps=(replace(step, state=StepState.KILLED),))
        boot = self._context.clock.boot()
        if boot < self._check_at.get(intent.id, boot):
            return None
        self._check_at[intent.id] = boot + _CHECK_EVERY_SECONDS
        reasons = self._read_fault_reasons(intent)
        certain = [reason for reason in reasons if reason.code not in _DOUBTS]
        if certain or not reasons:
            self._in_doubt_since.pop(intent.id, None)
            return certain[0].text if certain else None
        since = self._in_doubt_since.setdefault(intent.id, boot)
        return reasons[0].text if boot - since >= _MAX_DOUBT_SECONDS else None

    def _stop_reason(self, intent: Intent) -> str | None:
        """A person, a halt, the configuration or a probe."""
        context = self._context
        conditions = context.conditions(context.store.newest())
        return call_off_reason(conditions, context.loaded.configuration, intent)

    def _against_start(self, intent: Intent, step: Step) -> str | None:
        """Repeat the last check before the step was sent. A read that fails is a reason too."""
        reasons = self._executor.last_check(intent, step).reasons
        if reasons and self._has_killed_process(intent, step):
            # Deleting the helper would lose its report, which is the only evidence.
            reasons = tuple(reason for reason in reasons if reason.code in _VETOES)
        if intent.fault and reasons and all(reason.code in _SYMPTOMS for reason in reasons):
            # Calling it off would lose the report of a freeze that has just begun.
            boot = self._context.clock.boot()
            if boot - self._symptoms_since.setdefault(intent.id, boot) < _MAX_UNREPORTED_SECONDS:
                return None
        return reasons[0].text if reasons else None

    def _has_begun(self, intent: Intent, step: Step) -> bool:
        """Whether the helper has reported the freeze by now."""
        context = self._context
        with suppress(CallFailed):
            fenced = context.targets[intent.target].fence(intent, step, context.clock.now())
            return fenced.state is StepState.KILLED
        return False

    def _has_killed_process(self, intent: Intent, step: Step) -> bool:
        """Whether the helper seems to have acted, although its kubelet hasn't reported that yet."""
        target: object = self._context.targets[intent.target]
        scope = self._scope(intent)
        if scope and step.action is StepAction.KILL_PROCESS and isinstance(target, ProcessKiller):
            with suppress(CallFailed):
                return target.is_victim_down(scope, intent, step)
        return False

    def _read_fault_reasons(self, intent: Intent) -> Reasons:
        context = self._context
        scope = self._scope(intent)
        if scope is None:
            return ()
        try:
            reasons = context.targets[intent.target].recheck(scope, intent, intent.steps[0]).reasons
        except CallFailed as error:
            reasons = (failed_call_reason(error),)
        return reasons + under_way_reasons(context.guards, scope.configuration, intent, scope.now)

    def _scope(self, intent: Intent) -> Scope | None:
        context = self._context
        configuration = context.loaded.configuration
        policy = context.policy(intent.policy)
        if configuration is None or policy is None:
            return None
        scope = Scope(configuration, policy, context.clock.now())
        last = context.store.last
        return scope.with_ledger(last.ledger, intent.id) if last else scope

    def _call_off(self, intent: Intent, why: str) -> None:
        context = self._context
        change = partial(call_off_helper, intent_id=intent.id, why=why)
        # Stopping a kill doesn't wait for the ledger: if the write fails, the next run repeats it.
        ledger = context.try_change(Operation("call off intent", intent.id), change)
        called_off = (ledger or change(Ledger(intents={intent.id: intent}))).find(intent.id)
        if called_off and called_off.unsettled:
            context.report.stepped(intent, IntentEvent.CALLED_OFF, why=why)
            self._executor.fence(called_off)
