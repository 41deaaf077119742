"""Make a stored fix safe to print. The history keeps those of earlier releases for months.

A record has neither its pod nor its release, so old fixes are known by their exact layout, which
chaosd no longer writes.
"""

from __future__ import annotations

import re

from msgspec.structs import replace

from chaosd.evidence.fixes.patches import is_patch, with_note
from chaosd.ledger.shown import Weakness

SECOND_REPLICA = (
    "Run a second replica, if two pods may run at once. `chaosd risks` checks the manifest for"
    " that, and prints a patch if it finds nothing against it."
)
"""A kill shows neither that two pods may run, nor whether an autoscaler sets their number."""
_OLD_SECOND_REPLICA = "spec:\n  replicas: 2\n"
_OLD_ENTRY = re.compile(
    r" {8}- name: (\S+)\n {10}lifecycle: \{preStop: \{sleep: \{seconds: (\d+)\}\}\}\n"
)
_OLD_PATCH = re.compile(
    r"spec:\n  template:\n    spec:\n      terminationGracePeriodSeconds: (?P<grace>\d+)\n"
    rf"(?:      containers:\n(?:{_OLD_ENTRY.pattern})+(?P<notes>(?:# .*\n)*))?"
)
_OLD_ENDINGS = (
    "a preStop sleep of 10 s, or new connections fail.",
    "a preStop sleep of 10 s in each container.",
)
_COST = "This also delays a restart after a failed liveness probe."
_PATCHABLE_KINDS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet")


def with_safe_fix(weakness: Weakness, workload: str) -> Weakness:
    """Add what a fix of ``workload`` fails to say, and put a harmful patch into words."""
    remedy = _correct(weakness.remedy)
    kind = workload.partition("/")[2].partition("/")[0]
    if kind not in _PATCHABLE_KINDS and is_patch(remedy) and "  template:\n" in remedy:
        # Custom resources take only JSON merge patches, which replace the list of containers.
        remedy = with_note(remedy, "Edit the pod template by hand: kubectl patch can't merge this.")
    return weakness if remedy == weakness.remedy else replace(weakness, remedy=remedy)


def _correct(remedy: str) -> str:
    if remedy == _OLD_SECOND_REPLICA:
        return SECOND_REPLICA
    if remedy.endswith(_OLD_ENDINGS):
        return f"{remedy} Raise terminationGracePeriodSeconds by as much. {_COST}"
    if (patch := _OLD_PATCH.fullmatch(remedy)) is None:
        return remedy
    sleeps = [f"{seconds} s in container {name}" for name, seconds in _OLD_ENTRY.findall(remedy)]
    if len(sleeps) < 2:
        return with_note(remedy, _COST)
    # It lists the server first, wherever the pod has it, so it may reorder the containers.
    advice = (
        f"Set terminationGracePeriodSeconds to {patch['grace']}, and the preStop sleep to"
        f" {', '.join(sleeps)}. Keep the containers in their current order. {_COST}"
    )
    return " ".join((advice, *patch["notes"].replace("#", "").split()))
