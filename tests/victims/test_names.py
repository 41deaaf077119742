"""`select.names` means what it means to `re`, and no name makes it slow."""

import re

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chaosd.config.model import Select
from chaosd.reasons import Code
from chaosd.victims.names import name_matches
from chaosd.victims.opt_in import UNMARKED
from tests.victims.subjects import codes, sift, workload

SINGLE = st.sampled_from(
    ["a", "b", "-", ".", "[^a]", r"\d", "^", "$", r"\b", "", "(?i:A)", "(?<=a)", "(?<!b-)", "(?!)"]
)
FORMS = ["({})*", "({})+?", "({})?", "({}){{2}}", "({}){{1,3}}", "({}){{7,}}", "(?={})", "(?!{})"]
PATTERNS = st.recursive(
    SINGLE,
    lambda inner: st.one_of(
        st.builds("{}{}".format, inner, inner),
        st.builds("({}|{})".format, inner, inner),
        st.builds(str.format, st.sampled_from(FORMS), inner),
    ),
    max_leaves=5,
)


@settings(max_examples=150, deadline=None)
@given(PATTERNS, st.text("ab-1", min_size=1, max_size=5))
def test_it_agrees_with_re(pattern: str, name: str) -> None:
    expected = bool(re.search(pattern, name))
    assert name_matches(pattern, name) == expected
    # This matches nothing more, but is too ambiguous to be left to `re`.
    assert name_matches(f"{pattern}(x+)*", name) == expected


@pytest.mark.parametrize("pattern", [r"^(\w+)-\1$", "^(?>web)-", "^w++e", "(?i)^WEB", "(?a:^w)"])
def test_all_of_pythons_syntax_works(pattern: str) -> None:
    assert name_matches(pattern, "web-web")
    assert not name_matches(pattern, "api-web")


@pytest.mark.parametrize(
    "pattern",
    [
        "^([a-z]+-?)+-api$",
        "^(?!db)(a|aa)+-api$",
        "^(?=(a*)*-api)",
        ".*a.*a.*a.*a.*a.*a.*-api",
        "(((a*){2}){2})*-api",
    ],
)
def test_no_name_makes_a_pattern_slow(pattern: str) -> None:
    """With `re`, none of these would ever end for the first name."""
    rules = sift(Select(names=pattern))
    assert codes(rules.reasons(workload(name="a" * 253), UNMARKED)) == [Code.NAME_NOT_SELECTED]
    assert rules.reasons(workload(name="a" * 249 + "-api"), UNMARKED) == ()
