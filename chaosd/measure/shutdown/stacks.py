"""Advice for stacks in which a handler of SIGTERM is not enough. ``tools/advice`` tries it."""

import re

from chaosd.measure.service.containers import ServingPod

_MAX_LENGTH = 4096
_NPM = re.compile(r"(?<![\w.-])npm (?:start|run)\b")
_FPM = re.compile(r"(?<![a-z])fpm(?![a-z])")
_EXEC_NODE = (
    "Container {} runs npm, whose shell may keep SIGTERM from the server. Run node directly, or"
    " begin the script in package.json with exec."
)
_DRAIN_FPM = (
    "Container {} seems to run PHP-FPM, which finishes its requests only with STOPSIGNAL SIGQUIT"
    " and a process_control_timeout that covers them."
)


def advise_stack(pod: ServingPod, name: str) -> str | None:
    """Say what container ``name`` needs to stop gracefully, if the manifest shows its stack."""
    for container in (each for each in pod.own_containers if each.name == name):
        command = " ".join(container.command_line)[:_MAX_LENGTH]
        if _NPM.search(command):
            return _EXEC_NODE.format(name)
        if _FPM.search(f"{name} {container.image[:_MAX_LENGTH]} {command}"):
            return _DRAIN_FPM.format(name)
    return None
