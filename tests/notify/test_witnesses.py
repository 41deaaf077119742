"""An owner hears of lost data, and of a witness that can't be read."""

from datetime import timedelta

from msgspec.structs import replace

from chaosd.ledger.witness_rules import note_witnessed
from chaosd.notify.notifications import Situation
from chaosd.notify.witnesses import WitnessRoll
from chaosd.victims.witness.roll import MAX_ASKED, Unreadable, call_roll
from chaosd.victims.witness.samples import NoWitnesses
from tests.ledger.ledgers import NOW, WEB
from tests.notify.messages import remembered, tell
from tests.outputs.stories import INTENTS
from tests.outputs.witness_stories import LOST, witnessed
from tests.support.scenes.witnesses import DB, scene_of


def test_a_recovery_is_no_all_clear_before_the_read_back() -> None:
    intent = witnessed(INTENTS["good"], None)
    assert intent.verdict_at
    now = intent.verdict_at + timedelta(seconds=50)
    ledger = remembered(intent)
    assert tell(Situation(now, ledger, kills=True))[0] == []
    ledger = note_witnessed(ledger, intent.id, {WEB: LOST}, now)
    (message,), sent = tell(Situation(now, ledger, kills=True))
    assert message.to == "shop"
    assert message.title == f"LOST DATA  {WEB}, eviction of {intent.victim.name}"
    assert f"chaosd forgive {WEB}" in message.text
    assert tell(Situation(now + timedelta(minutes=20), ledger, kills=True), sent)[0] == []


def test_an_unreadable_witness_is_reported_after_a_day_and_only_once() -> None:
    broken = Situation(NOW, remembered(), witnesses={WEB: Unreadable(NOW, "it can't be read")})
    assert tell(replace(broken, now=NOW + timedelta(hours=23)))[0] == []
    (message,), sent = tell(replace(broken, now=NOW + timedelta(days=1)))
    assert message.to == "shop"
    assert message.title == "the witness of shop/web has been unreadable for 1 day"
    later = replace(broken, now=NOW + timedelta(days=2))
    assert tell(later, sent)[0] == []
    (message,), _ = tell(replace(later, witnesses={WEB: None}), sent)
    assert message.title == "the witness of shop/web answers again"


def test_a_witness_is_asked_although_no_attempt_draws_its_workload() -> None:
    scene, process, script = scene_of()
    configuration = process.context.loaded.configuration
    assert configuration
    before = WitnessRoll(process.context)
    before.refresh(configuration)
    assert before.roll == {DB: None}
    script.is_silent = True
    scene.run(1)
    after = WitnessRoll(process.context)
    after.refresh(configuration)
    unreadable = after.roll[DB]
    assert unreadable
    assert unreadable.why.startswith(f"the witness of {DB} can't be read: ")


def test_a_roll_call_keeps_the_first_failure_and_has_room_for_every_namespace() -> None:
    names = [*(f"a/StatefulSet/db{number}" for number in range(MAX_ASKED)), DB]
    first = call_roll(NoWitnesses(), names, NOW, {})
    roll = call_roll(NoWitnesses(), names, NOW + timedelta(hours=1), first)
    assert len(roll) == MAX_ASKED
    assert roll[DB] == first[DB]
