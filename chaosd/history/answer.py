"""Answers "was it chaosd?" for a place and a time: with the kills, or with a clear no."""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from enum import Enum, auto
from heapq import nlargest
from itertools import islice
from typing import Self, override

from msgspec import Struct, field
from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.config.model import ETCD
from chaosd.history.gaps import EPOCH, RECORDS_LOST, Gap, find_ledger_gap, records_begin, to_minute
from chaosd.history.links import kill_url
from chaosd.history.records import Kill, Sum, Sums, begins
from chaosd.history.store import HistoryStore
from chaosd.k8s.meta import CONTROL_PLANE, NODE, PARTS, WorkloadKey
from chaosd.k8s.names import POD, Name, is_kind, parse_name
from chaosd.ledger.ledger import AHEAD, Ledger
from chaosd.schedule.typed_time import read_span
from chaosd.text import clipped, several

DEFAULT_LIMIT = 20
"""How many kills an answer lists."""
_TOKEN = re.compile(r"([0-9]{1,11})-(.+)")
_ON_EVERY_NODE = ("", POD, "DaemonSet", ETCD, CONTROL_PLANE)
"""The kinds whose pods may stay on a drained node; "" is any kind."""
NEVER_WATCHED = ("Job", "CronJob")
"""Their pods stop being Ready whenever they finish, so that shows no harm."""


class Place(Struct, frozen=True):
    """What is asked about: everything, a namespace, a workload, a pod or a node.

    Without a ``kind``, ``name`` is that of a pod or of any workload.
    """

    namespace: str = ""
    kind: str = ""
    name: str = ""

    @override
    def __str__(self) -> str:
        return "/".join(filter(None, (self.namespace, self.kind, self.name)))

    @classmethod
    def parse(cls, text: str) -> Place:
        """Parse a place as a user types it; raises ValueError with a hint. "" is everything."""
        return cls.of(parse_name(text))

    @classmethod
    def of(cls, parsed: Name) -> Place:
        namespace, kind, name = parsed
        return cls(namespace, "" if namespace and kind == POD else kind, name)

    def has(self, workload: str, pods: Iterable[str] = ()) -> bool:
        """Whether this place is or contains the workload, or one of these pods of it."""
        if not workload.startswith(self.namespace):  # this is asked of every kill
            return False
        key = WorkloadKey.parse(workload)
        if self.namespace not in ("", key.namespace):
            return False
        has_kind = not self.kind or is_kind(self.kind, key.kind)
        if has_kind and self.name.lower() in ("", key.name.lower()):
            return True
        if self.kind in PARTS:  # the records name only what controls it
            is_part = self.name.startswith(f"{key.name}-")
            return is_part and any(pod.startswith(f"{self.name}-") for pod in pods)
        return self.kind in ("", POD) and self.name in pods

    def hit_by(self, kill: Kill) -> bool:
        """Whether a kill took down something in this place."""
        namespace, _, pod = kill.victim.rpartition("/")
        if self in (Place(namespace), Place(namespace, name=pod)):
            return True
        if kill.node and self.has(f"{NODE}/{kill.node}"):
            return True
        return self.has(kill.workload, (pod,)) or any(
            self.has(workload, pods) for workload, pods in kill.others.items()
        )

    def is_maybe_hit_by(self, kill: Kill) -> bool:
        """Whether a step with an unknown outcome was aimed at this place."""
        return any(self.has(workload, pods) for workload, pods in kill.maybe.items())

    def has_lost_pods_in(self, kill: Kill) -> bool:
        """Whether a pod of this place left the kill's node without chaosd's eviction."""
        return any(self.has(workload, pods) for workload, pods in kill.left.items())

    def is_affected_by(self, kill: Kill) -> bool:
        """Whether a workload of this place had trouble during a kill that didn't hit it."""
        return any(map(self.has, kill.affected))

    def was_watched_in(self, kill: Kill) -> bool:
        """Whether a kill's record would show it, had this place got into trouble meanwhile."""
        # The kill of something else reaches a node only through the pods on it.
        if self.kind == NODE or (self.kind == ETCD and self.name in kill.etcd):
            return True
        watched = kill.shown.bystanders.namespaces if kill.shown.bystanders else ()
        return self.namespace in watched and self.kind not in NEVER_WATCHED

    def may_have_unnamed_pods_in(self, kill: Kill) -> bool:
        """Whether a kill may have taken down pods of this place without recording their names.

        That happens to pods that go down with their machine, their entire workload or their group.
        """
        if any(map(self._may_be_set_of, kill.workloads)):
            return True
        if kill.planned and kill.workload in kill.maybe:  # nothing on that machine is recorded
            return self.kind != NODE
        if facts_of(kill.action).stops_machine:
            return self.kind.partition(".")[0] in _ON_EVERY_NODE
        workload = WorkloadKey.parse(kill.workload)
        took_workload = kill.victim == f"{workload.namespace}/{workload.name}"
        may_be_its_pod = self.kind in ("", POD, *PARTS) and self.name.startswith(
            f"{workload.name}-"
        )
        return took_workload and self.namespace in ("", workload.namespace) and may_be_its_pod

    def _may_be_set_of(self, workload: str) -> bool:
        """A LeaderWorkerSet ``llm`` restarts a leader along with its workers, ``llm-0``."""
        key = WorkloadKey.parse(workload)
        name, _, group = key.name.rpartition("-")
        is_group = key.kind == "StatefulSet" and bool(name) and group.isdigit()
        return is_group and self.has(str(WorkloadKey(key.namespace, key.kind, name)))


class Question(Struct, frozen=True):
    """What is asked: did chaosd touch ``place`` between two instants?

    The answer lists at most ``limit`` kills. ``before`` is the position of the last one that an
    earlier answer has listed.
    """

    place: Place
    since: datetime
    until: datetime
    limit: int = DEFAULT_LIMIT
    before: tuple[int, str] | None = None

    def paged(self, limit: int, token: str) -> Question:
        """Ask for the kills after an answer's ``continue`` token; raises ValueError with a hint."""
        match = _TOKEN.fullmatch(token)
        if token and not match:
            raise ValueError(f"continue {token[:60]!r}: write the `continue` of the last answer")
        return replace(self, limit=limit, before=(int(match[1]), match[2]) if match else None)

    @classmethod
    def read(cls, target: str, at: str, since: str, now: datetime, zone: str) -> Question:
        """Parse a question as a user types it; raises ValueError with a hint.

        ``at`` and ``since`` are read alike, except that a bare time in ``since`` is a start. With
        neither, the question is about all time.
        """
        place = Place.parse(target)
        if at and since:
            raise ValueError("at and since are both given: write one of them")
        if not (text := at or since):
            return cls(place, EPOCH, now)
        try:
            return cls(place, *read_span(text, now, zone, is_start=bool(since)))
        except ValueError as error:
            raise ValueError(f"{'at' if at else 'since'} {clipped(text)!r} {error}") from None


class Answer(Struct, frozen=True, rename="camel"):
    """What chaosd did to ``target`` ("" for everything) between two instants.

    ``count`` is the number of kills and ``kills`` are the newest of them. ``more`` are older: to
    get those, ask again with ``continue``. A kill counts until its workload has recovered.
    ``unclear`` is how many of them may or may not have harmed the target. ``affected`` of those hit
    something else while the target had trouble. If there is no kill, ``nearest`` is the closest
    kill of something else.

    ``known`` is false if the target neither exists nor is on record. ``near`` has the names that
    may have been meant.

    Old kills are only kept as totals: ``earlier_workloads`` is how many workloads have some, and
    ``earlier`` has those hit most recently. ``unsure`` lists why the answer may be incomplete.
    """

    target: str
    since: datetime
    until: datetime
    count: int
    kills: tuple[Kill, ...]
    nearest: Kill | None = None
    earlier: Mapping[str, Sum] = {}
    earlier_workloads: int = 0
    unsure: tuple[str, ...] = ()
    unclear: int = 0
    affected: int = 0
    more: int = 0
    token: str | None = field(default=None, name="continue")
    known: bool = True
    near: tuple[str, ...] = ()

    @property
    def has_kills(self) -> bool:
        return bool(self.count or self.earlier)

    @property
    def by_chaosd(self) -> bool | None:
        """Whether it was chaosd, or None if the records can't tell."""
        if self.count > self.unclear or self.earlier:
            return True
        return None if self.unsure else False

    def newest(self, most: int) -> Self:
        """The answer that a lower limit would have given. ``most`` is at least 1."""
        kills = self.kills[:most]
        more = self.more + len(self.kills) - len(kills)
        earlier = dict(islice(self.earlier.items(), most))
        token = _token_of(kills[-1]) if more else None
        return replace(self, kills=kills, more=more, token=token, earlier=earlier)

    def linked(self, page_url: str | None) -> Answer:
        """Give each kill the address of its page."""

        def link(kill: Kill) -> Kill:
            return replace(kill, url=kill_url(page_url, kill.id))

        nearest = link(self.nearest) if self.nearest else None
        return replace(self, kills=tuple(map(link, self.kills)), nearest=nearest)


class KnownKills(Struct, frozen=True):
    """All recorded kills, from the ledger (by intent id) and from the history.

    ``begins`` is when the records begin, if that is known. Iterating over ``kills`` may add to
    ``gaps``.
    """

    ledger: Mapping[str, Kill]
    kills: Iterable[Kill]
    sums: Sums | None
    zone: str = "UTC"
    gaps: Sequence[Gap] = ()
    begins: datetime | None = None

    def all(self) -> Iterator[Kill]:
        """Yield each kill once."""
        yield from self.ledger.values()
        yield from (kill for kill in self.kills if kill.id not in self.ledger)

    def describe_gaps(self, since: datetime, until: datetime) -> list[str]:
        """Describe each gap in that time in one sentence. Exhaust :meth:`all` first."""
        stored = [Gap(RECORDS_LOST, *span) for span in (self.sums.gaps if self.sums else ())]
        gaps = (gap for gap in (*self.gaps, *stored) if gap.overlaps(since, until))
        return [gap.describe(self.zone) for gap in gaps]


def read_known(
    store: HistoryStore,
    ledger: Ledger,
    now: datetime,
    zone: str,
    containing: Collection[str] | None = None,
) -> KnownKills:
    """Read the kills of the ledger and the history, one ConfigMap at a time.

    Pass an empty ledger if the real one is unusable. ``containing`` leaves out the kills of the
    history whose JSON has none of these texts, which saves time. Raises CallFailed, also later,
    while the kills are iterated.
    """
    gaps: list[Gap] = []
    sums = store.sums(lambda why: gaps.append(Gap(why)))
    if sums and (gap := find_ledger_gap(sums, ledger, now)):
        gaps.append(gap)
    return KnownKills(
        ledger=newest_kills(ledger),
        kills=store.read_kills(sums, gaps.append, containing),
        sums=sums,
        zone=zone,
        gaps=gaps,
        begins=records_begin(sums, ledger, now),
    )


def look_up(
    question: Question, store: HistoryStore, ledger: Ledger, now: datetime, zone: str
) -> Answer:
    """Answer from the history and the ledger; raises CallFailed.

    It may read the history twice: only a no needs the kills that don't name the place.
    """
    if name := question.place.name:
        named = answer(question, read_known(store, ledger, now, zone, [name]), now)
        if named.count:
            return named
    return answer(question, read_known(store, ledger, now, zone), now)


def newest_kills(ledger: Ledger) -> Mapping[str, Kill]:
    """The kills that are still in the ledger, including those in progress, by intent id."""
    kills = (Kill.of(intent) for intent in ledger.all_intents())
    return {kill.id: kill for kill in kills if kill is not None}


def answer(question: Question, known: KnownKills, now: datetime) -> Answer:
    """Answer a question. Memory is bounded by its limit."""
    place, most = question.place, question.limit
    hits: list[Kill] = []
    widened = _widen(question, now)
    links = Counter[_Link]()
    unlisted = 0
    nearest: Kill | None = None
    blind: dict[_Blind, Kill] = {}
    first_known = began = known.begins or (known.sums.began if known.sums else now)
    for kill in known.all():
        is_in_range = not _time_apart(kill, widened)
        if is_in_range and (link := _find_link(place, kill)):
            links[link] += 1
            first_known = min(first_known, kill.at)
            if question.before is None or _position(kill) < question.before:
                unlisted += 1
                hits.append(kill)
            if len(hits) >= 2 * most:
                hits = _newest(hits, most)
            continue
        if is_in_range and (why := _find_blindness(place, kill)):
            blind[why] = max(blind.get(why, kill), kill, key=_position)
        if nearest is None or _distance(kill, question) < _distance(nearest, question):
            nearest = kill
    count = links.total()
    hits = _newest(hits, most)
    unlisted -= len(hits)
    sums = known.sums.workloads if known.sums else {}
    earlier = _summed_hits(question, sums)
    has_kills = bool(count or earlier)
    unsure = _describe_missing_records(question, known, began, has_kills=has_kills)
    unsure += _describe_doubts(links)
    # Beside kills that were found, only an open one still matters: it may be the cause right now.
    unsure += (
        why.value.format(place=place, workload=kill.workload, at=to_minute(kill.at, known.zone))
        for why, kill in blind.items()
        if why is _Blind.OPEN or not has_kills
    )
    if not has_kills:
        unsure += _describe_totals(question, known)
    return Answer(
        target=str(place),
        since=first_known if question.since == EPOCH else question.since,
        until=question.until,
        count=count,
        kills=tuple(hits),
        nearest=None if count else nearest,
        earlier={workload: sums[workload] for _, workload in nlargest(most, earlier)},
        earlier_workloads=len(earlier),
        unsure=tuple(unsure),
        unclear=count - links[_Link.HIT],
        affected=links[_Link.AFFECTED],
        more=unlisted,
        token=_token_of(hits[-1]) if unlisted else None,
    )


class _Link(Enum):
    """What a kill has to do with a place."""

    HIT = auto()
    UNCLEAR = auto()
    LEFT = auto()
    """Somebody else took its pod during a drain."""
    AFFECTED = auto()


def _find_link(place: Place, kill: Kill) -> _Link | None:
    if place.hit_by(kill):
        return _Link.UNCLEAR if kill.unclear else _Link.HIT
    if place.is_maybe_hit_by(kill):
        return _Link.UNCLEAR
    if place.has_lost_pods_in(kill):
        return _Link.LEFT
    return _Link.AFFECTED if place.is_affected_by(kill) else None


def _widen(question: Question, now: datetime) -> Question:
    """The daemon's clock may be a little ahead of the clock of a user who asks about now."""
    return replace(question, until=question.until + AHEAD) if question.until >= now else question


class _Blind(Enum):
    """Why a kill's record can't prove that a place, which it doesn't name, was unharmed."""

    OPEN = "the kill of {workload} at {at} is not over, and may be affecting {place}"
    UNNAMED = "pods that are not on record may have gone down with {workload} at {at}"
    UNPLACED = "it isn't on record which nodes ran the pods of {workload} that were hit at {at}"
    UNWATCHED = (
        "side effects can't be ruled out: chaosd may not have watched {place} during the kill of"
        " {workload} at {at}"
    )


def _find_blindness(place: Place, kill: Kill) -> _Blind | None:
    if kill.ended is None:
        return _Blind.OPEN
    # More workloads had trouble than the record has room for.
    has_hurt_unnamed = kill.shown.bystanders is not None and kill.shown.bystanders.more > 0
    if has_hurt_unnamed or place.may_have_unnamed_pods_in(kill):
        return _Blind.UNNAMED
    if place.kind == NODE and not kill.names_all_nodes:
        return _Blind.UNPLACED
    return None if place.was_watched_in(kill) else _Blind.UNWATCHED


def _describe_missing_records(
    question: Question, known: KnownKills, began: datetime, *, has_kills: bool
) -> list[str]:
    """Say which of the time asked about has no records. Exhaust ``known`` first."""
    missing = known.describe_gaps(question.since, question.until)
    # A question about all time that finds kills needs no reminder of when chaosd was installed.
    if question.since < began and not (question.since == EPOCH and has_kills):
        missing.append(f"the history begins at {to_minute(began, known.zone)}")
    return missing


def _describe_doubts(links: Counter[_Link]) -> Iterator[str]:
    if unclear := links[_Link.UNCLEAR]:
        yield f"the outcome of {several(unclear, 'kill')} is not known"
    if left := links[_Link.LEFT]:
        drains = several(left, "drain")
        yield f"the pods that it lost during {drains} were not evicted by chaosd"
    if links[_Link.AFFECTED]:
        yield "trouble during a kill of something else may be a coincidence"


def _summed_hits(question: Question, sums: Mapping[str, Sum]) -> list[tuple[int, str]]:
    """The time of the last kill and the key of each workload whose totals overlap the question."""
    since = question.since.timestamp()
    until = question.until.timestamp()
    return [
        (total.last, workload)
        for workload, total in sums.items()
        if question.place.has(workload) and total.first <= until and total.last >= since
    ]


def _newest(kills: list[Kill], most: int) -> list[Kill]:
    return sorted(kills, key=_position, reverse=True)[:most]


def _position(kill: Kill) -> tuple[int, str]:
    return int(kill.at.timestamp()), kill.id


def _token_of(kill: Kill) -> str:
    return "{}-{}".format(*_position(kill))


def _time_apart(kill: Kill, question: Question) -> timedelta:
    """How far a kill is from the time asked about; zero if they overlap."""
    if kill.at > question.until:
        return kill.at - question.until
    if kill.ended is None or kill.ended >= question.since:
        return timedelta(0)
    return question.since - kill.ended


def _distance(kill: Kill, question: Question) -> tuple[timedelta, timedelta]:
    return _time_apart(kill, question), abs(question.until - kill.at)


def _describe_totals(question: Question, known: KnownKills) -> Iterator[str]:
    """Say if the question reaches back to kills whose pods are no longer known."""
    periods = known.sums.periods.values() if known.sums else ()
    if periods and question.since < (summed_until := begins(max(periods) + 1)):
        when = to_minute(summed_until, known.zone)
        yield f"kills before {when} are known only as totals of workloads"
