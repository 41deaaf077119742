"""What the ledger says about witnesses, and the changes that record what they showed. Pure."""

from collections.abc import Mapping
from datetime import datetime, timedelta

from msgspec.structs import replace

from chaosd.actions import facts_of_step
from chaosd.config.model import TargetKind
from chaosd.ledger.fair_bound import bound_fairly
from chaosd.ledger.ledger import Intent, Ledger, Result, Step, StepAction, StepState
from chaosd.ledger.rules import put_intent
from chaosd.ledger.witnessed import Loss, Witnessed, WitnessFault
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import several

READ_BACK_TIME = timedelta(seconds=60)
"""How long after the recovery chaosd waits for a read-back."""
MAX_LOSSES = 200
"""Workloads whose loss of data the ledger remembers."""
_MAX_REVISION_TIME = timedelta(hours=12)
"""The history never changes a record, and must get it well before the ledger drops the kill."""
_MAY_HAVE_KILLED = (StepState.KILLED, StepState.UNCLEAR)


def witnessed_by_step(intent: Intent, step: Step) -> tuple[str, ...]:
    """The workloads with a witness that a step takes a pod from, or makes switch over."""
    if intent.target is not TargetKind.NODE:
        return tuple(intent.witnesses)
    if step.action is StepAction.TAINT:
        return tuple(name for name in intent.switchovers if name in intent.witnesses)
    if facts_of_step(step.action).stops_machine:
        return tuple(
            name
            for name, baseline in intent.witnesses.items()
            if baseline.is_abrupt and not baseline.is_evicted
        )
    return (step.workload,) if step.workload in intent.witnesses else ()


def hit_workloads(intent: Intent) -> frozenset[str]:
    """The workloads with a witness that have lost a pod, or may have."""
    if not intent.witnesses or intent.result in (Result.REFUSED, Result.FAILED):
        return frozenset()
    if intent.result is Result.UNCLEAR and intent.fault and intent.fault.frozen_at is None:
        return frozenset()  # it was ended at once, perhaps because of what the witness said
    if intent.target is not TargetKind.NODE and intent.result is not None:
        return frozenset(intent.witnesses)
    steps = (step for step in intent.steps if step.state in _MAY_HAVE_KILLED)
    hit = {name for step in steps for name in witnessed_by_step(intent, step)}
    # A closed intent has only its last steps.
    return frozenset(hit | ({*intent.took, *intent.switched} & intent.witnesses.keys()))


def awaited_workloads(intent: Intent) -> frozenset[str]:
    """Those that were hit, and whose witness has yet to say how it ended."""
    shown = intent.shown.witnesses
    return frozenset(
        name for name in hit_workloads(intent) if name not in shown or not shown[name].is_final
    )


def revisable_workloads(intent: Intent, now: datetime) -> frozenset[str]:
    """Those that have a result, which a loss that is counted late would still change."""
    if not intent.witnesses or now - intent.reserved_at > _MAX_REVISION_TIME:
        return frozenset()
    names = (name for name, baseline in intent.witnesses.items() if baseline.is_revisable)
    return frozenset(name for name in names if name in intent.shown.witnesses)


def sharing_witness(ledger: Ledger, workload: str, uid: str | None = None) -> frozenset[str]:
    """The workload, and those whose witness was last the same pod, or the pod with this UID."""
    own = ledger.lost_counts.get(workload)
    uids = {uid, own.uid if own else None} - {None}
    counts = ledger.lost_counts.items() if uids else ()
    return frozenset({workload, *(name for name, count in counts if count.uid in uids)})


def ended_at(intent: Intent) -> datetime | None:
    """When the kill was judged, or closed without a verdict. Any recovery came before that."""
    return intent.verdict_at or intent.closed_at


def read_back_due(intent: Intent) -> datetime:
    """When chaosd stops reading the witnesses of a kill."""
    return min(ended_at(intent) or intent.recover_by, intent.recover_by) + READ_BACK_TIME


def pending_reasons(ledger: Ledger, workloads: frozenset[str], now: datetime) -> Reasons:
    """A reason for each workload whose read-back is awaited. Another kill would spoil it."""
    return tuple(
        Reason(Code.READ_BACK_PENDING, f"the witness of {name} has yet to report on the last kill")
        for intent in ledger.all_intents()
        if intent.witnesses and now <= read_back_due(intent)
        for name in sorted(awaited_workloads(intent) & workloads)
    )


def shared_pending_reasons(ledger: Ledger, workload: str, uid: str, now: datetime) -> Reasons:
    """A reason if the witness pod with this UID is busy with the kill of another workload."""
    return tuple(
        Reason(
            Code.READ_BACK_PENDING,
            f"the witness of {workload} has yet to report on the last kill of {name}",
        )
        for intent in ledger.all_intents()
        if intent.witnesses and now <= read_back_due(intent)
        for name in sorted(followed_workloads(intent) - {workload})
        if intent.witnesses[name].uid == uid
    )


def followed_workloads(intent: Intent) -> frozenset[str]:
    """While steps may come, all witnesses are read: each may have to allow or stop one."""
    return frozenset(intent.witnesses) if intent.result is None else awaited_workloads(intent)


def loss_reasons(ledger: Ledger, workload: str) -> Reasons:
    """A reason if the workload's witness has lost data, and nobody has forgiven that."""
    if not ledger.losses and not ledger.unblamed_losses:
        return ()
    for name in (workload, *sorted(sharing_witness(ledger, workload))):
        loss = ledger.losses.get(name) or ledger.unblamed_losses.get(name)
        if loss is None:
            continue
        who = name if name == workload else f"{workload} shares its witness with {name}, which"
        day = f"{loss.at:%Y-%m-%d}"
        when = (
            f"in a kill on {day}" if name in ledger.losses else f"by {day}, and no kill is blamed"
        )
        lost = f"{several(loss.writes, 'witness write')} {when}"
        detail = f"{who} lost {lost}. Fix it, then run chaosd forgive {name}"
        return (Reason(Code.DATA_LOST, detail),)
    return ()


def doubt_switchover(intent: Intent, workload: str, shown: Witnessed) -> Witnessed:
    """Keep a witness from passing a switchover that may never have happened."""
    is_unproven = workload in intent.switchovers and not intent.taken.get(workload)
    if is_unproven and shown.is_final and shown.fault is None:
        return replace(shown, fault=WitnessFault.UNFINISHED)
    return shown


def note_witnessed(
    ledger: Ledger, intent_id: str, results: Mapping[str, Witnessed], now: datetime
) -> Ledger:
    """Record what witnesses showed, and spare the workloads that lost data."""
    intent = ledger.find(intent_id)
    if intent is None:
        return ledger
    stored = intent.shown.witnesses
    losses = dict(ledger.losses)
    for name, result in results.items():
        is_known = name in stored and bool(stored[name].lost)
        if result.lost and name in losses:
            losses[name] = replace(losses[name], writes=result.lost)
        elif result.lost and not is_known:  # otherwise somebody has forgiven it since
            losses[name] = Loss(now, result.lost)
        if result.is_final and result.lost is not None and now < intent.recover_by:
            intent = _with_revisable(intent, name, is_revisable=True)
    shown = replace(intent.shown, witnesses={**stored, **results})
    ledger = put_intent(ledger, replace(intent, shown=shown))
    return replace(ledger, losses=bound_fairly(losses, MAX_LOSSES))


def end_revisions(ledger: Ledger, intent_id: str, workload: str) -> Ledger:
    """Record that the result of a kill stands, whatever the witness counts from now on."""
    intent = ledger.find(intent_id)
    if intent is None:
        return ledger
    return put_intent(ledger, _with_revisable(intent, workload, is_revisable=False))


def _with_revisable(intent: Intent, workload: str, *, is_revisable: bool) -> Intent:
    baselines = {
        name: replace(baseline, is_revisable=is_revisable) if name == workload else baseline
        for name, baseline in intent.witnesses.items()
    }
    return replace(intent, witnesses=baselines)


def forgive_loss(ledger: Ledger, workload: str) -> Ledger:
    """Stop sparing a workload that lost data, and those that share its witness.

    The witness's count stays, so that the same writes are not found again.
    """
    forgiven = sharing_witness(ledger, workload)

    def keep_others(losses: Mapping[str, Loss]) -> dict[str, Loss]:
        return {name: loss for name, loss in losses.items() if name not in forgiven}

    return replace(
        ledger,
        losses=keep_others(ledger.losses),
        unblamed_losses=keep_others(ledger.unblamed_losses),
    )
