"""What one attempt asks of the code that measures kills and judges them.

That code is in :mod:`chaosd.review`, above this package. It can spare a victim, order the draw and
start the measurements. It sends no kill and no undo.

Nothing stands in for a review that fails. Its error ends the attempt before anything is reserved,
so a kill is never made without asking whom to spare.
"""

from collections.abc import Iterable, Sequence
from typing import Protocol

from chaosd.ledger.ledger import Ledger, Revision
from chaosd.ledger.shown import Shown
from chaosd.reasons import Reason, Reasons
from chaosd.victims.target import Candidate, Examined, Scope


class NoBaseline(Exception):
    """A workload can't be measured now, so killing it would show nothing.

    With ``ends_attempt``, no other workload is tried either.
    """

    def __init__(self, reason: Reason, *, ends_attempt: bool = False) -> None:
        super().__init__(reason.detail)
        self.reason = reason
        self.ends_attempt = ends_attempt


class PastKillChecks(Protocol):
    """What the examination of a victim asks about earlier kills. Each can raise CallFailed."""

    def spare_reasons(self, scope: Scope, workloads: Sequence[str], revision: Revision) -> Reasons:
        """Return a reason for each workload that is known not to survive the scope's policy."""

    def victim_reasons(self, workload: Candidate, examined: Examined) -> Reasons:
        """Return what earlier kills have against a victim that was just read in full."""


class Review(PastKillChecks, Protocol):
    """The other questions of one attempt, in their order. Each can raise CallFailed."""

    def screen(self, ledger: Ledger, workload: Candidate) -> Reasons:
        """Return why a workload isn't eligible, its own reasons first. Its pods aren't read."""

    def draw(self, eligible: Iterable[Candidate], seed: str, depth: int) -> list[Candidate]:
        """Return the first ``depth`` workloads to try. The same seed gives the same order."""

    def has_time_for(self, workload: Candidate) -> bool:
        """Whether a drawn workload is still worth trying, after baselines that have failed."""

    def take_baseline(
        self, workload: Candidate, pods: Sequence[Candidate], examined: Examined, seed: str
    ) -> Shown:
        """Start measuring, which takes up to 5 s. Raises NoBaseline.

        Returns what the intent must record: that sampling has started, or why it hasn't.
        """
