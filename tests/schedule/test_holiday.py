"""Public holidays of countries and subdivisions."""

from datetime import date

import pytest

from chaosd.schedule.windows import check_holidays, holidays_in


@pytest.mark.parametrize(
    ("country", "subdivision", "day", "is_holiday"),
    [
        ("DE", None, date(2026, 10, 3), True),
        ("DE", "BE", date(2026, 3, 8), True),  # only in Berlin
        ("DE", "BY", date(2026, 3, 8), False),
        ("DE", None, date(2026, 3, 8), False),
        ("GB", None, date(2027, 3, 29), True),  # all but Scotland
        ("GB", None, date(2027, 11, 30), False),  # only Scotland
        ("GB", "none", date(2027, 3, 29), False),
        ("GB", "none", date(2027, 12, 25), True),
        ("SI", "none", date(2027, 12, 25), True),  # it has no regions
        ("SI", None, date(2027, 12, 25), True),
        ("US", None, date(2027, 10, 11), True),  # federal
        ("US", None, date(2026, 7, 3), True),  # the 4th is a Saturday
        ("US", None, date(2027, 12, 31), True),  # for a New Year's Day of the next year
        ("DEU", None, date(2026, 12, 25), True),
    ],
)
def test_holidays(country: str, subdivision: str | None, day: date, is_holiday: bool) -> None:
    """Days are holidays where they are kept."""
    assert (day in holidays_in(country, subdivision, day.year)) is is_holiday


@pytest.mark.parametrize(
    ("country", "subdivision", "advice"),
    [
        ("XX", None, "unknown country 'XX': write a two-letter code"),
        ("GER", None, "write a two-letter code"),
        ("Germany", None, "write a two-letter code"),
        ("", None, "write a two-letter code"),
        ("DE", "ZZ", "DE has no subdivision 'ZZ': write one of BB, BE"),
        ("DE", "", "write one of BB, BE"),
        ("FI", "X", "or none for the national holidays alone"),
        ("SI", "X", "leave subdivision out"),
    ],
)
def test_unknown_holidays(country: str, subdivision: str | None, advice: str) -> None:
    """A country or subdivision without holidays is refused, with what to write."""
    for ask in (
        lambda: check_holidays(country, subdivision),
        lambda: holidays_in(country, subdivision, 2026),
    ):
        with pytest.raises(ValueError, match=r".") as caught:
            ask()
        assert advice in str(caught.value)
