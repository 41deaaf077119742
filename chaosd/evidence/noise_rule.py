"""Decides whether a service's usual errors explain those of a kill.

For example, 2% of a path's requests fail all day. Then three failures within two seconds mean
nothing, but six in a row do. Noise is spread evenly over the time before, during and after a kill,
and harm is not. So the rule asks how often chance alone would pack the failures so densely.

It is for errors that come one by one. A service that fails in bursts still gets no result if one
comes before the kill, and is blamed if one comes during it.
"""

import math
from enum import Enum, auto

from chaosd.ledger.noise import Noise

MIN_STRETCH = 3
"""Fewer failures are single lost requests."""
_MAX_CHANCE_OF_HARM = 1e-5
_MAX_CHANCE_OF_DOUBT = 0.01
"""Many stretches are compared, so each of these is crossed about three times as often."""
_MAX_RATE = 0.06
"""Beyond this, chance can make half of the requests fail for a second, which is the limit."""
_DENSE_SHARE = 0.2


class NoiseVerdict(Enum):
    """What becomes of the failures that a :class:`Noise` counts."""

    HARM = auto()
    """Those of its stretch are too dense for chance."""
    EXPLAINED = auto()
    UNCLEAR = auto()
    """Its stretch may be either."""
    HIDES_LIMIT = auto()
    ABSENT = auto()
    """No noise was seen, so each failure counts."""
    SUSPECTED = auto()
    """No noise was seen, but they are as thinly spread as noise is. They fail no kill."""


def judge_noise(noise: Noise, near_limit: float) -> NoiseVerdict:
    """Judge the figures. Failures for less than ``near_limit`` seconds are allowed in any case."""
    chance = chance_of_stretch(noise)
    if chance < _MAX_CHANCE_OF_HARM:
        return NoiseVerdict.HARM
    is_unusual = chance < _MAX_CHANCE_OF_DOUBT
    if not noise.is_seen:
        is_dense = noise.stretch_failed >= _DENSE_SHARE * noise.stretch_tries
        return NoiseVerdict.ABSENT if is_unusual or is_dense else NoiseVerdict.SUSPECTED
    if hides_limit(noise.failed, noise.tries):
        return NoiseVerdict.HIDES_LIMIT
    is_unclear = is_unusual and noise.stretch_seconds >= near_limit
    return NoiseVerdict.UNCLEAR if is_unclear else NoiseVerdict.EXPLAINED


def hides_limit(failed: int, tries: int) -> bool:
    """Whether there is so much noise that no kill can pass."""
    return failed > _MAX_RATE * tries


def chance_of_stretch(noise: Noise) -> float:
    """Estimate how likely randomly placed failures have as many in a stretch of that length.

    Any failure can begin the stretch. The number of others in it is hypergeometric.
    """
    if noise.stretch_failed < MIN_STRETCH:
        return 1.0
    others, failed, drawn = noise.tries - 1, noise.failed - 1, noise.stretch_tries - 1
    counts = range(max(noise.stretch_failed - 1, drawn + failed - others), min(failed, drawn) + 1)
    ways = (
        _log_comb(failed, count) + _log_comb(others - failed, drawn - count) for count in counts
    )
    all_ways = _log_comb(others, drawn)
    return min(1.0, noise.failed * sum(math.exp(each - all_ways) for each in ways))


def _log_comb(total: int, chosen: int) -> float:
    return math.lgamma(total + 1) - math.lgamma(chosen + 1) - math.lgamma(total - chosen + 1)
