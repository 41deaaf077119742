"""The kinds of workloads that a policy can select."""

import re
from difflib import get_close_matches

from chaosd.k8s.names import SHORT_NAMES
from chaosd.text import closest_match

KINDS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "Job", "CronJob", "Pod")
"""The built-in kinds of workloads. Any other is a custom kind."""
KIND_PATTERN = r"^[A-Z][A-Za-z0-9]{0,62}(\.[a-z0-9][-a-z0-9.]{0,252})?$"

_SHORT_NAMES = {short: kind for short, kind in SHORT_NAMES.items() if kind in KINDS}
_MIN_TYPO_LENGTH = 7
"""A shorter name that differs by a letter, such as XJob, is likely a custom kind."""
_OWNS_NO_PODS = {
    "DeploymentConfig": (
        "its pods belong to a ReplicationController, and chaosd reads no owner above that. Write"
        " ReplicationController, and put any veto on the pod template"
    ),
    "Node": "write target: node in place of target: pod",
    "Namespace": "write its name under select.namespaces",
    "Service": "write the kinds of its workloads, and its selector under select.labels",
}


def parse_kind(written: str) -> str:
    """Return the kind of a workload, built-in or custom. Raises ValueError for a typo.

    Other kinds that select nothing stay valid, since releases accepted them and an invalid file
    stops every policy. :func:`find_problem` warns of those.
    """
    is_near_built_in = get_close_matches(written.lower()[:80], map(str.lower, KINDS), cutoff=0.85)
    is_suspect = is_near_built_in or not re.fullmatch(KIND_PATTERN, written)
    if is_suspect and (problem := find_problem(written)):
        raise ValueError(problem)
    return written


def find_problem(written: str) -> str | None:
    """Say why a kind could never select a pod; None if it can.

    The spelling must be exact, because the chart derives permissions from it.
    """
    if written in KINDS:
        return None
    if written.startswith("!"):
        example = "[Deployment, StatefulSet]"
        return f"{written[:60]!r}: kinds can't be excluded. List the ones you want, like {example}"
    name, _, group = written.partition(".")
    is_valid = re.fullmatch(KIND_PATTERN, written)
    has_own_group = group not in ("", "apps", "batch")
    if is_valid and name in KINDS and has_own_group:
        return None  # a custom kind with the name of a built-in one
    built_in = _find_built_in(name)
    if built_in or not is_valid:
        advice = "in the singular and starting with a capital, like Deployment"
        if built_in:
            advice = f"{built_in}.{group[:60]}" if has_own_group else built_in
        return f"{written[:60]!r} is not a kind: write it as in manifests, {advice}"
    if name in _OWNS_NO_PODS:
        return f"{written[:60]!r} selects nothing: {_OWNS_NO_PODS[name]}"
    if group:
        return f"{written[:60]!r} selects nothing: write {name}, without its group"
    return None


def built_in_kind(name: str) -> str | None:
    """The built-in kind of which this is one of kubectl's spellings."""
    lower = name.lower()
    for kind in KINDS:
        if lower in (kind.lower(), f"{kind.lower()}s"):
            return kind
    return _SHORT_NAMES.get(name)


def _find_built_in(name: str) -> str | None:
    """The built-in kind of which this is another spelling, or a typo."""
    if kind := built_in_kind(name):
        return kind
    return closest_match(name, KINDS) if len(name) >= _MIN_TYPO_LENGTH else None
