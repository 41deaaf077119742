"""Says of a *suspect* whose errors came with its evictions, and in how many of them.

A suspect is a workload that failed no test of its own, while a gateway or mesh counted errors for
other Services. It may be their backend. Those errors fail it in the third eviction at the earliest,
so the report lists it from the first, and says how to find out sooner.
"""

from collections import Counter
from collections.abc import Sequence

from msgspec import Struct

from chaosd.evidence.other_services import advise_suspect, find_other_services
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.text import several

_MAX_NAMES = 5


class OtherErrors(Struct, frozen=True):
    """Another workload, whose users got so many ``errors`` in so many ``kills``."""

    workload: str
    kills: int
    errors: int


class Suspicion(Struct, frozen=True, rename="camel"):
    """Other Services had ``errors`` in so many ``kills``, of those in which they were ``counted``.

    The fields are public JSON.
    """

    kills: int
    counted: int
    errors: int
    whose: tuple[OtherErrors, ...]
    """Those that failed most often, as far as chaosd could name them. They may be of any namespace,
    so they must stay out of Events and metrics."""
    step: str
    """What to do next."""

    @property
    def sentences(self) -> list[str]:
        """All that is known, and the next step."""
        kills = f"{self.kills:,} of {several(self.counted, 'eviction')}"
        errors = several(self.errors, "error")
        named = (
            f"{other.workload} had {other.errors:,} of them, in {several(other.kills, 'eviction')}."
            for other in self.whose
        )
        return [f"In {kills}, users of other Services got {errors}.", *named, f"Next: {self.step}."]


def find_suspicion(assessments: Sequence[WorkloadAssessment]) -> Suspicion | None:
    """Sum up the errors of others in a workload's kills, newest first; None if it is no suspect."""
    counted = [
        (kill, others)
        for kill in assessments
        if (others := find_other_services(kill.shown, kill.workload))
    ]
    suspected = [(kill, others) for kill, others in counted if others.failing]
    # After a failure, there is a finding with its fix.
    if not suspected or assessments[0].failed:
        return None
    # Any Service has errors now and then, so a calm eviction clears it, unless most weren't.
    if not counted[0][1].failing and len(suspected) <= len(counted) / 2:
        return None
    kills, errors = Counter[str](), Counter[str]()
    for kill, _ in suspected:
        for hurt in kill.shown.bystanders.hurt if kill.shown.bystanders else ():
            if hurt.errors:
                kills[hurt.workload] += 1
                errors[hurt.workload] += hurt.errors
    names = sorted(kills, key=lambda name: (-kills[name], -errors[name], name))[:_MAX_NAMES]
    newest, _ = suspected[0]
    return Suspicion(
        kills=len(suspected),
        counted=len(counted),
        errors=sum(others.errors for _, others in suspected),
        whose=tuple(OtherErrors(name, kills[name], errors[name]) for name in names),
        step=advise_suspect(newest.shown, newest.workload),
    )
