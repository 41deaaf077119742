"""What commands say of a chaosd that can't make its first ledger."""

import pytest

from chaosd.daemon.preflight import Preflight
from chaosd.daemon.wiring import build_context
from chaosd.kill.lead import Lead
from chaosd.loading.load import FileSettings
from tests.cli.shop import Shop
from tests.support.sandbox import Denial, Rule
from tests.support.tape import Tape


def start_without_the_history(shop: Shop) -> Lead:
    """The sandbox denies no single names, so the access review fails for patching any ConfigMap."""
    shop.server.api.access.deny(Denial("patch", "", "configmaps"))
    shop.server.api.faults.add(Rule("status", status=403, path="chaosd-history"))
    connection = shop.connect()
    context = build_context(connection, FileSettings(shop.file, {}), Tape(), "chaosd-0.test")
    Preflight(connection, context).step()
    lead = Lead(context)
    lead.step()
    return lead


@pytest.mark.parametrize("command", ["status", "halt"])
def test_the_missing_permission_is_named_and_not_the_namespace(shop: Shop, command: str) -> None:
    start_without_the_history(shop)
    answer = shop.say(command)
    assert answer.code == 1
    assert "there is no ledger: chaosd may not patch configmaps" in answer.err
    assert "To allow it: kubectl create role" in answer.err
    assert "--namespace" not in answer.err


def test_it_starts_without_a_halt_once_the_permission_is_granted(shop: Shop) -> None:
    lead = start_without_the_history(shop)
    shop.server.api.access.allow_all()
    shop.server.api.faults.clear()
    lead.step()
    ledger = shop.ledger()
    assert ledger.leader is not None
    assert ledger.halt is None


def test_a_ledger_made_by_hand_can_be_halted_before_the_permission_is_granted(shop: Shop) -> None:
    lead = start_without_the_history(shop)
    shop.server.api.access.allow_all()  # the user's own permissions
    assert shop.say("ledger", "init", "--yes").code == 0
    assert shop.say("halt", "--reason", "not yet").code == 0
    shop.server.api.faults.clear()
    for _ in range(2):  # the first finds that the command has changed the Lease
        lead.step()
    ledger = shop.ledger()
    assert ledger.leader is not None
    assert ledger.halt is not None
    assert ledger.halt.why == "not yet"
