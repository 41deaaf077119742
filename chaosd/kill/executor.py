"""Send the request of a reserved step once, and fence the step if its outcome is unknown.

A request that got no answer is never repeated, because it may still arrive. chaosd first changes
the victim so that the late request fails (the fence), and then reads what happened.
"""

from collections.abc import Callable
from datetime import datetime, timedelta

from msgspec.structs import replace

from chaosd.calls import Answered, CallFailed, Forbidden, ServerFault, Unanswered
from chaosd.interfaces import Clock
from chaosd.kill.admission import as_configured, send_reasons
from chaosd.kill.context import Context
from chaosd.kill.guards import step_reasons
from chaosd.kill.log_events import IntentEvent, Operation
from chaosd.ledger.ledger import NOT_SENT, Intent, Ledger, Step, StepState
from chaosd.ledger.rules import Refusal, settle
from chaosd.ledger.store import LedgerStore, LedgerUnusable
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.helper_steps import acts_once, call_off_detail, cool_down_if_called_off
from chaosd.victims.target import Examined, Scope, Struck, Target

MAX_TRIES = 3
SEND_WITHIN = timedelta(seconds=10)
"""How long after its reservation a step may still be sent."""
_MIN_SECONDS_TO_SEND = 1.0
_IN_FLIGHT_GRACE = timedelta(seconds=2)
"""How long after a step's ``strike_by`` a command leaves it to the leader."""
_KUBELET_LAG = timedelta(seconds=30)
"""How long a kubelet may need to report its pods after the API is back. It tries every 10 s."""
_MAX_RECHECKS = 2
_MAX_RECHECK_SECONDS = 2.0
"""The result of a recheck that took longer is too old to act on.

That can happen with thousands of pods. Time spent on guards doesn't count.
"""


def failed_call_reason(error: CallFailed) -> Reason:
    """Turn a failed call into the reason for which nothing is killed."""
    if isinstance(error, Forbidden):
        return Reason(Code.FORBIDDEN, error.message)
    if isinstance(error, Answered):
        return Reason(Code.UNREADABLE, f"the API server answered {error}")
    return Reason(Code.UNREADABLE, str(error) or type(error).__name__)


class Executor:
    """Sends, fences and settles steps. The attempt and the observer each have their own.

    ``on_pending`` is told each time that a fence has read the cluster, and found no outcome yet.
    """

    def __init__(
        self, context: Context, on_pending: Callable[[Intent, datetime], None] | None = None
    ) -> None:
        self._context = context
        self._on_pending = on_pending

    def execute(self, intent: Intent, tries: int = MAX_TRIES) -> Intent | None:
        """Send the request of the intent's reserved step, and record the outcome.

        Returns the intent as the ledger then has it, or None if the outcome is not known yet. In
        that case the step stays unsettled, and the leader fences it later.
        """
        step = intent.unsettled
        if step is None:
            return intent
        context = self._context
        target = context.targets[intent.target]
        checked = self.last_check(intent, step)
        if checked.reasons:
            return self._settle(intent, StepState.REFUSED, f"{NOT_SENT}{checked.reasons[0].text}")
        seconds_left = (step.strike_by - context.clock.now()).total_seconds()
        if not context.leading:
            return None
        if seconds_left < _MIN_SECONDS_TO_SEND:
            return self._settle(intent, StepState.FAILED, f"{NOT_SENT}its time was up")
        configured = as_configured(intent, context.loaded.configuration)
        fresh_step = replace(step, victim=checked.victim or step.victim)
        for meter in (context.instruments.etcd_meter, context.instruments.api_meter):
            if meter is not None:
                meter.begin(intent)
        try:
            outcome = target.strike(configured, fresh_step, seconds_left)
        except (Unanswered, ServerFault) as error:
            context.report.stepped(intent, IntentEvent.NO_ANSWER, error=str(error))
            # If this process was frozen until its Lease expired, it leaves the fence to the next
            # leader, which may have settled the step already.
            return self.fence(intent) if self._context.leading else None
        except CallFailed as error:
            return self._settle(intent, StepState.FAILED, str(error))
        if outcome.state is None:
            context.report.stepped(intent, IntentEvent.UNDER_WAY, detail=outcome.detail)
            return None
        if outcome.again and tries > 1:  # only after a definite refusal, and never an eviction
            return self.execute(intent, tries - 1)
        return self._settle(intent, outcome.state, outcome.detail)

    def last_check(self, intent: Intent, step: Step) -> Examined:
        """Return the victim as it is right now, or the reasons not to send the step.

        The guards may take seconds to answer. So only then is the configuration that they went by
        compared with its ConfigMap, and the victim and the file are rechecked last. If that recheck
        is slow too (this process may have been frozen), or the file has changed meanwhile, it is
        repeated once.
        """
        context = self._context
        clock = self._context.clock
        objections: Reasons = ()
        try:
            # Without a configuration, the recheck refuses the step.
            loaded = context.reload()
            if configuration := loaded.configuration:
                impact = context.targets[intent.target].impact(intent, step)
                now = clock.now()
                objections = step_reasons(context.guards, configuration, intent, step, impact, now)
            if lag := context.compare_config_map(loaded):
                objections += (lag,)
            for _ in range(_MAX_RECHECKS):
                began, used = clock.boot(), context.loaded.configuration
                rechecked = self._recheck(intent, step)
                rechecked = replace(rechecked, reasons=objections + rechecked.reasons)
                is_fresh = clock.boot() - began < _MAX_RECHECK_SECONDS
                if rechecked.reasons or (is_fresh and context.loaded.configuration == used):
                    return rechecked
        except CallFailed as error:
            return Examined((*objections, Reason(Code.UNREADABLE, str(error))))
        detail = f"{_MAX_RECHECKS} rechecks of the victim took over {_MAX_RECHECK_SECONDS:g} s each"
        return Examined((Reason(Code.TOO_SLOW, detail),))

    def _recheck(self, intent: Intent, step: Step) -> Examined:
        """Read the victim again, then the configuration file, which is quick. Raises CallFailed."""
        context = self._context
        now = self._context.clock.now()
        configuration = context.loaded.configuration
        policy = configuration.policy(intent.policy) if configuration else None
        rechecked = Examined(victim=step.victim)
        if configuration is not None and policy is not None:
            last = context.store.last
            scope = Scope(configuration, policy, now)
            scope = scope.with_ledger(last.ledger, intent.id) if last else scope
            rechecked = context.targets[intent.target].recheck(scope, intent, step)
        newest = context.reload().configuration
        reasons = send_reasons(context.conditions(), newest, intent)
        return rechecked if rechecked.reasons else Examined(reasons, rechecked.victim)

    def fence(self, intent: Intent) -> Intent | None:
        """Make a late request fail, read what happened, and settle the step.

        Returns None if the outcome is still unknown. Without the permission to fence (the policy
        may have become a dry run), the step is settled as unclear once the deadline has passed. It
        then counts in limits, but doesn't block everything forever.
        """
        step = intent.unsettled
        if step is None:
            return intent
        context = self._context
        now = self._context.clock.now()
        meter = context.instruments.api_meter
        as_of = _fence_time(
            context.store, intent, step, now, meter.stalled_until if meter else None
        )
        try:
            fenced = context.targets[intent.target].fence(intent, step, as_of)
        except CallFailed as error:
            context.report.failed(Operation("fence intent", intent.id), error)
            is_overdue = now > intent.recover_by and not context.clock.doubt()
            if not (is_overdue and isinstance(error, Forbidden)):
                return None
            fenced = Struck(StepState.UNCLEAR, f"outcome unknown: permission denied ({error})")
        if fenced.state is None:
            if self._on_pending:
                self._on_pending(intent, now)
            return None
        context.report.stepped(intent, IntentEvent.FENCED, outcome=str(fenced.state))
        detail = fenced.detail or "its answer was lost; seen after a fence"
        return self._settle(intent, fenced.state, detail, fenced.at)

    def settle_left_over(self, ledger: Ledger) -> bool:
        """Fence each unsettled step that this process is not executing. True if there was one."""
        executing = self._context.work.executing
        left_over = [intent for intent in ledger.unsettled() if intent.id not in executing]
        for intent in left_over:
            self.fence(intent)
        return bool(left_over)

    def _settle(
        self, intent: Intent, state: StepState, detail: str, began: datetime | None = None
    ) -> Intent | None:
        """Record the outcome of the unsettled step. Returns the new intent, or None on failure."""
        context = self._context
        now = self._context.clock.now()
        try:
            changed = context.change(
                lambda ledger: cool_down_if_called_off(
                    settle(ledger, intent, state, detail, now, began), intent
                )
            )
        except (CallFailed, LedgerUnusable) as error:
            context.report.failed(Operation("settle intent", intent.id), error)
            return None
        if isinstance(changed, Refusal):
            context.report.stepped(intent, IntentEvent.NOT_SETTLED, why=str(changed.reasons[0]))
            return None
        settled = changed.find(intent.id)
        context.report.stepped(
            settled or intent, IntentEvent.SETTLED, outcome=str(state), detail=detail
        )
        return settled


def _fence_time(
    store: LedgerStore,
    intent: Intent,
    step: Step,
    now: datetime,
    stalled_until: datetime | None = None,
) -> datetime:
    """Return ``now``, unless a helper's kill may have stalled the API and held up its own report.

    Then return a time at which the helper's silence doesn't count yet.
    """
    if intent.shown.kubernetes_api is None or not acts_once(step.action):
        return now
    resumed = store.last.ledger.resumed if store.last else None
    ends = filter(None, (resumed.at if resumed else None, stalled_until))
    may_lag = any(step.reserved_at < end and now < end + _KUBELET_LAG for end in ends)
    return min(now, step.strike_by) if may_lag else now


def settle_without_leader(
    store: LedgerStore, clock: Clock, target: Target, intent: Intent
) -> str | None:
    """Fence and settle the unsettled step, for a command that can't wait for a leader.

    Returns why the outcome is still unknown, or None once it is known. Raises CallFailed.
    """
    step = intent.unsettled
    now = clock.now()
    if step is None:
        return None
    if now <= step.strike_by + _IN_FLIGHT_GRACE and not call_off_detail(step):
        return f"its {step.action} may still be pending"
    fenced = target.fence(intent, step, _fence_time(store, intent, step, now))
    if fenced.state is None:
        return fenced.detail or f"the outcome of its {step.action} is unknown"
    state = fenced.state
    detail = fenced.detail or "seen after a command fenced it"
    store.change(lambda ledger: settle(ledger, intent, state, detail, now, fenced.at))
    return None
