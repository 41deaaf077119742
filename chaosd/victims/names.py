"""Match names against `select.names` without backtracking.

Whoever owns a workload chooses its name. `re` needs years to match an innocent pattern such as
``^([a-z]+-?)+-api$`` against a long name, and no other thread runs meanwhile. So Python only parses
such a pattern here, and all ways through it are followed at once. A set of positions in the name is
an int in which bit ``n`` stands for position ``n``.

Most patterns, like ``^api-.*$``, have so few ways through them that `re` is safe, and much faster.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from math import inf

# Private, but the only way to read patterns exactly as `re` does. The tests compare the two.
from re import _compiler, _parser  # type: ignore[attr-defined]
from typing import Any

_SINGLE = frozenset({"LITERAL", "NOT_LITERAL", "ANY", "IN", "AT", "FAILURE"})
"""What takes one character, or none."""
_MAX_NAME_LENGTH = 253
_MAX_WAYS = 2000
"""With no more ways through a pattern, `re` takes a few milliseconds for the worst name."""


@dataclass(frozen=True, eq=False)
class _Pattern:
    """Steps in their order, each with its kind and what that kind needs."""

    steps: tuple[tuple[str, Any], ...]


class _NeedsBacktrackingError(Exception):
    """Backreferences, atomic groups and possessive repeats depend on the order of the tries."""


def name_matches(pattern: str, name: str) -> bool:
    """Whether a part of ``name`` matches, as by `re.search`."""
    parsed = _parse(pattern)
    if not isinstance(parsed, _Pattern):
        return parsed.search(name) is not None
    everywhere = (2 << len(name)) - 1
    return bool(_Search(name).advance(parsed, everywhere))


@lru_cache(maxsize=256)
def _parse(pattern: str) -> _Pattern | re.Pattern[str]:
    """Parse a pattern, or compile it if `re` should match it, or only `re` can."""
    tree = _parser.parse(pattern)
    try:
        parsed = _compile_steps(tree, tree.state.flags)
    except _NeedsBacktrackingError:
        return re.compile(pattern)
    return parsed if _count_ways(parsed) > _MAX_WAYS else re.compile(pattern)


def _count_ways(pattern: _Pattern) -> float:
    """An upper limit of the ways that `re` may try from one position."""
    ways = 1.0
    for kind, argument in pattern.steps:
        if kind == "either":
            ways *= sum(map(_count_ways, argument))
        elif kind == "lookaround":
            ways *= _count_ways(argument[0]) + 1
        elif kind == "repeat":
            body, least, most = argument
            is_simple = _count_ways(body) == 1 and least <= _MAX_NAME_LENGTH
            ways *= min(most, _MAX_NAME_LENGTH) + 1 if is_simple else inf
    return ways


def _compile_steps(tree: Any, flags: int) -> _Pattern:
    steps: list[tuple[str, Any]] = []
    for operator, argument in tree:
        kind = str(operator)
        if kind in _SINGLE:
            single = _parser.SubPattern(_parser.State(), [(operator, argument)])
            steps.append(("single", _compiler.compile(single, flags)))
        elif kind == "SUBPATTERN":
            _, added, removed, body = argument
            steps += _compile_steps(body, (flags | added) & ~removed).steps
        elif kind == "BRANCH":
            steps.append(("either", tuple(_compile_steps(branch, flags) for branch in argument[1])))
        elif kind in ("MAX_REPEAT", "MIN_REPEAT"):
            least, most, body = argument
            steps.append(("repeat", (_compile_steps(body, flags), least, most)))
        elif kind in ("ASSERT", "ASSERT_NOT"):
            direction, body = argument
            behind = body.getwidth()[0] if direction < 0 else 0
            steps.append(("lookaround", (_compile_steps(body, flags), behind, kind == "ASSERT")))
        else:
            raise _NeedsBacktrackingError
    return _Pattern(tuple(steps))


def _positions(bits: int) -> Iterator[int]:
    while bits:
        lowest = bits & -bits
        yield lowest.bit_length() - 1
        bits ^= lowest


class _Search:
    """One search in one name. No repeated part is matched twice from the same position."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._known_ends: dict[tuple[_Pattern, int], int] = {}

    def advance(self, pattern: _Pattern, starts: int) -> int:
        """Where matches of ``pattern`` end that begin at any of ``starts``."""
        for kind, argument in pattern.steps:
            if not starts:
                break
            starts = self._step(kind, argument, starts)
        return starts

    def _step(self, kind: str, argument: Any, starts: int) -> int:
        ends = 0
        if kind == "single":
            for start in _positions(starts):
                if match := argument.match(self._name, start):
                    ends |= 1 << match.end()
        elif kind == "either":
            for branch in argument:
                ends |= self.advance(branch, starts)
        elif kind == "lookaround":
            body, behind, wanted = argument
            for start in _positions(starts):
                if bool(start >= behind and self._ends(body, start - behind)) == wanted:
                    ends |= 1 << start
        else:
            body, least, most = argument
            ends = self._repeat(body, least, most, starts)
        return ends

    def _repeat(self, body: _Pattern, least: int, most: int, starts: int) -> int:
        # More rounds than the name has positions change nothing.
        for _ in range(min(least, len(self._name) + 1)):
            starts = self._advance_once(body, starts)
        ends = starts
        for _ in range(most - least):
            starts = self._advance_once(body, starts) & ~ends
            if not starts:
                break
            ends |= starts
        return ends

    def _advance_once(self, body: _Pattern, starts: int) -> int:
        ends = 0
        for start in _positions(starts):
            ends |= self._ends(body, start)
        return ends

    def _ends(self, body: _Pattern, start: int) -> int:
        if (body, start) not in self._known_ends:
            self._known_ends[body, start] = self.advance(body, 1 << start)
        return self._known_ends[body, start]
