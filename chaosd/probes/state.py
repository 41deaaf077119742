"""What a process knows about its probes."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from chaosd.probes.judge import Answer


@dataclass(slots=True)
class ProbeState:
    """Written by ``ProbeWatch``, under its lock."""

    answers: Mapping[str, Answer] | None = field(default_factory=dict)
    """The newest answer of each probe, by name; None if nothing asks them."""
