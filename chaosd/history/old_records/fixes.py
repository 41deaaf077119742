"""Corrects the fixes that earlier releases suggested."""

import re

from msgspec.structs import replace

from chaosd.ledger.shown import SECOND_REPLICA, Shown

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
_COST_NOTE = f"# {_COST}\n"


def with_corrected_fixes(shown: Shown) -> Shown:
    """Correct the fix of each weakness."""
    for index, weakness in enumerate(shown.weaknesses):
        if (remedy := _correct_fix(weakness.remedy)) != weakness.remedy:
            weaknesses = list(shown.weaknesses)
            weaknesses[index] = replace(weakness, remedy=remedy)
            shown = replace(shown, weaknesses=tuple(weaknesses))
    return shown


def _correct_fix(remedy: str) -> str:
    """Add what an old fix fails to say, and put a harmful patch into words."""
    if remedy == _OLD_SECOND_REPLICA:
        return SECOND_REPLICA
    if remedy.endswith(_OLD_ENDINGS):
        return f"{remedy} Raise terminationGracePeriodSeconds by as much. {_COST}"
    if (patch := _OLD_PATCH.fullmatch(remedy)) is None:
        return remedy
    sleeps = [f"{seconds} s in container {name}" for name, seconds in _OLD_ENTRY.findall(remedy)]
    if len(sleeps) < 2:
        return remedy if remedy.endswith(_COST_NOTE) else remedy + _COST_NOTE
    # It lists the server first, wherever the pod has it, so it may reorder the containers.
    advice = (
        f"Set terminationGracePeriodSeconds to {patch['grace']}, and the preStop sleep to"
        f" {', '.join(sleeps)}. Keep the containers in their current order. {_COST}"
    )
    return " ".join((advice, *patch["notes"].replace("#", "").split()))
