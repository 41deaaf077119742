"""No text of somebody's object can fill the ledger, and no name is ever clipped."""

import random
import typing
from collections.abc import Iterator
from datetime import timedelta
from typing import Any

import msgspec
import pytest
from msgspec import inspect
from msgspec.structs import replace

from chaosd.evidence.wording.findings.bystanders import describe_bystanders
from chaosd.history.gaps import copied_so_far, find_ledger_gap
from chaosd.history.records import Kill, Piece, Sums
from chaosd.ledger import rules
from chaosd.ledger.bounds import MAX_TEXT_BYTES, bound_ledger, clip
from chaosd.ledger.ledger import Intent, LastKill, Ledger, Step, StepState, Victim
from chaosd.ledger.shown import Bystanders, Hurt, Shown, Weakness
from chaosd.ledger.store import MAX_BYTES, decode, encode, fit
from chaosd.outputs.status import KillView
from tests.history.kills import over
from tests.ledger.ledgers import API, NOW, STOP, WEB, healed, intent, killed, led, settled, used

HUGE = "x" * 100_000
NAMES = {
    "Intent": {"id", "action_id", "policy", "workload", "locks"},
    "Victim": set(Victim.__struct_fields__),
    "Undo": {"node", "uid", "value"},
    "Role": {"leader", "lease", "holder", "labels"},
    "Revision": {"release", "setup", "stable_setup", "template_hash"},
    "Leader": {"holder"},
    "CutAim": {"dependency", "peers", "container_id", "pod_ip"},
}
"""What chaosd acts on, or compares. Kubernetes or the code that reads it limits its length."""


def filled(kind: inspect.Type, text: str) -> Any:
    """A value in which every text is ``text``, except the NAMES and the keys of mappings."""
    match kind:
        case inspect.StrType():
            return text
        case inspect.UnionType():
            return filled(kind.types[0], text)
        case inspect.VarTupleType():
            return (filled(kind.item_type, text),)
        case inspect.DictType() if isinstance(kind.key_type, inspect.StrType):
            return {WEB: filled(kind.value_type, text)}
        case inspect.StructType():
            names = NAMES.get(kind.cls.__name__, set()) | {"uids", "took"}
            texts = {field.name: WEB if field.name in names else text for field in kind.fields}
            return kind.cls(
                **{
                    field.name: filled(field.type, texts[field.name])
                    for field in kind.fields
                    if (field.required or has_text(field.type)) and field.name != "packed_outcomes"
                }
            )
        case inspect.EnumType():
            return next(iter(kind.cls))
        case inspect.DateTimeType():
            return NOW
    return True if isinstance(kind, inspect.BoolType) else 1


def has_text(kind: inspect.Type) -> bool:
    match kind:
        case inspect.UnionType():
            return has_text(kind.types[0])
        case inspect.VarTupleType():
            return has_text(kind.item_type)
        case inspect.DictType():
            return has_text(kind.value_type)
        case inspect.StructType():
            return any(has_text(field.type) for field in kind.fields)
    return isinstance(kind, inspect.StrType)


def texts(value: Any, path: str = "") -> Iterator[tuple[str, str]]:
    if isinstance(value, str):
        yield path, value
    elif isinstance(value, dict | list | tuple):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from texts(item, f"{path}.{key}")


def test_every_text_that_is_not_a_name_is_bounded() -> None:
    """The fields come from the types, so a new one has to be bounded, or listed in NAMES."""
    ledger = typing.cast(Ledger, filled(inspect.type_info(Ledger), f"shop/Thing/{HUGE}"))
    assert sum(len(text) > 100_000 for _, text in texts(msgspec.to_builtins(ledger))) > 50
    stored = texts(msgspec.to_builtins(bound_ledger(ledger)))
    assert [path for path, text in stored if len(text) > MAX_TEXT_BYTES] == []


@pytest.mark.parametrize("letter", ["a", "ü", "\U0001f600", "\udcfc"])
def test_a_text_is_clipped_by_its_bytes_and_only_once(letter: str) -> None:
    clipped = clip(letter * 5000)
    assert MAX_TEXT_BYTES - 4 < len(clipped.encode()) <= MAX_TEXT_BYTES
    assert clip(clipped) == clipped


def test_the_names_of_an_open_intent_are_never_clipped() -> None:
    victim = Victim("shop", "web-1", "uid-1", "7", container="main", identity=HUGE)
    ledger = killed(led(), intent(victim=victim))
    assert decode(encode(ledger)) == ledger


def test_a_fix_is_complete_or_absent() -> None:
    shown = Shown((Weakness("frozenPodStaysInService", "it stayed", f"grpc:\n  service: {HUGE}"),))
    (stored,) = decode(encode(killed(led(), intent(shown=shown)))).intents.values()
    assert stored.shown.weaknesses[0].remedy == "The suggested fix was too long to store."


def test_a_ledger_at_its_very_limit_keeps_no_half_of_a_fix() -> None:
    shown = Shown((Weakness("dropsConnections", "it dropped them", "preStop:\n  sleep:\n" * 20),))
    last_kills = {f"{number:012x}": LastKill(1_700_000_000, 60) for number in range(33_000)}
    ledger, _ = fit(replace(killed(led(), intent(shown=shown)), last_kills=last_kills))
    (stored,) = ledger.intents.values()
    assert stored.shown.weaknesses[0].remedy == "The suggested fix was too long to store."


@pytest.mark.parametrize(
    "odd", ["shop/Thing/team/odd", f"shop/Thing/{HUGE}", "shop/Deployment/"], ids=len
)
def test_an_odd_bystander_of_an_earlier_release_is_dropped_and_its_kill_stays(odd: str) -> None:
    shown = Shown(bystanders=Bystanders(3, (Hurt(odd, 1), Hurt(API, 1))))
    before = rules.halt(killed(healed(led(), intent(shown=shown)), intent("b", shown=shown)), STOP)
    ledger = decode(encode(before))
    assert (ledger.halt, ledger.last_kills) == (STOP, before.last_kills)
    assert used(ledger, NOW, dry_run=False) == (2, 2, 1)
    record = Kill.of(replace(over(NOW), shown=shown))
    assert record is not None
    kills: list[Intent | Kill] = [*ledger.all_intents(), *Piece(0).plus([record]).kills()]
    for kill in kills:
        assert kill.shown.bystanders is not None
        assert kill.shown.bystanders.hurt == (Hurt(API, 1),)
        assert "Some workloads were not measured" in describe_bystanders(kill.shown.bystanders)


def test_a_pod_that_was_drained_from_an_odd_workload_stays_on_record() -> None:
    odd = f"shop/Thing/{HUGE}"
    pod = Victim("shop", "odd", "uid-odd", "1")
    step = Step(2, pod, NOW, NOW, StepState.KILLED, workload=odd)
    drain = intent("nodes", "Node/n1", steps=(step,), workloads=(odd,))
    (stored,) = decode(encode(Ledger(intents={drain.id: drain}))).intents.values()
    assert stored.taken == {"shop/Pod/odd": ("odd",)}
    record = Kill.of(replace(over(NOW, "Node/n1"), took={odd: ("odd",)}))
    assert record is not None
    assert [kill.others for kill in Piece(0).plus([record]).kills()] == [stored.taken]


def noise(dice: random.Random, length: int) -> str:
    return dice.randbytes(length // 2).hex()


def wordy_day(kills: int) -> Ledger:
    """Kills whose texts are within the bounds, and can't be compressed."""
    dice = random.Random(1)
    outcomes: dict[str, Intent] = {}
    for number in range(kills):
        hurt = tuple(Hurt(f"shop/Thing/{noise(dice, 250)}", 1) for _ in range(10))
        weakness = Weakness("dropsConnections", noise(dice, 2000), noise(dice, 2000))
        kill = over(NOW + timedelta(seconds=80 * number), f"shop/Deployment/{noise(dice, 250)}")
        shown = Shown((weakness,), bystanders=Bystanders(10, hurt))
        outcomes[kill.id] = replace(kill, seen=noise(dice, 2000), shown=shown)
    return replace(led(), outcomes=outcomes)


@pytest.mark.slow
def test_a_full_ledger_abridges_its_oldest_kills_and_still_counts_them() -> None:
    before = wordy_day(1000)
    ledger, text = fit(before)
    now = NOW + timedelta(hours=23)
    assert len(text) <= MAX_BYTES < len(encode(before))
    assert decode(text) == ledger
    assert used(ledger, now, dry_run=False) == used(before, now, dry_run=False)
    are_abridged = [outcome.is_abridged for outcome in ledger.outcomes.values()]
    assert are_abridged == sorted(are_abridged, reverse=True)
    assert (are_abridged[0], are_abridged[-1]) == (True, False)


@pytest.mark.parametrize("was_copied", [True, False])
def test_an_abridged_kill_that_the_history_lacks_is_a_gap(was_copied: bool) -> None:
    before = wordy_day(200)
    now = NOW + timedelta(hours=5)
    copied = copied_so_far(before, before.outcomes if was_copied else (), now)
    ledger, _ = fit(before)
    assert Kill.of(next(iter(ledger.outcomes.values()))) is None
    assert (find_ledger_gap(Sums(NOW, copied=copied), ledger, now) is None) is was_copied


def test_an_abridged_kill_is_not_called_unmeasured() -> None:
    ledger, _ = fit(wordy_day(200))
    view = KillView.of(next(iter(ledger.outcomes.values())))
    assert (view.verdict, view.served, view.serving) == ("recovered", None, "")
    assert "only the history has the details" in view.seen


def test_a_kill_stays_abridged_when_an_earlier_release_rewrites_the_ledger() -> None:
    """That drops the fields that it doesn't know. The rest must not hide the history's record."""
    ledger, _ = fit(wordy_day(200))
    stored = msgspec.to_builtins(next(iter(ledger.outcomes.values())))
    stored.pop("isAbridged", None)
    assert Kill.of(msgspec.convert(stored, Intent)) is None


def test_remembered_gaps_never_take_the_room_of_a_halt() -> None:
    """They are added when workloads ask for them, without a reservation."""
    last_kills = {f"{number:012x}": LastKill(1_700_000_000, 60) for number in range(25_000)}
    ledger = replace(led(), last_kills=last_kills, gap_days=dict.fromkeys(last_kills, 300))
    stored, text = fit(rules.halt(ledger, STOP))
    assert len(text) < 1024 * 1024
    assert (stored.halt, stored.last_kills) == (STOP, last_kills)


@pytest.mark.slow
def test_refused_kills_never_fill_the_ledger() -> None:
    """A webhook can refuse every eviction, and refusals count in no limit."""
    dice = random.Random(1)
    (refusal,) = settled(led(), intent(), StepState.REFUSED).outcomes.values()
    refusals = (
        replace(
            refusal,
            id=noise(dice, 20),
            action_id=noise(dice, 400),
            closed_at=NOW + timedelta(seconds=20 * n),
        )
        for n in range(4000)
    )
    _, text = fit(replace(led(), outcomes={refusal.id: refusal for refusal in refusals}))
    assert len(text) <= MAX_BYTES


def test_outcomes_are_abridged_only_if_that_helps() -> None:
    last_kills = {f"{number:012x}": LastKill(1_700_000_000, 60) for number in range(30_000)}
    ledger = replace(healed(led(), intent()), last_kills=last_kills)
    assert len(encode(ledger)) > MAX_BYTES
    assert fit(ledger)[0] == ledger
