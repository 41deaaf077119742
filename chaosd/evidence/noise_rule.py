"""Decides whether a service's usual errors, its *noise*, explain the errors during a kill.

For example, 2% of a path's requests fail all day. Then three failures within two seconds mean
nothing, but six in a row do. Noise is spread evenly over the time before, during and after a kill,
and harm is not. So the rule asks how often chance alone would pack the failures so densely.

The input is a ``Noise``: how many of chaosd's test requests failed around a kill, and how many in
the *stretch*, the run of requests in which the failures were densest. The code that evaluates those
requests calls :func:`judge_noise`, to learn which failures to hold against the workload.

The rule is for errors that come one by one. A service that fails in bursts still gets no result if
one comes before the kill, and is blamed if one comes during it.
"""

import math
from enum import Enum, auto

from chaosd.ledger.noise import Noise

MIN_STRETCH = 3
"""Fewer failures are single lost requests."""
# Many stretches are compared, so chance crosses these two limits about three times as often.
_MAX_CHANCE_OF_HARM = 1e-5
"""A stretch that is less likely than this is the kill's harm."""
_MAX_CHANCE_OF_DOUBT = 0.01
"""A stretch that is less likely than this is unusual, and may be harm."""
_MAX_NOISE_SHARE = 0.06
"""With more noise, chance can make half of the requests fail for a second, which fails a kill."""
_DENSE_SHARE = 0.2
"""If this share of a stretch's requests failed, they aren't thinly spread."""


class NoiseVerdict(Enum):
    """What becomes of the failures that a :class:`Noise` counts."""

    HARM = auto()
    """The failures of the stretch are too dense for chance."""
    EXPLAINED = auto()
    """The noise explains the failures."""
    UNCLEAR = auto()
    """The stretch may be harm or noise."""
    HIDES_LIMIT = auto()
    """There is so much noise that it could hide an outage that would fail the kill."""
    ABSENT = auto()
    """No noise was seen, so each failure counts."""
    SUSPECTED = auto()
    """No noise was seen, but the failures are as thinly spread as noise is. They fail no kill."""


def judge_noise(noise: Noise, near_limit: float) -> NoiseVerdict:
    """Decide whether failed test requests are the kill's harm, or the service's usual errors.

    Failures for less than ``near_limit`` seconds are allowed in any case.
    """
    chance = chance_of_stretch(noise)
    if chance < _MAX_CHANCE_OF_HARM:
        return NoiseVerdict.HARM
    is_unusual = chance < _MAX_CHANCE_OF_DOUBT
    # Nothing failed before the kill, or after the recovery. Rare noise can still have been missed.
    if not noise.is_seen:
        is_dense = noise.stretch_failed >= _DENSE_SHARE * noise.stretch_tries
        return NoiseVerdict.ABSENT if is_unusual or is_dense else NoiseVerdict.SUSPECTED
    if hides_limit(noise.failed, noise.tries):
        return NoiseVerdict.HIDES_LIMIT
    # A short stretch wouldn't fail the kill even if it were harm, so its cause doesn't matter.
    if is_unusual and noise.stretch_seconds >= near_limit:
        return NoiseVerdict.UNCLEAR
    return NoiseVerdict.EXPLAINED


def hides_limit(failed: int, tries: int) -> bool:
    """Whether so many requests fail anyway that no kill can pass."""
    return failed > _MAX_NOISE_SHARE * tries


def chance_of_stretch(noise: Noise) -> float:
    """Estimate how likely randomly placed failures have as many in a stretch of that length."""
    if noise.stretch_failed < MIN_STRETCH:
        return 1.0
    # One failure begins the stretch. Its other requests are drawn from all the remaining ones, so
    # the number of further failures in it is hypergeometric.
    tries, failed, drawn = noise.tries - 1, noise.failed - 1, noise.stretch_tries - 1
    fewest = max(noise.stretch_failed - 1, drawn + failed - tries)
    all_ways = _log_comb(tries, drawn)
    chance = sum(
        math.exp(_log_comb(failed, count) + _log_comb(tries - failed, drawn - count) - all_ways)
        for count in range(fewest, min(failed, drawn) + 1)
    )
    # Any of the failures could have begun the stretch.
    return min(1.0, noise.failed * chance)


def _log_comb(total: int, chosen: int) -> float:
    """Return the logarithm of "total choose chosen", which itself may not fit into a float."""
    return math.lgamma(total + 1) - math.lgamma(chosen + 1) - math.lgamma(total - chosen + 1)
