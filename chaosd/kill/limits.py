"""How much of each limit is used, and whether one more kill fits."""

from bisect import insort
from collections.abc import Iterator
from datetime import datetime, timedelta

from chaosd import duration
from chaosd.config.model import Limits, Policy, TargetKind
from chaosd.ledger.ledger import Intent, Ledger, Result, Verdict
from chaosd.ledger.unrecovered import all_stuck, blocking_everything, stuck_in
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import listed, several

HOUR = timedelta(hours=1)
DAY = timedelta(hours=24)
_SPAN_NAMES = {HOUR: "60 minutes", DAY: "24 hours"}
_MAX_NAMES_SHOWN = 3
_NO_LIMITS = Limits()
_GIVEN_BACK = (Result.REFUSED, Result.FAILED)
_MAX_KILLS_PER_DAY = 1000  # no limit is higher
_LIMITS_COUNTING_PODS = (Code.LIMIT_PER_HOUR, Code.LIMIT_PER_DAY)


def limit_reasons(
    ledger: Ledger, limits: Limits, policy: Policy, now: datetime, kills: int = 1
) -> Reasons:
    """Return the limits, global or the policy's, that one more intent would exceed.

    The intent counts as ``kills`` kills in the hourly and daily limits, and with ``take`` also in
    ``concurrent``. Victims that did not recover and therefore block everything are included.
    """
    scopes = ((limits, None, "all policies"), (policy.limits, policy.name, f"policy {policy.name}"))
    reasons = []
    for scope_limits, policy_name, label in scopes:
        if scope_limits == _NO_LIMITS:
            continue
        uses = limit_uses(ledger, scope_limits, now, policy.dry_run, policy_name)
        for code, used, limit, when in uses:
            needed = kills if policy.take or code in _LIMITS_COUNTING_PODS else 1
            if used + needed > limit:
                more = f", and this would take {needed}" if needed > 1 else ""
                reasons.append(Reason(code, f"{label}: {used} of {limit} {when}{more}"))
    if not policy.dry_run:
        reasons += _unrecovered_reasons(ledger, limits, policy) or _control_plane_reasons(
            ledger, policy
        )
    return tuple(reasons)


def limit_uses(
    ledger: Ledger, limits: Limits, now: datetime, dry_run: bool, policy: str | None
) -> Iterator[tuple[Code, int, int, str]]:
    """Yield each limit's code, how much of it is used, its value, and its period in words."""
    times = Reservations(ledger).times(dry_run=dry_run, policy=policy)
    for code, limit, span in rolling_limits(limits):
        period = _SPAN_NAMES.get(span) or duration.render(span)
        yield code, sum(at > now - span for at in times), limit, f"in the last {period}"
    if limits.concurrent is not None:
        count = sum(
            intent.kills_counted if intent.group else 1
            for intent in ledger.intents.values()
            if intent.dry_run == dry_run
            and policy in (None, intent.policy)
            and intent.result not in _GIVEN_BACK
            and intent.verdict is not Verdict.NOT_RECOVERED
        )
        yield Code.LIMIT_CONCURRENT, count, limits.concurrent, "not recovered yet"


class Reservations:
    """The reservation times of the intents that count in limits.

    Refused and failed intents don't count. One that takes several pods counts once for each.
    """

    def __init__(self, ledger: Ledger) -> None:
        self._counted = [
            intent for intent in ledger.all_intents() if intent.result not in _GIVEN_BACK
        ]
        self._times: dict[tuple[bool, str | None], list[datetime]] = {}

    def times(self, *, dry_run: bool, policy: str | None) -> list[datetime]:
        """Return the sorted times of real kills or of dry runs, of one policy or (None) of all."""
        key = (dry_run, policy)
        if key not in self._times:
            times: list[datetime] = []
            for intent in self._counted:
                if intent.dry_run == dry_run and policy in (None, intent.policy):
                    times += [intent.reserved_at] * min(intent.kills_counted, _MAX_KILLS_PER_DAY)
            self._times[key] = sorted(times)
        return self._times[key]

    def add(self, policy: Policy, at: datetime, pods: int | None = None) -> None:
        """Count one more reservation: of ``pods``, or else of as few as the policy takes."""
        for policy_name in (None, policy.name) * (pods or policy.fewest_pods):
            insort(self.times(dry_run=policy.dry_run, policy=policy_name), at)

    def free_at(
        self, limits: Limits, policy: Policy, now: datetime, pods: int | None = None
    ) -> datetime:
        """Return when all rolling limits next allow a kill, if nothing more is reserved."""
        earliest = now
        for scope_limits, policy_name in ((limits, None), (policy.limits, policy.name)):
            times = self.times(dry_run=policy.dry_run, policy=policy_name)
            for _, limit, span in rolling_limits(scope_limits):
                room = max(1, limit - (pods or policy.fewest_pods) + 1)
                if len(times) >= room:
                    earliest = max(earliest, times[-room] + span)
        return earliest


def rolling_limits(limits: Limits) -> Iterator[tuple[Code, int, timedelta]]:
    """Yield the code, count and period of each rolling limit. ``minGap`` allows one per gap."""
    if limits.per_hour is not None:
        yield Code.LIMIT_PER_HOUR, limits.per_hour, HOUR
    if limits.per_day is not None:
        yield Code.LIMIT_PER_DAY, limits.per_day, DAY
    if limits.min_gap:
        yield Code.MIN_GAP, 1, limits.min_gap


def _unrecovered_reasons(ledger: Ledger, limits: Limits, policy: Policy) -> Reasons:
    """Block a policy while something that it must wait for, or too much, is still down."""
    blocking: set[str] = set()
    for intent in ledger.intents.values():
        are_both_of_nodes = intent.target is TargetKind.NODE and policy.target is TargetKind.NODE
        blocking.update(stuck_in(intent) if are_both_of_nodes else blocking_everything(intent))
    if critical := sorted(blocking):
        detail = f"{listed(critical)} did not recover: chaosd forgive {critical[0]}"
        return (Reason(Code.UNRECOVERED, detail),)
    names = all_stuck(ledger)
    if limits.unrecovered is None or len(names) < limits.unrecovered:
        return ()
    shown = ", ".join(names[:_MAX_NAMES_SHOWN])
    if len(names) > _MAX_NAMES_SHOWN:
        shown += ", ..."
    detail = f"{several(len(names), 'workload')} did not recover: {shown}"
    return (Reason(Code.UNRECOVERED, detail),)


def _control_plane_reasons(ledger: Ledger, policy: Policy) -> Reasons:
    """A crash in the control plane runs alone, whatever ``concurrent`` allows.

    A fault of a node or of etcd may take the instance that has to take over. Every other kill needs
    the control plane to recover, or to be undone.
    """
    for intent in filter(_is_in_progress, ledger.holding()):
        if TargetKind.CONTROL_PLANE in (policy.target, intent.target):
            busy = f"intent {intent.id} on {intent.workload} is under way"
            return (Reason(Code.LOCKED, f"{busy}, and a crash in the control plane runs alone"),)
    return ()


def _is_in_progress(intent: Intent) -> bool:
    return intent.verdict is not Verdict.NOT_RECOVERED or intent.owes_undo
