"""Words the answer to "was it chaosd?", which somebody asks with ``chaosd history`` in an incident.

For example: "chaosd did not touch shop/Deployment/web since 09:00; the nearest kill was shop/cart
at 08:12". If records may be missing, it says only that none is on record.
"""

from collections.abc import Iterator
from datetime import datetime
from zoneinfo import ZoneInfo

from chaosd.history.answer import Answer
from chaosd.history.records import Kill
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.names import find_kind
from chaosd.text import several


def describe_answer(result: Answer, now: datetime, zone: str, go_on: str = "") -> Iterator[str]:
    """Describe an answer in sentences. Each of its ``kills`` has an account of its own.

    ``go_on`` ends the sentence that counts the kills that aren't listed.
    """
    local_zone = ZoneInfo(zone)

    def clock(at: datetime, day: datetime = now) -> str:
        """Format a time, with its date unless it is on ``day``."""
        local = at.astimezone(local_zone)
        is_same_day = local.date() == day.astimezone(local_zone).date()
        return f"{local:%H:%M}" if is_same_day else f"{local:%Y-%m-%d %H:%M}"

    since = clock(result.since)
    until = clock(result.until, result.since)
    span = f"between {since} and {until}" if result.until < now else f"since {since}"
    span += f" {zone}"
    if result.count:
        yield _describe_hits(result, span)
        if result.more:
            yield f"and {result.more} more before{go_on}"
    elif not result.known:
        yield f"{result.target} is unknown: chaosd can't find it in the cluster or in its records"
    elif not result.earlier:
        if result.nearest:
            nearest = (
                f"the nearest kill was {_short_name(result.nearest)} at {clock(result.nearest.at)}"
            )
        else:
            nearest = "no other kill is known"
        yield f"{_describe_no_hit(result)} {span}; {nearest}"
    for workload, total in sorted(result.earlier.items()):
        first = datetime.fromtimestamp(total.first, local_zone)
        last = datetime.fromtimestamp(total.last, local_zone)
        yield (
            f"{workload} was hit {several(total.kills, 'time')} from {first:%Y-%m-%d} to"
            f" {last:%Y-%m-%d} {zone}: recovered {total.recovered},"
            f" not recovered {total.not_recovered}"
        )
    if more := result.earlier_workloads - len(result.earlier):
        yield f"and {several(more, 'more workload')} before"
    for why in result.unsure:
        yield f"But {why}" if result.known else why[0].upper() + why[1:]


def _describe_hits(result: Answer, span: str) -> str:
    target = result.target or "something"
    certain = result.count - result.unclear
    doubted = result.unclear - result.affected
    trouble = f"had trouble during {several(result.affected, 'kill')} of something else"
    if not (certain or doubted):
        return f"{target} {trouble} {span}"
    did = "hit" if certain else "may have hit"
    text = f"chaosd {did} {target} {several(certain or doubted, 'time')} {span}"
    if certain and doubted:
        text += f", and may have {several(doubted, 'more time')}"
    return f"{text}; it also {trouble}" if result.affected else text


def _describe_no_hit(result: Answer) -> str:
    where = f" in {result.target}" if result.target else ""
    if result.unsure:
        return f"no kill is on record{where}"
    if "/" in result.target:
        return f"chaosd did not touch {result.target}"
    return f"chaosd touched nothing{where}"


def describe_others(kill: Kill) -> str | None:
    """A sentence on the pods that a kill took besides its victim; None if there were none."""
    victim = kill.victim.rpartition("/")[2]
    lost = [
        several(len(pods), "more pod") if workload == kill.workload else f"pods of {workload}"
        for workload, pods in kill.others.items()
        if pods != (victim,)
    ]
    if not lost:
        return None
    return f"It {'may have hit' if kill.unclear else 'hit'} {kill.victim} with {', '.join(lost)}."


def _short_name(kill: Kill) -> str:
    key = WorkloadKey.parse(kill.workload)
    is_clear = key.namespace and find_kind(key.namespace) is None
    return f"{key.namespace}/{key.name}" if is_clear else str(key)
