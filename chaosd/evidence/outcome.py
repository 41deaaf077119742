"""The outcomes that a workload can have in a kill, from which ``result`` decides the result.

They keep "came back" apart from "was shown to keep working". For example, a worker that is Ready
again has only RECOVERED, because no test request could have failed.
"""

from datetime import timedelta
from enum import StrEnum

EVIDENCE_SPAN = timedelta(days=90)
"""How long a kill counts as evidence."""


class Outcome(StrEnum):
    """How a workload came through one kill."""

    PENDING = "pending"
    """There is no verdict yet."""
    SURVIVED = "survived"
    """It recovered, and passed a test of what its users get."""
    RECOVERED = "recovered"
    """It recovered, and failed no test, but none could show what its users get."""
    UNMEASURED = "unmeasured"
    """It recovered, but the measurement that should say more is missing or invalid."""
    FAILED = "failed"
    """It lost data, did not recover, did not keep serving, or had no leader for too long."""
    INCONCLUSIVE = "inconclusive"
    """Something else happened to it, or it is unknown whether chaosd hit it."""

    @property
    def is_conclusive(self) -> bool:
        """Whether the kill counts as evidence."""
        return self not in (Outcome.PENDING, Outcome.INCONCLUSIVE)

    @property
    def is_measured(self) -> bool:
        """Whether the workload is known to have survived, or not to have."""
        return self in (Outcome.SURVIVED, Outcome.FAILED)

    @property
    def has_passed(self) -> bool:
        """Whether it passed all that there was to check."""
        return self in (Outcome.SURVIVED, Outcome.RECOVERED)
