"""Karpenter's do-not-disrupt annotation.

https://karpenter.sh/docs/concepts/disruption/#pod-level-controls
"""

import re
from datetime import timedelta

DO_NOT_DISRUPT = "karpenter.sh/do-not-disrupt"
FOREVER = timedelta.max

_UNIT_SECONDS = {
    "ns": 1e-9,
    "us": 1e-6,
    "\N{MICRO SIGN}s": 1e-6,
    "\N{GREEK SMALL LETTER MU}s": 1e-6,
    "ms": 1e-3,
    "s": 1,
    "m": 60,
    "h": 3600,
}
_TERM = re.compile(rf"([0-9]++\.?+[0-9]*+|\.[0-9]++)({'|'.join(_UNIT_SECONDS)})")
_DURATION = re.compile(rf"\+?(?:{_TERM.pattern})+")
_MAX_SECONDS = 2**63 / 1e9


def parse_protection(value: str) -> timedelta | None:
    """How long after its start a pod with this value is protected. None if Karpenter ignores it.

    Karpenter takes ``true`` or a positive duration in Go's syntax, which has fractions but no days.
    """
    if value == "true":
        return FOREVER
    if not _DURATION.fullmatch(value):
        return None
    seconds = sum(float(number) * _UNIT_SECONDS[unit] for number, unit in _TERM.findall(value))
    return timedelta(seconds=seconds) if 0 < seconds < _MAX_SECONDS else None
