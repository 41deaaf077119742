"""Tell the reader of a report how often each service is tested, and warn if that is too seldom.

Results expire after 90 days, so a schedule that is too thin leaves services untested for good. A
*round* is the time in which a policy could test each of its services once. For example, 300
services and 80 evictions a week give "At 80 evictions a week, each service is tested every 4
weeks." A round of more than 30 days also gets a warning.

The estimate leaves out halts, holidays and retests.
"""

from collections.abc import Iterator, Sequence

from msgspec import Struct

from chaosd.evidence.outcome import EVIDENCE_SPAN
from chaosd.history.kinds import nouns
from chaosd.ledger.failure_kind import FailureKind

MAX_ROUND_DAYS = EVIDENCE_SPAN.days // 3
"""In the queue, a service that never releases can wait for three rounds."""


class Round(Struct, frozen=True, rename="camel"):
    """An estimate for a policy with ``draw: evidence``, by its schedule, windows and limits."""

    policy: str
    action: FailureKind
    services: int
    kills_per_week: float
    days: float
    dry_run: bool = False

    @property
    def is_too_long(self) -> bool:
        return self.days > MAX_ROUND_DAYS

    @property
    def in_short(self) -> str:
        kills = round(self.kills_per_week, None if self.kills_per_week >= 10 else 1)
        pace = f"At {kills:,g} {nouns(self.action)[kills != 1]} a week"
        verb = "would be" if self.dry_run else "is"
        return f"{pace}, each service {verb} tested {self._how_often}."

    @property
    def _how_often(self) -> str:
        if round(self.days) <= 1:
            return "every day"
        if self.days < 14:
            return f"every {self.days:.0f} days"
        return f"every {self.days / 7:,.0f} weeks"


def describe_rounds(rounds: Sequence[Round]) -> Iterator[str]:
    """Describe the round with the most services, and the longest if that is too long."""
    if not rounds:
        return
    widest = max(rounds, key=lambda each: (not each.dry_run, each.services))
    longest = max(rounds, key=lambda each: (not each.dry_run, each.days))
    yield f"Dry run. {widest.in_short}" if widest.dry_run else widest.in_short
    if longest.is_too_long:
        warning = f"Results can expire between tests: let policy {longest.policy} kill more often."
        yield warning if longest is widest else f"{longest.in_short} {warning}"
