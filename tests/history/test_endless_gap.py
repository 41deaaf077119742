"""A gap in the history always ends."""

from datetime import timedelta

from chaosd.api_client.documents import history_documents
from chaosd.history.gaps import FOREVER
from chaosd.history.store import HistoryStore
from chaosd.ledger.ledger import Leader, Ledger
from tests.support import scenarios
from tests.support.lab import Lab


def test_a_ledger_without_a_leader_leaves_no_gap_without_an_end() -> None:
    """A leader can read the ledger that has just replaced a damaged one."""
    lab = Lab()
    scenarios.namespace(lab.cluster, "chaosd")
    history = HistoryStore(history_documents(lab.api, "chaosd"))
    now = lab.clock.now()
    led = Ledger(leader=Leader("a", 1, now), began=now)
    notes: list[str] = []
    history.copy(led, (), now, notes.append)
    history.copy(Ledger(), (), now + timedelta(minutes=10), notes.append)
    sums = history.sums(notes.append)
    assert sums is not None
    assert sums.gaps == ()
    history.lose(now, FOREVER, notes.append)  # as an earlier release did
    history.copy(led, (), now + timedelta(minutes=20), notes.append)
    sums = history.sums(notes.append)
    assert sums is not None
    assert sums.gaps == ((now, now + timedelta(minutes=20)),)
