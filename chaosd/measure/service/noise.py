"""Take the errors that a service has anyway out of a kill's samples. Pure.

Only the owner's path gets this, in evictions, drains and crashes. Only a 5xx of the application or
a request that hangs can be noise: a refused connection or a proxy's error always counts.
``evidence/noise_rule.py`` judges the figures.
"""

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from msgspec.structs import replace

from chaosd.evidence.noise_rule import MIN_STRETCH, NoiseVerdict, chance_of_stretch, judge_noise
from chaosd.ledger.noise import Noise
from chaosd.measure.shutdown.stop_and_start import Sample

_MAX_HARMFUL_STRETCHES = 5
_MAX_SIZES = 50
"""How many sizes of a stretch are compared, so that the cost grows linearly with the failures."""
_HOPELESS_FAILURES = 4
_HOPELESS_SHARE = 0.1


class Separated(NamedTuple):
    """The ``tries`` that count, and the figures and the failures that were ``taken_out``."""

    tries: Sequence[Sample]
    noise: Noise
    taken_out: Sequence[Sample] = ()


def is_hopeless(baseline: Sequence[Sample]) -> bool:
    """Whether the failures before a kill are more than noise, so that more tries won't help."""
    failed = [tried for tried in baseline if tried.error]
    if not all(tried.may_be_noise for tried in failed):
        return True
    if not any(tried.is_served for tried in baseline):
        return len(failed) >= MIN_STRETCH
    return len(failed) > _HOPELESS_FAILURES + _HOPELESS_SHARE * len(baseline)


def separate_noise(
    tries: Sequence[Sample], kill: tuple[float, float], near_limit: float, *, is_seen: bool
) -> Separated:
    """Set the harmful stretches aside, and take out the other failures if noise was seen.

    The ``kill`` may have caused failures between its two times. With ``is_seen``, earlier tries
    have shown noise.
    """
    rest = list(tries)
    for _ in range(_MAX_HARMFUL_STRETCHES):
        noise, stretch = _find_densest(rest)
        if judge_noise(noise, near_limit) is not NoiseVerdict.HARM:
            break
        del rest[stretch]
    else:
        return Separated(tries, Noise())
    failures = [tried for tried in rest if tried.may_be_noise]
    if not (is_seen or any(not kill[0] <= tried.at < kill[1] for tried in failures)):
        return Separated(tries, noise)
    taken_out = set(failures)
    counted = [tried for tried in tries if tried not in taken_out]
    return Separated(counted, replace(noise, is_seen=True), failures)


def _find_densest(tries: Sequence[Sample]) -> tuple[Noise, slice]:
    """Find the stretch that chance explains least."""
    places = [place for place, tried in enumerate(tries) if tried.may_be_noise]

    def figures(stretch: Sequence[int]) -> Noise:
        first, last = stretch[0], stretch[-1]
        seconds = round(tries[last].at - tries[first].at, 1)
        return Noise(len(tries), len(places), last - first + 1, len(stretch), seconds)

    densest = min(
        _shortest_of_each_size(places),
        key=lambda it: (chance_of_stretch(figures(it)), -len(it)),
        default=None,
    )
    if densest is None:
        return Noise(len(tries), len(places)), slice(0)
    core = _without_stragglers(densest)
    return figures(densest), slice(core[0], core[-1] + 1)


def _shortest_of_each_size(places: Sequence[int]) -> Iterator[Sequence[int]]:
    for size in range(len(places), MIN_STRETCH - 1, -1 - len(places) // _MAX_SIZES):
        lengths = [last - first for first, last in zip(places, places[size - 1 :], strict=False)]
        start = lengths.index(min(lengths))
        yield places[start : start + size]


def _without_stragglers(stretch: Sequence[int]) -> Sequence[int]:
    """Noise next to a short burst would make it seem longer."""
    inner_gap = (stretch[-2] - stretch[1]) / max(1, len(stretch) - 3)
    is_first_far = stretch[1] - stretch[0] > 2 * inner_gap
    is_last_far = stretch[-1] - stretch[-2] > 2 * inner_gap
    return stretch[is_first_far : len(stretch) - is_last_far]


def without_lone_failures(of_one_pod: Sequence[Sample]) -> list[Sample]:
    """Drop the possible noise after which the pod served again at once."""
    runs = [[*run] for _, run in groupby(of_one_pod, lambda tried: tried.may_be_noise)]
    kept: list[Sample] = []
    for run, following in zip(runs, (*runs[1:], None), strict=False):
        is_lone = run[0].may_be_noise and len(run) < MIN_STRETCH
        if not (is_lone and following and following[0].is_served):
            kept += run
    return kept
