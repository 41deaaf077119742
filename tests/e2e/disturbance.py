"""When a scene is played once more: only if its control explains all that went wrong.

A control is something that the test's client measures, and that no answer of chaosd can change.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

import pytest

type Stall = tuple[float, float]
"""From when until when a control was held up."""

_PROPERTY = "disturbed"


@dataclass(frozen=True)
class Mismatch:
    """A check that didn't pass. ``disturbance`` is what the control met, if that explains it."""

    text: str
    disturbance: str | None = None
    details: str = ""

    def __str__(self) -> str:
        return f"{self.text} ({self.disturbance})" if self.disturbance else self.text


type Play = Callable[[], Iterable[Mismatch]]


class Referee:
    def __init__(self, say: Callable[[str], None]) -> None:
        self._say = say

    def play(self, first: Play, again: Play | None = None) -> None:
        """Play a scene, and once more if it was disturbed. Each play must deploy its own workloads.

        An exception, such as a failed assertion, is never retried.
        """
        if not (disturbed := _fail_unless_explained(first)):
            return
        self._say(f"disturbed, and played once more: {'; '.join(map(str, disturbed))}")
        if disturbed := _fail_unless_explained(again or first):
            self._say(f"disturbed twice: {'; '.join(map(str, disturbed))}")
            advice = "disturbed twice, so chaosd wasn't checked. Run it on a quieter machine"
            raise AssertionError(f"{advice}\n{_describe(disturbed)}")


def _fail_unless_explained(play: Play) -> list[Mismatch]:
    mismatches = list(play())
    if not all(mismatch.disturbance for mismatch in mismatches):
        raise AssertionError(_describe(mismatches))
    return mismatches


def _describe(mismatches: Sequence[Mismatch]) -> str:
    details = dict.fromkeys(mismatch.details for mismatch in mismatches)
    return "\n".join([*map(str, mismatches), *details])


def overlaps(stalls: Iterable[Stall], began: float, ended: float) -> bool:
    return any(start <= ended and began <= end for start, end in stalls)


def clip(stalls: Iterable[Stall], began: float, ended: float) -> list[Stall]:
    """The parts of these stalls that lie within this time."""
    return [(max(a, began), min(b, ended)) for a, b in stalls if a <= ended and began <= b]


def count_seconds(stalls: Iterable[Stall]) -> float:
    """The time that these stalls cover. Where they overlap, it counts once."""
    seconds, covered = 0.0, float("-inf")
    for start, end in sorted(stalls):
        seconds += max(0, end - max(start, covered))
        covered = max(covered, end)
    return seconds


def describe_stalls(stalls: Iterable[Stall]) -> str:
    return f"the control stalled for {count_seconds(stalls):.1f} s"


@pytest.fixture
def referee(request: pytest.FixtureRequest) -> Referee:
    # A report's properties reach xdist's controller, and the output of a passed test isn't shown.
    return Referee(lambda text: request.node.user_properties.append((_PROPERTY, text)))


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    lines = [
        f"{outcome.upper()} {report.nodeid}: {text}"
        for outcome in ("passed", "failed")
        for report in terminalreporter.stats.get(outcome, ())
        for name, text in getattr(report, "user_properties", ())
        if name == _PROPERTY
    ]
    if lines:
        terminalreporter.section("disturbed scenes", yellow=True)
        terminalreporter.line("\n".join(lines))
