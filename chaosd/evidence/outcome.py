"""The outcomes that one workload can have in one kill, such as an eviction or a drain.

``assessment`` gives each workload that was hit an outcome, and the worst of them decides the kill's
result. The values appear in the API and in metrics.

The outcomes keep "came back" apart from "was shown to keep working". A workload has *recovered* if
all its pods were Ready again by the deadline. For example, a queue worker that is Ready again has
only RECOVERED, because no test request could have failed.
"""

from datetime import timedelta
from enum import StrEnum

EVIDENCE_SPAN = timedelta(days=90)
"""For how long a kill counts, in the report and in the choice of the next victims."""


class Outcome(StrEnum):
    """How a workload came through one kill."""

    PENDING = "pending"
    """It isn't known yet whether the workload recovers."""
    SURVIVED = "survived"
    """The workload recovered, and passed a test of what its users get."""
    RECOVERED = "recovered"
    """The workload recovered, and failed no test. But none could show what its users get, or one
    saw harm that it can't blame on the workload."""
    UNMEASURED = "unmeasured"
    """The workload recovered, but the measurement that should say more is missing or invalid."""
    FAILED = "failed"
    """The workload lost data, did not recover or keep serving, or had no leader for too long."""
    INCONCLUSIVE = "inconclusive"
    """Something else happened to the workload, or it is unknown whether chaosd hit it."""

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
        """Whether the workload passed all that there was to check."""
        return self in (Outcome.SURVIVED, Outcome.RECOVERED)
