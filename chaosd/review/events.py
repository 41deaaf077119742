"""Word the Kubernetes Events about a kill: its result, its verdict, and whether it was survived.

The workload's owner reads them with ``kubectl describe``. :mod:`chaosd.review.publisher` decides
when each is due.
"""

from datetime import datetime, timedelta
from enum import StrEnum

from msgspec.structs import replace

from chaosd.config.model import TargetKind
from chaosd.evidence.cascades import describe_others
from chaosd.evidence.result import CODES, result_of_intent
from chaosd.evidence.wording.account import tell_intent, tell_loss
from chaosd.history.kinds import describe_victims, shortfall_of
from chaosd.interfaces import KubeEvent
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.events import build_event
from chaosd.ledger.ledger import Intent, Result, Verdict
from chaosd.ledger.verbs import verb
from chaosd.ledger.witnessed import Witnessed
from chaosd.text import clipped, several

_EVENT_TEMPLATES = {
    Result.KILLED: ("Chaos{Did}", "{past} {victim}{why}"),
    Result.REFUSED: ("ChaosRefused", "couldn't {do} {victim}{why}"),
    Result.FAILED: ("ChaosFailed", "did not {do} {victim}{why}"),
    Result.UNCLEAR: ("ChaosUnclear", "may have {did} {victim}{why}"),
    Result.DRY_RUN: ("ChaosDryRun", "would have {did} {victim} (dry run, nothing was touched)"),
    Verdict.RECOVERED: ("ChaosRecovered", "recovered {seconds:.0f} s after {it_was_done}"),
    Verdict.NOT_RECOVERED: (
        "ChaosNotRecovered",
        "has not recovered {seconds:.0f} s after {it_was_done} ({seen})",
    ),
    Verdict.INCONCLUSIVE: (
        "ChaosInconclusive",
        "has no clear result after {it_was_done}: {seen}",
    ),
    Verdict.FORGIVEN: ("ChaosForgiven", "was forgiven after {it_was_done}"),
}
_MAX_CAUSE_LENGTH = 300
_MAX_MESSAGE_LENGTH = 900
"""The API server rejects a message of more than 1,024 characters."""


class Stage(StrEnum):
    """What is published of an intent, besides its verdict. It is part of the Events' names."""

    RESULT = "result"
    THAW = "thaw"
    BYSTANDERS = "bystanders"
    LOSS = "loss"
    CONCLUSION = "conclusion"
    REVISION = "revision"
    """The conclusion again, after a witness has counted a loss late."""


def build_events(intent: Intent, *, verdict: bool) -> list[KubeEvent]:
    """Build the Events of a result (on the victim and its workload) or a verdict (on the workload).

    The owner of an etcd member's pod counts as its workload, as does the cluster. Every process
    gives the Events the same names, so each is created once.
    """
    outcome = intent.verdict if verdict else intent.result
    if outcome is None:
        return []
    reason, template = _EVENT_TEMPLATES[outcome]
    verbs = verb(intent.performed)
    at = (intent.verdict_at if verdict else intent.settled_at) or intent.reserved_at
    victim = describe_victims(intent)
    was = "were" if intent.group and len(intent.pods_taken) > 1 else "was"
    summary = template.format(
        victim=victim,
        it_was_done=verbs.passive.format(victim=victim, was=was, did=verbs.did),
        past=verbs.past,
        do=verbs.do,
        did=verbs.did,
        why=_describe_shortfall(intent),
        seen=intent.cause or intent.seen,
        # A verdict may be given long after the recovery, or the deadline.
        seconds=(
            min(intent.recovered_at or at, intent.recover_by) - intent.reserved_at
        ).total_seconds(),
    )
    workload = WorkloadKey.parse(intent.workload)
    policy = f"chaosd policy {intent.policy}"
    message = f"{policy} {summary}"
    if outcome is Result.DRY_RUN and intent.outages:
        message += (
            f"; that would leave {several(len(intent.outages), 'workload')} without a Ready pod"
        )
    if verdict:
        message = f"{workload.kind} {workload.name} {summary} by {policy}{_describe_costs(intent)}"
    objects = _event_objects(intent, with_victim=not verdict)
    reason = reason.format(Did=verbs.in_reason)
    name_suffix = outcome if verdict else "result"
    return [
        build_event(intent, f"{name_suffix}-{number}", key, uid, reason, message, at)
        for number, (key, uid) in enumerate(objects.items())
    ]


def _event_objects(intent: Intent, *, with_victim: bool) -> dict[WorkloadKey, str]:
    """The objects that get an Event, with their UIDs."""
    victim = intent.victim
    if intent.target is TargetKind.CONTROL_PLANE:  # a static pod outlives its crash
        return {victim.key: victim.uid}
    workload = WorkloadKey.parse(intent.workload)
    objects = {victim.key: victim.uid} if with_victim else {}
    objects[workload] = victim.uid if workload == victim.key else ""
    return objects | {WorkloadKey.parse(name): uid for name, uid in intent.uids.items()}


def find_losses(intent: Intent) -> dict[str, Witnessed]:
    return {name: shown for name, shown in intent.shown.witnesses.items() if shown.lost}


def find_revision_time(intent: Intent) -> datetime | None:
    """When a late loss last changed the result; None unless that was after the verdict."""
    seconds = [shown.revised_at for shown in intent.shown.witnesses.values() if shown.revised_at]
    if not seconds or intent.verdict_at is None:
        return None
    at = intent.reserved_at + timedelta(seconds=max(seconds))
    return at if at > intent.verdict_at else None


def build_loss_events(intent: Intent, now: datetime) -> list[KubeEvent]:
    """Build an Event on each workload that lost data. It doesn't wait for a verdict."""
    numbers = {name: number for number, name in enumerate(sorted(intent.witnesses))}
    events = []
    for name, shown in find_losses(intent).items():
        account = tell_loss(_with_short_cause(intent), name, shown)
        message = (
            f"{account.summary} chaosd won't kill it again until you run: chaosd forgive {name}"
            f" (chaosd policy {intent.policy})"
        )
        suffix = f"{Stage.LOSS}-{numbers.get(name, 0)}"
        key = WorkloadKey.parse(name)
        uid = intent.uids.get(name, "")
        message = clipped(message, _MAX_MESSAGE_LENGTH)
        events.append(build_event(intent, suffix, key, uid, "ChaosDataLost", message, now))
    return events


def build_later_events(intent: Intent, stage: Stage, now: datetime) -> list[KubeEvent]:
    """Build the Events of a thaw, or of hurt bystanders."""
    policy = f"chaosd policy {intent.policy}"
    at = now
    if stage is Stage.THAW and (fault := intent.fault):
        reason = "ChaosCutEnded" if intent.cut else "ChaosThawed"
        lasted = "" if fault.seconds is None else f", after {fault.seconds:.0f} s"
        message = f"{policy}: {fault.detail}{lasted}"
        at = fault.thawed_at or now
    else:
        reason = "ChaosOthersHurt"
        kill = f"{policy} {verb(intent.performed).past} {describe_victims(intent)}"
        message = f"{kill}. {describe_others(intent.shown)}"
    return _build_stage_events(intent, stage, reason, message, at)


def build_conclusion_events(intent: Intent, now: datetime) -> list[KubeEvent]:
    """Build the Events that say whether the workload survived."""
    # Nothing more is awaited, also if the policy measures nothing.
    reason = CODES[result_of_intent(intent)].event
    if reason is None:
        return []
    revised_at = find_revision_time(intent)
    stage = f"{Stage.REVISION}-{revised_at:%H%M%S}" if revised_at else Stage.CONCLUSION
    account = tell_intent(_with_short_cause(intent))
    source = f"(chaosd policy {intent.policy}{', revised result' if revised_at else ''})"
    step = f"{account.body[1]} {source}"
    # Long names in the summary must not cut off the fix.
    room = max(_MAX_MESSAGE_LENGTH - len(f"... {step}"), _MAX_MESSAGE_LENGTH // 2)
    message = " ".join((clipped(account.summary, room), step, *account.body[2:]))
    return _build_stage_events(intent, stage, reason, message, now)


def _with_short_cause(intent: Intent) -> Intent:
    """A tenant writes much of these texts, and must not push the result out of an Event."""
    cause = clipped(intent.cause, _MAX_CAUSE_LENGTH)
    return replace(intent, cause=cause, seen=clipped(intent.seen, _MAX_CAUSE_LENGTH))


def _build_stage_events(
    intent: Intent, stage: str, reason: str, message: str, at: datetime
) -> list[KubeEvent]:
    message = clipped(message, _MAX_MESSAGE_LENGTH)
    objects = _event_objects(intent, with_victim=stage is Stage.THAW)
    return [
        build_event(intent, f"{stage}-{number}", key, uid, reason, message, at)
        for number, (key, uid) in enumerate(objects.items())
    ]


def _describe_costs(intent: Intent) -> str:
    """Describe what the kill cost the etcd clusters that were measured."""
    text = ""
    for name, cost in sorted(intent.etcd.items()):
        if not cost.reads:
            continue
        leader = "never without a leader"
        if cost.leaderless:
            leader = f"without a leader for {cost.leaderless:.1f} s"
        reads = f"longest gap of reads {cost.read_gap:.1f} s" if cost.failed else "no read failed"
        text += f"; etcd {name}: {leader}, {reads}"
    return text


def _describe_shortfall(intent: Intent) -> str:
    """Return the end of the sentence about a result: why nothing, or not everything, was done."""
    was_done = intent.result is Result.KILLED
    if intent.shortfall and (was_done or intent.performed is not intent.action):
        return f"; {intent.shortfall}"
    if was_done and intent.group and (shortfall := shortfall_of(intent)):
        return f"; {shortfall}"
    if was_done and intent.fault:
        container = f" (container {intent.victim.container})" if intent.freeze else ""
        return f"{container} for up to {intent.hold:g} s"
    # After a success, the detail only says how that became known.
    return f": {intent.detail}" if intent.detail and not was_done else ""
