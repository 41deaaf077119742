"""Suggest a preStop sleep for a whole pod.

Each container gets SIGTERM when its own hook ends. If only the server slept, it would serve for
that long without its SQL proxy. Native sidecars need nothing: the kubelet stops them last.
"""

from __future__ import annotations

from collections.abc import Collection

from chaosd.evidence.patches import is_patch
from chaosd.measure.service.containers import Container, ServingPod
from chaosd.measure.service.serving import Serving
from chaosd.measure.shutdown.check import PRE_STOP_SLEEP, sleep_setting, suggest_sleep
from chaosd.text import listed, wrap

_MAX_PATCHED_SIDECARS = 5
"""A longer patch could be too long to store."""
_COMMENT_WIDTH = 70


def suggest_pod_sleep(
    pod: ServingPod,
    server: Container,
    serving: Serving,
    written: Collection[str],
    increase: int = PRE_STOP_SLEEP,
) -> str:
    """A patch, or a sentence if the server's hook does more than sleep: a hook has one action.

    Only the containers that are ``written`` in the pod's template can be patched. An entry for an
    injected one would add a container without an image.
    """
    sidecars = [each for each in pod.spec.containers or () if each.name != server.name]
    current = plain_sleep(server)
    if current is None or (written and server.name not in written):
        return _describe_longer_hook(server, serving, [each.name for each in sidecars], increase)
    # A mesh's proxy has settings of its own for this.
    patchable = {each.name for each in pod.own_containers}.intersection(written)
    entries: list[str] = []
    others = []
    for sidecar in sidecars:
        sleep = plain_sleep(sidecar)
        if sleep is None or sidecar.name not in patchable or len(entries) == _MAX_PATCHED_SIDECARS:
            others.append(sidecar.name)
        else:  # one that outlived the server still does, by as much
            setting = sleep_setting(max(sleep, current) + increase)
            entries.append(f"        - name: {sidecar.name}\n          {setting}\n")
    patch = "".join((suggest_sleep(serving, current, increase), *entries))
    return with_note(patch, _keep_running(others, f"{current + increase} s")) if others else patch


def with_note(remedy: str, sentence: str) -> str:
    """Add a sentence to a fix. In a patch, it is a comment."""
    if not is_patch(remedy):
        return f"{remedy} {sentence}"
    # A terminal would wrap one long comment, and its second line would be no YAML.
    return remedy + "".join(f"# {line}\n" for line in wrap(sentence, _COMMENT_WIDTH))


def plain_sleep(container: Container) -> int | None:
    """The seconds of its sleep action, 0 without a hook, and None for any other hook."""
    hook = container.pre_stop
    if hook is None:
        return 0
    return hook.sleep.seconds if hook.sleep else None


def _keep_running(sidecars: list[str], duration: str) -> str:
    return f"Also keep {listed(sidecars)} running for at least {duration}."


def _describe_longer_hook(
    server: Container, serving: Serving, sidecars: list[str], increase: int
) -> str:
    advice = (
        f"Make the preStop hook of container {server.name} wait {increase} s longer before"
        " anything stops the server, and raise terminationGracePeriodSeconds to"
        f" {serving.grace + increase:g}. A hook ends at once if the image lacks its command."
    )
    return f"{advice} {_keep_running(sidecars, 'as long')}" if sidecars else advice
