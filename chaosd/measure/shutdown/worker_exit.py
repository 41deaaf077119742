"""Judges from its exit code whether an evicted worker may have lost jobs. Pure.

A *worker* takes jobs from a queue or a clock, so no test request shows how it stops. Unless its
owner runs a witness (a client that checks the results), the exit code is the only hint. Code 0
rules out the weakness ``dropsWork``, and an error shows it. 143, the code for SIGTERM, shows it
only in a well-known worker program, since Java exits so even after a clean shutdown. The result is
added to the kill's ``Shown``, in which a weakness is found, ruled out (``passed``) or ``unknown``.

No exit code is read in a drain, or in the eviction of a leader or of several pods. Nor is that of a
pod that is still stopping when the measurement ends, or whose grace period the policy shortens.
"""

import math
import re

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.weakness_table import DROPS_WORK, IGNORES_SIGTERM
from chaosd.evidence.wording.findings import pod_exit as wording
from chaosd.ledger.shown import Shown
from chaosd.ledger.worker import SIGKILLED, Worker
from chaosd.measure.service.containers import Container, ServingPod
from chaosd.measure.service.worker import describe_worker, list_job_containers
from chaosd.measure.shutdown.pod_exit import PodExit, sleep_seconds

_AT_ONCE = 5
"""An exit within so many seconds after SIGTERM counts as immediate. The kubelet's report and
chaosd's next read each take a moment."""
_SHELL = re.compile(r"(?:.*[/.])?(?:a|ba|da)?sh")
_CLEAN = "it exited with code 0, though it may have been idle"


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
    exits = []
    for container in containers:
        end = ends.get(container.name)
        # The kubelet makes up the code 137 for a container that it can't find any more.
        if end is None or end.reason == "ContainerStatusUnknown":
            continue
        ended = replace(worker, exit_code=end.exit_code)
        exits.append(WorkerExit(ended, container, end.reason == "OOMKilled"))
        if ended.has_unclean_exit:
            return exits[-1]
    # A clean exit counts only if that of every container was seen.
    return exits[0] if exits and len(exits) == len(containers) else None


def with_worker_exit(
    shown: Shown, pod: ServingPod, grace: float, ending: PodExit, exited: WorkerExit
) -> Shown:
    """Add a worker's exit to what is ``shown`` of its pod's end, after ``grace`` s to stop."""
    code, container = exited.worker.exit_code, exited.container
    if code == 0:
        cleared = {DROPS_WORK, IGNORES_SIGTERM} if IGNORES_SIGTERM in shown.passed else {DROPS_WORK}
        return replace(shown, passed=shown.passed | dict.fromkeys(sorted(cleared), _CLEAN))
    if not exited.worker.has_unclean_exit:
        return _with_sigterm_exit(shown, pod, ending, container)
    program = next(iter(container.command_line), "")[-100:]
    has_shell = _SHELL.fullmatch(program) is not None
    if code != SIGKILLED or exited.is_out_of_memory or not shown.weaknesses:
        unclean = wording.describe_unclean_exit(
            container.name, code, is_out_of_memory=exited.is_out_of_memory, has_shell=has_shell
        )
        return replace(shown, weaknesses=(unclean, *shown.weaknesses))
    # It was killed at the end of its grace period, which is a weakness already. Only the words
    # and the fix, which are for a server, are replaced.
    has_unknown_hook = container.pre_stop is not None and sleep_seconds(container.pre_stop) is None
    killed = wording.describe_killed_worker(
        container.name, grace, has_unknown_hook=has_unknown_hook, has_shell=has_shell
    )
    weaknesses = (killed if old.code == killed.code else old for old in shown.weaknesses)
    return replace(shown, weaknesses=tuple(weaknesses))


def _with_sigterm_exit(shown: Shown, pod: ServingPod, ending: PodExit, worker: Container) -> Shown:
    """Judge an unknown program that has exited 143, by how long it took."""
    limit = (sleep_seconds(worker.pre_stop) or 0) + _AT_ONCE
    # A program that took its time has handled SIGTERM. But in a pod with several containers,
    # another one may have taken that time.
    if ending.still_running_at > limit and len(pod.containers) == 1:
        seen = f"it took over {math.floor(ending.still_running_at)} s to stop"
        return replace(shown, passed=shown.passed | {DROPS_WORK: seen})
    is_at_once = ending.ended_at is not None and ending.ended_at <= limit
    hint = wording.describe_sigterm_exit(worker.name, is_at_once=is_at_once)
    return replace(shown, unknown=shown.unknown | {DROPS_WORK: hint})
