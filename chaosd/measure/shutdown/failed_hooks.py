"""Finds the preStop hooks of an evicted pod that should have slept, and didn't. Pure.

If an image lacks a hook's command, such as ``sleep``, the kubelet only writes an Event, and sends
SIGTERM at once. chaosd notices that from the timing: the pod ended, or closed its port, before the
sleep was over. The code that suggests fixes needs to know, because a longer sleep of the same kind
wouldn't help. So the finding goes into ``Patchable``, which says what a patch of the pod can use.
"""

from collections.abc import Callable

from msgspec.structs import replace

from chaosd.measure.service.containers import Patchable, ServingPod
from chaosd.measure.shutdown.pod_exit import sleep_seconds

_MARGIN = 1.0  # seconds by which the time of an eviction can be wrong


def with_failed_sleeps(
    patchable: Patchable,
    pod: ServingPod,
    ended: float | None,
    closed_before: Callable[[float], str | None] = lambda _: None,
) -> Patchable:
    """Note the sleep commands that were cut short, in a pod that got its full grace period.

    Times are seconds since the eviction was sent. ``ended`` is when the pod was seen to have ended.
    ``closed_before`` gets a time, and names the container that had closed its port well before it.
    """
    failed_sleeps = {}
    for container in pod.own_containers:
        hook = container.pre_stop
        # Only a command can be missing. The kubelet runs a sleep action itself.
        if hook is None or hook.exec is None:
            continue
        sleep = min(sleep_seconds(hook) or 0, pod.spec.termination_grace_period_seconds)
        has_ended = ended is not None and ended < sleep - _MARGIN
        if sleep and (has_ended or closed_before(sleep) == container.name):
            failed_sleeps[container.name] = sleep
    return replace(patchable, failed_sleeps=failed_sleeps)


def describe_failed_sleep(patchable: Patchable, container: str, seen: str) -> str:
    """Add to a weakness's sentence (``seen``) that the container's hook didn't wait, if so."""
    if (sleep := patchable.failed_sleeps.get(container)) is None:
        return seen
    return f"{seen}. Its preStop hook didn't wait for {sleep} s: the image may lack the command"
