"""Judges how an evicted worker exited. Without a witness, nothing else hints at lost jobs. Pure.

No exit code is read in a drain, or in the eviction of a leader or of several pods. Nor is that of a
pod that is still stopping when the measurement ends, or whose grace period the policy shortens.
"""

import math
import re

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.codes import DROPS_WORK, IGNORES_SIGTERM
from chaosd.ledger.shown import Shown, Weakness
from chaosd.ledger.worker import SIGKILLED, SIGTERMED, Worker
from chaosd.measure.service.containers import Container, ServingPod
from chaosd.measure.service.worker import describe_worker, list_job_containers
from chaosd.measure.shutdown.ending import PodExit, sleep_seconds

_AT_ONCE = 5
"""Seconds after SIGTERM. The kubelet's report and chaosd's next read each take a moment."""
_SHELL = re.compile(r"(?:.*[/.])?(?:a|ba|da)?sh")
_CLEAN = "it exited with code 0, though it may have been idle"
_FINISH_JOBS = (
    "On SIGTERM, make the worker finish its jobs or return them to the queue, and exit 0."
)
_RAISE_GRACE = "If its jobs need longer than {:g} s, raise terminationGracePeriodSeconds."
_EXEC = "put exec before the worker's command, or SIGTERM may never reach it."


class WorkerExit(Struct, frozen=True):
    """How the ``container`` that runs a worker's jobs ended. ``worker`` has the exit code."""

    worker: Worker
    container: Container
    is_out_of_memory: bool = False


def find_worker_exit(pod: ServingPod, application: str, ending: PodExit) -> WorkerExit | None:
    """Return the worst exit among the containers that run jobs; None if that wasn't seen."""
    worker = describe_worker(pod, application)
    ends = {status.name: status.state.terminated for status in ending.statuses}
    containers = list_job_containers(pod, application)
    exits = [
        WorkerExit(replace(worker, exit_code=end.exit_code), container, end.reason == "OOMKilled")
        for container in containers
        # The kubelet makes up the code 137 for a container that it can't find any more.
        if (end := ends.get(container.name)) and end.reason != "ContainerStatusUnknown"
    ]
    unclean = (each for each in exits if each.worker.has_unclean_exit)
    return next(unclean, exits[0] if exits and len(exits) == len(containers) else None)


def with_worker_exit(
    shown: Shown, pod: ServingPod, grace: float, ending: PodExit, exited: WorkerExit
) -> Shown:
    """Add a worker's exit to what ``evaluate_ending`` has ``shown`` of its pod."""
    code = exited.worker.exit_code
    if code == 0:
        cleared = {DROPS_WORK, IGNORES_SIGTERM} if IGNORES_SIGTERM in shown.passed else {DROPS_WORK}
        return replace(shown, passed=shown.passed | dict.fromkeys(sorted(cleared), _CLEAN))
    if not exited.worker.has_unclean_exit:
        return _with_hint(shown, pod, ending, exited.container)
    if code != SIGKILLED or exited.is_out_of_memory or not shown.weaknesses:
        return replace(shown, weaknesses=(_describe_unclean_exit(exited), *shown.weaknesses))
    killed = _describe_kill(exited.container, grace)
    weaknesses = (killed if each.code == killed.code else each for each in shown.weaknesses)
    return replace(shown, weaknesses=tuple(weaknesses))


def _with_hint(shown: Shown, pod: ServingPod, ending: PodExit, container: Container) -> Shown:
    """Hint at lost work after an unknown program has exited 143, unless it took its time."""
    limit = (sleep_seconds(container.pre_stop) or 0) + _AT_ONCE
    if ending.ran > limit and len(pod.containers) == 1:  # or another one took that time
        seen = f"it took over {math.floor(ending.ran)} s to stop"
        return replace(shown, passed=shown.passed | {DROPS_WORK: seen})
    is_at_once = ending.ended is not None and ending.ended <= limit
    hint = (
        f"SIGTERM ended container {container.name}{' at once' if is_at_once else ''}"
        f" (exit code {SIGTERMED}), so work in progress may be lost. Check that it handles"
        " SIGTERM: some runtimes, like Java, also exit 143 after a clean shutdown"
    )
    return replace(shown, unknown=shown.unknown | {DROPS_WORK: hint})


def _describe_unclean_exit(exited: WorkerExit) -> Weakness:
    what = f"exited with code {exited.worker.exit_code}"
    remedy = f"{_FINISH_JOBS} {_advise_exec(exited.container)}"
    if exited.is_out_of_memory:
        what, remedy = "ran out of memory", "Give it enough memory to finish its jobs."
    seen = f"container {exited.container.name} {what} when it was told to stop"
    return Weakness(DROPS_WORK, f"{seen}, so jobs in progress may have been cut off", remedy)


def _describe_kill(container: Container, grace: float) -> Weakness:
    """Name each possible cause, because the exit code is the same for all."""
    has_own_hook = container.pre_stop is not None and sleep_seconds(container.pre_stop) is None
    slow = "its preStop hook or its jobs" if has_own_hook else "its jobs"
    seen = (
        f"container {container.name} was killed at the end of its {grace:g} s (exit code"
        f" {SIGKILLED}). Either {slow} need longer, or it doesn't react to SIGTERM"
    )
    remedy = f"{_RAISE_GRACE.format(grace)} {_FINISH_JOBS} {_advise_exec(container)}"
    return Weakness(IGNORES_SIGTERM, seen, remedy)


def _advise_exec(container: Container) -> str:
    program = next(iter(container.command_line), "")[-100:]
    if _SHELL.fullmatch(program):
        return f"A shell starts it: unless you have already, {_EXEC}"
    return f"If a shell starts it, {_EXEC}"
