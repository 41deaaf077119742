"""Ask many witnesses whether they answer at all, apart from any kill."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from datetime import datetime

from msgspec import Struct

from chaosd.reasons import Code
from chaosd.victims.witness.samples import Answer, WitnessSource, answers_among, sample_reason

MAX_ASKED = 200
"""Witnesses in one roll call."""
_AT_ONCE = 20
_WAIT_SECONDS = 3.0


class Unreadable(Struct, frozen=True):
    """A witness that has answered no roll call ``since`` some time. ``why`` is of the last one."""

    since: datetime
    why: str
    is_out_of_reach: bool = False
    """Whether a command outside chaosd's pod asked, and got no connection."""


type Roll = Mapping[str, Unreadable | None]
"""By workload; None if its witness answered."""


def call_roll(
    source: WitnessSource,
    workloads: Iterable[str],
    now: datetime,
    last: Roll,
    on_answers: Callable[[Mapping[str, Answer]], object] = lambda _: None,
) -> Roll:
    """Read each witness once, for half a minute at most. ``last`` is the roll call before."""
    names = _fair_share(workloads)
    roll: dict[str, Unreadable | None] = dict.fromkeys(names)
    for first in range(0, len(names), _AT_ONCE):
        batch = names[first : first + _AT_ONCE]
        samples = source.read(batch, _WAIT_SECONDS)
        on_answers(answers_among(samples))
        for name in batch:
            sample = samples.get(name)
            if not isinstance(sample, Answer) and (reason := sample_reason(name, sample)):
                earlier = last.get(name)
                since = earlier.since if earlier else now
                roll[name] = Unreadable(since, reason.detail, reason.code is Code.NOT_CHECKED_HERE)
    return roll


def _fair_share(workloads: Iterable[str]) -> list[str]:
    """Take from the namespaces in turn, so that one with many witnesses pushes no other out."""
    counts = Counter[str]()
    turns = []
    for name in sorted(workloads):
        namespace = name.partition("/")[0]
        counts[namespace] += 1
        turns.append((counts[namespace], name))
    return [name for _, name in sorted(turns)[:MAX_ASKED]]
