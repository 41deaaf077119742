"""The ledger's text: what is written is read, and everything else is refused with its reason."""

import json
import re
from contextlib import suppress

import msgspec
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from chaosd.ledger.ledger import VERSION, Halt, LastKill, Ledger, Request, workload_hash
from chaosd.ledger.salvage import open_intents
from chaosd.ledger.store import LedgerNewer, decode, encode
from chaosd.reasons import Code, Reason
from tests.ledger.any_ledger import TEXTS, ledgers, plain, sections
from tests.ledger.ledgers import NOW, led
from tests.support.tables import named_rows


@pytest.mark.slow
@given(ledgers())
def test_a_ledger_survives_a_round_trip(ledger: Ledger) -> None:
    """Every ledger comes back as it was, and what is under way can be read without the rest."""
    text = encode(ledger)
    assert decode(text) == ledger
    assert open_intents(text[: text.index('"outcomes"')]) == ledger.intents


def test_small_ledgers_are_readable_and_large_ones_short() -> None:
    """A small one is indented for people; 15,000 last kills fit in half of a ConfigMap."""
    assert encode(led()).startswith(f'{{\n "version": {VERSION},')
    kills = {workload_hash(str(n)): LastKill(1_700_000_000 + n, 60) for n in range(15_000)}
    large = msgspec.structs.replace(led(), last_kills=kills)
    text = encode(large)
    assert len(text.encode()) < 2**19  # half of what a ConfigMap takes
    assert "\n" not in text
    assert decode(text) == large


def test_lone_surrogates_do_not_stop_a_halt() -> None:
    """Bytes that are no UTF-8, as a terminal lets them in, become question marks."""
    why = "gr\udcfcn"
    text = encode(msgspec.structs.replace(led(), halt=Halt("ann", why, NOW)))
    assert decode(text).halt == Halt("ann", "gr?n", NOW)


@named_rows(
    ("text", "why"),
    {
        "empty": ("", "it is empty"),
        "blank": (" \n\t", "it is empty"),
        "open brace": ("{", "truncated"),
        "YAML": ("version: 1", "malformed"),
        "cut short": (encode(led())[:-1], "truncated"),
        "deep array": ("[" * 100_000, "Expected `object`"),
        # Only the size of the stack limits the depth.
        "deep version": ('{"version":' + "[" * 1_000_000, "nested too deeply"),
        "no sections": (
            "{}",
            "it lacks version, revision, halt, paused, leader, intents, outcomes, ",
        ),
        "version as text": (sections(version="1"), "Expected `int`, got `str`"),
        "one section missing": (sections(halt=...), "it lacks halt"),
        "two sections missing": (
            sections(lastKills=..., intents=...),
            "it lacks intents, lastKills",
        ),
        "halt without a reason": (
            sections(halt={"who": "ann"}),
            "Object missing required field `why`",
        ),
        "no time zone": (
            sections(halt={"who": "a", "why": "b", "at": "2026-03-04T10:00:00"}),
            "timezone",
        ),
        "intents as a list": (sections(intents=[]), "Expected `object`, got `array`"),
        "unknown result": (
            sections(intents=plain(result="exploded")),
            "Invalid enum value 'exploded'",
        ),
        "negative time": (sections(lastKills={"0" * 12: [-1, 0]}), "Expected `int` >= 0"),
        "huge time": (sections(lastKills={"0" * 12: [10**12, 0]}), "Expected `int` <= 30000000000"),
    },
)
def test_invalid_text_is_refused_with_a_reason(text: str, why: str) -> None:
    """Whatever is not exactly a ledger of this version is refused, and the reason can be read."""
    with pytest.raises(ValueError, match=re.escape(why)):
        decode(text)


def test_a_ledger_of_an_older_chaosd_is_valid() -> None:
    """These sections were there from the start. A new one must not be asked for, or each upgrade
    would forget limits and halt everything."""
    first = "version revision halt paused leader intents outcomes lastKills lastDryKills requests"
    whole = json.loads(encode(led()))
    assert decode(json.dumps({name: whole[name] for name in (*first.split(), "resumed")})) == led()


def test_a_reason_code_of_another_version_is_accepted() -> None:
    """A person was told it within the last hour; a new ledger would be halted."""
    reported = (Reason(Code.HALTED, "by ann"),)
    text = encode(Ledger(requests={"a": Request("a", "web", "ann", NOW, NOW, reasons=reported)}))
    (reason,) = decode(text.replace('"halted"', '"etcdBackup"')).requests["a"].reasons
    assert str(reason) == "etcdBackup: by ann"


def test_a_ledger_of_a_newer_chaosd_is_not_damaged() -> None:
    """Another exception tells them apart: it stays as it is."""
    with pytest.raises(LedgerNewer, match="that release has to run"):
        decode(sections(version=VERSION + 1, novelty={}))


JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | TEXTS,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(TEXTS, inner, max_size=3),
    max_leaves=6,
)
TOP = st.fixed_dictionaries(
    {"version": st.integers(1, VERSION)},
    optional={name: JSON for name in json.loads(sections()) if name != "version"},
)


@pytest.mark.slow
@settings(max_examples=60)
@given(st.text() | JSON.map(json.dumps) | TOP.map(json.dumps))
@example("1" * 5000)
@example(f'{{"lastKills": {{"{"0" * 12}": [{"1" * 5000}, 0]}}}}')
@example(f'{{"revision": {"1" * 5000}}}')
@example('{"a":' * 3000)
def test_no_text_crashes_the_decoder(text: str) -> None:
    """Any text is a ledger or damaged."""
    open_intents(text)
    with suppress(ValueError):
        assert decode(encode(decode(text))) == decode(text)
