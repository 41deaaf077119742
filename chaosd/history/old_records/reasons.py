"""Derives codes from the reasons that earlier releases stored only as sentences."""

import re

from msgspec.structs import replace

from chaosd.history.kill_fields import KillFields
from chaosd.ledger.ledger import CAUSE_UNKNOWN, Verdict
from chaosd.ledger.shown import CheckCause, ServiceCheck, Shown

_OLD_RECOVERY_TEXT = re.compile(
    r"^(?:(\d+) of \1 (?:pods|nodes of the pool) Ready(?: for \d+ s)?|node \S+ is Ready)"
    r"(?=$|; probe )"
)
"""What an earlier release stored in place of the cause."""
_OLD_PROBE_TEXT = re.compile(r"(?:^|; )probe (\S+) failed: ")
_OLD_BLAME = "callers failed, but the policy"


def with_true_cause[K: KillFields](kill: K) -> K:
    """Correct the cause of a kill, which an earlier release overwrote on recovery."""
    if not kill.why or kill.verdict != Verdict.NOT_RECOVERED:
        return kill
    return replace(kill, why=_OLD_RECOVERY_TEXT.sub(CAUSE_UNKNOWN, kill.why))


def with_failed_probes[K: KillFields](kill: K) -> K:
    """An earlier release named the probes that failed only in ``why``.

    Only a recovery's has nothing else: the others quote messages that a tenant can write.
    """
    if not kill.why or kill.failed_probes or kill.verdict != Verdict.RECOVERED:
        return kill
    names = _OLD_PROBE_TEXT.findall(kill.why)
    return replace(kill, failed_probes=tuple(names)) if names else kill


def with_reworded_blame(shown: Shown) -> Shown:
    """Reword a reason in which "callers" meant chaosd's own check."""
    for workload, check in shown.checks.items():
        if check.why.startswith(_OLD_BLAME):
            reworded = replace(check, why=_reword_blame(check.why))
            shown = replace(shown, checks=shown.checks | {workload: reworded})
    if (door := shown.front_door) and door.why and door.why.startswith(_OLD_BLAME):
        shown = replace(shown, front_door=replace(door, why=_reword_blame(door.why)))
    return shown


def _reword_blame(why: str) -> str:
    unit = " grace period" if why.endswith(" s") else ""
    return f"the test{why.removeprefix('callers')}{unit}"


def with_check_causes(shown: Shown) -> Shown:
    """Fill in the cause of each Service check."""
    # Since 0.3.0, which began to store ``sampling``, each cause that decides something is stored.
    if shown.sampling is not None or shown.cut is not None:
        return shown
    for workload, stored in shown.checks.items():
        if (check := _with_cause(stored)) is not stored:
            shown = replace(shown, checks=shown.checks | {workload: check})
    return shown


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
