"""Whether an action may start or continue now: halts, the clock, windows and limits."""

from collections.abc import Mapping
from datetime import datetime, timedelta

from msgspec import Struct
from msgspec.structs import replace

from chaosd import duration
from chaosd.config.model import BudgetMode, Configuration, Helper, Policy
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.limits import limit_reasons, rolling_limits
from chaosd.ledger.ledger import AHEAD, Intent, Ledger
from chaosd.probes.judge import Answer, State, against_kill, failures
from chaosd.reasons import HALTED_BY_FILE, Code, Reason, Reasons
from chaosd.schedule.times import intent_id
from chaosd.schedule.windows import opening, strikeable
from chaosd.text import local

MAX_LATE = timedelta(seconds=30)
"""How long after its scheduled time an attempt may still start."""
MAX_REDRAW_TIME = MAX_LATE / 3
"""Attempts run one at a time, and those of other policies must not become too late."""
_MAX_HISTORY_FAILURE = timedelta(hours=3)
"""For how long kills go on while the history can't be written. The ledger has to keep them all."""
_NO_CONFIGURATION = Reason(Code.CONFIGURATION_INVALID, "there is no valid configuration")


class Conditions(Struct, frozen=True):
    """The inputs of a decision other than the configuration."""

    now: datetime
    ledger: Ledger = Ledger()
    leading: bool = True
    """Whether this process is the leader."""
    stopping: bool = False
    """Whether this process was asked to stop."""
    doubt: str | None = None
    """Why ``now`` can't be trusted; "" if it can."""
    problems: tuple[str, ...] = ()
    """The errors in the configuration file as it is now."""
    lag: Reason | None = None
    """Why the file may lag behind its ConfigMap. That holds up kills, and nothing else."""
    changed: bool = False
    """Whether the configuration has changed since the slot began."""
    annotation_halt: str | None = None
    """The text of the ledger's ``chaosd.io/halt`` annotation; None if it has none."""
    lacking: Reasons = ()
    """What this process needs and doesn't have: permissions, or a newer API server."""
    probes: Mapping[str, Answer] | None = None
    """The newest answer of each probe, by name; None if this process runs no probes."""


def admit(
    conditions: Conditions,
    configuration: Configuration,
    policy: Policy,
    action_id: str,
    at: datetime,
) -> Reasons:
    """Return all reasons why the action scheduled for ``at`` may not start now."""
    return (
        *_process_reasons(conditions),
        *_halt_reasons(conditions, configuration, policy.name),
        *_slot_reasons(conditions, action_id, at),
        *_clock_reasons(conditions, configuration.windows.zone),
        *window_reasons(policy, conditions.now),
        *_outage_reasons(conditions, configuration, policy),
        *_history_reasons(conditions, configuration.windows.zone),
        *against_kill(configuration, policy.name, conditions.probes, conditions.now),
        *limit_reasons(
            conditions.ledger, configuration.limits, policy, conditions.now, policy.fewest_pods
        ),
    )


def stop_reasons(conditions: Conditions, configuration: Configuration, policy: Policy) -> Reasons:
    """Return the halts, pauses and windows by which a policy isn't meant to kill now."""
    halts = _halt_reasons(conditions, configuration, policy.name)
    return (*halts, *window_reasons(policy, conditions.now))


def next_step_reasons(
    conditions: Conditions, configuration: Configuration, intent: Intent
) -> Reasons:
    """Return the reasons why an open intent has to wait before its next step.

    Reasons that end the intent are in :func:`call_off_reason`.
    """
    return (
        *_process_reasons(conditions),
        *_clock_reasons(conditions, configuration.windows.zone),
        *_outage_reasons(conditions, configuration, None),
        *against_kill(configuration, intent.policy, conditions.probes, conditions.now),
    )


def send_reasons(
    conditions: Conditions, configuration: Configuration | None, intent: Intent
) -> Reasons:
    """Return the reasons why a reserved step may not be sent.

    This checks the configuration file as it is right now, and the probes. ``configuration`` is the
    newest valid one, if any. The ledger was already checked when the step was reserved.
    """
    if conditions.problems:
        return (Reason(Code.CONFIGURATION_INVALID, conditions.problems[0]),)
    if configuration is None:
        return (_NO_CONFIGURATION,)
    halted = (HALTED_BY_FILE,) if configuration.halted else ()
    return (
        *halted,
        *_moved_helper_reasons(configuration, intent),
        *_configuration_reasons(configuration, intent, conditions.now),
        *against_kill(configuration, intent.policy, conditions.probes, conditions.now),
    )


def _moved_helper_reasons(configuration: Configuration, intent: Intent) -> Reasons:
    """A freeze's helper must be created where the ledger tells the thaw to look for it."""
    if intent.fault is None or intent.result is not None:
        return ()
    reserved = intent.helper
    configured = configuration.helper
    if not (reserved and configured) or reserved.namespace == configured.namespace:
        return ()
    return (_changed_reason("helper.namespace has changed since the pod was chosen"),)


def call_off_reason(
    conditions: Conditions, configuration: Configuration | None, intent: Intent
) -> str | None:
    """Return why an action of several steps must stop and be undone now, or None if it may go on.

    The cause can be a person, a missing permission, a halt or pause, a configuration that no longer
    allows it (or no valid one since this process started), or a failing probe.
    """
    if intent.ended_by:
        return f"called off by {intent.ended_by}"
    if configuration is None:
        return str(_NO_CONFIGURATION)
    # Permissions that are not known yet only make it wait: see next_step_reasons.
    reasons = [reason for reason in conditions.lacking if reason.code is not Code.UNREADABLE]
    reasons += _halt_reasons(conditions, configuration, intent.policy)
    reasons += _configuration_reasons(configuration, intent, conditions.now)
    answers = conditions.probes or {}
    states = (State.FAILS, State.UNRATED)  # ending an action early blames nobody
    now = conditions.now
    for probe, message in failures(configuration, intent.policy, answers, now, states=states):
        reasons.append(Reason(Code.PROBE_FAILING, f"{probe.name}: {message}"))
    return reasons[0].text if reasons else None


def as_configured(intent: Intent, configuration: Configuration | None) -> Intent:
    """Limit an intent to what the configuration allows, whatever the ledger says.

    Others can write to the ledger. So the helper pod and the grace period come from the
    configuration, the stricter of the two budget modes applies, and no duration exceeds the
    policy's.
    """
    policy = configuration.policy(intent.policy) if configuration else None
    if configuration is None or policy is None:
        return intent  # no step is sent without a policy
    bypasses = intent.pdb is BudgetMode.BYPASS and policy.pdb is BudgetMode.BYPASS
    return replace(
        intent,
        pdb=BudgetMode.BYPASS if bypasses else BudgetMode.RESPECT,
        grace_period_seconds=policy.grace_period_seconds,
        helper=configuration.helper,
        deadline=min(intent.deadline, policy.deadline.total_seconds()),
        recover_by=min(intent.recover_by, intent.reserved_at + policy.deadline),
        hold=min(intent.hold, policy.hold.total_seconds()),
    )


def for_undo(intent: Intent, configuration: Configuration | None) -> Intent:
    """Like :func:`as_configured`, for an undo, which has to work without a policy too.

    A freeze's helpers stay in the namespace that the ledger names. The ledger's image is never run:
    unless the configuration has one for that namespace, it is left empty.
    """
    limited = as_configured(intent, configuration)
    if intent.fault is None or intent.helper is None:
        return limited
    namespace = intent.helper.namespace
    configured = configuration.helper if configuration else None
    image = configured.image if configured and configured.namespace == namespace else ""
    return replace(limited, helper=Helper(namespace, image))


def _process_reasons(conditions: Conditions) -> Reasons:
    reasons = []
    if conditions.stopping:
        reasons.append(Reason(Code.STOPPING, "this process is being stopped"))
    if not conditions.leading:
        reasons.append(Reason(Code.NOT_LEADING, "this process does not hold the lease"))
    if conditions.problems:
        reasons.append(Reason(Code.CONFIGURATION_INVALID, conditions.problems[0]))
    if conditions.lag:
        reasons.append(conditions.lag)
    if conditions.changed:
        reasons.append(_changed_reason("the configuration changed during the attempt"))
    return (*reasons, *conditions.lacking)


def _halt_reasons(conditions: Conditions, configuration: Configuration, policy: str) -> Reasons:
    reasons = []
    ledger = conditions.ledger
    zone = configuration.windows.zone
    if halt := ledger.halt_now(conditions.now):
        reasons.append(Reason(Code.HALTED, f"by {halt.who}: {halt.reason(zone)}"))
    if conditions.annotation_halt is not None:
        why = conditions.annotation_halt or "no reason given"
        reasons.append(Reason(Code.HALTED, f"by annotation: {why}"))
    if configuration.halted:
        reasons.append(HALTED_BY_FILE)
    if pause := ledger.paused_now(conditions.now).get(policy):
        reasons.append(Reason(Code.POLICY_PAUSED, f"by {pause.who}: {pause.reason(zone)}"))
    return tuple(reasons)


def _slot_reasons(conditions: Conditions, action_id: str, at: datetime) -> Reasons:
    reasons = []
    ledger = conditions.ledger
    if ledger.find(intent_id(action_id)):
        reasons.append(Reason(Code.ALREADY_ATTEMPTED, action_id))
    if conditions.now - at > MAX_LATE:
        late = int((conditions.now - at).total_seconds())
        reasons.append(Reason(Code.TOO_LATE, f"{late} s after its scheduled time"))
    reasons += [
        Reason(Code.UNSETTLED_INTENT, f"the outcome of intent {intent.id} is not known yet")
        for intent in ledger.unsettled()
    ]
    return tuple(reasons)


def _clock_reasons(conditions: Conditions, zone: str) -> Reasons:
    if conditions.doubt:
        return (Reason(Code.CLOCK_UNKNOWN, conditions.doubt),)
    newest = conditions.ledger.newest()
    if newest is None or newest <= conditions.now + AHEAD:
        return ()
    entry = f"the ledger has an entry of {local(newest, zone)}, which is in the future"
    advice = "wait, or delete ConfigMap chaosd-ledger if the clock is correct"
    return (Reason(Code.CLOCK_BACKWARDS, f"{entry}; {advice}"),)


def _outage_reasons(
    conditions: Conditions, configuration: Configuration, policy: Policy | None
) -> Reasons:
    """Pause after an outage, so that the cluster's own controllers catch up first.

    If the ledger may come from a backup, kills may be missing from it. For a new kill of
    ``policy``, the rolling limits then count as used up.
    """
    resumed = conditions.ledger.resumed
    zone = configuration.windows.zone
    if resumed is None:
        return ()
    away = duration.render(timedelta(seconds=round(resumed.away)))
    why = f"was unavailable for {away}"
    ends = resumed.at + configuration.pause_after_outage
    if resumed.unsure_at and policy and not policy.dry_run:
        limits = (*rolling_limits(configuration.limits), *rolling_limits(policy.limits))
        ends = max([ends, *(resumed.unsure_at + span for _, _, span in limits)])
        why += ", and the ledger may be from a backup"
    if conditions.now >= ends:
        return ()
    detail = f"the API server or chaosd {why}: kills resume at {local(ends, zone)}"
    return (Reason(Code.AFTER_OUTAGE, detail),)


def _history_reasons(conditions: Conditions, zone: str) -> Reasons:
    failure = conditions.ledger.history_failure
    if failure is None or conditions.now - failure.since < _MAX_HISTORY_FAILURE:
        return ()
    detail = f"no write of the history has worked since {local(failure.since, zone)}"
    return (Reason(Code.HISTORY_UNWRITABLE, f"{detail}: {failure.error}"),)


def _configuration_reasons(configuration: Configuration, intent: Intent, now: datetime) -> Reasons:
    """Return why the current configuration no longer allows an intent that was reserved before."""
    policy = configuration.policy(intent.policy)
    if policy is None:
        return (_changed_reason(f"policy {intent.policy} is not configured any more"),)
    if policy.target != intent.target or policy.action != intent.action:
        configured = f"{policy.target}: {policy.action}"
        reserved = f"{intent.target}: {intent.action}"
        return (_changed_reason(f"policy {policy.name} says {configured} now, not {reserved}"),)
    reasons = []
    if policy.dry_run:
        reasons.append(_changed_reason(f"policy {policy.name} is a dry run now"))
    if intent.pdb is BudgetMode.BYPASS and policy.pdb is not BudgetMode.BYPASS:
        reasons.append(_changed_reason(f"policy {policy.name} respects PodDisruptionBudgets now"))
    if intent.is_partial_drain != policy.node.partial:
        extent = "partial" if policy.node.partial else "full"
        reasons.append(_changed_reason(f"policy {policy.name} asks for a {extent} drain now"))
    if intent.is_budget_drill and policy.pdb is not BudgetMode.EXERCISE:
        reasons.append(_changed_reason(f"policy {policy.name} says pdb: {policy.pdb} now"))
    if intent.group and (policy.take is None or policy.take.of(intent.desired) < intent.group.pods):
        reasons.append(_changed_reason(f"policy {policy.name} takes fewer pods now"))
    if policy.clusters and WorkloadKey.parse(intent.workload).name not in policy.clusters:
        detail = f"policy {policy.name} does not name {intent.workload} any more"
        reasons.append(Reason(Code.NOT_OPTED_IN, detail))
    state = opening(policy.windows, now)
    if not state.open:
        reasons.append(Reason(Code.WINDOW_CLOSED, "; ".join(state.because)))
    return tuple(reasons)


def _changed_reason(detail: str) -> Reason:
    return Reason(Code.CONFIGURATION_CHANGED, detail)


def window_reasons(policy: Policy, now: datetime) -> Reasons:
    """Return why the policy's windows don't allow an action to start now."""
    if strikeable(policy.windows, policy.deadline, now):
        return ()
    state = opening(policy.windows, now)
    if not state.open or state.next_change is None:
        return (Reason(Code.WINDOW_CLOSED, "; ".join(state.because)),)
    closes = local(state.next_change, policy.windows.zone)
    deadline = f"the deadline of {duration.render(policy.deadline)}"
    return (Reason(Code.WINDOW_TOO_SHORT, f"open only until {closes}, within {deadline}"),)
