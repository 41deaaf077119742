"""The steps of an action after its first: a drain's evictions, or further pods of one workload."""

from msgspec.structs import replace

from chaosd.calls import Conflict, ServerFault, Unanswered
from chaosd.kill.admission import as_configured, call_off_reason, next_step_reasons
from chaosd.kill.context import Context
from chaosd.kill.events import EventSender, build_step_events
from chaosd.kill.executor import SEND_WITHIN, Executor
from chaosd.kill.guards import under_way_reasons
from chaosd.kill.log_events import IntentEvent
from chaosd.ledger.ledger import Intent, Step, StepState, Victim
from chaosd.ledger.rules import (
    Refusal,
    add_step,
    finish_steps,
    next_number,
    not_leading,
    note_apart,
    note_seen,
    note_unmoved,
)
from chaosd.ledger.store import LedgerVersion
from chaosd.victims.target import Next, Scope
from chaosd.victims.witness.guard import read_waits, with_fresh_baselines

_MAX_STEPS_AT_ONCE = 10


class Steps:
    """Reserves and executes later steps. The attempt and the observer each have their own."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._executor = Executor(context)
        self._events = EventSender(context)
        self._next_step_at: dict[str, float] = {}  # when to ask the target again

    def note_seen(self, intent: Intent, seen: str, left: int | None = None) -> None:
        """Record the latest observation of an intent, for people to read."""
        if seen != intent.seen or left != intent.left:
            self._context.change(lambda ledger: note_seen(ledger, intent.id, seen, left))

    def take_next(self, intent: Intent, most: int = _MAX_STEPS_AT_ONCE) -> None:
        """Take the steps that are due, checking halts, windows and leadership before each.

        An action ends when its window closes, when its deadline passes, or when it is called off.
        What it has killed by then is watched as usual, so it doesn't hold its limits forever.
        """
        context = self._context
        planned = list[Next]()
        for _ in range(most):
            # The previous step changed the ledger, and another intent may have done so too.
            current = context.store.newest()
            now = context.clock.now()
            stored = current.ledger.intents.get(intent.id)
            if stored is None or stored.unsettled or stored.result or not context.leading:
                return
            configuration = context.loaded.configuration
            intent = as_configured(stored, configuration)
            policy = context.policy(intent.policy)
            stop_reason = self._stop_reason(intent, current)
            if stop_reason or configuration is None or policy is None:
                self._finish(intent, stop_reason or "")
                return
            if not planned:
                if context.clock.boot() < self._next_step_at.get(intent.id, 0.0):
                    return
                scope = Scope(configuration, policy, now).with_ledger(current.ledger, intent.id)
                scope = replace(scope, witness_waits=read_waits(context.witnesses, intent))
                planned.append(context.targets[intent.target].next(scope, intent))
            step = planned.pop(0)
            planned += step.then
            if step.wait_until is not None:
                pause = (step.wait_until - now).total_seconds()
                self._next_step_at[intent.id] = context.clock.boot() + pause
                self.note_seen(intent, step.seen, step.left)
                return
            if step.victim is None:
                self._finish(intent, step.why, step.unmoved)
                return
            # The reads that chose the victim may have hung past the deadline.
            if stop_reason := self._stop_reason(intent, current):
                self._finish(intent, stop_reason)
                return
            context.compare_config_map(context.loaded)  # a step that is refused may end the action
            if reasons := next_step_reasons(context.conditions(current), configuration, intent):
                context.report.stepped(intent, IntentEvent.WAITING, why=str(reasons[0]))
                return
            if not self.take(current, intent, step, step.victim):
                return

    def _stop_reason(self, intent: Intent, current: LedgerVersion) -> str | None:
        """Return why no further step may be taken, or None. A removed policy is such a reason."""
        context = self._context
        now = self._context.clock.now()
        if now >= intent.recover_by:
            return "its deadline has passed"
        if intent.window_until and now >= intent.window_until:
            return "the window in which it began has closed"
        configuration = context.loaded.configuration
        why = call_off_reason(context.conditions(current), configuration, intent)
        if why or configuration is None:
            return why
        objections = under_way_reasons(context.guards, configuration, intent, now)
        objections += context.unjudged_reasons(current.ledger)
        return objections[0].text if objections else None

    def take(self, current: LedgerVersion, intent: Intent, planned: Next, victim: Victim) -> bool:
        """Reserve and execute one step. Returns whether its outcome is known."""
        context = self._context
        now = self._context.clock.now()
        step = Step(
            number=next_number(intent),
            victim=victim,
            reserved_at=now,
            strike_by=min(now + SEND_WITHIN, intent.window_until or intent.recover_by),
            action=planned.action,
            workload=planned.workload,
        )
        changed = not_leading(current.ledger, context.leader.entry) or add_step(
            current.ledger, intent.id, step, planned.left
        )
        if isinstance(changed, Refusal):
            context.report.stepped(intent, IntentEvent.WAITING, why=str(changed.reasons[0]))
            return False
        changed = with_fresh_baselines(context.witnesses, changed, intent, step)
        if planned.is_apart:
            changed = note_apart(changed, intent.id)
        was_executing = intent.id in context.work.executing
        context.work.executing.add(intent.id)
        try:
            if intent.owes_thaw:  # the last resort for a frozen pod may use the room that is kept
                context.store.swap(current, changed)
            elif reasons := context.store.reserve(current, changed):
                context.report.stepped(intent, IntentEvent.WAITING, why=str(reasons[0]))
                return False
            settled = self._executor.execute(changed.intents[intent.id])
            # Pods that have to be down together don't wait for Events. Those come with the result.
            if settled and not settled.group and settled.steps[-1].state is StepState.KILLED:
                self._events.send(settled, build_step_events(settled)[-1:])
            return settled is not None
        except (Conflict, Unanswered, ServerFault) as error:
            # Nothing was sent. If the step was written after all, it is fenced and fails.
            context.report.stepped(intent, IntentEvent.STEP_NOT_RESERVED, why=str(error))
            return False
        finally:
            if not was_executing:
                context.work.executing.discard(intent.id)

    def _finish(self, intent: Intent, why: str, unmoved: tuple[str, ...] = ()) -> None:
        """Record that no further step comes. ``why`` is "" if the action is complete."""
        now = self._context.clock.now()
        self._next_step_at.pop(intent.id, None)
        self._context.change(
            lambda ledger: finish_steps(
                note_unmoved(ledger, intent.id, unmoved), intent.id, now, why
            )
        )
