"""Judges whether an evicted pod exited by itself, or was killed when its grace period ended. Pure.

The kubelet runs a container's preStop hook, sends SIGTERM, and at the end of the grace period sends
SIGKILL (exit code 137). After an eviction, :func:`evaluate_ending` gets the pod's manifest and what
was seen of its end. A pod that had to be killed has the weakness ``preStopUsesGracePeriod`` if its
hook slept the time away, and else ``ignoresSigterm``. The result is a ``Shown``, which lists
weaknesses as found, ruled out (``passed``) or ``unknown``, and is stored with the kill.
"""

import math
import re

from msgspec import Struct

from chaosd.evidence.fixes.patches import with_note
from chaosd.evidence.weakness_table import IGNORES_SIGTERM
from chaosd.evidence.wording.findings import pod_exit as wording
from chaosd.k8s.pods import ContainerStatus
from chaosd.ledger.shown import Shown, Weakness
from chaosd.ledger.worker import SIGKILLED
from chaosd.measure.service.containers import Hook, Patchable, ServingPod
from chaosd.measure.shutdown.sleep_fix import PRE_STOP_SLEEP, describe_cost, write_shutdown_patch

_NOT_THE_KUBELET = frozenset({"OOMKilled", "ContainerStatusUnknown"})
"""Reasons that come with exit code 137 although no grace period has ended."""
_TIME_TO_STOP = 5
"""If a hook leaves the program fewer seconds and the program is killed, the hook is to blame."""
_DEFAULT_GRACE = 30
_SLEEP = re.compile(r"(?:(?:\S*/)?(?:ba)?sh -c )?(?:\S*/)?sleep ([0-9]{1,6})s?")
"""A command that only sleeps, such as ``sleep 5`` or ``/bin/sh -c sleep 5``."""


class PodExit(Struct, frozen=True):
    """What was seen of a pod's end. Times are seconds since its eviction was sent."""

    still_running_at: float = 0.0
    """When the pod was last seen running."""
    ended_at: float | None = None
    """When it was first seen to have ended; None if it was not."""
    statuses: tuple[ContainerStatus, ...] = ()
    """The statuses with which its containers terminated."""
    why_no_statuses: str = "its exit code was not seen"
    closed_container: str | None = None
    """The container whose port refused connections while it still ran."""


def evaluate_ending(pod: ServingPod, grace: float, ending: PodExit) -> Shown:
    """Evaluate how a pod ended, given ``grace`` seconds to stop."""
    if ending.ended_at is None:
        return Shown(unknown={IGNORES_SIGTERM: "its exit was not seen"})
    # Within the grace period, the kubelet kills nothing, so no exit code is needed.
    if ending.ended_at < grace:
        return Shown(passed={IGNORES_SIGTERM: f"it ended within {math.ceil(ending.ended_at)} s"})
    ends = {status.name: status.state.terminated for status in ending.statuses}
    exit_codes = {
        name: end.exit_code
        for name, end in ends.items()
        if end is not None and end.reason not in _NOT_THE_KUBELET
    }
    killed = [name for name, code in exit_codes.items() if code == SIGKILLED]
    hooks = {container.name: container.pre_stop for container in pod.spec.containers or ()}
    sleeps = {name: sleep for name, hook in hooks.items() if (sleep := sleep_seconds(hook))}
    # To rule out a kill, it takes the exit code of every container.
    by_itself = not killed and exit_codes.keys() >= hooks.keys()
    passed = {IGNORES_SIGTERM: "it ended before it had to be killed"} if by_itself else {}
    # A hook that fails, as without a program sleep, ends at once. So a long sleep is blamed only
    # if the pod ran for about the whole grace period, or the sleeping container was killed.
    has_lasted = ending.still_running_at >= grace - max(2, grace / 5)
    for name, sleep in sleeps.items():
        if (has_lasted and sleep >= grace) or (name in killed and grace - sleep < _TIME_TO_STOP):
            remedy = suggest_grace(pod, Patchable())
            return Shown((wording.describe_long_sleep(name, sleep, grace, remedy),), passed)
    # A container that closed its port has reacted to SIGTERM, and needs another fix.
    if ending.closed_container is not None and ending.closed_container in killed:
        return Shown((wording.describe_unfinished_stop(ending.closed_container, grace),))
    if killed:
        return Shown((_blame_sigterm(pod, killed[0], hooks.get(killed[0]), grace),))
    if not by_itself:
        return Shown(unknown={IGNORES_SIGTERM: ending.why_no_statuses})
    # A hook may have used up the grace period, but the pod wasn't seen to run that long.
    if any(sleep >= max(grace, 1) for sleep in sleeps.values()):
        return Shown(unknown={IGNORES_SIGTERM: "chaosd did not see how long its preStop hook ran"})
    return Shown(passed=passed)


def sleep_seconds(hook: Hook | None) -> int | None:
    """Return the seconds for which a preStop hook sleeps, if sleeping is all that it does."""
    if hook is None:
        return None
    if hook.sleep is not None:
        return hook.sleep.seconds
    command = " ".join(hook.exec.command or ()) if hook.exec else ""
    sleep = _SLEEP.fullmatch(command.strip()[:200])
    return int(sleep[1]) if sleep else None


def suggest_grace(pod: ServingPod, patchable: Patchable) -> str:
    """Suggest a grace period that leaves time to stop after the pod's longest sleep."""
    sleeps = (sleep_seconds(container.pre_stop) or 0 for container in pod.spec.containers or ())
    patch = write_shutdown_patch(pod, patchable, max(sleeps, default=0) + _DEFAULT_GRACE, {})
    return with_note(patch, f"That leaves {_DEFAULT_GRACE} s to stop after the sleep.")


def _blame_sigterm(pod: ServingPod, container: str, hook: Hook | None, grace: float) -> Weakness:
    """Build the weakness of a container that had to be killed, with a fix for its pod."""
    sleep, note = sleep_seconds(hook), None
    # Once the server exits on SIGTERM, it drops connections unless it sleeps first.
    if (sleep or 0) < PRE_STOP_SLEEP:
        new_grace = pod.spec.termination_grace_period_seconds + PRE_STOP_SLEEP
        note = wording.advise_sleep_too(PRE_STOP_SLEEP, new_grace)
        note = with_note(note, describe_cost(pod, PRE_STOP_SLEEP))
    is_unknown = hook is not None and sleep is None
    return wording.describe_killed_container(container, grace, note, has_unknown_hook=is_unknown)
