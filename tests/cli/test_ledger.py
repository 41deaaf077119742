"""``chaosd ledger``, over HTTP, with and without a leader."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.calls import Conflict
from chaosd.daemon.wiring import build_context
from chaosd.kill.context import Context
from chaosd.kill.lead import Lead
from chaosd.kill.repair import inspect, repair_damaged
from chaosd.ledger.ledger import VERSION, Halt, LastKill, Ledger, Result, workload_hash
from chaosd.ledger.store import MAX_BYTES, encode
from chaosd.loading.load import FileSettings
from tests.cli.shop import WEB, Shop
from tests.support.sandbox import Rule
from tests.support.tape import Tape

API = "shop/Deployment/api"
LEDGER = "/configmaps/chaosd-ledger$"


def busy(shop: Shop) -> Ledger:
    """With a pause, a workload that didn't recover, a kill in the limits, and a cooldown."""
    outcome = shop.intent(-50, id="b" * 20, steps=(), result=Result.KILLED, closed_at=shop.now)
    return replace(
        shop.unrecovered(),
        revision=40,
        paused={"mean": Halt("bob@desk", "migration", shop.now)},
        outcomes={outcome.id: outcome},
        last_kills={workload_hash(API): LastKill(int(shop.now.timestamp()), 3)},
    )


def cut_off(ledger: Ledger) -> str:
    return encode(ledger).partition('"requests"')[0]


def copies(shop: Shop) -> dict[str, str]:
    """The texts that were set aside, by the names of their ConfigMaps."""
    names = [name for _, name in shop.cluster.keys("configmaps") if "-damaged-" in name]
    items = {name: shop.cluster.get("configmaps", "chaosd", name) for name in names}
    return {name: item["data"]["ledger.json"] for name, item in items.items() if item}


def daemon_context(shop: Shop) -> Context:
    return build_context(shop.connect(), FileSettings(shop.file, {}), Tape(), "chaosd-0.test")


def daemon(shop: Shop) -> Lead:
    """The part of a daemon that leads, and replaces a lost ledger, one step at a time."""
    return Lead(daemon_context(shop))


def assert_kept(shop: Shop, before: Ledger) -> None:
    after = shop.ledger()
    assert after.halt is not None
    assert after.halt.until is None
    for section in ("paused", "intents", "outcomes", "last_kills"):
        assert getattr(after, section) == getattr(before, section)


def test_show_prints_a_summary_and_the_ledger(shop: Shop) -> None:
    shop.write(busy(shop))
    answer = shop.say("ledger", "show")
    assert answer.code == 0
    assert "1 halt, 1 open intent, 1 outcome, 1 last kill" in answer.out
    assert '"why": "migration"' in answer.out
    shown = shop.say("ledger", "show", "-o", "json").json
    assert (shown["uid"], shown["problems"]) == (shown["named"], [])
    assert shown["ledger"]["paused"]["mean"]["who"] == "bob@desk"


def test_show_prints_what_is_left_of_a_damaged_one(shop: Shop) -> None:
    text = cut_off(busy(shop)) + "\x1b[31m"
    shop.write(text)
    answer = shop.say("ledger", "show")
    assert answer.code == 1
    assert WEB in answer.out
    assert "chaosd ledger repair" in answer.err
    assert shop.say("ledger", "show", "--raw").out == text + "\n"


def test_show_without_a_ledger_fails_only_if_there_was_one(shop: Shop) -> None:
    answer = shop.say("ledger", "show", "-o", "json")
    assert (answer.code, answer.json["exists"], answer.json["ledger"]) == (0, False, None)
    shop.write(Ledger())
    shop.cluster.remove("configmaps", "chaosd", "chaosd-ledger")
    answer = shop.say("ledger", "show")
    assert answer.code == 1
    assert "chaosd ledger init" in answer.err


def test_repair_asks_first_keeps_what_it_can_read_and_halts(shop: Shop) -> None:
    before = busy(shop)
    shop.write(cut_off(before))
    unasked = shop.say("ledger", "repair")
    assert (unasked.code, copies(shop)) == (2, {})
    assert "--yes" in unasked.err

    answer = shop.say("ledger", "repair", "--yes", "-o", "json")
    assert (answer.code, answer.json["halted"]) == (0, True)
    assert copies(shop) == {answer.json["copy"]: cut_off(before)}
    assert_kept(shop, before)

    again = shop.say("ledger", "repair", "-y")
    assert again.code == 1
    assert "nothing to repair" in again.err


@pytest.mark.parametrize("lasts", [None, timedelta(minutes=1)])
def test_the_halt_after_a_repair_never_ends_by_itself(shop: Shop, lasts: timedelta | None) -> None:
    halt = Halt("bob@desk", "incident", shop.now, shop.now + lasts if lasts else None)
    shop.write(cut_off(Ledger(halt=halt)))
    assert shop.say("ledger", "repair", "--yes").code == 0
    after = shop.ledger().halt
    assert after is not None
    assert (after.who, after.until) == ("ann@laptop" if lasts else "bob@desk", None)


def test_a_damaged_ledger_is_kept_if_it_cannot_be_copied(shop: Shop) -> None:
    text = cut_off(busy(shop))
    shop.write(text)
    shop.server.api.faults.add(Rule(do="status", status=403, verbs=("create",)))
    assert shop.say("ledger", "repair", "--yes").code == 1
    assert shop.say("ledger", "show", "--raw").out == text + "\n"


@pytest.mark.parametrize("when", ["before", "after"])
def test_a_repair_whose_answer_is_lost_can_be_repeated(shop: Shop, when: str) -> None:
    before = busy(shop)
    shop.write(cut_off(before))
    rule = Rule(do="lost", when=when, verbs=("patch",), path=LEDGER, count=1)  # type: ignore[arg-type]
    shop.server.api.faults.add(rule)
    assert shop.say("ledger", "repair", "--yes").code == 1
    shop.say("ledger", "repair", "--yes")
    assert_kept(shop, before)
    assert [*copies(shop).values()] == [cut_off(before)]


@pytest.mark.parametrize("command", ["repair", "init"])
@pytest.mark.parametrize("damaged", [False, True])
def test_a_newer_ledger_is_never_touched(shop: Shop, command: str, damaged: bool) -> None:
    newer = replace(busy(shop), version=VERSION + 1)
    text = cut_off(newer) if damaged else encode(newer)
    shop.write(text)
    answer = shop.say("ledger", command, "--yes")
    assert (answer.code, copies(shop)) == (1, {})
    assert "a newer chaosd" in answer.err
    assert shop.say("ledger", "show", "--raw").out == text + "\n"


def test_a_running_leader_goes_on_with_a_repaired_ledger(shop: Shop) -> None:
    """Even if the damage took the revision: it must not look like an older ledger."""
    before = busy(shop)
    shop.write(before)
    context = daemon_context(shop)
    lead = Lead(context)
    lead.step()
    shop.write(cut_off(before).replace('"revision"', "?"))
    assert shop.say("ledger", "repair", "--yes").code == 0
    context.store.read()  # as its observer does every few seconds
    lead.step()
    assert_kept(shop, before)
    assert shop.ledger().leader is not None
    assert len(copies(shop)) == 1


def test_repair_restores_what_a_daemon_has_set_aside(shop: Shop) -> None:
    before = busy(shop)
    shop.write(cut_off(before))
    lead = daemon(shop)
    lead.step()
    lead.step()
    begun = shop.ledger()
    assert (begun.paused, begun.outcomes, begun.last_kills) == ({}, {}, {})
    assert "chaosd ledger repair" in shop.say("ledger", "show").err

    assert shop.say("ledger", "repair", "--yes").code == 0
    lead.step()
    assert_kept(shop, before)
    assert shop.ledger().leader == begun.leader
    assert [*copies(shop).values()] == [cut_off(before)]
    assert "nothing to repair" in shop.say("ledger", "repair", "--yes").err


def test_after_resume_nothing_is_restored(shop: Shop) -> None:
    shop.write(cut_off(busy(shop)))
    daemon(shop).step()
    assert shop.say("resume").code == 0
    assert "nothing to repair" in shop.say("ledger", "repair", "--yes").err
    assert shop.ledger().halt is None


def test_repair_does_not_overwrite_a_ledger_that_a_daemon_just_created(shop: Shop) -> None:
    shop.write(cut_off(busy(shop)))
    ledger = shop.connect().ledger
    document = ledger.read()
    assert document is not None
    daemon(shop).step()
    begun = shop.ledger()
    with pytest.raises(Conflict):
        repair_damaged(ledger, document, inspect(document), "ann", shop.now)
    assert shop.ledger() == begun


def test_repair_tries_again_after_a_conflict(shop: Shop) -> None:
    before = busy(shop)
    shop.write(cut_off(before))
    shop.server.api.faults.add(Rule(do="status", status=409, verbs=("patch",), count=1))
    assert shop.say("ledger", "repair", "--yes").code == 0
    assert_kept(shop, before)


def test_repair_reads_no_config_map_other_than_a_copy(shop: Shop) -> None:
    shop.write(Ledger())
    with shop.cluster.edit("configmaps", "chaosd", "chaosd-ledger") as item:
        item["metadata"]["annotations"] = {"chaosd.io/set-aside": "chaosd-config"}
    assert "not a ledger that was set aside" in shop.say("ledger", "repair", "--yes").err


def test_a_full_ledger_loses_expired_entries_and_is_not_halted(shop: Shop) -> None:
    before = busy(shop)
    expired = {f"{number:012x}": LastKill(1_000_000_000, 0) for number in range(MAX_BYTES // 30)}
    shop.write(replace(before, last_kills=before.last_kills | expired))
    assert "is full" in shop.say("ledger", "show", "-o", "json").json["problems"][0]
    assert shop.say("ledger", "repair").code == 0
    assert (shop.ledger().last_kills, shop.ledger().halt) == (before.last_kills, None)


def test_init_creates_a_ledger_that_a_daemon_trusts(shop: Shop) -> None:
    shop.write(Ledger())
    shop.cluster.remove("configmaps", "chaosd", "chaosd-ledger")
    assert shop.say("ledger", "init").code == 2
    assert shop.say("ledger", "init", "--yes").code == 0
    daemon(shop).step()
    assert shop.ledger().leader is not None
    assert shop.ledger().halt is None
    assert "nothing to do" in shop.say("ledger", "init").out


def test_init_before_the_first_start_asks_about_the_namespace(shop: Shop) -> None:
    assert "in namespace chaosd? chaosd has not started there" in shop.say("ledger", "init").err
    assert shop.say("ledger", "init", "-y").code == 0
    assert shop.say("status").code == 0


def test_init_accepts_a_restored_ledger_and_the_history_learns_of_the_gap(shop: Shop) -> None:
    before = replace(busy(shop), began=shop.now - timedelta(days=9))
    shop.write(Ledger())
    shop.cluster.remove("configmaps", "chaosd", "chaosd-ledger")
    shop.connect().ledger.create(encode(before), {})
    assert "the Lease names another ledger" in shop.say("ledger", "show").err
    restored_at = shop.now
    assert shop.say("ledger", "init", "--yes").code == 0
    daemon(shop).step()
    after = shop.ledger()
    assert (after.halt, after.paused, after.outcomes) == (None, before.paused, before.outcomes)
    assert after.began is not None
    assert after.began > restored_at - timedelta(minutes=1)


def test_init_refuses_a_damaged_ledger(shop: Shop) -> None:
    shop.write(cut_off(busy(shop)))
    answer = shop.say("ledger", "init", "--yes")
    assert answer.code == 1
    assert "chaosd ledger repair" in answer.err
