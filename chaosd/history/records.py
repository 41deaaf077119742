"""The stored form of the history: a record for each recent kill, and totals for older ones."""

import base64
import zlib
from collections.abc import Collection, Iterable, Iterator, Mapping
from datetime import UTC, date, datetime, time, timedelta
from itertools import chain
from typing import Annotated
from zoneinfo import ZoneInfo

import msgspec
from msgspec import Meta, Struct, field
from msgspec.structs import replace

from chaosd.config.model import Action, TargetKind
from chaosd.history.kill_fields import KillFields
from chaosd.history.kinds import TAINT, kind_of_failure, shortfall_of
from chaosd.history.old_records import upgrade_kill, with_upgraded_shown
from chaosd.history.old_records.sizes import bounded
from chaosd.history.shorten import ever_shorter
from chaosd.history.times import Times
from chaosd.k8s.data import keeps_data
from chaosd.k8s.meta import NODE, WorkloadKey, is_workload_key
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Intent, Result, Step, StepAction, StepState, Verdict
from chaosd.ledger.node_pods import Fate
from chaosd.ledger.so_far import shown_so_far

VERSION = 1
PERIOD = timedelta(days=15)
PIECES = 7
"""How many ConfigMaps rotate, one per period. The last six complete periods are always kept."""
MAX_DOCUMENT_BYTES = 1016 * 1024
"""The limit for one ConfigMap, compressed. The API server takes 1 MiB."""
DAYS_KEPT = 400
"""For how long the kills of each day are counted."""
_MAX_DAY_COUNTS = 10_000
"""How many counts of a day and a policy the sums keep: all days of 25 policies."""
_MAX_UNPACKED_BYTES = 32 * 1024 * 1024
_MAX_TEXT_LENGTH = 200
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_Time = Annotated[datetime, Meta(tz=True)]
_TOUCHED = (StepState.KILLED, StepState.DONE)


class Kill(KillFields, frozen=True):
    """The record of one action that touched something."""

    @property
    def kind(self) -> FailureKind:
        """The kind of failure that it caused."""
        return FailureKind(self.action)

    @property
    def workloads(self) -> tuple[str, ...]:
        """Every workload that was hit, starting with the one that the kill was aimed at."""
        return tuple(dict.fromkeys((self.workload, *self.others)))

    @property
    def affected(self) -> tuple[str, ...]:
        """The workloads that it didn't hit, but that had trouble meanwhile, perhaps by chance."""
        shown = self.shown
        callers = shown.callers.seen if shown.callers else ()
        limit = shown.callers.limit if shown.callers else 0.0
        names = (
            *(hurt.workload for hurt in (shown.bystanders.hurt if shown.bystanders else ())),
            *(caller.workload for caller in shown.hung),
            *(it.workload for it in callers if it.workload and it.shows_harm(limit)),
        )
        return tuple(name for name in dict.fromkeys(names) if name not in self.workloads)

    @property
    def kind_under_way(self) -> FailureKind:
        """Its :attr:`kind`, or the reboot or termination that a drain is still leading up to."""
        is_open = self.ended is None and not (self.verdict or self.shortfall)
        if is_open and self.planned in (Action.REBOOT, Action.TERMINATE):
            return FailureKind(self.planned)
        return self.kind

    @property
    def dependency(self) -> str | None:
        """What its victim was cut off from; None for other actions."""
        return self.shown.cut.dependency if self.shown.cut else None

    @property
    def is_node_gone(self) -> bool:
        """Whether somebody else has removed its node."""
        return self.node_pods is not None and self.node_pods.is_node_gone

    @property
    def is_held(self) -> bool:
        """Whether its drain is complete, and chaosd keeps the node out of service on purpose."""
        times = self.times
        is_tainted = times is not None and times.held is not None and times.undone is None
        return is_tainted and not (self.verdict or self.ended)

    @property
    def names_all_nodes(self) -> bool:
        """Whether the record has the node of each pod that was hit. It keeps only the victim's."""
        if WorkloadKey.parse(self.workload).kind == NODE:
            return True
        pods = {pod for names in (*self.others.values(), *self.maybe.values()) for pod in names}
        return self.node is not None and pods <= {self.victim.rpartition("/")[2]}

    def fate_of(self, workload: str) -> Fate:
        """Return what is known of a workload's pods on the kill's node, which may be nothing."""
        return self.node_pods.fate_of(workload) if self.node_pods else Fate()

    def verdict_of(self, workload: str) -> str:
        """Return a workload's own verdict, or the kill's if it has none."""
        return self.fate_of(workload).verdict or self.verdict

    def has_verdict_of(self, workload: str) -> bool:
        """Whether :meth:`verdict_of` is about this very workload.

        Without its fate, it is unknown whether this is the workload of a node that stayed down.
        """
        return workload == self.workload or bool(self.fate_of(workload).verdict)

    def kind_for(self, workload: str) -> FailureKind:
        """The kind of failure that a workload met. A pod that didn't move was only evicted."""
        has_come_back = self.shown.partial_drain and self.fate_of(workload).returned
        return FailureKind.EVICT if has_come_back else self.kind

    def has_failed_probe(self, workload: str) -> bool:
        """Whether a probe or an alert withholds the pass of one of the workloads that were hit."""
        alert = self.other_alert
        is_doubted = alert and (alert.is_before(self.seconds) or alert.has_hit(workload))
        return bool(self.failed_probes or is_doubted)

    def keeps_data(self, workload: str) -> bool:
        """Whether one of the workloads that were hit keeps data."""
        return workload in self.with_data or keeps_data(WorkloadKey.parse(workload))

    @classmethod
    def of(cls, intent: Intent) -> Kill | None:
        """What an intent did; None if it touched nothing, as a dry run or a refused eviction.

        An abridged intent gives None too: its record is in the history.
        """
        kill = cls.to_store(intent)
        return kill and with_upgraded_shown(kill)

    @classmethod
    def to_store(cls, intent: Intent) -> Kill | None:
        """Like :meth:`of`, but not upgraded, so that no rule may read it."""
        # Only the last steps are kept, but a second one comes only after the first was done.
        touched = any(step.state in _TOUCHED or step.number > 1 for step in intent.steps)
        in_doubt = _steps_in_doubt(intent)
        done = intent.result in (Result.KILLED, Result.UNCLEAR)
        if intent.dry_run or intent.is_abridged or not (done or touched or in_doubt):
            return None
        recovery_seconds = intent.recovery_seconds
        # An etcd member's workload is its cluster, but the owner of its pod lost a pod too.
        owners = {key: (intent.victim.name,) for key in intent.uids if key != intent.workload}
        is_node = intent.target is TargetKind.NODE
        is_unclear = intent.result is Result.UNCLEAR or not (done or touched)
        taken = intent.taken if is_unclear else _taken_for_certain(intent)
        only_tainted = is_node and intent.undo and not (done or taken or intent.machine_struck)
        return cls(
            id=intent.id,
            at=_whole_seconds(intent.reserved_at),
            policy=intent.policy,
            action=TAINT if only_tainted else Action(kind_of_failure(intent)),
            workload=intent.workload,
            victim=intent.victim.path,
            ended=_whole_seconds(intent.closed_at) if intent.closed_at else None,
            verdict=intent.verdict.word if intent.verdict else "",
            seconds=None if recovery_seconds is None else round(recovery_seconds),
            why=_why(intent)[:_MAX_TEXT_LENGTH],
            unclear=is_unclear,
            others=taken | owners,
            shown=shown_so_far(intent),
            revision=intent.revision,
            planned=intent.action if is_node else None,
            shortfall=(shortfall_of(intent) or "")[:_MAX_TEXT_LENGTH],
            maybe=_aimed_at(intent, in_doubt),
            times=Times.of(intent),
            etcd=intent.etcd,
            failed_probes=tuple(intent.probes),
            with_data=intent.with_data,
            ended_by_probe=intent.fault.ended_by_probe if intent.fault else None,
            has_found_no_node=intent.has_found_no_node,
            needs_longer_deadline=intent.needs_longer_deadline,
            outages=_outages_caused(intent, taken),
            node_pods=intent.node_pods and intent.node_pods.without_notes(),
            other_alert=intent.other_alert,
            node=None if is_node else intent.victim.node or None,
        )


def whole_record(intent: Intent) -> Kill | None:
    """Its record with the texts that the history shortens or leaves out."""
    kill = Kill.of(intent)
    if kill is None:
        return None
    detail = intent.detail if kill.unclear else None
    why = "; ".join(filter(None, (detail, _why(intent))))
    return replace(kill, why=why, shortfall=shortfall_of(intent) or "")


def _why(intent: Intent) -> str:
    recovered = intent.verdict is Verdict.RECOVERED
    has_cause = intent.cause and intent.verdict is Verdict.NOT_RECOVERED
    why = (intent.cause, "" if recovered or has_cause else intent.seen, intent.probes_failed)
    return "; ".join(filter(None, why))


def _outages_caused(intent: Intent, taken: Mapping[str, tuple[str, ...]]) -> dict[str, int]:
    """The foreseen outages whose pods were all taken, of workloads that lacked none before."""
    left = intent.node_pods.left if intent.node_pods else {}
    return {
        workload: pods
        for workload, pods in intent.outages.items()
        if workload not in intent.incomplete
        and (intent.machine_struck or len(taken.get(workload, ()) + left.get(workload, ())) >= pods)
    }


def _steps_in_doubt(intent: Intent) -> list[Step]:
    """The steps that may have had an effect: their answer is pending or was unclear."""
    has_stayed = intent.result is Result.REFUSED  # every unclear victim was seen again
    states = (StepState.RESERVED,) if has_stayed else (StepState.RESERVED, StepState.UNCLEAR)
    return [step for step in intent.steps if step.state in states]


def _aimed_at(intent: Intent, steps: Iterable[Step]) -> dict[str, tuple[str, ...]]:
    """The pods (by workload) and the machine that these steps were aimed at."""
    aims: dict[str, tuple[str, ...]] = {}
    for step in steps:
        if step.workload:
            aims[step.workload] = (*aims.get(step.workload, ()), step.victim.name)
        elif step.action in (StepAction.REBOOT, StepAction.TERMINATE):
            aims[intent.workload] = ()
    return aims


def _taken_for_certain(intent: Intent) -> dict[str, tuple[str, ...]]:
    """What an intent has taken, without the pods whose only steps were unclear."""
    unclear, killed = (
        {(step.workload, step.victim.name) for step in intent.steps if step.state is state}
        for state in (StepState.UNCLEAR, StepState.KILLED)
    )
    doubted = unclear - killed
    taken = {}
    for workload, pods in intent.taken.items():
        certain = tuple(pod for pod in dict.fromkeys(pods) if (workload, pod) not in doubted)
        if certain or not pods or intent.machine_struck:
            taken[workload] = certain
    return taken


def _whole_seconds(at: datetime) -> datetime:
    return at.replace(microsecond=0)


class Sum(Struct, frozen=True, array_like=True):
    """The kills of one workload that are no longer known one by one; times are Unix seconds.

    ``seconds`` is how long all recoveries took together. What neither recovered nor failed to was
    inconclusive, unclear or forgiven.
    """

    kills: int
    recovered: int
    not_recovered: int
    seconds: int
    slowest: int
    first: int
    last: int

    def plus(self, other: Sum) -> Sum:
        """Add two totals."""
        return Sum(
            kills=self.kills + other.kills,
            recovered=self.recovered + other.recovered,
            not_recovered=self.not_recovered + other.not_recovered,
            seconds=self.seconds + other.seconds,
            slowest=max(self.slowest, other.slowest),
            first=min(self.first, other.first),
            last=max(self.last, other.last),
        )


def add_to_totals(kills: Iterable[Kill], before: Mapping[str, Sum]) -> dict[str, Sum]:
    """Add these kills to ``before``, each once for every workload that it hit."""
    sums = dict(before)
    for kill in kills:
        at = int(kill.at.timestamp())
        for workload in kill.workloads:
            fate = kill.fate_of(workload)
            seconds = (kill.seconds if fate.seconds is None else fate.seconds) or 0
            total = Sum(
                kills=1,
                recovered=int(kill.seconds is not None or fate.verdict == Verdict.RECOVERED),
                not_recovered=int(kill.verdict_of(workload) == Verdict.NOT_RECOVERED),
                seconds=seconds,
                slowest=seconds,
                first=at,
                last=at,
            )
            sums[workload] = sums[workload].plus(total) if workload in sums else total
    return sums


type DayCounts = dict[date, dict[str, int]]
"""Kills by day and policy."""


def count_by_day(kills: Iterable[Kill], zone: str, before: DayCounts) -> DayCounts:
    """Add to ``before`` the kills that certainly took something down."""
    counts = {day: dict(policies) for day, policies in before.items()}
    for kill in kills:
        if not kill.unclear and kill.action != TAINT:
            policies = counts.setdefault(kill.at.astimezone(ZoneInfo(zone)).date(), {})
            policies[kill.policy] = policies.get(kill.policy, 0) + 1
    return counts


class HistoryUnreadable(ValueError):
    """The text is corrupt or was written by a newer chaosd; the message says which."""


class NewerHistory(HistoryUnreadable):
    """A newer chaosd wrote the text, so this one must not overwrite it."""


class _Header(Struct, frozen=True, rename="camel"):
    version: int
    period: int


class Copied(Struct, frozen=True, rename="camel"):
    """How far the ledger was copied into the history ``at`` some time.

    ``ledger_began`` and ``revision`` say which ledger that was. Every kill that ended before
    ``ended_before`` is in the history; of the others, none began before ``missing_since``.
    """

    at: _Time
    ledger_began: _Time | None
    revision: int
    ended_before: _Time
    missing_since: _Time


class Contents(Struct, frozen=True, array_like=True):
    """How many kills were written to a piece, and the span that they cover."""

    kills: int
    since: _Time
    until: _Time


class Sums(Struct, frozen=True, rename="camel"):
    """The totals of older kills, and what is needed to notice lost records."""

    began: _Time
    """When the history began. Earlier kills are unknown."""
    version: int = VERSION
    periods: dict[int, int] = field(default_factory=dict)
    """By piece, the last period that was added to the totals, so that none is counted twice."""
    begun: dict[int, int] = field(default_factory=dict)
    """By piece, the newest period that was written to it."""
    gaps: tuple[tuple[_Time, _Time], ...] = ()
    """The spans in which kills may be missing."""
    workloads: dict[str, Sum] = field(default_factory=dict)
    contents: dict[int, Contents] = field(default_factory=dict)
    """What each piece should hold."""
    copied: Copied | None = None
    """None until a ledger was copied."""
    days: DayCounts = field(default_factory=dict)
    """The summed kills by day and policy, complete from ``days_since`` on."""
    days_since: _Time | None = None
    """None while no day was counted. Kills that were summed by then are only in ``workloads``."""


def totals_only_until(sums: Sums) -> datetime:
    """Until when kills may be in the sums of workloads, and not in the counts of days."""
    if sums.days_since:
        return sums.days_since
    return begins(max(sums.periods.values()) + 1) if sums.periods else _EPOCH


def is_summed(kill: Kill, sums: Sums) -> bool:
    """Whether a kill is in the sums. Its piece has it too, until that is written again."""
    if kill.ended is None:
        return False
    period = period_of(kill.ended)
    return period <= sums.periods.get(period % PIECES, -1)


def with_days(sums: Sums, kills: Iterable[Kill], now: datetime, zone: str) -> Sums:
    """Add these kills to the counts by day, and drop the days that are too old or don't fit."""
    local = ZoneInfo(zone)
    oldest = now.astimezone(local).date() - timedelta(days=DAYS_KEPT)
    since = totals_only_until(sums)
    kept: DayCounts = {}
    size = 0
    for day, policies in sorted(count_by_day(kills, zone, sums.days).items(), reverse=True):
        size += len(policies)
        if day < oldest or size > _MAX_DAY_COUNTS:
            since = max(since, datetime.combine(day, time.max, local).astimezone(UTC))
            break
        kept[day] = policies
    return replace(sums, days=kept, days_since=since)


# Created at import: msgspec may crash if two threads decode a type for the first time at once.
_HEADER_DECODER = msgspec.json.Decoder(_Header)
_KILL_DECODER = msgspec.json.Decoder(Kill)
_SUMS_DECODER = msgspec.json.Decoder(Sums)


class Piece(Struct, frozen=True):
    """The kills that ended in one period, a line of JSON for each, in no particular order.

    A line that this version can't read is kept as it is.
    """

    period: int
    lines: tuple[str, ...] = ()

    def kills(self) -> Iterator[Kill]:
        """Yield the kills that this version can read."""
        return filter(None, self.select(None))

    def select(self, containing: Collection[str] | None) -> Iterator[Kill | None]:
        """Yield something for each line that this version can read.

        That is its kill if the line contains one of these texts, in any case, and otherwise None.
        """
        texts = None if containing is None else [text.lower() for text in containing]
        for line in self.lines:
            try:
                kill = _KILL_DECODER.decode(line)
                is_wanted = texts is None or any(map(line.lower().__contains__, texts))
                yield upgrade_kill(bounded(kill, line)) if is_wanted else None
            except ValueError, RecursionError:
                continue

    def plus(self, kills: Iterable[Kill]) -> Piece:
        """Add the kills that the piece lacks. Returns the same object if there are none."""
        stored = "\n".join(self.lines)
        new = [kill for kill in kills if f'{{"id":"{kill.id}"' not in stored]
        lines = tuple(msgspec.json.encode(kill).decode() for kill in new)
        return Piece(self.period, self.lines + lines) if lines else self

    def encode(self) -> str:
        """Encode the piece. To make it fit, drop details first, and the oldest kills last."""
        head = msgspec.json.encode(_Header(VERSION, self.period)).decode()
        for lines in chain((self.lines,), ever_shorter(self.lines)):
            if sum(len(line.encode()) + 1 for line in (head, *lines)) > _MAX_UNPACKED_BYTES:
                continue
            if len(text := pack("\n".join((head, *lines)))) * 3 // 4 <= MAX_DOCUMENT_BYTES:
                return text
        raise AssertionError("a piece without kills fits")


def begins(period: int) -> datetime:
    """When a period begins."""
    return _EPOCH + period * PERIOD


def period_of(at: datetime) -> int:
    """The number of the period that an instant lies in."""
    return (at - _EPOCH) // PERIOD


def read_piece(text: str) -> Piece:
    """Read what :meth:`Piece.encode` wrote. Raises HistoryUnreadable."""
    first, *lines = unpack(text).split("\n")
    head = _decode(_HEADER_DECODER, first)
    _check_version(head.version)
    return Piece(head.period, tuple(lines))


def encode_sums(sums: Sums) -> str:
    """Encode the sums, dropping the workloads hit longest ago if they would be too large."""
    newest = sorted(sums.workloads, key=lambda name: sums.workloads[name].last, reverse=True)
    while True:
        kept = {name: sums.workloads[name] for name in sorted(newest)}
        text = pack(msgspec.json.encode(msgspec.structs.replace(sums, workloads=kept)).decode())
        if len(text) * 3 // 4 <= MAX_DOCUMENT_BYTES:
            return text
        newest = newest[: len(newest) * 9 // 10]


def read_sums(text: str) -> Sums:
    """Read what :func:`encode_sums` wrote. Raises HistoryUnreadable."""
    sums = _decode(_SUMS_DECODER, unpack(text))
    _check_version(sums.version)
    workloads = {name: total for name, total in sums.workloads.items() if is_workload_key(name)}
    return replace(sums, workloads=workloads)


def _check_version(version: int) -> None:
    if version > VERSION:
        raise NewerHistory(f"a newer chaosd wrote it (version {version})")


def _decode[T](decoder: msgspec.json.Decoder[T], text: str) -> T:
    try:
        return decoder.decode(text)
    except (ValueError, RecursionError) as error:
        raise HistoryUnreadable(f"it is not a valid history: {error}") from error


def pack(text: str) -> str:
    """Compress a text for a ConfigMap's ``binaryData``."""
    return base64.b64encode(zlib.compress(text.encode(errors="replace"), 9)).decode()


def unpack(text: str) -> str:
    """Undo :func:`pack`, up to a size limit. Raises HistoryUnreadable."""
    try:
        decompressor = zlib.decompressobj()
        data = decompressor.decompress(base64.b64decode(text, validate=True), _MAX_UNPACKED_BYTES)
    except (ValueError, zlib.error) as error:
        raise HistoryUnreadable(f"it can't be unpacked: {error}") from error
    if not decompressor.eof:
        raise HistoryUnreadable("it is cut off, or too long")
    return data.decode(errors="replace")
