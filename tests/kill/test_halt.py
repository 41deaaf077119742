"""A halt is acknowledged only when it is certain."""

from collections.abc import Mapping

from chaosd.api_client.documents import LedgerDocument
from chaosd.calls import Conflict
from chaosd.kill.halt import Halting, resume_now
from chaosd.ledger import store
from chaosd.ledger.ledger import Halt, Ledger
from chaosd.ledger.store import Document, LedgerStore
from tests.support.lab import Lab


class Contended:
    """A ledger that others always change first, a number of times."""

    def __init__(self, ledger: LedgerDocument, times: int) -> None:
        self._ledger = ledger
        self.left = times

    def read(self) -> Document | None:
        return self._ledger.read()

    def create(self, text: str, annotations: Mapping[str, str]) -> Document:
        return self._ledger.create(text, annotations)

    def swap(
        self, seen: Document, text: str, annotations: Mapping[str, str | None] | None = None
    ) -> Document:
        if self.left:
            self.left -= 1
            raise Conflict(409, "Conflict", "others were first")
        return self._ledger.swap(seen, text, annotations)

    def set_aside(self, seen: Document) -> str:
        return self._ledger.set_aside(seen)


def bench(times: int) -> tuple[Lab, LedgerDocument, LedgerStore]:
    lab = Lab()
    with lab.filled():
        pass
    ledger = LedgerDocument(lab.api, "kube-system")
    ledger.create(store.encode(Ledger()), {})
    return lab, ledger, LedgerStore(Contended(ledger, times))


def test_a_halt_that_could_not_be_written_is_not_acknowledged() -> None:
    """Others changed the ledger ten times: it is tried again, and only then acknowledged."""
    lab, _, store = bench(times=10)
    stop = Halt("ann", "release", lab.clock.now())
    halting = Halting(store, lab.clock, {}, stop)
    first = halting.step()
    assert first == ("the ledger to be written",)
    assert store.read().ledger.halt is None
    assert not halting.step()
    assert store.read().ledger.halt == stop


def test_a_pause_affects_only_one_policy() -> None:
    """The whole is not halted, and resuming another policy leaves it."""
    lab, _, store = bench(times=0)
    stop = Halt("ann", "noisy", lab.clock.now())
    assert not Halting(store, lab.clock, {}, stop, "web").step()
    assert store.read().ledger.halt is None
    resume_now(store, "api")
    assert store.read().ledger.paused == {"web": stop}
    resume_now(store, "web")
    assert store.read().ledger.paused == {}
