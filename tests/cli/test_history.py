"""``chaosd history``, over HTTP."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.ledger.ledger import Ledger
from tests.cli.shop import Shop


def test_history_answers_whether_chaosd_killed_a_pod(shop: Shop) -> None:
    """A clear no from the ledger alone; a kill that is under way is known at once."""
    shop.write(replace(shop.holding(), began=shop.now - timedelta(hours=2)))
    answer = shop.say("history", "shop", "--since", "1h", "-f", shop.file)
    assert answer.code == 0
    assert answer.out.startswith("chaosd touched nothing in shop since ")
    assert answer.out.endswith("no other kill is known\n")
    intent = shop.intent(-50)
    shop.write(shop.unrecovered())
    answer = shop.say("history", intent.victim.path, "--since", "1h", "-f", shop.file)
    assert answer.out.startswith(f"chaosd hit {intent.victim.path} 1 time since ")
    assert f"\nNOT RECOVERED  {intent.workload}, eviction of {intent.victim.name}\n" in answer.out
    assert ", policy web: " in answer.out
    result = shop.say("history", "-f", shop.file, "-o", "json").json
    assert [kill["id"] for kill in result["kills"]] == [intent.id]


def test_a_ledger_that_the_lease_does_not_name_gives_no_clear_no(shop: Shop) -> None:
    """It comes from a backup, and no daemon has seen it yet."""
    ledger = replace(shop.holding(), began=shop.now - timedelta(hours=2))
    shop.write(ledger)
    shop.connect().history.copy(ledger, (), shop.now - timedelta(minutes=5), print)
    question = ("history", "shop", "--since", "1h", "-f", shop.file, "-o", "json")
    assert shop.say(*question).json["unsure"] == []
    backup = shop.cluster.remove("configmaps", "chaosd", "chaosd-ledger")
    meta = {**backup["metadata"], "uid": shop.cluster.new_uid()}
    shop.cluster.add("configmaps", {**backup, "metadata": meta})
    (why,) = shop.say(*question).json["unsure"]
    assert why.endswith("may be missing, because the ledger is lost or can't be read")


def test_an_unknown_name_gets_no_clear_no(shop: Shop) -> None:
    """A mistyped namespace, and a chaosd that runs in another one."""
    assert "no ledger" in shop.say("history", "shop", "-f", shop.file).err
    shop.write(Ledger())
    answer = shop.say("history", "shpo", "--since", "1h", "-f", shop.file)
    assert answer.out.startswith("shpo is unknown")
    assert "There is no namespace shpo now" in answer.out
    assert "Did you mean shop?" in answer.out


@pytest.mark.parametrize(
    ("args", "says"),
    [
        (("a/b/c/d",), "write a namespace like shop"),
        (("shop", "--at", "lately"), "write one like 2026-12-24 14:05"),
        (("shop", "--at", "03/04/2025"), "may be March 4 or April 3"),
        (("shop", "--at", "2198-12-24 14:05"), "is 2198-12-24 14:05 UTC, which is in the future"),
        (("shop", "--since", "1 month"), "or a duration like 24h"),
        (("shop", "--since", "1h", "--at", "14:05"), "write one of them"),
    ],
)
def test_invalid_arguments(shop: Shop, args: tuple[str, ...], says: str) -> None:
    """With what to write instead."""
    answer = shop.say("history", *args, "-f", shop.file)
    assert (answer.code, says in answer.err) == (2, True)


def test_a_time_means_a_quarter_of_an_hour_around_it(shop: Shop) -> None:
    """In the configuration's zone, the last one that was."""
    shop.write(Ledger())
    at = shop.now - timedelta(hours=2)
    answer = shop.say("history", "--at", f"{at:%H:%M}", "-f", shop.file, "-o", "json")
    since = at.replace(second=0) - timedelta(minutes=15)
    assert answer.json["since"].startswith(f"{since:%Y-%m-%dT%H:%M:%S}")
