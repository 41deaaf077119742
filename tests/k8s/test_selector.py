"""Label selectors: what parses and to what, what matches, what is refused and where."""

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaosd.k8s.selector import (
    Requirement,
    Selector,
    from_label_selector,
    key_problem,
    value_problem,
)


@pytest.mark.parametrize(
    ("text", "canonical"),
    [
        ("", ""),
        (" \t\n", ""),
        ("a==b", "a=b"),
        (" a  =\tb ", "a=b"),
        ("a=,b", "a=,b"),
        ("a!=b", "a!=b"),
        ("a in (x,y)", "a in (x,y)"),
        ("a in(y, x ,y)", "a in (x,y)"),
        ("a notin (x)", "a!=x"),
        ("a in (x,)", "a in (,x)"),
        ("a in (,)", "a="),
        ("a notin ( )", "a!="),
        ("! a", "!a"),
        ("a > 1,b<20", "a>1,b<20"),
        ("!notin,in in (in)", "!notin,in=in"),
        (
            "app.kubernetes.io/name=web,tier notin (db,cache),!x",
            "app.kubernetes.io/name=web,tier notin (cache,db),!x",
        ),
    ],
)
def test_selectors_that_parse(text: str, canonical: str) -> None:
    """Every form of the language has one canonical text."""
    selector = Selector.parse(text)
    assert selector.text == canonical
    assert bool(selector) is bool(canonical)


@pytest.mark.parametrize(
    ("text", "at", "advice"),
    [
        ("a=b,", 5, "expected a condition like a=b"),
        (",a", 1, "expected a condition"),
        ("a,,b", 3, "expected a condition"),
        ("!", 1, "expected a condition"),
        ("!!a", 1, "expected a condition"),
        ("!a=b", 1, "expected a condition"),
        ("ok, a b", 5, "expected a condition"),
        ("a~b", 1, "'a~b' is not a valid label key"),
        ("a===b", 1, "expected a condition"),
        ("a=b=c", 1, "expected a condition"),
        ("a=(b)", 1, "expected a condition"),
        ("a!b", 1, "expected a condition"),
        ("a>", 1, "expected a condition"),
        ("a>=1", 1, "expected a condition"),
        ("a>b", 1, "expected a whole number after >"),
        ("a<1.5", 1, "expected a whole number after <"),
        (f"a<{2**63}", 1, "expected a whole number after <"),
        ("a in", 1, "expected a condition"),
        ("a in b", 1, "expected a condition"),
        ("a in (b", 1, "expected a condition"),
        ("a in (b))", 1, "expected a condition"),
        ("ain (b)", 1, "expected a condition"),
        ("a IN (b)", 1, "expected a condition"),
        ("a in (b c)", 1, "'b c' is not a valid label value"),
        ("a=-b", 1, "'-b' is not a valid label value"),
        ("a=b.", 1, "'b.' is not a valid label value"),
        ("a=" + "v" * 64, 1, "at most 63"),
        ("-a", 1, "'-a' is not a valid label key"),
        ("k" * 64, 1, "at most 63"),
        ("/a", 1, "before / must be a DNS name"),
        ("a/", 1, "'a/' is not a valid label key"),
        ("a/b/c", 1, "before / must be a DNS name"),
        ("A.io/a", 1, "DNS name in lower case"),
        ("x..y/a", 1, "DNS name"),
        ("p" * 254 + "/a", 1, "at most 253"),
        ("a=grün", 1, "'grün' is not a valid label value"),
    ],
)
def test_selectors_that_do_not_parse(text: str, at: int, advice: str) -> None:
    """An error is answered with its place and what was expected there."""
    with pytest.raises(ValueError, match=rf"character {at}: .*{re.escape(advice)}"):
        Selector.parse(text)


@pytest.mark.parametrize(
    ("text", "labels", "matches"),
    [
        ("", {}, True),
        ("", {"a": "b"}, True),
        ("a=b", {"a": "b"}, True),
        ("a=b", {"a": "c"}, False),
        ("a=b", {}, False),
        ("a=", {"a": ""}, True),
        ("a=", {}, False),
        ("a!=b", {"a": "b"}, False),
        ("a!=b", {"a": "c"}, True),
        ("a!=b", {}, True),
        ("a in (b,c)", {"a": "c"}, True),
        ("a in (b,c)", {"a": "d"}, False),
        ("a in (b,c)", {}, False),
        ("a in (b,)", {"a": ""}, True),
        ("a notin (b,c)", {"a": "c"}, False),
        ("a notin (b,c)", {"a": "d"}, True),
        ("a notin (b,c)", {}, True),
        ("a", {"a": ""}, True),
        ("a", {"b": ""}, False),
        ("!a", {"a": ""}, False),
        ("!a", {}, True),
        ("a=b,c!=d", {"a": "b"}, True),
        ("a=b,c!=d", {"a": "b", "c": "d"}, False),
    ],
)
def test_matching(text: str, labels: dict[str, str], matches: bool) -> None:
    """All conditions must hold; only the negative ones hold for an absent label."""
    assert Selector.parse(text).matches(labels) is matches


NAMES = st.from_regex(r"[A-Za-z0-9]([-A-Za-z0-9_.]{0,8}[A-Za-z0-9])?", fullmatch=True)
KEYS = st.builds(
    lambda prefix, name: f"{prefix}/{name}" if prefix else name,
    st.sampled_from(["", "chaosd.io", "app.kubernetes.io"]),
    NAMES,
)
VALUES = st.one_of(st.just(""), NAMES)
REQUIREMENTS = st.builds(
    Requirement,
    KEYS,
    st.sets(VALUES, max_size=4).map(lambda values: tuple(sorted(values))),
    st.booleans(),
)


@pytest.mark.slow
@given(st.lists(REQUIREMENTS, max_size=5))
def test_canonical_text_reads_back(requirements: list[Requirement]) -> None:
    """The text of any selector parses to that selector."""
    text = ",".join(map(str, requirements))
    assert Selector.parse(text) == Selector(text, tuple(requirements))


@given(st.text(alphabet="ab=!<>(),in /.-1\t", max_size=20))
def test_any_text_parses_or_is_refused_with_a_place(text: str) -> None:
    """No text escapes as another exception, and what parses is stable in its canonical form."""
    try:
        selector = Selector.parse(text)
    except ValueError as refused:
        complaint = str(refused)
    else:
        assert Selector.parse(selector.text) == selector
        return
    assert re.search(r"at character \d+: ", complaint)


@pytest.mark.parametrize(
    ("given_object", "text"),
    [
        ({}, ""),
        ({"matchLabels": {}}, ""),
        ({"matchLabels": None, "matchExpressions": None}, ""),
        ({"matchLabels": {"b": "2", "a": "1"}}, "a=1,b=2"),
        ({"matchLabels": {"a": ""}}, "a="),
        (
            {
                "matchLabels": {"a": "1"},
                "matchExpressions": [
                    {"key": "b", "operator": "In", "values": ["y", "x"]},
                    {"key": "c", "operator": "NotIn", "values": ["z"]},
                    {"key": "d", "operator": "Exists"},
                    {"key": "e", "operator": "DoesNotExist", "values": []},
                ],
            },
            "a=1,b in (x,y),c!=z,d,!e",
        ),
    ],
)
def test_selector_objects(given_object: dict[str, object], text: str) -> None:
    """A LabelSelector object means what its query would."""
    assert from_label_selector(given_object) == Selector.parse(text)


def test_an_absent_selector_selects_nothing_and_an_empty_one_everything() -> None:
    """As a PodDisruptionBudget of policy/v1: null selects no pod, {} all of its namespace."""
    assert from_label_selector(None) is None
    everything = from_label_selector({})
    assert everything is not None
    assert not everything
    assert everything.matches({})
    assert everything.matches({"a": "b"})


@pytest.mark.parametrize(
    ("given_object", "complaint"),
    [
        ({"matchLabels": ["a"]}, "expected a map matchLabels"),
        ({"matchLabels": {"-": "x"}}, "'-' is not a valid label key"),
        ({"matchExpressions": "a"}, "a list matchExpressions"),
        ({"matchExpressions": ["a"]}, "a list matchExpressions"),
        ({"matchExpressions": [{"key": "a"}]}, "a list matchExpressions"),
        ({"matchExpressions": [{"key": "a", "operator": "in"}]}, "a list matchExpressions"),
        ({"matchExpressions": [{"operator": "Exists"}]}, "a list matchExpressions"),
    ],
)
def test_selector_objects_that_break_the_rules(
    given_object: dict[str, object], complaint: str
) -> None:
    """A malformed object is refused with its place instead of selecting too much."""
    with pytest.raises(ValueError, match=complaint):
        from_label_selector(given_object)


@pytest.mark.parametrize(
    "key", ["a", "a.b-c_d", "chaosd.io/enabled", "a" * 63, "9/9", "p" * 253 + "/a"]
)
def test_keys_that_are_legal(key: str) -> None:
    """Names with and without a DNS prefix."""
    assert key_problem(key) is None


@pytest.mark.parametrize("value", ["", "a", "1.2.3", "A_b-C", "v" * 63])
def test_values_that_are_legal(value: str) -> None:
    """Up to 63 characters, or none at all."""
    assert value_problem(value) is None


@pytest.mark.parametrize(
    ("labels", "above", "below"),
    [
        ({"tier": "10"}, True, False),
        ({"tier": "2"}, False, False),
        ({"tier": "01"}, False, True),
        ({"tier": "gold"}, False, False),
        ({"tier": ""}, False, False),
        ({"tier": str(2**63)}, False, False),
        ({}, False, False),
    ],
)
def test_only_integers_are_compared(labels, above, below):
    """As in Kubernetes, a label that is missing or is no number is neither above nor below."""
    assert Selector.parse("tier > 2").matches(labels) is above
    assert Selector.parse("tier < 2").matches(labels) is below
