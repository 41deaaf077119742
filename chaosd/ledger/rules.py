"""Every change of the ledger, as a pure function that returns the new ledger or a refusal.

The states of a step
--------------------

::

    reserve, add_step           settle
    ----------------> reserved ---+--> killed    the victim was taken down
                                  +--> done      it worked, and kills nothing itself (a taint)
                                  +--> refused   a check or the API server said no
                                  +--> failed    it had no effect, and can't have one any more
                                  +--> unclear   it is unknown whether this step did it

The states of an intent
-----------------------

An intent is open while it is in ``Ledger.intents``, and closed once it is in ``Ledger.outcomes``.
A dry run is closed as soon as it is reserved. A placebo run stays in ``Ledger.placebos``. ::

       | reserve
       v                 settle
    step unsettled  ---------------->  between steps
                    <----------------       |
                        add_step            | finish_steps (settle calls it, unless
                                            |               more steps may come)
          +---------------------------------+------------------------+
          v                                 v                        v
    result: killed                    result: unclear       result: refused, failed
          |          record_verdict         |                        |
          +--------> notRecovered           | close_unclear          | at once, or
          |               |                 |                        | by record_undo
          | record_       | healthy, gone   |                        |
          | verdict       | or forgiven     |                        |
          v               v                 v                        v
    closed: recovered, inconclusive,  closed: unclear, or   closed: its limits
    notRecovered or forgiven          refused if the        are given back
                                      victim stayed

``prune`` forgets a closed intent after 25 hours.

Invariants
----------

1. An action id is reserved at most once, so a scheduled time never kills twice.
2. An intent has at most one unsettled step, its last. A settled step never changes its state.
3. No two open intents hold the same lock or workload.
4. An intent that owes an undo stays open, so the ledger never forgets a tainted node or a
   frozen container.
5. The first verdict stays, unless a person forgives it.
6. Only the leader of the current term reserves. A person's commands (halt, resume, forgive,
   request, undo, and settling after a fence) need no term.
7. A change may be applied twice: the store repeats it when the answer to a write is lost.

The order of writes
-------------------

Each write to the ledger is a compare-and-swap, so it fails if anything was written since the
ledger was read, a halt for instance.

1. Write the step as ``reserved``. If this write is not known to have succeeded, send nothing.
2. Send the request, before ``strike_by``, with the victim's UID and resourceVersion. It is
   repeated only after a definite refusal.
3. If no answer comes, fence the victim so that a late request fails. Only then read what happened.
4. Write the outcome.
5. Undo in the cluster first, and record the undo afterwards.

A crash between 1 and 4 leaves a ``reserved`` step. No new attempt starts while there is one, and
the next leader continues at 3. A crash during 5 only repeats the undo.
"""

import math
from collections.abc import Callable, Iterable
from datetime import datetime, timedelta

from msgspec import Struct
from msgspec.structs import replace

from chaosd.ledger.action_state import Freeze, Thaw
from chaosd.ledger.failed_reboots import find_lasting_failure
from chaosd.ledger.failing_checks import without_failure
from chaosd.ledger.last_kills import Needs, prune_last_kills
from chaosd.ledger.ledger import (
    KEEP,
    REPORTED,
    Halt,
    HistoryFailure,
    Intent,
    LastKill,
    Leader,
    Ledger,
    Request,
    Result,
    Resumed,
    Step,
    StepState,
    Verdict,
    workload_hash,
)
from chaosd.ledger.shown import Shown
from chaosd.ledger.turns import take_turn, with_kill, with_miss
from chaosd.ledger.unrecovered import all_stuck
from chaosd.reasons import Code, Reason, Reasons
from chaosd.schedule.times import EVERY_WORKLOAD, Slot, intent_id

CANCELLED = Reason(Code.STOPPING, "the command cancelled its request")
REQUEST_LIFETIME = timedelta(seconds=60)
"""How long a person's request waits for the leader."""
_MAX_WITHDRAWALS = 5
"""Of one workload. The failures of a dropped one count as withdrawn by the next."""
_FORGIVEN_KEPT = timedelta(days=90)
_DAYS_KEPT = timedelta(days=400)
_STEPS_KEPT = 10
_MAX_PROBE_MESSAGE = 100


class Refusal(Struct, frozen=True):
    """A change that is not allowed, and why."""

    reasons: Reasons


type Change = Callable[[Ledger], Ledger | Refusal]


def lead(
    ledger: Ledger, holder: str, now: datetime, away: float = 0.0, *, unsure: bool = False
) -> Ledger:
    """Begin a new term, so that the changes of all earlier leaders are refused.

    ``away`` is for how many seconds there was no leader, if that was an outage. ``unsure`` says
    that the ledger may have been restored from a backup meanwhile.
    """
    if away:
        before = ledger.resumed.unsure_at if ledger.resumed else None
        ledger = replace(ledger, resumed=Resumed(now, away, now if unsure else before))
    if ledger.leader is None:
        ledger = replace(ledger, began=now)
    if ledger.leader and ledger.leader.holder == holder:
        return ledger
    term = ledger.leader.term if ledger.leader else 0
    return replace(ledger, leader=Leader(holder, term + 1, now))


def by_leader(leader: Leader | None, change: Change) -> Change:
    """Wrap a change so that it is refused unless ``leader`` still leads."""
    return lambda ledger: not_leading(ledger, leader) or change(ledger)


def not_leading(ledger: Ledger, leader: Leader | None) -> Refusal | None:
    """Return a refusal unless ``leader`` is the ledger's current leader."""
    current = ledger.leader
    if current and current == leader:
        return None
    detail = f"{current.holder} leads in term {current.term}" if current else "no leader"
    return Refusal((Reason(Code.NOT_LEADING, detail),))


def lock_reasons(ledger: Ledger, keys: Iterable[str], but: str = "") -> Reasons:
    """Return a reason for each of these locks and workloads that an open intent holds.

    The intent with the id ``but`` is ignored.
    """
    intents = (intent for intent in ledger.holding() if intent.id != but)
    holders = {key: intent.id for intent in intents for key in intent.keys}
    return tuple(
        Reason(Code.LOCKED, f"{key} is held by intent {holders[key]}")
        for key in keys
        if key in holders
    )


def reserve(ledger: Ledger, intent: Intent) -> Ledger | Refusal:
    """Record an intent before anything is done. A dry run is closed at once."""
    existing = ledger.find(intent.id)
    if existing:
        return Refusal((Reason(Code.ALREADY_ATTEMPTED, intent.action_id),))
    cancelled = (request for request in ledger.requests.values() if CANCELLED in request.reasons)
    if intent.action_id in map(action_id, cancelled):
        return Refusal((CANCELLED,))
    conflicts = lock_reasons(ledger, intent.keys)
    if conflicts and not intent.dry_run:
        return Refusal(conflicts)
    if intent.placebo:
        runs = {**ledger.placebos.open, intent.id: intent}
        return replace(ledger, placebos=replace(ledger.placebos, open=runs))
    ledger = replace(ledger, turns=take_turn(ledger.turns, intent.policy))
    if not intent.dry_run:
        if intent.workload in ledger.failing_checks:  # the policy kills it after all
            left = without_failure(ledger.failing_checks, intent.workload, intent.policy)
            ledger = replace(ledger, failing_checks=left)
        return replace(ledger, intents={**ledger.intents, intent.id: intent})
    closed = replace(
        intent,
        result=Result.DRY_RUN,
        settled_at=intent.reserved_at,
        closed_at=intent.reserved_at,
        locks=(),
        workloads=(),
        steps=(),
        node_pods=None,
    )
    kills = ledger.last_dry_kills | {
        workload_hash(intent.workload): LastKill(_unix_seconds(intent.reserved_at), 0)
    }
    return replace(ledger, outcomes={**ledger.outcomes, intent.id: closed}, last_dry_kills=kills)


def settle_step(
    ledger: Ledger,
    intent_id: str,
    number: int,
    state: StepState,
    detail: str,
    now: datetime,
) -> Ledger:
    """Record the outcome of step ``number``, if it is the unsettled one."""
    intent = ledger.intents.get(intent_id)
    step = intent.unsettled if intent else None
    if not intent or not step or step.number != number:
        return ledger
    settled = replace(step, state=state, detail=detail, settled_at=now)
    return put_intent(ledger, replace(intent, steps=(*intent.steps[:-1], settled)))


def settle(
    ledger: Ledger,
    intent: Intent,
    state: StepState,
    detail: str,
    now: datetime,
    began: datetime | None = None,
) -> Ledger:
    """Record the outcome of the intent's unsettled step, and its result if no more steps come.

    More steps may come after one that kills nothing by itself, such as the taint of a drain, and in
    an action that has not taken all its pods. ``began`` is when a freeze began, by a node's clock.
    """
    settled = settle_step(ledger, intent.id, intent.steps[-1].number, state, detail, now)
    stored = settled.intents.get(intent.id)
    if stored is None or any(step.state is StepState.DONE for step in stored.steps):
        return settled
    if state is StepState.KILLED and len(stored.steps) < stored.pods_planned:
        return settled
    if stored.fault and stored.result is None:
        fault = _after_first_step(stored.fault, stored.steps[0], began or now, now)
        settled = put_intent(settled, stored.with_fault(fault))
    return finish_steps(settled, stored.id, now)


def _after_first_step(fault: Freeze, step: Step, began: datetime, now: datetime) -> Freeze:
    """Note when a freeze began, or that there is nothing to thaw."""
    if step.state is StepState.KILLED:
        return replace(fault, frozen_at=fault.frozen_at or min(max(began, step.reserved_at), now))
    if step.state in (StepState.REFUSED, StepState.FAILED):
        return replace(fault, thawed_at=now, thaw=Thaw.NOT_FROZEN)
    return fault


def next_number(intent: Intent) -> int:
    """Return the number of the intent's next step."""
    return intent.steps[-1].number + 1 if intent.steps else 1


def add_step(
    ledger: Ledger, intent_id: str, step: Step, left: int | None = None
) -> Ledger | Refusal:
    """Reserve a later step of an open intent. All earlier steps must be settled.

    From now on the intent holds the workload that the step takes a pod from. Earlier steps that did
    nothing to the same victim are dropped, or a long drain would fill the ledger. The newest
    unclear one stays, since it may have taken the pod.

    No step follows the result, except the last resort for a pod that stays frozen.
    """
    intent = ledger.intents.get(intent_id)
    is_over = intent is not None and (intent.result is not None or bool(intent.ended_by))
    if not intent or intent.unsettled or (is_over and not intent.owes_thaw):
        return Refusal((Reason(Code.UNSETTLED_INTENT, intent_id),))
    if step.number != next_number(intent):
        return Refusal((Reason(Code.ALREADY_ATTEMPTED, f"step {step.number} of {intent_id}"),))
    if conflicts := lock_reasons(ledger, (step.workload,), but=intent_id):
        return Refusal(conflicts)
    earlier = intent.steps[1:] if intent.fault else intent.steps
    tries = [old for old in earlier if old.victim.uid == step.victim.uid]
    missed = [old for old in tries if old.state in (StepState.REFUSED, StepState.FAILED)]
    unclear = [old for old in tries if old.state is StepState.UNCLEAR]
    steps = [old for old in intent.steps if old not in (*missed, *unclear[:-1])]
    touched = dict.fromkeys(intent.workloads)
    if step.workload:
        touched[step.workload] = None
    # A new step ends the wait that was last seen. A retry doesn't, and a pod stays frozen.
    seen = intent.seen if missed or intent.fault else ""
    changed = replace(intent, steps=(*steps, step), workloads=tuple(touched), left=left, seen=seen)
    chosen = {workload: uid for workload, uid in intent.chosen.items() if uid != step.victim.uid}
    return put_intent(ledger, replace(changed, chosen=chosen))


def finish_steps(ledger: Ledger, intent_id: str, now: datetime, why: str = "") -> Ledger:
    """Record the intent's result: no further step comes.

    ``why`` is the reason for ending early, or "" if the last step completed the action. An
    incomplete action is undone at once, without its hold. A refused or failed intent closes as soon
    as it owes no undo, which frees its limits and locks.
    """
    intent = ledger.intents.get(intent_id)
    if not intent or intent.result is not None or intent.unsettled or not intent.steps:
        return ledger
    if not why and not intent.fault:
        intent = replace(intent, seen="")  # no step waits any more
    states = [step.state for step in intent.steps]
    last = intent.steps[-1]
    detail = why or last.detail
    if StepState.KILLED in states or intent.switched or (StepState.DONE in states and not why):
        hold = 0.0 if why else intent.hold
        ended = replace(intent, result=Result.KILLED, detail=detail, settled_at=now, hold=hold)
        at = LastKill(_unix_seconds(last.settled_at or now))
        kills = ledger.last_kills | {workload_hash(name): at for name in intent.struck}
        turns = with_kill(ledger.turns, intent.policy, now)
        return replace(put_intent(ledger, ended), last_kills=kills, turns=turns)
    if StepState.UNCLEAR in states:
        unclear = replace(intent, result=Result.UNCLEAR, detail=detail, settled_at=now, hold=0.0)
        return put_intent(ledger, unclear)
    failed = last.state is StepState.FAILED
    result = Result.FAILED if failed else Result.REFUSED
    ended = replace(intent, result=result, detail=detail, settled_at=now)
    return put_intent(ledger, ended) if ended.owes_undo else close_intent(ledger, ended, now)


def record_undo(ledger: Ledger, intent_id: str, detail: str, now: datetime) -> Ledger:
    """Record that the undo was seen to be complete. This closes a refused or failed intent."""
    intent = ledger.intents.get(intent_id)
    if not intent or not intent.undo or not intent.owes_undo:
        return ledger
    done = replace(intent.undo, done_at=now, detail=detail)
    intent = replace(intent, undo=done)
    if intent.result in (Result.REFUSED, Result.FAILED):
        return close_intent(ledger, intent, now)
    return put_intent(ledger, intent)


def note_freeze(ledger: Ledger, intent_id: str, fault: Freeze) -> Ledger:
    """Record that a freeze is being ended, or that its end is proven. The first proof stays."""
    intent = ledger.intents.get(intent_id)
    if not intent or not intent.fault or not intent.owes_thaw:
        return ledger
    before = intent.fault
    merged = replace(
        fault,
        frozen_at=fault.frozen_at or before.frozen_at,
        ending_at=before.ending_at or fault.ending_at,
        was_pending=before.was_pending or fault.was_pending,
        probe=before.probe or fault.probe,
    )
    return put_intent(ledger, intent.with_fault(merged))


def note_apart(ledger: Ledger, intent_id: str) -> Ledger:
    """Record that the pods of a ``take`` were not all down at the same time."""
    intent = ledger.intents.get(intent_id)
    if not intent or not intent.group:
        return ledger
    return put_intent(ledger, replace(intent, group=replace(intent.group, is_apart=True)))


def note_unmoved(ledger: Ledger, intent_id: str, workloads: tuple[str, ...]) -> Ledger:
    """Record that these databases ignored a drain's taint, unless their witness saw harm."""
    intent = ledger.intents.get(intent_id)
    if not intent or intent.result is not None or not workloads:
        return ledger
    unharmed = set(workloads) - intent.shown.witnesses.keys()
    switchovers = tuple(name for name in intent.switchovers if name not in unharmed)
    return put_intent(ledger, replace(intent, switchovers=switchovers))


def note_seen(ledger: Ledger, intent_id: str, seen: str, left: int | None = None) -> Ledger:
    """Record the latest observation of an open intent, for people to read."""
    intent = ledger.intents.get(intent_id)
    return put_intent(ledger, replace(intent, seen=seen, left=left)) if intent else ledger


def note_probe(
    ledger: Ledger,
    intent_id: str,
    probe: str,
    message: str,
    stop: Halt | None = None,
    policy: str = "",
) -> Ledger:
    """Record that a probe failed because of an intent.

    ``stop`` also halts everything, or only ``policy``. It does so only the first time, so that the
    same kill doesn't halt chaosd again after somebody resumes.
    """
    intent = ledger.find(intent_id)
    if not intent or probe in intent.probes:
        return ledger
    probes = {**intent.probes, probe: message[:_MAX_PROBE_MESSAGE]}
    changed = put_intent(ledger, replace(intent, probes=probes))
    is_first = probe not in intent.stopped_by_probes
    return halt(changed, stop, policy) if stop and is_first else changed


def stop_for_probe(ledger: Ledger, intent_id: str, probe: str, stop: Halt, policy: str) -> Ledger:
    """Halt or pause once, as :func:`note_probe` does, but don't blame the intent."""
    intent = ledger.find(intent_id)
    if not intent or probe in intent.probes or probe in intent.stopped_by_probes:
        return ledger
    noted = replace(intent, stopped_by_probes=(*intent.stopped_by_probes, probe))
    return halt(put_intent(ledger, noted), stop, policy)


def note_shown(ledger: Ledger, intent_id: str, shown: Shown) -> Ledger:
    """Record what a kill showed about its workload."""
    intent = ledger.find(intent_id)
    if intent is None or intent.is_abridged:
        return ledger
    return put_intent(ledger, replace(intent, shown=intent.shown.updated(shown)))


def claim_conclusion(ledger: Ledger, intent_id: str, at: datetime, term: int) -> Ledger:
    """Record which leader logs the conclusion of the verdict or revision ``at``: the first."""
    intent = ledger.find(intent_id)
    if intent is None or (intent.concluded and intent.concluded[0] == at):
        return ledger
    return put_intent(ledger, replace(intent, concluded=(at, term)))


def record_verdict(
    ledger: Ledger,
    intent_id: str,
    verdict: Verdict,
    now: datetime,
    recovered_at: datetime | None = None,
    *,
    has_found_no_node: bool = False,
    needs_longer_deadline: bool = False,
) -> Ledger:
    """Record the verdict on a killed intent, and close the intent if nothing is left to wait for.

    ``notRecovered`` leaves it open. It then blocks other kills (:mod:`chaosd.ledger.unrecovered`)
    until the workload is healthy, gone or forgiven. Only ``forgiven`` replaces an earlier verdict,
    and ``cause`` stays even then. After ``notRecovered``, ``recovered_at`` is when it healed.
    """
    intent = ledger.intents.get(intent_id)
    if not intent or intent.result is not Result.KILLED:
        return ledger
    if intent.verdict is None and verdict is Verdict.NOT_RECOVERED:
        intent = replace(intent, cause=intent.seen, has_found_no_node=has_found_no_node)
    if intent.verdict is None and verdict is Verdict.INCONCLUSIVE:
        intent = replace(intent, needs_longer_deadline=needs_longer_deadline)
    if intent.verdict is None or verdict is Verdict.FORGIVEN:
        intent = replace(intent, verdict=verdict, verdict_at=now, recovered_at=recovered_at)
    if verdict is Verdict.NOT_RECOVERED:
        return put_intent(ledger, intent)
    if intent.owes_undo:
        return ledger
    if intent.verdict is Verdict.NOT_RECOVERED:
        intent = replace(intent, seen=intent.cause)  # its present state doesn't explain the verdict
        if verdict is Verdict.RECOVERED:
            intent = replace(intent, healed_at=recovered_at or now)
    return close_intent(begin_cooldowns(ledger, intent, intent.awaited, now), intent, now)


def begin_cooldowns(
    ledger: Ledger, intent: Intent, workloads: Iterable[str], now: datetime
) -> Ledger:
    """Record that chaosd no longer waits for these workloads of an intent."""
    healed: dict[str, LastKill] = {}
    for key in map(workload_hash, workloads):
        kill = ledger.last_kills.get(key) or LastKill(_unix_seconds(intent.settled_at or now))
        healed[key] = LastKill(kill.at, max(0, _unix_seconds(now) - kill.at))
    return replace(ledger, last_kills=ledger.last_kills | healed)


def close_unclear(ledger: Ledger, intent_id: str, now: datetime, *, stayed: bool) -> Ledger:
    """Close an unclear intent.

    If its victim ``stayed``, nothing happened and its limits are given back. Otherwise it counts as
    a kill, without a verdict.
    """
    intent = ledger.intents.get(intent_id)
    if not intent or intent.result is not Result.UNCLEAR or intent.owes_undo:
        return ledger
    if stayed:
        return close_intent(ledger, replace(intent, result=Result.REFUSED), now)
    at = _unix_seconds(intent.settled_at or now)
    kill = LastKill(at, max(0, _unix_seconds(now) - at))
    kills = ledger.last_kills | {workload_hash(name): kill for name in intent.struck}
    return close_intent(replace(ledger, last_kills=kills), intent, now)


def put_intent(ledger: Ledger, intent: Intent) -> Ledger:
    """Replace an intent, open or closed, with this state of it."""
    if intent.id in ledger.outcomes:
        return replace(ledger, outcomes={**ledger.outcomes, intent.id: intent})
    return replace(ledger, intents={**ledger.intents, intent.id: intent})


def close_intent(ledger: Ledger, intent: Intent, now: datetime) -> Ledger:
    """Move an intent to the outcomes, and release what it holds.

    Only its last steps are kept, and the unclear ones: nothing else says which pods it may have
    taken.
    """
    unclear = [step for step in intent.steps[:-_STEPS_KEPT] if step.state is StepState.UNCLEAR]
    closed = replace(
        intent,
        closed_at=now,
        locks=(),
        workloads=(),
        steps=(*unclear, *intent.steps[-_STEPS_KEPT:]),
        took=intent.taken,
        chosen={},
        node_pods=intent.node_pods and replace(intent.node_pods.without_notes(), awaited=()),
    )
    if intent.result in (Result.REFUSED, Result.FAILED) and not is_requested(intent.action_id):
        turns = with_miss(ledger.turns, intent.policy, intent.reserved_at, str(intent.result))
        ledger = replace(ledger, turns=turns)
    still_open = {key: other for key, other in ledger.intents.items() if key != intent.id}
    return replace(ledger, intents=still_open, outcomes={**ledger.outcomes, intent.id: closed})


def _unix_seconds(at: datetime) -> int:
    """Round up, so that no cooldown is too short."""
    return math.ceil(at.timestamp())


def halt(ledger: Ledger, stop: Halt, policy: str = "") -> Ledger:
    """Halt everything, or pause one policy.

    A halt is never shortened. Of two, the longer one stays. Of equal ones the first stays, so that
    its reason is not lost.
    """
    before = ledger.paused.get(policy) if policy else ledger.halt
    if before and (before.until is None or (stop.until and stop.until <= before.until)):
        return ledger
    if policy:
        return replace(ledger, paused={**ledger.paused, policy: stop})
    return replace(ledger, halt=stop)


def resume(ledger: Ledger, policy: str = "") -> Ledger:
    """End the pause of one policy, or else the halt and the pause after an outage."""
    if policy:
        paused = {name: stop for name, stop in ledger.paused.items() if name != policy}
        return replace(ledger, paused=paused)
    return replace(ledger, halt=None, resumed=None)


def forgive(ledger: Ledger, workload: str, who: str, now: datetime) -> Ledger | Refusal:
    """Close the intents of a workload that did not recover, because a person says it is fine.

    ``forgiven`` is a new verdict, and is reported like one.
    """
    # Stored, and compared below to recognize a repeated change: don't reword it.
    note = f"forgiven by {who}"
    intents = [intent for intent in ledger.all_intents() if intent.workload == workload]
    unrecovered = [
        intent
        for intent in intents
        if intent.closed_at is None
        and intent.result is Result.KILLED
        and intent.verdict is Verdict.NOT_RECOVERED
    ]
    for intent in unrecovered:
        if intent.owes_undo:
            node = intent.victim.name
            detail = f"intent {intent.id} still holds node {node}: chaosd undo {intent.id}"
            return Refusal((Reason(Code.LOCKED, detail),))
    if not unrecovered:
        if any(intent.closed_at and intent.seen == note for intent in intents):
            return ledger
        detail = f"{workload} has nothing to forgive"
        if others := all_stuck(ledger):
            detail += f"; unrecovered: {', '.join(others)}"
        return Refusal((Reason(Code.GONE, detail),))
    for intent in unrecovered:
        ledger = record_verdict(
            note_seen(ledger, intent.id, note), intent.id, Verdict.FORGIVEN, now
        )
    return withdraw_failures(ledger, workload, now)


def withdraw_failures(ledger: Ledger, workload: str, now: datetime) -> Ledger:
    """Forgive a workload, and withdraw its failures until ``now`` from the report.

    Nobody has seen the result of a kill that is still under way, so that one will count.
    """
    under_way = (
        intent.reserved_at.replace(microsecond=0)
        for intent in ledger.intents.values()
        if intent.verdict is None and intent.closed_at is None
        if workload == intent.workload or workload in intent.workloads
    )
    until = min((now, *under_way))
    key = workload_hash(workload)
    times = sorted({*ledger.withdrawn.get(key, ()), _unix_seconds(until)})
    withdrawn = ledger.withdrawn | {key: tuple(times[-_MAX_WITHDRAWALS:])}
    return note_forgiven(replace(ledger, withdrawn=withdrawn), workload, now)


def note_forgiven(ledger: Ledger, workload: str, now: datetime) -> Ledger:
    """Remember when a person forgave a workload, and forget its broken pod."""
    forgiven = ledger.forgiven | {workload_hash(workload): _unix_seconds(now)}
    broken = {key: pod for key, pod in ledger.broken.items() if key != workload}
    return replace(ledger, forgiven=forgiven, broken=broken)


def call_off(ledger: Ledger, intent_id: str, who: str) -> Ledger:
    """Stop an action of several steps, and let its undo happen at once, without the hold.

    Steps that were already taken are not reversed.
    """
    intent = ledger.intents.get(intent_id)
    if intent is None or intent.ended_by:
        return ledger
    return put_intent(ledger, replace(intent, ended_by=who))


def post_request(ledger: Ledger, request: Request) -> Ledger:
    """Add a request for an attempt. If it is already there, answered or not, it stays as it is."""
    return replace(ledger, requests={request.id: request} | ledger.requests)


def pending_requests(ledger: Ledger, now: datetime) -> tuple[Request, ...]:
    """Return the unanswered requests, oldest first.

    An expired request is included only if it already has an intent.
    """
    requests = [
        request
        for request in ledger.requests.values()
        if not request.answer
        and (now < request.expires or ledger.find(intent_id(action_id(request))))
    ]
    return tuple(sorted(requests, key=lambda request: (request.at, request.id)))


def action_id(request: Request) -> str:
    """The action id of the one attempt for a request."""
    slot = Slot(request.policy, request.workload or EVERY_WORKLOAD, request.at)
    return f"{slot.action_id(0)}.{request.id}"


def is_requested(attempt_id: str) -> bool:
    """Whether an action id is that of a person's request, and not of a scheduled time."""
    return "." in attempt_id.rpartition("#")[2]


def answer_request(ledger: Ledger, request_id: str, result: str, reasons: Reasons) -> Ledger:
    """Record the answer to a request, unless it has one."""
    request = ledger.requests.get(request_id)
    if not request or request.answer:
        return ledger
    answered = replace(request, answer=result, reasons=reasons)
    return replace(ledger, requests={**ledger.requests, request_id: answered})


def cancel_request(ledger: Ledger, request: Request, result: str) -> Ledger:
    """Answer a request with ``result``, so that nothing is reserved for it, unless it has begun.

    One that is missing is added, because its own write may still arrive.
    """
    if ledger.find(intent_id(action_id(request))):
        return ledger
    return answer_request(post_request(ledger, request), request.id, result, (CANCELLED,))


def note_history_error(ledger: Ledger, error: str | None, now: datetime) -> Ledger:
    """Record how a copy to the history ended. ``error`` is None if it worked."""
    since = ledger.history_failure.since if ledger.history_failure else now
    return replace(ledger, history_failure=None if error is None else HistoryFailure(since, error))


def prune(ledger: Ledger, now: datetime, keep: timedelta, needs: Needs | None = None) -> Ledger:
    """Forget what is no longer needed.

    - outcomes after 25 hours, except a reboot that still stops others, and unless the history
      can't be written
    - last kills after ``keep``, and sooner if they are many and ``needs`` says that it is safe
    - requests an hour after they expired
    - halts and pauses once they have ended
    - forgiven workloads after 90 days
    - kills per day after 400 days
    """
    horizon = now - KEEP
    resumed = ledger.resumed
    forgiven_since = (now - _FORGIVEN_KEPT).timestamp()
    first_day = (now - _DAYS_KEPT).date()
    failed_reboot = find_lasting_failure(ledger)
    outcomes = {
        key: intent if intent.closed_at and now - intent.closed_at < REPORTED else _compact(intent)
        for key, intent in ledger.outcomes.items()
        if (intent.closed_at or intent.reserved_at) > horizon or intent is failed_reboot
    }
    if ledger.history_failure:
        outcomes = ledger.outcomes
    pruned = (old for key, old in ledger.outcomes.items() if key not in outcomes)
    closed_times = [old.closed_at or old.reserved_at for old in pruned if not old.dry_run]
    return replace(
        prune_last_kills(ledger, now, keep, needs),
        pruned_until=max(filter(None, (ledger.pruned_until, *closed_times)), default=None),
        halt=ledger.halt_now(now),
        paused=ledger.paused_now(now),
        outcomes=outcomes,
        resumed=resumed if resumed and resumed.at > horizon else None,
        forgiven={key: at for key, at in ledger.forgiven.items() if at > forgiven_since},
        withdrawn={
            key: times
            for key, times in ledger.withdrawn.items()
            if max(times, default=0) > forgiven_since
        },
        days={day: tally for day, tally in ledger.days.items() if day >= first_day},
        requests={
            key: request
            for key, request in ledger.requests.items()
            if request.expires > now - timedelta(hours=1)
        },
    )


def _compact(outcome: Intent) -> Intent:
    """Drop what only reporting needed. The single step of a pod kill repeats the intent."""
    if outcome.workload.count("/") < 2 or len(outcome.steps) > 1:
        return outcome
    return replace(outcome, steps=(), uids={}, concluded=None)
