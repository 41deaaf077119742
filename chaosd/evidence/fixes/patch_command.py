"""Writes the kubectl command that applies a suggested patch from the file ``fix.yaml``."""

import shlex
from collections.abc import Mapping
from typing import Any

from chaosd.evidence.fixes.patches import ANY_CONTAINER, PATCHABLE_KINDS
from chaosd.k8s.meta import WorkloadKey

_BUILT_IN_GROUPS = ("", "apps", "batch", "policy", "autoscaling", "apps.openshift.io")
"""These take strategic merge patches, which change one container and keep the others."""


def command_for_fix(remedy: str, workload: str) -> str | None:
    """The command for a fix of a workload's spec; None if it can't be applied as it is."""
    key = WorkloadKey.parse(workload)
    lines = [line for line in remedy.splitlines() if not line.startswith("#")]
    is_of_spec = lines[:1] == ["spec:"] and all(line.startswith(" ") for line in lines[1:] if line)
    if key.kind not in PATCHABLE_KINDS or not is_of_spec or ANY_CONTAINER in remedy:
        return None
    return _write(key.namespace, key.kind, key.name)


def command_for_change(change: Mapping[str, Any]) -> str:
    """The command for a patch that names its object. Custom kinds take only merge patches."""
    group = change.get("apiVersion", "").rpartition("/")[0]
    metadata = change["metadata"]
    command = _write(metadata.get("namespace", ""), change["kind"], metadata["name"])
    is_built_in = group in _BUILT_IN_GROUPS or group.endswith(".k8s.io")
    return command if is_built_in else f"{command} --type merge"


def _write(namespace: str, kind: str, name: str) -> str:
    where = ("-n", namespace) if namespace else ()
    target = f"{kind.lower()}/{name}"
    return shlex.join(("kubectl", *where, "patch", target, "--patch-file", "fix.yaml"))
