"""The names that plug-ins import (docs/victims.md). They are defined in ``target``."""

from chaosd.victims.target import (
    Candidate,
    Examined,
    Impact,
    Next,
    Recovery,
    Right,
    Scope,
    Struck,
    Target,
    Undone,
)

__all__ = [
    "Candidate",
    "Examined",
    "Impact",
    "Next",
    "Recovery",
    "Right",
    "Scope",
    "Struck",
    "Target",
    "Undone",
]
