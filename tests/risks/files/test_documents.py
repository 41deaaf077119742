"""YAML and JSON are read as kubectl reads them."""

import io
import json
from typing import Any

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from chaosd.risks.files.documents import Unreadable, read_documents, read_text, split


def values(text: str) -> list[Any]:
    return [document.value for part in split(text.encode()) for document in read_documents(part)]


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("a: [yes, Off, y, 'no', ~, Null]", [True, False, True, "no", None, None]),
        ("a: [0644, 0o17, 0x1F, 1_000, 09, 1e3, .5]", [420, 15, 31, 1000, 9, 1000, 0.5]),
        ("a: [22:22, 2026-01-02, 1.2.3, 50%, =]", ["22:22", "2026-01-02", "1.2.3", "50%", "="]),
        ("a: [!!str 1, !!int '2', !Ref 3]", ["1", 2, "3"]),
        ("a: {on: 1, 80: 2}", {"true": 1, "80": 2}),
        ("a: 1\na: 2", 2),
        ("a: b\t# a tab", "b"),
        ("x: &x {k: 1, l: 1}\na: {<<: *x, k: 2}", {"k": 2, "l": 1}),
        ("x: &x {k: 1}\na: {k: 2, <<: *x}", {"k": 1}),
        ("x: &x {k: 1}\nz: &z {k: 2, l: 2}\na: {<<: [*x, *z]}", {"k": 1, "l": 2}),
        ("x: &x 1\nz: &x 2\na: *x", 2),
        ("%YAML 1.1\n---\na: 1\n...\n", 1),
        ('{"a": 1, # a comment\n}', 1),
        ('{"a": "\\ud83d\\ude80 \\ud83d \\\\ud83d"}', "🚀 \ufffd \\ud83d"),
    ],
)
def test_values(text: str, value: object) -> None:
    assert [document["a"] for document in values(text)] == [value]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
def test_encodings_and_line_ends(encoding: str) -> None:
    assert read_text(io.BytesIO("a: é\r\nb: 1\r".encode(encoding))) == "a: é\nb: 1\n".encode()


def test_files_with_byte_order_marks_may_be_concatenated() -> None:
    text = read_text(io.BytesIO(2 * "---\na: b --- c\n".encode("utf-8-sig")))
    assert values(text.decode()) == [{"a": "b --- c"}] * 2


@pytest.mark.parametrize("text", ['a: "b\ufeffc"', '{"a": "b\ufeffc"}'])
def test_a_value_may_contain_the_character_of_a_byte_order_mark(text: str) -> None:
    assert values(read_text(io.BytesIO(text.encode("utf-8-sig"))).decode()) == [{"a": "b\ufeffc"}]


def test_an_accent_in_another_encoding_does_no_harm() -> None:
    assert values(read_text(io.BytesIO("# é\na: 1".encode("latin-1"))).decode()) == [{"a": 1}]


BOMB = "a0: &a0 [x, x]\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}, *a{n}]\n" for n in range(40))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (BOMB, f"aliases expand to more than {10 * len(BOMB):,} values"),
        pytest.param(
            BOMB.ljust(1_000_000, "#"), "more than 1,300,000 values", marks=pytest.mark.slow
        ),
        ("a: &a [*a]", "no anchor &a"),
        ("a: " + "[" * 300 + "]" * 300, "more than 200 levels"),
        ('{"a": ' * 100_000, "more than 200 levels"),
        ("a: {<<: 1}", "<< takes a map"),
        ("a: \x00", "not YAML"),
        ('{"a": 1}\n{"b" 2}', "not JSON: expecting ':'"),
    ],
    ids=lambda text: text[:12],
)
def test_unreadable_documents(text: str, message: str) -> None:
    with pytest.raises(Unreadable, match=message):
        values(text)


TEXTS = st.text("ab -:#'\"\n\t\\é🚀{[,&*", max_size=8)
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers(-(2**63), 2**63) | TEXTS,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(TEXTS, inner, max_size=3),
    max_leaves=8,
)


@pytest.mark.slow
@settings(max_examples=40, derandomize=True, deadline=None, database=None)
@given(st.lists(st.fixed_dictionaries({"a": VALUES}), max_size=3))
def test_documents_survive_a_round_trip(written: list[dict[str, Any]]) -> None:
    assert values(yaml.safe_dump_all(written)) == written
    assert values("".join(json.dumps(value, indent="\t") for value in written)) == written
    as_list = {"items": written}
    for text in (yaml.safe_dump(as_list), json.dumps(as_list, indent=2, ensure_ascii=False)):
        assert values(text) == [*written, {"items": []}]
