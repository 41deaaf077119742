"""Durations: parsing, error hints, and formatting."""

from contextlib import suppress
from datetime import timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaosd.duration import parse, render

SECONDS = st.integers(min_value=1, max_value=36_500 * 86_400)


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("1s", 1),
        ("90s", 90),
        ("05m", 300),
        ("1h30m", 5_400),
        ("36h", 129_600),
        ("2d", 172_800),
        ("1w", 604_800),
        ("1w2d3h4m5s", 604_800 + 2 * 86_400 + 3 * 3_600 + 4 * 60 + 5),
        ("0h1s", 1),
        ("1.5h", 5_400),
        ("0.1m", 6),
        ("90min", 5_400),
        ("1h 30m", 5_400),
        ("2 days", 172_800),
        ("1 Week 1 second", 604_801),
        ("1H", 3_600),
        (" 5m\n", 300),
        ("36500d", 36_500 * 86_400),
    ],
)
def test_durations_that_parse(text: str, seconds: int) -> None:
    """Units add up, in the one order that is legal."""
    assert parse(text) == timedelta(seconds=seconds)


@pytest.mark.parametrize(
    ("text", "advice"),
    [
        ("", "write one such as 90s, 1h30m, 2d or 1w"),
        ("90", "write one such as 90s, 1h30m, 2d or 1w"),
        ("1M", "write one such as 90s, 1h30m, 2d or 1w"),
        ("1 month", "write one such as 90s, 1h30m, 2d or 1w"),
        ("1,5h", "write one such as 90s, 1h30m, 2d or 1w"),
        ("1.500h", "write one such as 90s, 1h30m, 2d or 1w"),
        ("1h30", "write one such as 90s, 1h30m, 2d or 1w"),
        ("1.5s", "write one such as 90s, 1h30m, 2d or 1w"),
        ("-5m", "write one such as 90s, 1h30m, 2d or 1w"),
        ("30m1h", "write one such as 90s, 1h30m, 2d or 1w"),
        ("1h1h", "write one such as 90s, 1h30m, 2d or 1w"),
        ("500ms", "write one such as 90s, 1h30m, 2d or 1w"),
        ("٣s", "write one such as 90s, 1h30m, 2d or 1w"),
        ("m", "write one such as 90s, 1h30m, 2d or 1w"),
        ("9" * 5_000 + "s", "write one such as 90s, 1h30m, 2d or 1w"),
        ("36501d", "write 36500d or less"),
        ("0s", "write a duration of at least 1s"),
        ("0w0d", "write a duration of at least 1s"),
    ],
)
def test_durations_that_are_refused(text: str, advice: str) -> None:
    """Every refusal says what to write instead."""
    with pytest.raises(ValueError, match=r".") as caught:
        parse(text)
    assert advice in str(caught.value)


@pytest.mark.parametrize("text", ["0s", "0m", "0w0d0h0m0s"])
def test_zero_where_it_is_allowed(text: str) -> None:
    """A caller for whom zero has a meaning can have it."""
    assert parse(text, zero=True) == timedelta(0)


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (0, "0s"),
        (0.9, "0s"),
        (59, "59s"),
        (60, "1m"),
        (90, "90s"),
        (5_400, "90m"),
        (7_985, "2h13m5s"),
        (129_600, "36h"),
        (604_800, "1w"),
        (8 * 86_400, "8d"),
        (365 * 86_400, "365d"),
        (604_800 + 3_600, "7d1h"),
        (-90, "-90s"),
    ],
)
def test_rendering(seconds: float, text: str) -> None:
    """The text is short, and readable rather than shortest."""
    assert render(timedelta(seconds=seconds)) == text


@given(SECONDS)
def test_what_is_rendered_parses_back(seconds: int) -> None:
    """No duration changes on its way through text."""
    assert parse(render(timedelta(seconds=seconds))) == timedelta(seconds=seconds)


@given(st.text(alphabet="0123456789wdhms.- +eminsy", max_size=12))
def test_any_text_parses_or_is_refused(text: str) -> None:
    """Nothing but ValueError comes out."""
    with suppress(ValueError):
        assert parse(text)
