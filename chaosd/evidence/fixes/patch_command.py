"""Writes the kubectl command that applies a suggested patch, for chaosd's web pages.

A page shows a fix as YAML. The owner saves that as ``fix.yaml``, and runs the command printed with
it, such as ``kubectl -n shop patch deployment/web --patch-file fix.yaml``. chaosd never runs it.
The page templates call both functions, which ``outputs/pages/page.py`` imports by name.
"""

import shlex
from collections.abc import Mapping
from typing import Any

from chaosd.evidence.fixes.patches import ANY_CONTAINER, PATCHABLE_KINDS
from chaosd.k8s.meta import WorkloadKey

_BUILT_IN_GROUPS = ("", "apps", "batch", "policy", "autoscaling", "apps.openshift.io")
"""These API groups take strategic merge patches, which change one container and keep the rest."""


def command_for_fix(remedy: str, workload: str) -> str | None:
    """Write the command for the fix of a kill's weakness; None if it can't be applied as it is.

    ``remedy`` is YAML or a sentence, and ``workload`` is ``namespace/Kind/name``.
    """
    key = WorkloadKey.parse(workload)
    lines = [line for line in remedy.splitlines() if not line.startswith("#")]
    # A patch is one block below ``spec:``. Anything else, such as a sentence, needs a person. So
    # does a custom resource, or a placeholder for a container's name.
    is_of_spec = lines[:1] == ["spec:"] and all(line.startswith(" ") for line in lines[1:] if line)
    if key.kind not in PATCHABLE_KINDS or not is_of_spec or ANY_CONTAINER in remedy:
        return None
    return _write_command(key.namespace, key.kind, key.name)


def command_for_change(change: Mapping[str, Any]) -> str:
    """Write the command for a patch that names its own object, by ``kind`` and ``metadata``."""
    group = change.get("apiVersion", "").rpartition("/")[0]
    metadata = change["metadata"]
    command = _write_command(metadata.get("namespace", ""), change["kind"], metadata["name"])
    is_built_in = group in _BUILT_IN_GROUPS or group.endswith(".k8s.io")
    # Custom resources take only JSON merge patches, which kubectl doesn't send by default.
    return command if is_built_in else f"{command} --type merge"


def _write_command(namespace: str, kind: str, name: str) -> str:
    where = ("-n", namespace) if namespace else ()
    target = f"{kind.lower()}/{name}"
    return shlex.join(("kubectl", *where, "patch", target, "--patch-file", "fix.yaml"))
