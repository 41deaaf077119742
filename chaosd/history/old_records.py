"""Upgrades the records of earlier releases as they are read, so that no rule has to know them.

The history keeps a kill for months, and it is always judged by today's rules. Those go by codes,
where earlier releases often stored only a sentence. For example, a check whose ``why`` is "not all
of its pods have opted in" gets the cause ``notOptedIn`` here.

Every text in this module is what a release has stored: don't reword it. A record may be upgraded
twice, once from the ledger and again from the history, so a second time must change nothing.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.history.kinds import TAINT
from chaosd.k8s.meta import NODE
from chaosd.ledger.ledger import CAUSE_UNKNOWN, Verdict
from chaosd.ledger.shown import SECOND_REPLICA, CheckCause, ServiceCheck, Shown

if TYPE_CHECKING:
    from chaosd.history.records import Kill

_MACHINE_ACTIONS = (Action.REBOOT, Action.TERMINATE)
_OLD_RECOVERY_TEXT = re.compile(
    r"^(?:(\d+) of \1 (?:pods|nodes of the pool) Ready(?: for \d+ s)?|node \S+ is Ready)"
    r"(?=$|; probe )"
)
"""What an earlier release stored in place of the cause."""
_OLD_PROBE_TEXT = re.compile(r"(?:^|; )probe (\S+) failed: ")
_OLD_SECOND_REPLICA = "spec:\n  replicas: 2\n"
_OLD_ENTRY = re.compile(
    r" {8}- name: (\S+)\n {10}lifecycle: \{preStop: \{sleep: \{seconds: (\d+)\}\}\}\n"
)
_OLD_PATCH = re.compile(
    r"spec:\n  template:\n    spec:\n      terminationGracePeriodSeconds: (?P<grace>\d+)\n"
    rf"(?:      containers:\n(?:{_OLD_ENTRY.pattern})+(?P<notes>(?:# .*\n)*))?"
)
_OLD_ENDINGS = (
    "a preStop sleep of 10 s, or new connections fail.",
    "a preStop sleep of 10 s in each container.",
)
_COST = "This also delays a restart after a failed liveness probe."
_COST_NOTE = f"# {_COST}\n"
_OLD_BLAME = "callers failed, but the policy"


def upgrade_kill(kill: Kill) -> Kill:
    """Upgrade a record of the history."""
    kill = _with_failed_probes(_with_true_cause(_with_true_action(kill)))
    kill = _with_missing_drain(kill)
    shown = upgrade_shown(kill.shown)
    return kill if shown is kill.shown else replace(kill, shown=shown)


def upgrade_shown(shown: Shown) -> Shown:
    """Upgrade a kill's measurements. Returns the same object if they need nothing."""
    # Since 0.3.0, which began to store ``sampling``, each cause that decides something is stored.
    may_lack_causes = shown.sampling is None and shown.cut is None
    for workload, stored in shown.checks.items():
        check = stored
        if check.why.startswith(_OLD_BLAME):
            check = replace(check, why=_reword_blame(check.why))
        if may_lack_causes:
            check = _with_cause(check)
        if check is not stored:
            shown = replace(shown, checks=shown.checks | {workload: check})
    if (door := shown.front_door) and door.why and door.why.startswith(_OLD_BLAME):
        shown = replace(shown, front_door=replace(door, why=_reword_blame(door.why)))
    if any(_correct_fix(weakness.remedy) != weakness.remedy for weakness in shown.weaknesses):
        corrected = (replace(each, remedy=_correct_fix(each.remedy)) for each in shown.weaknesses)
        shown = replace(shown, weaknesses=tuple(corrected))
    return shown


def _reword_blame(why: str) -> str:
    """In this reason, "callers" meant chaosd's own check."""
    unit = " grace period" if why.endswith(" s") else ""
    return f"the test{why.removeprefix('callers')}{unit}"


def _with_cause(check: ServiceCheck) -> ServiceCheck:
    """Fill in the cause, if only ``why`` has it."""
    if check.cause or not check.why:
        return check
    if check.why.startswith("the path in chaosd.io/check-path"):
        return replace(check, cause=CheckCause.OWNERS_PATH)
    if check.why.startswith("a new pod may answer with errors, because "):
        return replace(check, cause=CheckCause.UNPROBED)
    if "not all of its pods have opted in" in check.why:
        return replace(check, cause=CheckCause.NOT_OPTED_IN)
    if check.why.endswith(" that it speaks HTTP or gRPC"):
        return replace(check, cause=CheckCause.NO_PORT)
    if check.why.startswith(f"Service {check.service} "):
        return replace(check, cause=CheckCause.UNSUITABLE_SERVICE)
    return check


def _correct_fix(remedy: str) -> str:
    """Add what an old fix fails to say, and put a harmful patch into words."""
    if remedy == _OLD_SECOND_REPLICA:
        return SECOND_REPLICA
    if remedy.endswith(_OLD_ENDINGS):
        return f"{remedy} Raise terminationGracePeriodSeconds by as much. {_COST}"
    if (patch := _OLD_PATCH.fullmatch(remedy)) is None:
        return remedy
    sleeps = [f"{seconds} s in container {name}" for name, seconds in _OLD_ENTRY.findall(remedy)]
    if len(sleeps) < 2:
        return remedy if remedy.endswith(_COST_NOTE) else remedy + _COST_NOTE
    # It lists the server first, wherever the pod has it, so it may reorder the containers.
    advice = (
        f"Set terminationGracePeriodSeconds to {patch['grace']}, and the preStop sleep to"
        f" {', '.join(sleeps)}. Keep the containers in their current order. {_COST}"
    )
    return " ".join((advice, *patch["notes"].replace("#", "").split()))


def _with_true_cause(kill: Kill) -> Kill:
    """Correct the cause of a kill, which an earlier release overwrote on recovery."""
    if kill.verdict != Verdict.NOT_RECOVERED:
        return kill
    return replace(kill, why=_OLD_RECOVERY_TEXT.sub(CAUSE_UNKNOWN, kill.why))


def _with_failed_probes(kill: Kill) -> Kill:
    """An earlier release named the probes that failed only in ``why``.

    Only a recovery's has nothing else: the others quote messages that a tenant can write.
    """
    if kill.failed_probes or kill.verdict != Verdict.RECOVERED:
        return kill
    names = _OLD_PROBE_TEXT.findall(kill.why)
    return replace(kill, failed_probes=tuple(names)) if names else kill


def _with_missing_drain(kill: Kill) -> Kill:
    """Mark a machine that went down without a drain: no taint was removed, and no pod evicted."""
    if kill.action not in _MACHINE_ACTIONS or kill.shown.without_drain or kill.times is None:
        return kill
    was_drained = kill.times.undone is not None or any(kill.others.values()) or kill.left
    if was_drained or not (kill.others and kill.planned):
        return kill
    return replace(kill, shown=replace(kill.shown, without_drain=True))


def _with_true_action(kill: Kill) -> Kill:
    """Correct the action of a node kill that an earlier release stored.

    Releases that wrote no ``planned`` recorded the policy's action, whether or not it was carried
    out.
    """
    is_of_node = kill.action in (Action.DRAIN, *_MACHINE_ACTIONS) and kill.workload.startswith(
        f"{NODE}/"
    )
    if kill.planned is not None or not is_of_node:
        return kill
    kill = replace(kill, planned=kill.action)
    if not kill.verdict and not kill.unclear:  # every real kill has one or the other
        return replace(kill, action=TAINT, shortfall=f"{kill.action} refused")
    # Only the machine's end hits a workload without evicting a pod, or is judged by the pool.
    only_evicted = bool(kill.others) and all(kill.others.values())
    if kill.action is Action.DRAIN or not only_evicted or "nodes of the pool" in kill.why:
        return kill
    shortfall = f"whether the {kill.action} step followed was not recorded"
    return replace(kill, action=Action.DRAIN, shortfall=shortfall, maybe={kill.workload: ()})
