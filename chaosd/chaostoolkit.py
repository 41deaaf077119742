"""Actions and probes for Chaos Toolkit, so that `chaos run` drives chaosd with every guard on.

Each runs a chaosd command against the current kubeconfig context. An experiment's ``configuration``
may set ``chaosd_context`` and ``chaosd_namespace``. A failed command raises ChaosdFailed with
chaosd's reasons.
"""

import json
import subprocess
import sys
import time
from collections.abc import Mapping
from typing import Any

from chaosd.evidence.result import FAILURES, KillResult

__all__ = ["attempt", "can_kill", "halt", "resume", "status", "verdict"]
Configuration = Mapping[str, Any] | None
_POLL_SECONDS = 2.0


class ChaosdFailed(Exception):
    """A chaosd command failed. The message is its error output."""


def attempt(policy: str, target: str = "", configuration: Configuration = None) -> Any:
    """Action: kill once now, in ``target`` or in a random workload of the policy.

    Fails unless something was killed, or would have been in a dry run.
    """
    options = ("--target", target) if target else ()
    return _run_command(configuration, "attempt", policy, *options)


def halt(reason: str = "", lasts: str = "", configuration: Configuration = None) -> Any:
    """Action: stop all kills, until :func:`resume` or for a time like ``2h``."""
    end = ("--for", lasts) if lasts else ()
    return _run_command(configuration, "halt", "--reason", reason or "a chaos experiment", *end)


def resume(configuration: Configuration = None) -> Any:
    """Action: end a global halt."""
    return _run_command(configuration, "resume")


def status(configuration: Configuration = None) -> Any:
    """Probe: the output of `chaosd status --output json`."""
    return _run_command(configuration, "status")


def can_kill(configuration: Configuration = None) -> bool:
    """Probe: whether a policy could kill something now."""
    return status(configuration)["canKill"] is True


def verdict(policy: str, timeout: float = 900, configuration: Configuration = None) -> str:
    """Probe: whether the policy's newest kill of the last day did harm.

    Returns its result if that is ``notSurvived``, ``notRecovered`` or ``lostData``, and otherwise
    its verdict, such as ``recovered``. Returns ``none`` if there was no kill. Waits up to
    ``timeout`` seconds for the result.
    """
    deadline = time.monotonic() + timeout
    while True:
        current = status(configuration)
        kills = [
            kill
            for kill in (*current["openIntents"], *current["outcomes"])
            if kill["policy"] == policy
            and not kill["dryRun"]
            and kill["result"] in (None, "killed")
        ]
        if not kills:
            return "none"
        newest = max(kills, key=lambda kill: str(kill["at"]))
        # The verdict comes first, and a later measurement can still fail the kill.
        if newest["complete"] or newest["killResult"] == KillResult.LOST_DATA:
            result = newest["killResult"]
            return str(result if result in FAILURES else newest["verdict"] or result)
        if time.monotonic() > deadline:
            raise ChaosdFailed(f"no result for {newest['workload']} within {timeout:.0f} s")
        time.sleep(_POLL_SECONDS)


def _run_command(configuration: Configuration, *arguments: str) -> Any:
    """Run a command and return its JSON output. Raises ChaosdFailed."""
    command = [sys.executable, "-m", "chaosd.cli.main", *arguments, "--output", "json"]
    for option in ("context", "namespace"):
        if value := (configuration or {}).get(f"chaosd_{option}"):
            command += [f"--{option}", str(value)]
    process = subprocess.run(command, capture_output=True, text=True, check=False)
    if process.returncode == 0:
        return json.loads(process.stdout)
    raise ChaosdFailed(process.stderr.partition("chaosd: ")[2].strip() or process.stderr.strip())
