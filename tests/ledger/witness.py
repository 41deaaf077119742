"""Records every change of a ledger, and reports which promise was broken."""

from collections import Counter
from collections.abc import Iterator
from datetime import datetime, timedelta

from chaosd.config.model import Configuration, Limits, Policy
from chaosd.kill.limits import DAY, HOUR
from chaosd.ledger.ledger import Halt, Intent, Ledger, Result, Step, StepState, Verdict

GIVEN_BACK = (Result.REFUSED, Result.FAILED)


class Witness:
    """Remembers every reservation, outcome, report and halt that a ledger ever held.

    ``gap`` is the least time between two kills of a workload.
    """

    def __init__(self, configuration: Configuration, gap: timedelta) -> None:
        self.configuration, self.gap = configuration, gap
        self.reserved: dict[str, Intent] = {}
        self.steps: dict[tuple[str, int], Step] = {}
        self.results: dict[str, Result] = {}
        self.closed: dict[str, datetime] = {}
        self.stuck: set[str] = set()
        self.taken: dict[str, str] = {}
        self.halt: Halt | None = None
        self.term = 0

    # -------------------------------------------------------------- a reservation

    def reserve(self, before: Ledger, intent: Intent, at: datetime) -> None:
        """An intent was admitted and reserved."""
        assert intent.id not in self.reserved, "an id was reserved twice"
        assert self.halt is None, "reserved in spite of a halt"
        assert intent.policy not in before.paused, "reserved in spite of a pause"
        assert not before.unsettled(), "reserved while an outcome was unknown"
        policy = self.configuration.policy(intent.policy)
        assert policy is not None
        for kill, whole in self._kills_of(intent):
            assert at >= kill + self.gap, "struck within the gap"
            assert whole is None or at >= whole + policy.cooldown, "struck within the cooldown"
            assert whole is not None or intent.dry_run, "struck while it was not whole"
        self.reserved[intent.id] = intent

    def _kills_of(self, intent: Intent) -> Iterator[tuple[datetime, datetime | None]]:
        """When the workload was killed before, as real or as dry, and when it was healthy again."""
        for item in self.reserved.values():
            if item.workload != intent.workload or item.dry_run != intent.dry_run:
                continue
            if item.dry_run:
                yield item.reserved_at, item.reserved_at
            elif self.results.get(item.id) is Result.KILLED:
                times = [
                    step.settled_at
                    for (key, _), step in self.steps.items()
                    if key == item.id and step.state is StepState.KILLED and step.settled_at
                ]
                yield max(times), self.closed.get(item.id)

    # -------------------------------------------------------------- any state

    def look(self, ledger: Ledger) -> None:
        """The ledger changed: compare it with all that was seen before, and remember it."""
        for item in ledger.all_intents():
            self._look_at(item)
        assert set(ledger.intents).isdisjoint(ledger.outcomes)
        lost = self.open() - set(ledger.intents)
        assert not lost, f"open intents were lost: {lost}"
        locks = Counter(lock for intent in ledger.intents.values() for lock in intent.locks)
        assert max(locks.values(), default=1) == 1, "two open intents hold a lock"
        assert ledger.halt == self.halt, "another halt than the first, or none"
        term = ledger.leader.term if ledger.leader else 0
        assert term >= self.term, "terms went back"
        self.term = term

    def open(self) -> set[str]:
        """Ids of the intents that nobody has closed."""
        return {key for key, item in self.reserved.items() if not item.dry_run} - set(self.closed)

    def at_once(self) -> set[str]:
        """Those of them that count at once: all but what did not recover."""
        return self.open() - self.stuck

    def _look_at(self, one: Intent) -> None:
        assert one.id in self.reserved, "an intent that nobody reserved"
        if one.verdict is Verdict.NOT_RECOVERED:
            self.stuck.add(one.id)
        for step in one.steps:
            if step.state is not StepState.RESERVED:
                assert self.steps.setdefault((one.id, step.number), step) == step, "step changed"
            else:
                assert (one.id, step.number) not in self.steps, "a settled step was reopened"
                assert step is one.steps[-1]
        if one.result is not None:
            assert self.results.setdefault(one.id, one.result) == one.result, "result changed"
        if one.closed_at is not None:
            assert one.result is not None, "closed without a result"
            assert one.unsettled is None, "closed with an unknown outcome"
            assert self.closed.setdefault(one.id, one.closed_at) == one.closed_at

    # -------------------------------------------------------------- limits

    def check_limits(self) -> None:
        """No hour, day or moment ever held more than its limit, of real kills or of dry runs."""
        whose: list[tuple[Limits, tuple[Policy, ...]]]
        whose = [(self.configuration.limits, self.configuration.policies)]
        whose += [(policy.limits, (policy,)) for policy in self.configuration.policies]
        for limits, policies in whose:
            names = {policy.name for policy in policies}
            for dry_run in (False, True):
                counted = [
                    item
                    for item in self.reserved.values()
                    if item.policy in names
                    and item.dry_run is dry_run
                    and self.results.get(item.id) not in GIVEN_BACK
                ]
                self._check(limits, counted)

    def _check(self, limits: Limits, counted: list[Intent]) -> None:
        for last in counted:
            for span, most in ((HOUR, limits.per_hour), (DAY, limits.per_day)):
                within = sum(
                    timedelta(0) <= last.reserved_at - item.reserved_at < span for item in counted
                )
                assert most is None or within <= most, f"{within} within {span}"
        at_once = sum(item.id in self.at_once() for item in counted)
        assert limits.concurrent is None or at_once <= limits.concurrent, f"{at_once} at once"
