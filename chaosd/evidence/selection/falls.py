"""Find the victims with which another workload falls, so that chaosd doesn't take it down again.

For example, till restarted in both evictions of stock. The report gives till the weakness
``fallsWithOthers``, and stock isn't evicted again until one of the two changes or is forgiven.
:mod:`chaosd.evidence.cascades` decides what is more than chance. This module gives it only the
kills since that change.

All nodes count as one victim there, but only a node that it fell with is spared.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import takewhile
from zoneinfo import ZoneInfo

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.cascades import MAX_KILLS, Beside, Falls, Series, describe_symptom, find_falls
from chaosd.evidence.codes import FixPlace
from chaosd.evidence.selection.failure import Failure
from chaosd.evidence.selection.past_kills import PastKill
from chaosd.history.revision import has_new_release, has_new_setup
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.ledger.shown import Hurt
from chaosd.text import several


class Fall(Struct, frozen=True):
    """A ``bystander`` that falls with a victim. Each has a ``Failure``, since either can be fixed.

    Their ``summary`` follows the bystander's name.
    """

    bystander: str
    kind: FailureKind
    of_victim: Failure
    of_bystander: Failure


type FallsByVictim = Mapping[str, Sequence[Fall]]
type IsForgiven = Callable[[str, PastKill], bool]
"""Whether somebody has forgiven this workload since that kill."""


def find_sparing_falls(
    kills: Iterable[PastKill], is_forgiven: IsForgiven, zone: str
) -> FallsByVictim:
    """Return the falls that spare each victim. The kills can come in any order."""
    by_series: dict[Series, list[PastKill]] = {}
    for kill in sorted(kills, key=lambda kill: kill.at, reverse=True):
        if kill.beside:
            by_series.setdefault(kill.beside.series, []).append(kill)
    falls: dict[str, list[Fall]] = {}
    for series in by_series.values():
        if not any(map(_list_hurt, series[:MAX_KILLS])):
            continue
        counted = [kill for kill in series[:MAX_KILLS] if not is_forgiven(kill.workload, kill)]
        for victim, fall in _find_in_series(counted, is_forgiven, zone):
            falls.setdefault(victim, []).append(fall)
    return falls


def _find_in_series(
    kills: Sequence[PastKill], is_forgiven: IsForgiven, zone: str
) -> Iterator[tuple[str, Fall]]:
    """``kills`` are newest first. A victim's harmless retest ends its sparing, as a pass does."""
    newest = {kill.workload: kill for kill in reversed(kills)}
    for victim, last in newest.items():
        for hurt in _list_hurt(last):
            bystander = hurt.workload
            counted = [
                kill
                for kill in _since_last_change(kills, bystander)
                if not is_forgiven(bystander, kill)
            ]
            falls = _find_weakness(counted, bystander)
            if falls and last.beside and last in counted:
                yield victim, _build_fall(last, last.beside, falls, counted, zone)


def _since_last_change(kills: Sequence[PastKill], bystander: str) -> Iterator[PastKill]:
    """Yield the newest kills, back to the last new setup of the victim or of the bystander."""
    setups = (_revision_in(kill, bystander) for kill in kills)
    setup = next((revision for revision in setups if revision.setup), UNKNOWN)

    def is_unchanged(kill: PastKill) -> bool:
        has_new_victim = has_new_setup(kill.revision, kills[0].revision)
        return not (has_new_victim or has_new_setup(_revision_in(kill, bystander), setup))

    return takewhile(is_unchanged, kills)


def _find_weakness(kills: Sequence[PastKill], bystander: str) -> Falls | None:
    all_falls = find_falls([kill.beside.bystanders for kill in kills if kill.beside])
    return next((it for it in all_falls if it.workload == bystander and it.is_weakness), None)


def _build_fall(
    last: PastKill, beside: Beside, falls: Falls, kills: Sequence[PastKill], zone: str
) -> Fall:
    bystander = falls.workload
    day = last.at.astimezone(ZoneInfo(zone))
    victim = beside.series.victim
    count = f"{len(falls.hurt)} of {several(falls.kills, *beside.series.nouns)}"
    where = f" in {victim}, last" if victim else f", and with {last.workload}"
    summary = f"{describe_symptom(falls.hurt)} during {count}{where} on {day.day} {day:%B}"
    # The sparing began with the oldest of these, so each later kill was a retest.
    spared = [kill for age, kill in enumerate(kills) if _find_weakness(kills[age:], bystander)]

    def failure_with(revisions: Sequence[Revision]) -> Failure:
        known = [revision for revision in revisions if revision.setup] or [UNKNOWN]
        failure = Failure(last.at, known[0], summary, last.policy, FixPlace.RELEASE)
        return replace(failure, is_retested=any(has_new_release(known[-1], it) for it in known))

    return Fall(
        bystander,
        beside.kind,
        of_victim=failure_with([kill.revision for kill in spared]),
        of_bystander=failure_with([_revision_in(kill, bystander) for kill in spared]),
    )


def _list_hurt(kill: PastKill) -> Sequence[Hurt]:
    return kill.beside.bystanders.hurt if kill.beside else ()


def _revision_in(kill: PastKill, bystander: str) -> Revision:
    """Return the revision with which a bystander fell in a kill, if it did."""
    stored = (hurt.revision for hurt in _list_hurt(kill) if hurt.workload == bystander)
    return Revision(*next(filter(None, stored), ()))
