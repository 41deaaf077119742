"""Deny rules that are valid, but leave more time open than their author probably expects."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from chaosd.config.model import Configuration
from chaosd.schedule.windows import Holidays, Rule, find_regional_holidays


def window_warnings(configuration: Configuration, year: int) -> list[str]:
    """List each warning once, though every policy has the global rules. `year` is this year."""
    windows = (configuration.windows, *(policy.windows for policy in configuration.policies))
    denials = dict.fromkeys(each.deny for each in windows)
    return [*dict.fromkeys(warning for rules in denials for warning in _warn(rules, year))]


def _warn(rules: Sequence[Rule], year: int) -> Iterator[str]:
    with_region = {
        rule.country for rule in rules if isinstance(rule, Holidays) and rule.subdivision
    }
    for rule in rules:
        if isinstance(rule, Holidays) and rule.country not in with_region:
            yield from _warn_of_regions(rule.country, year)


def _warn_of_regions(country: str, year: int) -> Iterator[str]:
    if regional := find_regional_holidays(country, year):
        region = max(regional, key=lambda region: len(regional[region]))
        yield (
            f"WARNING: without `subdivision`, only the holidays of {country} that are common to all"
            f" its regions count. For example, this rule misses {regional[region][0]},"
            f" a holiday in {region}. These regions have further holidays: {', '.join(regional)}."
        )
