"""Whether a change of the configuration is still on its way from the ConfigMap to the daemon.

The kubelet updates a mounted file late. The daemon kills nothing meanwhile, and says so itself.
This note adds what the change will do.
"""

import os
from typing import NamedTuple

from chaosd.api_client.installation import Installed, NotInstalled, read_installed
from chaosd.calls import CallFailed
from chaosd.cli.session import Session
from chaosd.loading.load import find_in_volume, fingerprint, load_text

_DELAY = "pods get a new configuration within about two minutes"
_LEADER_DIFFERS = f"the leader uses a different configuration from this one: {_DELAY}"
_MAY_BE_LATE = f"a recent change of the ConfigMap may not be here yet: {_DELAY}"


class PendingChange(NamedTuple):
    """A sentence for `chaosd status`, and whether the leader uses another configuration."""

    text: str = ""
    leader_differs: bool = False


def read_pending_change(session: Session, leader_fingerprint: str | None) -> PendingChange:
    """Compare the configuration that the command has loaded with the ConfigMap and the leader's.

    ``leader_fingerprint`` is that of the leader's configuration, if there is a leader.
    """
    file = session.file
    if file and not find_in_volume(file):
        return PendingChange()  # a local file, not the mounted ConfigMap
    try:
        installed = read_installed(session.access.api, session.access.namespace)
    except NotInstalled, CallFailed:
        installed = None
    if not (file or installed):
        return PendingChange()
    # The file isn't read again: the kubelet may have replaced it since the command loaded it.
    shown = session.fingerprint
    if file and installed and fingerprint(installed.text, os.environ) != shown:
        summary = _summarize(installed)
        return PendingChange(f"a change is pending: {installed.where} {summary}; {_DELAY}")
    if shown and leader_fingerprint and leader_fingerprint != shown:
        return PendingChange(_LEADER_DIFFERS, leader_differs=True)
    return PendingChange("" if installed else _MAY_BE_LATE)


def _summarize(installed: Installed) -> str:
    """What the new configuration means for kills."""
    configuration = load_text(installed.text, installed.environ).configuration
    if configuration is None:
        return "is invalid, which stops all kills"
    if configuration.halted:
        return "halts chaosd"
    if all(policy.dry_run for policy in configuration.policies):
        return "has only dry runs"
    return "has LIVE policies"
