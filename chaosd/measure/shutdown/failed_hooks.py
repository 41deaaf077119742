"""Find the preStop hooks that should have slept, and didn't.

If an image lacks a hook's command, the kubelet only writes an Event, and sends SIGTERM at once.
"""

from collections.abc import Callable

from msgspec.structs import replace

from chaosd.measure.service.containers import Patchable, ServingPod
from chaosd.measure.shutdown.ending import sleep_seconds

_MARGIN = 1.0  # seconds by which the time of an eviction can be wrong


def with_failed_sleeps(
    patchable: Patchable,
    pod: ServingPod,
    ended: float | None,
    closed_before: Callable[[float], str | None] = lambda _: None,
) -> Patchable:
    """Note the sleep commands that were cut short, in a pod that got its full grace period.

    Times are seconds since the eviction was sent. ``ended`` is when the pod was seen to have ended,
    and ``closed_before`` names the container that had closed its port well before a time.
    """
    failed = {}
    for container in pod.own_containers:
        hook = container.pre_stop
        if hook is None or hook.exec is None:
            continue
        due = min(sleep_seconds(hook) or 0, pod.spec.termination_grace_period_seconds)
        has_ended = ended is not None and ended < due - _MARGIN
        if due and (has_ended or closed_before(due) == container.name):
            failed[container.name] = due
    return replace(patchable, failed_sleeps=failed)


def describe_failed_sleep(patchable: Patchable, container: str, seen: str) -> str:
    """Add to what was ``seen`` that the container's hook didn't wait, if that is known."""
    if (due := patchable.failed_sleeps.get(container)) is None:
        return seen
    return f"{seen}. Its preStop hook didn't wait for {due} s: the image may lack the command"
