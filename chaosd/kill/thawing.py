"""End freezes and cuts: after their hold, when they are called off, or if no intent owns them.

A thaw waits for nothing: no halt, window, limit or probe holds it back. The last resort is an
eviction, so it is a step like any other, and all of those apply to it.
"""

from datetime import datetime, timedelta

from msgspec.structs import replace

from chaosd.actions import facts_of_policy
from chaosd.calls import CallFailed, Forbidden
from chaosd.config.model import Helper
from chaosd.kill.admission import (
    as_configured,
    call_off_reason,
    for_undo,
    next_step_reasons,
    window_reasons,
)
from chaosd.kill.call_offs import CallOffs
from chaosd.kill.context import Context
from chaosd.kill.log_events import IntentEvent
from chaosd.kill.steps import Steps
from chaosd.kill.stray_helpers import end_stray_helpers
from chaosd.ledger.ledger import Halt, Intent, Result, StepState
from chaosd.ledger.rules import Refusal, note_freeze
from chaosd.probes.judge import failures
from chaosd.victims.target import Scope

SETTLE = timedelta(seconds=15)
"""How long after a thaw the workload stays locked, however healthy it looks. Probes that failed
may still take effect, and a leader that was replaced exits some seconds after it wakes up."""
_LAST_RESORT_EVERY_SECONDS = 30.0
_SWEEP_EVERY_SECONDS = 30.0
_SWEEP_AGAIN_SECONDS = 2.0


def is_settling(intent: Intent, now: datetime) -> bool:
    """Whether its fault has only just ended. After a cut, a pod gets all its time to come back."""
    ended_at = intent.fault.thawed_at if intent.fault else None
    wait = timedelta(seconds=intent.cut.tolerance) if intent.cut else SETTLE
    return ended_at is not None and now - ended_at < wait


class Thawing:
    """The observer's work for freezes. Its pauses use the boot clock."""

    def __init__(self, context: Context, steps: Steps, call_offs: CallOffs) -> None:
        self._context = context
        self._steps = steps
        self._call_offs = call_offs
        self._last_resorts: dict[str, tuple[float, str]] = {}  # when to try again, and why
        self._sweep_at = float("-inf")
        self._swept_state: tuple[str, Halt | None] | None = None

    def follow(self, stored: Intent) -> None:
        """Take a freeze towards its proven end. Raises CallFailed or LedgerUnusable."""
        context = self._context
        stored = context.store.newest().ledger.intents.get(stored.id, stored)  # perhaps settled now
        intent = for_undo(stored, context.loaded.configuration)
        if intent.fault is None or not intent.owes_thaw:
            return
        called_off = self._call_offs.against_fault(intent)
        is_ending = intent.fault.ending_at is not None
        if called_off and not is_ending:  # recorded, since the reason may pass before the proof
            probe = self._failing_probe(intent)
            intent = intent.with_fault(replace(intent.fault, detail=called_off, probe=probe))
        if intent.result is None and not (called_off or is_ending):
            return  # the fence finds out whether it has begun
        target = context.targets[intent.target]
        early = bool(called_off) or intent.result is Result.UNCLEAR  # which would prove nothing
        now = context.clock.now()
        undo = target.undo(intent, now, early=early)
        fault = undo.freeze
        if fault is not None and fault != stored.fault:
            changed = context.change(lambda ledger: note_freeze(ledger, intent.id, fault))
            if isinstance(changed, Refusal):
                return
            if undo.done:
                self._last_resorts.pop(intent.id, None)
                context.report.stepped(intent, IntentEvent.PUT_BACK, detail=fault.detail)
                context.instruments.load()  # an earlier leader may have begun this freeze
                if callers := context.instruments.callers:
                    callers.begin(intent.with_fault(fault), undo.report)
                target.undo(intent.with_fault(fault), now, early=False)
                return
        seen = undo.detail
        if undo.is_stuck and not intent.unsettled:
            seen += f"; {self._try_last_resort(stored)}"
        self._steps.note_seen(intent, seen)

    def _failing_probe(self, intent: Intent) -> str | None:
        """Name a probe that ends the fault, by itself or through its ``onFailure``."""
        context = self._context
        configuration = context.loaded.configuration
        if configuration is None:
            return None
        answers = context.probes.answers or {}
        failing = failures(configuration, intent.policy, answers, context.clock.now())
        return next((probe.name for probe, _ in failing), None)

    def _try_last_resort(self, intent: Intent) -> str:
        """Evict a pod that stays frozen, unless that was just tried. Returns how it went."""
        boot = self._context.clock.boot()
        again_at, outcome = self._last_resorts.get(intent.id, (boot, ""))
        if again_at <= boot:
            obstacle = self._evict(intent)
            outcome = f"it can't be evicted either ({obstacle})" if obstacle else "evicting it"
            self._last_resorts[intent.id] = (boot + _LAST_RESORT_EVERY_SECONDS, outcome)
        return outcome

    def _evict(self, stored: Intent) -> str | None:
        """Take the step that evicts the frozen pod. Returns why not, if it may not be taken."""
        context = self._context
        configuration = context.loaded.configuration
        policy = context.policy(stored.policy)
        if configuration is None or policy is None:
            return f"there is no policy {stored.policy}"
        if any(step.state is StepState.KILLED for step in stored.steps[1:]):
            return None
        # `chaosd undo` asks for the end of the freeze, so it doesn't call this off.
        intent = replace(as_configured(stored, configuration), ended_by="")
        current = context.store.newest()
        conditions = context.conditions(current)
        if called_off := call_off_reason(conditions, configuration, intent):
            return called_off
        reasons = next_step_reasons(conditions, configuration, intent)
        if reasons := reasons or window_reasons(policy, conditions.now):
            return reasons[0].text
        scope = Scope(configuration, policy, conditions.now).with_ledger(current.ledger, intent.id)
        planned = context.targets[intent.target].next(scope, intent)
        if planned.victim is None:
            return planned.why
        # The windows were just checked, as for a new kill.
        renewed = replace(intent, window_until=None, recover_by=conditions.now + policy.deadline)
        self._steps.take(current, renewed, planned, planned.victim)
        return None

    def sweep(self) -> None:
        """Stop the helper pods that the ledger has lost, and remove those that were left over."""
        context = self._context
        configuration = context.loaded.configuration
        policies = configuration.policies if configuration else ()
        live = [facts_of_policy(policy) for policy in policies if not policy.dry_run]
        # A ledger that was lost is replaced by a halted one. A pending helper can't wait long.
        current = context.current
        if configuration is None:
            places = [Helper(namespace, "") for namespace in context.preflight.helper_namespaces]
        elif any(facts.may_need_helper for facts in live) or (current and current.follows_loss):
            places = [configuration.helper] if configuration.helper else []
        else:
            places = []
        state = (current.document.uid, current.ledger.halt) if current else None
        boot = context.clock.boot()
        if not places or (boot < self._sweep_at and state == self._swept_state):
            return
        self._swept_state = state
        self._sweep_at = boot + _SWEEP_EVERY_SECONDS
        now = context.clock.now()
        try:
            for settings in places:
                if end_stray_helpers(context.targets, context.store, settings, now):
                    self._sweep_at = boot + _SWEEP_AGAIN_SECONDS
        except CallFailed as error:
            # Only a fault that lasts requires the permission to list helper pods.
            if any(facts.lasts for facts in live) or not isinstance(error, Forbidden):
                context.report.failed("end freezes that have no intent", error)
