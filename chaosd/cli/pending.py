"""Whether a change of the configuration is still on its way from the ConfigMap to the daemon.

The kubelet updates a mounted file late. The daemon kills nothing meanwhile, and says so itself.
This note adds what the change will do.
"""

import os

from chaosd.api_client.installation import Installed, NotInstalled, read_installed
from chaosd.calls import CallFailed
from chaosd.cli.session import Session
from chaosd.loading.load import find_in_volume, fingerprint, load_text, read_file

_DELAY = "pods get a new configuration within about two minutes"
_LEADER_DIFFERS = f"the leader uses a different configuration from this one: {_DELAY}"


def describe_pending_change(session: Session, leader_fingerprint: str | None) -> str:
    """A sentence for `chaosd status`, or "" if no change is on its way. ``leader_fingerprint`` is
    that of the leader's configuration, if there is a leader."""
    file = session.file
    if file and not find_in_volume(file):
        return ""  # a local file, not the mounted ConfigMap
    try:
        installed = read_installed(session.access.api, session.access.namespace)
    except NotInstalled, CallFailed:
        installed = None
    if file:
        content = read_file(file)
        if installed and installed.text.encode() != content:
            return f"a change is pending: {installed.where} {_summarize(installed)}; {_DELAY}"
        shown = fingerprint(content, os.environ)
    elif installed:
        shown = fingerprint(installed.text.encode(), installed.environ)
    else:
        return ""
    if leader_fingerprint and leader_fingerprint != shown:
        return _LEADER_DIFFERS
    return "" if installed else f"a recent change of the ConfigMap may not be here yet: {_DELAY}"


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
