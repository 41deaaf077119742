"""Find the victims whose kills take another workload down too, so that chaosd doesn't repeat them.

A *bystander* is a workload that chaosd didn't hit. It *falls* if it restarts, loses readiness or
fails requests during a kill. For example, till restarted in both evictions of stock. The report
gives till the weakness ``fallsWithOthers``, and stock isn't evicted again until one of the two
changes, or somebody runs ``chaosd forgive`` for it. Nor are its nodes drained.

Kills are compared within a *series*: those of one kind and one victim. All nodes count as one
victim, but only a node that the bystander fell with is spared. :mod:`chaosd.evidence.cascades`
decides what is more than chance. This module gives it the kills of each *setup* of the victim (its
probes, hooks, resources and so on) apart, so that a rollback brings their falls back. Of those, it
leaves out what came before either workload was forgiven, or the bystander got a new setup.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import chain
from zoneinfo import ZoneInfo

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.cascades import MAX_KILLS, BystanderEvidence, Falls, Series, find_falls
from chaosd.evidence.selection.failure import Failure
from chaosd.evidence.selection.past_kills import PastKill
from chaosd.evidence.weakness_table import FixPlace
from chaosd.evidence.wording.findings.bystanders import describe_symptom, has_only_errors
from chaosd.history.revision import has_new_release, has_new_setup
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.ledger.shown import Hurt
from chaosd.text import several

_MAX_SETUPS = 10  # as many as Kubernetes keeps for a rollback


class Fall(Struct, frozen=True):
    """A ``bystander`` that falls in one kind of kill of a victim.

    The fix can lie in either workload, so each has a ``Failure`` that says which change allows a
    retest. Both have the same ``summary``, which follows the bystander's name.
    """

    bystander: str
    of_victim: Failure
    of_bystander: Failure
    advice: str | None = None
    """The next step if only the bystander's requests failed. The victim may have failed them."""


type FallsByVictim = Mapping[str, Sequence[Fall]]
type IsForgiven = Callable[[str, PastKill], bool]
"""Whether somebody has forgiven this workload since that kill."""


def find_sparing_falls(
    kills: Iterable[PastKill], is_forgiven: IsForgiven, zone: str
) -> FallsByVictim:
    """Return the falls that spare each victim. The kills can come in any order."""
    by_series: dict[Series, list[PastKill]] = {}
    for kill in sorted(kills, key=lambda kill: kill.at, reverse=True):
        if kill.bystander_evidence:  # what the kill showed of bystanders
            by_series.setdefault(kill.bystander_evidence.series, []).append(kill)
    falls: dict[str, list[Fall]] = {}
    for series in chain.from_iterable(map(_split_by_setup, by_series.values())):
        # Only the newest kills of a series are evidence.
        if not any(map(_list_hurt, series[:MAX_KILLS])):
            continue
        counted = [kill for kill in series[:MAX_KILLS] if not is_forgiven(kill.workload, kill)]
        for victim, fall in _find_in_series(counted, is_forgiven, zone):
            falls.setdefault(victim, []).append(fall)
    return falls


def _split_by_setup(kills: Sequence[PastKill]) -> Iterator[list[PastKill]]:
    """Yield the kills of each of a victim's last setups. ``kills`` are newest first."""
    for _ in range(_MAX_SETUPS):
        newest = next((kill.revision for kill in kills if kill.revision.setup), UNKNOWN)
        yield [kill for kill in kills if not has_new_setup(kill.revision, newest)]
        kills = [kill for kill in kills if has_new_setup(kill.revision, newest)]
        if not kills:
            return


def _find_in_series(
    kills: Sequence[PastKill], is_forgiven: IsForgiven, zone: str
) -> Iterator[tuple[str, Fall]]:
    """Yield each victim that one series spares, with the fall. ``kills`` are newest first."""
    # Only those who fell in a victim's last kill spare it, so a harmless retest ends the sparing.
    for age, last in enumerate(kills):
        # But the last kill of an earlier release counts again after a rollback.
        newer = [kill for kill in kills[:age] if kill.workload == last.workload]
        if not all(has_new_release(last.revision, kill.revision) for kill in newer):
            continue
        for hurt in _list_hurt(last):
            unchanged = _since_last_change(kills[age:] if newer else kills, hurt.workload)
            counted = [kill for kill in unchanged if not is_forgiven(hurt.workload, kill)]
            falls = _find_weakness(counted, hurt.workload)
            if falls and last.bystander_evidence and last in counted:
                fall = _build_fall(last, last.bystander_evidence, falls, counted, zone)
                if newer:  # it spares no other release
                    fall = replace(fall, of_victim=replace(fall.of_victim, is_retested=False))
                yield last.workload, fall


def _since_last_change(kills: Sequence[PastKill], bystander: str) -> Iterator[PastKill]:
    """Yield the newest kills, back to the last new setup of the bystander."""
    # A kill records a bystander's setup only if that fell, so take the newest that is known.
    revisions = (_revision_in(kill, bystander) for kill in kills)
    newest = next((revision for revision in revisions if revision.setup), UNKNOWN)
    for kill in kills:
        if has_new_setup(_revision_in(kill, bystander), newest):
            return
        yield kill


def _find_weakness(kills: Sequence[PastKill], bystander: str) -> Falls | None:
    """Return a bystander's falls in these kills, if they are more than chance."""
    for falls in find_falls(
        [kill.bystander_evidence.bystanders for kill in kills if kill.bystander_evidence]
    ):
        if falls.workload == bystander and falls.is_weakness:
            return falls
    return None


def _build_fall(
    last: PastKill, beside: BystanderEvidence, falls: Falls, kills: Sequence[PastKill], zone: str
) -> Fall:
    """Sum up a bystander's ``falls`` in ``kills``, for the victim whose newest kill is ``last``."""
    bystander = falls.workload
    day = last.at.astimezone(ZoneInfo(zone))
    victim = beside.series.victim  # None for nodes
    count = f"{len(falls.hurt)} of {several(falls.kills, *beside.series.nouns)}"
    where = f" in {victim}, last" if victim else f", and with {last.workload}"
    summary = f"{describe_symptom(falls.hurt)} during {count}{where} on {day.day} {day:%B}"
    # These are the kills after which the weakness stood. The sparing began with the oldest of
    # them, so each later one was a retest.
    sparing = [kill for age, kill in enumerate(kills) if _find_weakness(kills[age:], bystander)]

    def build_failure(revisions: Sequence[Revision]) -> Failure:
        known = [revision for revision in revisions if revision.setup] or [UNKNOWN]
        # A new release gets one retest. That is used up if the release has changed since then.
        is_retested = any(has_new_release(known[-1], revision) for revision in known)
        failure = Failure(last.at, beside.kind, known[0], summary, last.policy, FixPlace.RELEASE)
        return replace(failure, is_retested=is_retested, without_drain=beside.without_drain)

    of_victim = build_failure([kill.revision for kill in sparing])
    of_bystander = build_failure([_revision_in(kill, bystander) for kill in sparing])
    advice = beside.advice if all(map(has_only_errors, falls.hurt)) else None
    return Fall(bystander, of_victim, of_bystander, advice)


def _list_hurt(kill: PastKill) -> Sequence[Hurt]:
    """List the bystanders that fell in a kill."""
    return kill.bystander_evidence.bystanders.hurt if kill.bystander_evidence else ()


def _revision_in(kill: PastKill, bystander: str) -> Revision:
    """Return the release and setup with which a bystander fell in a kill, or else ``UNKNOWN``."""
    for hurt in _list_hurt(kill):
        if hurt.workload == bystander and hurt.revision:
            return Revision(*hurt.revision, hurt.template_hash)
    return UNKNOWN
