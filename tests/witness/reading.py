"""chaosd's side of the contract: its own request, parser and rules, pointed at a port."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime

from msgspec.structs import replace

from chaosd.calls import CallFailed
from chaosd.daemon.witness_metrics import GarbledError, parse_counters
from chaosd.daemon.witness_reader import WitnessNetwork
from chaosd.ledger.witnessed import Witnessed
from chaosd.victims.witness.samples import Answer, sample_reason, success_time
from chaosd.victims.witness.tally import Tally, add_sample, begin_tally
from tests.support.waiting import until


class Reader:
    def __init__(self, port: int) -> None:
        self._port = port
        self._last: Answer | None = None
        self._error: Exception | None = None
        self._tally: Tally | None = None

    def _ask(self) -> Answer | None:
        at = datetime.now(UTC)
        try:
            counters = parse_counters(WitnessNetwork().get("127.0.0.1", self._port).body)
        except (CallFailed, GarbledError) as error:
            self._error = error
            return None
        answer = Answer(at, "uid", 0, counters)
        self._last = replace(answer, succeeded_at=success_time(self._last, answer))
        return self._last

    def wait(self, is_reached: Callable[[Answer], object]) -> Answer:
        return until(
            lambda: answer if (answer := self._ask()) and is_reached(answer) else None,
            lambda: (self._last, self._error),
        )

    def wait_for_failure(self) -> int:
        """Wait for the next operation that isn't acknowledged, and return how many were."""
        before = self.wait(bool).counters
        return self.wait(
            lambda now: now.counters.failed + now.counters.unknown > before.failed + before.unknown
        ).counters.ok

    @contextmanager
    def kill(self) -> Iterator[None]:
        """Begin when the witness allows it. After the block, read until chaosd would stop."""
        first = self.wait(lambda now: now.counters.checks and not sample_reason("db", now))
        self._tally = begin_tally(first.as_baseline(is_abrupt=True), first.at)
        yield
        recovered_by = datetime.now(UTC)

        def is_final(answer: Answer) -> bool:
            assert self._tally
            self._tally = add_sample(self._tally, answer, recovered_by)
            return self._tally.shown.is_final

        self.wait(is_final)

    @property
    def shown(self) -> Witnessed:
        """What chaosd would store of the last kill."""
        assert self._tally
        return self._tally.shown
