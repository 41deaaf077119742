"""How an evicted pod ended: by itself, or killed at the end of its grace period."""

import math
import re

from msgspec import Struct

from chaosd.evidence.codes import IGNORES_SIGTERM, PRE_STOP_USES_GRACE_PERIOD
from chaosd.evidence.fixes.patches import with_note
from chaosd.k8s.pods import ContainerStatus
from chaosd.ledger.shown import Shown, Weakness
from chaosd.ledger.worker import SIGKILLED
from chaosd.measure.service.containers import Hook, Patchable, ServingPod
from chaosd.measure.shutdown.sleep import PRE_STOP_SLEEP, describe_cost, write_shutdown_patch

_NOT_THE_KUBELET = frozenset({"OOMKilled", "ContainerStatusUnknown"})
"""Reasons that come with exit code 137 although no grace period has ended."""
_TIME_TO_STOP = 5
"""If a hook leaves the program fewer seconds and the program is killed, the hook is to blame."""
_DEFAULT_GRACE = 30
_SLEEP = re.compile(r"(?:(?:\S*/)?(?:ba)?sh -c )?(?:\S*/)?sleep ([0-9]{1,6})s?")
_HANDLE_SIGTERM = (
    "On SIGTERM, make the program stop listening, finish its requests, close its connections, and"
    " exit. If a shell starts it, put exec before the command, or the signal never reaches it."
)
_CLOSE_CONNECTIONS = (
    "While it drains, answer with Connection: close (GOAWAY in HTTP/2), close idle connections, and"
    " end streams. Don't just exit, because that cuts requests in flight. If a request needs longer"
    " than the grace period, raise terminationGracePeriodSeconds."
)


class PodExit(Struct, frozen=True):
    """What was seen of a pod's end, in seconds since its eviction was sent.

    It still ran at ``ran``, and had ended at ``ended`` (None: that was not seen). ``statuses`` are
    the last ones of its containers, and ``why`` says why they may be missing. ``closed`` is
    the container whose port refused connections while it still ran.
    """

    ran: float = 0.0
    ended: float | None = None
    statuses: tuple[ContainerStatus, ...] = ()
    why: str = "its exit code was not seen"
    closed: str | None = None


def evaluate_ending(pod: ServingPod, grace: float, ending: PodExit) -> Shown:
    """Evaluate how a pod ended, given ``grace`` seconds to stop."""
    if ending.ended is None:
        return Shown(unknown={IGNORES_SIGTERM: "its exit was not seen"})
    if ending.ended < grace:
        return Shown(passed={IGNORES_SIGTERM: f"it ended within {math.ceil(ending.ended)} s"})
    ends = {status.name: status.state.terminated for status in ending.statuses}
    codes = {
        name: end.exit_code
        for name, end in ends.items()
        if end is not None and end.reason not in _NOT_THE_KUBELET
    }
    killed = [name for name, code in codes.items() if code == SIGKILLED]
    hooks = {container.name: container.pre_stop for container in pod.spec.containers or ()}
    by_itself = not killed and codes.keys() >= hooks.keys()
    passed = {IGNORES_SIGTERM: "it ended before it had to be killed"} if by_itself else {}
    # A hook that fails, as without a program sleep, ends at once.
    lasted = ending.ran >= grace - max(2, grace / 5)
    for name, hook in hooks.items():
        sleep = sleep_seconds(hook)
        if not sleep:
            continue
        if (lasted and sleep >= grace) or (name in killed and grace - sleep < _TIME_TO_STOP):
            return Shown((_hook_weakness(pod, name, sleep, grace),), passed)
    if ending.closed is not None and ending.closed in killed:
        return Shown((_held_open_weakness(ending.closed, grace),))
    if killed:
        return Shown((_killed_weakness(pod, killed[0], hooks.get(killed[0]), grace),))
    if by_itself and any((sleep_seconds(hook) or 0) >= max(grace, 1) for hook in hooks.values()):
        return Shown(unknown={IGNORES_SIGTERM: "chaosd did not see how long its preStop hook ran"})
    return Shown(passed=passed, unknown={} if by_itself else {IGNORES_SIGTERM: ending.why})


def sleep_seconds(hook: Hook | None) -> int | None:
    """For how many seconds a hook sleeps, if that is all it does."""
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


def _hook_weakness(pod: ServingPod, container: str, sleep: int, grace: float) -> Weakness:
    message = (
        f"the preStop hook of container {container} uses up the grace period. It sleeps for"
        f" {sleep} s of {grace:g} s, which leaves the program no time to finish its requests"
    )
    return Weakness(PRE_STOP_USES_GRACE_PERIOD, message, suggest_grace(pod, Patchable()))


def _held_open_weakness(container: str, grace: float) -> Weakness:
    message = (
        f"container {container} stopped listening, but was killed at the end of its {grace:g} s"
        f" (exit code {SIGKILLED}), so open connections or unfinished work seem to keep it running"
    )
    return Weakness(IGNORES_SIGTERM, message, _CLOSE_CONNECTIONS)


def _killed_weakness(pod: ServingPod, container: str, hook: Hook | None, grace: float) -> Weakness:
    message = (
        f"container {container} was killed at the end of its {grace:g} s (exit code {SIGKILLED})"
    )
    remedy = _HANDLE_SIGTERM
    if (sleep_seconds(hook) or 0) < PRE_STOP_SLEEP:
        sleep = (
            f"A server and its sidecars then also need a preStop sleep of at least {PRE_STOP_SLEEP}"
            " s, or new connections fail. For that, raise terminationGracePeriodSeconds to"
            f" {pod.spec.termination_grace_period_seconds + PRE_STOP_SLEEP}."
        )
        remedy = with_note(remedy, sleep, describe_cost(pod, PRE_STOP_SLEEP))
    if hook is not None and sleep_seconds(hook) is None:
        message += ". Either its preStop hook doesn't end in time, or it ignores SIGTERM"
        return Weakness(IGNORES_SIGTERM, message, f"Check that the hook ends. {remedy}")
    return Weakness(IGNORES_SIGTERM, f"{message}, so it seems to ignore SIGTERM", remedy)
