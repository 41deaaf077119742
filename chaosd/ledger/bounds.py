"""Bounds on what the ledger and the history hold of other people's objects.

Whoever can write a pod can put a megabyte into a finalizer, a probe or an owner's name, and chaosd
quotes these in its descriptions. So the bounds are applied here, to all that is read or written,
and not where a sentence is made.

Descriptions are clipped. Names, UIDs and keys never are, because a clipped one names another
object. A victim whose names are too long is refused, and an impossible key is dropped.
"""

from collections.abc import Mapping
from typing import Any

from msgspec import Struct, structs
from msgspec.structs import replace

from chaosd.k8s.meta import is_workload_key
from chaosd.ledger.action_state import Cut, CutAim
from chaosd.ledger.api_reads import MAX_SERVERS
from chaosd.ledger.callers import MAX_CALLERS, Caller, RealCallers
from chaosd.ledger.changes import MAX_CHANGES
from chaosd.ledger.dead_node import MAX_HUNG, HungCallers
from chaosd.ledger.ledger import Intent, Ledger, Placebos, Step, Victim
from chaosd.ledger.node_pods import MAX_NOTED, Fate, NodePods, Wait, bound_daemons
from chaosd.ledger.packing import to_json
from chaosd.ledger.partial_drain import MAX_CHOSEN, MAX_NAMED, PartialDrain
from chaosd.ledger.shown import Bystanders, Shown, Weakness
from chaosd.ledger.traffic import MAX_SOURCES, MAX_SUSPECTS
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import clipped

MAX_TEXT_BYTES = 2000
"""Of one description, in UTF-8. chaosd's own longest, a suggested fix, has under half of that."""
_MAX_NAME_LENGTH = 512
"""Kubernetes allows 253 characters in a name. A cloud's ID of a machine can be longer."""
_ELLIPSIS = "..."
_FIX_TOO_LONG = "The suggested fix was too long to store."


def clip(text: str, most: int = MAX_TEXT_BYTES) -> str:
    """Cut a description to ``most`` bytes."""
    if len(text) * 4 <= most or len(text.encode(errors="replace")) <= most:
        return text
    start = text[:most].encode(errors="replace")[: most - len(_ELLIPSIS)]
    return start.decode(errors="ignore") + _ELLIPSIS


def bound_ledger(ledger: Ledger, known: Ledger | None = None) -> Ledger:
    """Apply the bounds. The intents that it shares with the ``known`` ledger have them already."""
    known = known or Ledger()
    return replace(
        ledger,
        halt=_clip_all(ledger.halt),
        paused=_clip_all(ledger.paused),
        requests=_clip_all(ledger.requests),
        intents=_bound_intents(ledger.intents, known.intents),
        outcomes=_bound_intents(ledger.outcomes, known.outcomes),
        placebos=_bound_placebos(ledger.placebos),
        losses=_by_valid_key(ledger.losses, ""),
        unblamed_losses=_by_valid_key(ledger.unblamed_losses, ""),
        lost_counts=_clip_all(_by_valid_key(ledger.lost_counts, "")),
        broken=_clip_all(_by_valid_key(ledger.broken, "")),
        failing_checks=_clip_all(_by_valid_key(ledger.failing_checks, "")),
        history_failure=_clip_all(ledger.history_failure),
        turns=_clip_all(ledger.turns),
    )


def _bound_intents(intents: Mapping[str, Intent], known: Mapping[str, Intent]) -> dict[str, Intent]:
    return {
        key: intent if known.get(key) is intent else bound_intent(intent)
        for key, intent in intents.items()
    }


def _bound_placebos(placebos: Placebos) -> Placebos:
    recent = tuple(_clip_all(_without_odd_keys(run)) for run in placebos.cascades.recent)
    return replace(
        placebos,
        open=_bound_intents(placebos.open, {}),
        last=clip(placebos.last),
        cascades=replace(placebos.cascades, recent=recent),
    )


def bound_intent(intent: Intent, most: int = MAX_TEXT_BYTES) -> Intent:
    """Clip an intent's descriptions to ``most`` bytes each, and drop its odd keys."""
    undo = intent.undo
    freeze = intent.freeze
    is_closed = intent.closed_at is not None
    return replace(
        intent,
        victim=_without_long_identity(intent.victim) if is_closed else intent.victim,
        steps=tuple(_bound_step(step, most, is_closed=is_closed) for step in intent.steps),
        detail=clip(intent.detail, most),
        seen=clip(intent.seen, most),
        cause=clip(intent.cause, most),
        ended_by=clip(intent.ended_by, most),
        probes=_clip_all(intent.probes, most),
        stopped_by_probes=_clip_all(intent.stopped_by_probes),
        other_alert=_clip_all(intent.other_alert),
        undo=undo and replace(undo, detail=clip(undo.detail, most)),
        freeze=freeze
        and replace(freeze, detail=clip(freeze.detail, most), probe=_clip_all(freeze.probe)),
        cut=intent.cut and _bound_cut(intent.cut, most, is_closed=is_closed),
        workloads=tuple(filter(is_workload_key, intent.workloads)),
        incomplete=tuple(filter(is_workload_key, intent.incomplete)),
        with_data=tuple(filter(is_workload_key, intent.with_data)),
        switchovers=tuple(filter(is_workload_key, intent.switchovers)),
        outages=_by_valid_key(intent.outages, intent.workload),
        chosen=_bound_chosen(intent.chosen),
        node_pods=intent.node_pods and bound_node_pods(intent.node_pods, intent.workload, most),
        uids=_by_valid_key(intent.uids, intent.workload),
        took=bound_pods(intent.took, intent.workload),
        shown=bound_shown(intent.shown, intent.workload, most),
        witnesses=_clip_all(_by_valid_key(intent.witnesses, intent.workload)),
    )


def _bound_chosen(chosen: Mapping[str, str]) -> dict[str, str]:
    valid = _by_valid_key(chosen, "").items()
    return dict(
        [(key, uid) for key, uid in valid if key and len(uid) <= _MAX_NAME_LENGTH][:MAX_CHOSEN]
    )


def bound_node_pods(pods: NodePods, own: str, most: int = MAX_TEXT_BYTES) -> NodePods:
    """Bound what a kill of the node ``own`` has recorded of its pods."""
    fates = _by_valid_key(pods.fates, own)
    return replace(
        pods,
        noted={
            workload: {uid: name for uid, name in names.items() if _are_short(uid, name)}
            for workload, names in _by_valid_key(pods.noted, own).items()
        },
        finite=tuple(filter(_are_short, pods.finite)),
        daemons=bound_daemons(pods.daemons),
        fates={workload: _bound_fate(fate, most) for workload, fate in fates.items()},
        awaited=tuple(_by_valid_key(dict.fromkeys(pods.awaited), own)),
    )


def _are_short(*names: str) -> bool:
    return all(len(name) <= _MAX_NAME_LENGTH for name in names)


def _bound_fate(fate: Fate, most: int) -> Fate:
    left, vanished, returned = (
        tuple(filter(_are_short, names[:MAX_NOTED]))
        for names in (fate.left, fate.vanished, fate.returned)
    )
    waited = fate.waited
    return replace(
        fate,
        left=left,
        vanished=vanished,
        returned=returned,
        waited=waited and Wait(clip(waited.pod, _MAX_NAME_LENGTH), clip(waited.reason, most)),
        verdict=clip(fate.verdict, most),
        why=clip(fate.why, most),
    )


def _bound_partial_drain(drain: PartialDrain) -> PartialDrain:
    blocking, taken_down = (
        replace(some, names=tuple(filter(is_workload_key, some.names[:MAX_NAMED])))
        for some in (drain.blocking, drain.taken_down)
    )
    return replace(drain, blocking=blocking, taken_down=taken_down)


def _bound_cut(cut: Cut, most: int, *, is_closed: bool) -> Cut:
    aim = CutAim(clip(cut.aim.dependency)) if is_closed else cut.aim
    return replace(cut, aim=aim, detail=clip(cut.detail, most), probe=_clip_all(cut.probe))


def _bound_step(step: Step, most: int, *, is_closed: bool) -> Step:
    """A pod that an earlier release took from an odd workload stands for itself."""
    names = (step.workload, str(step.victim.key)) if step.workload else ()
    return replace(
        step,
        victim=_without_long_identity(step.victim) if is_closed else step.victim,
        detail=clip(step.detail, most),
        workload=next(filter(is_workload_key, names), ""),
    )


def _without_long_identity(victim: Victim) -> Victim:
    return victim if len(victim.identity) <= _MAX_NAME_LENGTH else replace(victim, identity="")


def bound_pods(pods: Mapping[str, tuple[str, ...]], own: str) -> dict[str, tuple[str, ...]]:
    """Bound the pods that a kill of the workload ``own`` took, by workload.

    Those of an odd workload stand for themselves, so that a question about them is still answered.
    """
    bounded: dict[str, tuple[str, ...]] = {}
    for workload, names in pods.items():
        if workload == own or is_workload_key(workload):
            bounded[workload] = names
        else:
            namespace = workload.partition("/")[0]
            by_pod = {f"{namespace}/Pod/{name}": (name,) for name in names}
            bounded |= _by_valid_key(by_pod, own)
    return bounded


def bound_shown(shown: Shown, own: str, most: int = MAX_TEXT_BYTES) -> Shown:
    """Bound what a kill of the workload ``own`` showed. chaosd acts on none of its texts."""
    api = shown.kubernetes_api
    valid = replace(
        shown,
        kubernetes_api=api and replace(api, servers=api.servers[:MAX_SERVERS]),
        weaknesses=tuple(_without_long_fix(weakness, most) for weakness in shown.weaknesses),
        checks=_by_valid_key(shown.checks, own),
        moments=_by_valid_key(shown.moments, own),
        witnesses=_by_valid_key(shown.witnesses, own),
        real_errors=_by_valid_key(shown.real_errors, own),
        traffic={
            workload: replace(
                counted,
                sources=counted.sources[:MAX_SOURCES],
                suspects=counted.suspects[:MAX_SUSPECTS],
                others=counted.others
                and replace(counted.others, callers=counted.others.callers[:MAX_SUSPECTS]),
            )
            for workload, counted in _by_valid_key(shown.traffic, own).items()
        },
        changes={
            workload: changes[:MAX_CHANGES]
            for workload, changes in _by_valid_key(shown.changes, own).items()
        },
        bystanders=None,
        callers=None,
        cluster_dns=None,
        hung_callers=None,
    )
    bystanders = shown.bystanders and _without_odd_keys(shown.bystanders)
    callers = shown.callers and _bound_callers(shown.callers, most)
    # The keys of bystanders and callers are values, which a small ``most`` would clip.
    return replace(
        _clip_all(valid, most),
        bystanders=_clip_all(bystanders),
        callers=callers,
        cluster_dns=dns if (dns := shown.cluster_dns) and is_workload_key(dns) else None,
        hung_callers=shown.hung_callers and _bound_hung_callers(shown.hung_callers),
        partial_drain=shown.partial_drain and _bound_partial_drain(shown.partial_drain),
    )


def _bound_hung_callers(callers: HungCallers) -> HungCallers:
    hung = tuple(each for each in callers.hung[:MAX_HUNG] if is_workload_key(each.workload))
    return replace(callers, hung=hung)


def _bound_callers(callers: RealCallers, most: int) -> RealCallers:
    seen = tuple(map(_without_odd_names, callers.seen[:MAX_CALLERS]))
    more = callers.more + len(callers.seen) - len(seen)
    return replace(callers, seen=seen, more=more, why=_clip_all(callers.why, most))


def _without_odd_names(caller: Caller) -> Caller:
    if caller.workload is None or not is_workload_key(caller.workload):
        caller = replace(caller, workload=None, owner=None, has_opted_in=False)
        return replace(caller, release="", template_hash="")
    return replace(
        caller,
        owner=caller.owner if len(caller.owner or "") <= _MAX_NAME_LENGTH else None,
        release=caller.release if len(caller.release) <= _MAX_NAME_LENGTH else "",
        template_hash=clip(caller.template_hash, _MAX_NAME_LENGTH),
    )


def _without_long_fix(weakness: Weakness, most: int) -> Weakness:
    """Half of a patch would do harm."""
    is_whole = clip(weakness.remedy, most) == weakness.remedy
    return weakness if is_whole else replace(weakness, remedy=_FIX_TOO_LONG)


def _without_odd_keys(bystanders: Bystanders) -> Bystanders:
    hurt = tuple(hurt for hurt in bystanders.hurt if is_workload_key(hurt.workload))
    if (dropped := len(bystanders.hurt) - len(hurt)) == 0:
        return bystanders
    why = ", ".join(filter(None, ("an owner has a name that no workload can have", bystanders.why)))
    return replace(bystanders, hurt=hurt, watched=max(0, bystanders.watched - dropped), why=why)


def _by_valid_key[T](by_workload: Mapping[str, T], own: str) -> dict[str, T]:
    return {key: value for key, value in by_workload.items() if key == own or is_workload_key(key)}


def _clip_all[T](value: T, most: int = MAX_TEXT_BYTES) -> T:
    """Clip every text in a record, however deep. Keys of mappings and enums stay."""
    bounded: Any = value
    if type(value) is str:
        bounded = clip(str(value), most)
    elif isinstance(value, tuple) and value:
        bounded = tuple(_clip_all(item, most) for item in value)
    elif isinstance(value, dict) and value:
        bounded = {key: _clip_all(item, most) for key, item in value.items()}
    elif isinstance(value, Struct) and len(to_json(value)) > most:
        bounded = type(value)(*(_clip_all(field, most) for field in structs.astuple(value)))
    return value if bounded == value else bounded


def long_name_reasons(victim: Victim | None) -> Reasons:
    """Return a reason if a victim's names are too long for the ledger, as a forged container ID."""
    if victim is None or all(len(name) <= _MAX_NAME_LENGTH for name in structs.astuple(victim)):
        return ()
    detail = f"{clipped(str(victim), 330)} has an ID of over {_MAX_NAME_LENGTH} characters"
    return (Reason(Code.UNREADABLE, detail),)
