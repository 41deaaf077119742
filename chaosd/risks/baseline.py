"""Compares findings with those of an earlier run."""

import os
from collections.abc import Callable, Hashable, Sequence
from typing import NamedTuple

import msgspec
from msgspec import Struct

from chaosd.findings import Finding


class KnownFinding(Struct, frozen=True):
    """What is read of an earlier finding. Its text and its line may have changed since."""

    rule: str
    about: str
    what: str = ""
    place: str = ""


class Comparison(Struct, frozen=True, rename="camel"):
    """How the findings differ from a baseline."""

    new: tuple[Finding, ...]
    unchanged: int
    fixed: tuple[KnownFinding, ...]
    not_checked: tuple[KnownFinding, ...]
    """Findings of the baseline that this run could not have found."""


class Place(NamedTuple):
    file: str
    line: int


class _EarlierRun(Struct):
    findings: list[KnownFinding]


def parse_baseline(text: bytes) -> list[KnownFinding]:
    """Read the output of ``chaosd risks --output json``. Raises ValueError."""
    try:
        return msgspec.json.decode(text, type=_EarlierRun).findings
    except (msgspec.DecodeError, RecursionError) as error:
        raise ValueError(str(error).replace("`", "")) from None


def parse_place(place: str) -> Place | None:
    """Split ``file:line``. A finding in a cluster has no place."""
    file, _, line = place.rpartition(":")
    return Place(file, int(line)) if file and line.isdecimal() and len(line) < 20 else None


def existing_file(finding: Finding | KnownFinding) -> str | None:
    """The absolute path of a finding's file, if that is still there."""
    place = parse_place(finding.place)
    return os.path.abspath(place.file) if place and os.path.exists(place.file) else None


def compare(
    findings: Sequence[Finding],
    baseline: Sequence[KnownFinding],
    was_checked: Callable[[KnownFinding], bool],
) -> Comparison:
    """Match findings by rule, object and file. Each one of the baseline excuses only one.

    If a file of the baseline is gone, its findings match in any file: it may have been renamed.
    """
    unmatched: dict[Hashable, list[KnownFinding]] = {}
    for known in baseline:
        unmatched.setdefault((known.rule, known.about, existing_file(known)), []).append(known)
    new = []
    for finding in findings:
        in_same_file = unmatched.get((finding.rule, finding.about, existing_file(finding)))
        if matches := in_same_file or unmatched.get((finding.rule, finding.about, None)):
            matches.pop()
        else:
            new.append(finding)
    gone = [known for matches in unmatched.values() for known in matches]
    return Comparison(
        new=tuple(new),
        unchanged=len(findings) - len(new),
        fixed=tuple(known for known in gone if was_checked(known)),
        not_checked=tuple(known for known in gone if not was_checked(known)),
    )
