"""The page shows this process's own writes at once."""

from pathlib import Path

from chaosd.kill.lead import Lead
from chaosd.ledger.ledger import Halt
from chaosd.ledger.rules import halt
from tests.daemon.served import served


def test_the_page_shows_writes_of_this_process_at_once(tmp_path: Path) -> None:
    """Before the observer comes round again."""
    with served(tmp_path, started=False) as result:
        context = result.daemon.context
        Lead(context).step()
        context.store.read()
        context.observer.ledger_error = ""
        assert result.json("status")["halts"] == []
        stop = Halt("eve", "a drill", context.clock.now())
        context.store.change(lambda ledger: halt(ledger, stop))
        assert result.json("status")["halts"][0]["why"] == "a drill"
