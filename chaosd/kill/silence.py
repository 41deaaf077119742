"""Record in the ledger when a policy was meant to kill, and didn't.

:mod:`chaosd.ledger.turns` says how many such misses make a policy silent. A kill that begins, and
is then refused or fails, is recorded when its intent closes.
"""

from collections.abc import Mapping
from datetime import datetime, timedelta

from msgspec.structs import replace

from chaosd.config.model import Configuration, Policy
from chaosd.k8s.meta import LONG_AGO
from chaosd.kill.admission import stop_reasons
from chaosd.kill.context import Context
from chaosd.kill.state import LastAttempt
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.rules import is_requested
from chaosd.ledger.store import LedgerVersion
from chaosd.ledger.turns import NO_TURN, Turn, with_miss, with_wait
from chaosd.reasons import Code, Reason
from chaosd.refusals import real_reasons
from chaosd.schedule.times import scheduled_time_of

_CHECK_EVERY_SECONDS = 60.0
_OVERDUE = timedelta(minutes=5)
"""By then an attempt has ended, and a new leader has planned its first ones."""
_STOPPED = {Code.HALTED, Code.POLICY_PAUSED, Code.WINDOW_CLOSED, Code.WINDOW_TOO_SHORT}
_OWNERS_TIMES = {Code.WINDOW_CLOSED, Code.WINDOW_TOO_SHORT, Code.MIN_GAP}
_CAUSED_BY_OTHERS = {
    Code.LIMIT_CONCURRENT,
    Code.LIMIT_PER_HOUR,
    Code.LIMIT_PER_DAY,
    Code.MIN_GAP,
    Code.LOCKED,
    Code.UNSETTLED_INTENT,
    Code.TOO_LATE,
}
"""What an attempt ends with if other policies have used up the limits or the time."""


class SilenceWatch:
    """Compares each policy's schedule with its attempts, in the leader.

    A new leader reads the last attempts from the Lease, and records what the old one didn't.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._checked_at = float("-inf")
        self._due: dict[Policy, datetime] = {}  # the scheduled time whose attempt is awaited
        self._dry_at: dict[str, datetime] = {}  # when each policy was last seen as a dry run

    def record_misses(self, current: LedgerVersion) -> None:
        """Check once a minute, and write only what is new. Call this as often as you like."""
        context = self._context
        configuration = context.loaded.configuration
        boot = context.clock.boot()
        if not configuration or boot < self._checked_at + _CHECK_EVERY_SECONDS:
            return
        self._checked_at = boot
        if context.clock.doubt():
            return
        self._due = {it: at for it, at in self._due.items() if configuration.policy(it.name) is it}
        self._dry_at = {
            it.name: context.clock.now() if it.dry_run else self._dry_at.get(it.name, LONG_AGO)
            for it in configuration.policies
        }
        attempts = {
            policy: self._find_lost_attempt(current, configuration, policy)
            or context.work.attempts.get(policy.name)
            for policy in configuration.policies
        }
        first_at = _find_first_turns(current.ledger, context.work.attempts)

        def record(ledger: Ledger) -> Ledger:
            now = context.clock.now()
            kept = (policy.name for policy in attempts if policy.name in ledger.turns)
            turns = {name: ledger.turns[name].without_times_after(now + _OVERDUE) for name in kept}
            for policy, attempt in attempts.items():
                was_live = attempt and self._dry_at[policy.name] < attempt.at <= now + _OVERDUE
                live = attempt if was_live else None
                if live and not policy.dry_run and _is_held_up(live):
                    ahead_at = first_at.get(scheduled_time_of(live.action_id), {})
                    if any(at <= live.at for name, at in ahead_at.items() if name != policy.name):
                        turns = with_wait(turns, policy.name, live.at)
                    if turns.get(policy.name, NO_TURN).is_waiting(live.at, len(attempts)):
                        continue
                turns = _with_attempt(turns, policy, live)
            return replace(ledger, turns=turns)

        if record(current.ledger).turns != current.ledger.turns:
            context.try_change("record missed kills", record)

    def _find_lost_attempt(
        self, current: LedgerVersion, configuration: Configuration, policy: Policy
    ) -> LastAttempt | None:
        """Stand in for an attempt that was never planned, or that hung or crashed."""
        context = self._context
        now = context.clock.now()
        leader = current.ledger.leader
        last = context.work.attempts.get(policy.name)
        due = self._due.pop(policy, None)
        is_awaited = due and due <= now and not (last and last.at >= due)
        if due and is_awaited and now - due < _OVERDUE:
            self._due[policy] = due
            return None
        if upcoming := context.plan.next_slots.get(policy.name):
            self._due[policy] = upcoming
        is_unplanned = now - context.plan.until.get(policy.name, now) > _OVERDUE
        has_no_workload = context.plan.rates.get(policy.name) == ()
        is_lost = is_awaited or is_unplanned or has_no_workload
        if not is_lost or not leader or now - leader.since < _OVERDUE:
            return None
        if stop_reasons(context.conditions(current), configuration, policy):
            return None
        code = Code.NO_CANDIDATE if has_no_workload else Code.NOT_ATTEMPTED
        return LastAttempt(now, "", "skipped", (Reason(code),))


def _is_held_up(attempt: LastAttempt) -> bool:
    """Whether a scheduled attempt was stopped only by what other policies may have used up."""
    codes = {reason.code for reason in attempt.reasons}
    return bool(codes) and codes <= _CAUSED_BY_OTHERS and not is_requested(attempt.action_id)


def _find_first_turns(
    ledger: Ledger, attempts: Mapping[str, LastAttempt]
) -> dict[str, dict[str, datetime]]:
    """When policies had their turn, by scheduled time and policy."""
    turns = [(it.action_id, name, it.at) for name, it in attempts.items() if not _is_held_up(it)]
    turns += [(it.action_id, it.policy, it.reserved_at) for it in ledger.all_intents()]
    times: dict[str, dict[str, datetime]] = {}
    for action_id, policy, at in turns:
        times.setdefault(scheduled_time_of(action_id), {})[policy] = at
    return times


def _with_attempt(
    turns: dict[str, Turn], policy: Policy, attempt: LastAttempt | None
) -> dict[str, Turn]:
    """Record a policy's newest attempt, if it was a miss."""
    turn = turns.get(policy.name, NO_TURN)
    if policy.dry_run:
        return turns | {policy.name: replace(turn, misses=None)} if turn.misses else turns
    if not attempt or not attempt.reasons or is_requested(attempt.action_id):
        return turns
    first = attempt.reasons[0].code
    codes = [reason.code for reason in real_reasons(attempt.reasons)]
    if first is not Code.NO_CANDIDATE:
        is_meant = _STOPPED.isdisjoint(codes)
        return with_miss(turns, policy.name, attempt.at, str(first)) if is_meant else turns
    rest = policy.deadline + policy.cooldown
    is_in_cooldown = turn.killed_at and attempt.at - turn.killed_at < rest
    if is_in_cooldown or (codes and _OWNERS_TIMES.issuperset(codes)):
        return turns
    return with_miss(turns, policy.name, attempt.at, str(first), str(codes[0]) if codes else "")
