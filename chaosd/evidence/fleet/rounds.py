"""Tell the reader of a report how often each service is tested, and warn if that is too seldom.

Results expire after 90 days, so a schedule that is too thin leaves services untested for good. A
*round* is the time in which a policy could test each of its services once. For example, 300
services and 80 evictions a week give "At 80 evictions a week, each service is tested every 4
weeks." A round of more than 30 days also gets a warning.

The rounds are estimated elsewhere, from the configuration, and leave out halts, holidays and
retests. This module has their type, and the sentences for ``chaosd report`` and the status page.
"""

from collections.abc import Iterator, Sequence

from msgspec import Struct

from chaosd.evidence.outcome import EVIDENCE_SPAN
from chaosd.history.kinds import nouns
from chaosd.ledger.failure_kind import FailureKind

MAX_ROUND_DAYS = EVIDENCE_SPAN.days // 3
"""A third of a result's life: a service that never releases can wait three rounds for its turn."""


class Round(Struct, frozen=True, rename="camel"):
    """The round of one policy, estimated from its schedule, windows and limits.

    Only a policy with ``draw: evidence`` has one: it takes services in turn, not at random.
    """

    policy: str
    action: FailureKind
    services: int
    kills_per_week: float
    days: float
    dry_run: bool = False
    untaken: int = 0
    """How many other services there are, which this policy doesn't test as they are."""

    @property
    def is_too_long(self) -> bool:
        """Whether a service's result can expire before its next test."""
        return self.days > MAX_ROUND_DAYS

    @property
    def in_short(self) -> str:
        """A sentence on how many kills the policy makes, and how often each service gets one."""
        kills = round(self.kills_per_week, None if self.kills_per_week >= 10 else 1)
        singular, plural = nouns(self.action)
        pace = f"At {kills:,g} {singular if kills == 1 else plural} a week"
        who, verb = "each service", "is"
        if self.untaken:
            who = f"{self.services:,} of {self.services + self.untaken:,} services"
            verb = "is" if self.services == 1 else "are"
        verb = "would be" if self.dry_run else verb
        if round(self.days) <= 1:
            period = "day"
        elif self.days < 14:
            period = f"{self.days:.0f} days"
        else:
            period = f"{self.days / 7:,.0f} weeks"
        return f"{pace}, {who} {verb} tested every {period}."


def describe_rounds(rounds: Sequence[Round]) -> Iterator[str]:
    """Describe the round with the most services, and the longest if that is too long."""
    if not rounds:
        return
    # A policy in a dry run tests nothing, so it is only described if there is no other.
    widest = max(rounds, key=lambda estimate: (not estimate.dry_run, estimate.services))
    longest = max(rounds, key=lambda estimate: (not estimate.dry_run, estimate.days))
    yield f"Dry run. {widest.in_short}" if widest.dry_run else widest.in_short
    if longest.is_too_long:
        warning = f"Results can expire between tests: let policy {longest.policy} kill more often."
        yield warning if longest is widest else f"{longest.in_short} {warning}"
