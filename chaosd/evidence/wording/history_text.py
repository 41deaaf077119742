"""Words the answer to "was it chaosd?", which somebody asks during an incident.

``chaosd history`` and the history page query the recorded kills for a *target*, such as a workload
or a namespace, and a span of time. This module turns the ``Answer`` into the sentences that stand
beside the list of kills. For example: "chaosd did not touch shop/Deployment/web since 09:00 UTC;
the nearest kill was shop/cart at 08:12".

The reader may rule chaosd out on the strength of that. So the words keep certain kills apart from
possible ones, and if records may be missing, they say only that no kill is on record.
"""

from collections.abc import Iterator
from datetime import datetime
from zoneinfo import ZoneInfo

from chaosd.history.answer import Answer
from chaosd.history.records import Kill
from chaosd.k8s.meta import NODE, WorkloadKey
from chaosd.k8s.names import find_kind
from chaosd.text import several


def describe_answer(answer: Answer, now: datetime, zone: str, go_on: str = "") -> Iterator[str]:
    """Sum up an answer in sentences, with times in ``zone``. The caller lists the kills themselves.

    ``go_on`` ends the sentence that counts the kills that aren't listed, and says how to get them.
    """
    local_zone = ZoneInfo(zone)

    def clock(at: datetime, day: datetime = now) -> str:
        """Format a time, with its date unless it is on ``day``."""
        local = at.astimezone(local_zone)
        is_same_day = local.date() == day.astimezone(local_zone).date()
        return f"{local:%H:%M}" if is_same_day else f"{local:%Y-%m-%d %H:%M}"

    since = clock(answer.since)
    until = clock(answer.until, answer.since)
    span = f"between {since} and {until}" if answer.until < now else f"since {since}"
    span += f" {zone}"
    if answer.count:
        yield _describe_hits(answer, span)
        if answer.more:
            yield f"and {answer.more} more before{go_on}"
    elif not answer.known:
        yield f"{answer.target} is unknown: chaosd can't find it in the cluster or in its records"
    elif not answer.earlier:
        nearest = "no other kill is known"
        if kill := answer.nearest:
            nearest = f"the nearest kill was {_shorten_name(kill.workload)} at {clock(kill.at)}"
        yield f"{_describe_no_hit(answer)} {span}; {nearest}"
    # Of old kills, the history keeps only totals for each workload.
    for workload, total in sorted(answer.earlier.items()):
        first = datetime.fromtimestamp(total.first, local_zone)
        last = datetime.fromtimestamp(total.last, local_zone)
        yield (
            f"{workload} was hit {several(total.kills, 'time')} from {first:%Y-%m-%d} to"
            f" {last:%Y-%m-%d} {zone}: recovered {total.recovered},"
            f" not recovered {total.not_recovered}"
        )
    if more := answer.earlier_workloads - len(answer.earlier):
        yield f"and {several(more, 'more workload')} before"
    # These are the reasons why records may be missing.
    for why in answer.unsure:
        yield f"But {why}" if answer.known else why[0].upper() + why[1:]


def _describe_hits(answer: Answer, span: str) -> str:
    """Count the kills that hit the target, those that may have, and those that may have hurt it."""
    target = answer.target or "something"
    if any(target in (kill.node, f"{NODE}/{kill.node}") for kill in answer.kills if kill.node):
        target += " or a pod on it"
    certain = answer.count - answer.unclear
    # `unclear` includes the kills of something else during which the target had trouble.
    doubted = answer.unclear - answer.affected
    trouble = f"had trouble during {several(answer.affected, 'kill')} of something else"
    if not (certain or doubted):
        return f"{target} {trouble} {span}"
    did = "hit" if certain else "may have hit"
    text = f"chaosd {did} {target} {several(certain or doubted, 'time')} {span}"
    if certain and doubted:
        text += f", and may have {several(doubted, 'more time')}"
    return f"{text}; it also {trouble}" if answer.affected else text


def _describe_no_hit(answer: Answer) -> str:
    """Say that no kill was found, as firmly as the records allow."""
    # A namespace has no slash, and nor has a name that several objects share.
    if "/" in answer.target or answer.near:
        verdict = "no kill is on record for" if answer.unsure else "chaosd did not touch"
        return f"{verdict} {answer.target}"
    where = f" in {answer.target}" if answer.target else ""
    return f"no kill is on record{where}" if answer.unsure else f"chaosd touched nothing{where}"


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


def _shorten_name(workload: str) -> str:
    """Shorten ``shop/Deployment/cart`` to ``shop/cart``, where that is unambiguous."""
    key = WorkloadKey.parse(workload)
    # A namespace that spells a kind, such as "node", would be read as that kind.
    is_clear = key.namespace and find_kind(key.namespace) is None
    return f"{key.namespace}/{key.name}" if is_clear else str(key)
