"""The check for a kill of the cluster's own etcd or of an API server: did the API stall?"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from functools import partial

from chaosd.config.model import ETCD
from chaosd.evidence.checks.base import REPEAT, STORE_TIME, Check
from chaosd.evidence.codes import API_STALLS
from chaosd.evidence.coverage import Basis, Blind, BlindSpot, Coverage
from chaosd.evidence.figures import in_seconds
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry, Mark, Row, Shape, Tone, Unmeasured, time_span
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.api_reads import STALL_LIMIT, ApiReads, ServerReads
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Served, ServiceCheck, Shown, Weakness
from chaosd.text import several

_NOTICEABLE = 0.5
"""A shorter wait, in seconds, is ordinary latency."""
_MAX_UNSEEN = 2.0
"""By how many seconds a stall may have been longer than it was seen to be, without a mention."""
_READS_ONLY = "chaosd sent only reads: writes weren't tested, and can hang for longer"
"""A write that was on its way to a killed leader waits for etcd's timeout, 7 seconds by default."""
_ETCD_FIX = (
    "Check etcd's --election-timeout (1000 ms by default), the members' disk latency, and their"
    " logs for repeated elections. If only some API servers stalled, check that their"
    " --etcd-servers names more than the member that was hit."
)
_SERVER_FIX = (
    "Check that the other API servers have enough CPU and memory to take over its clients, and that"
    " they can reach etcd without it."
)


class KubernetesApiCheck(Check):
    """Fails a kill after which an API server on another node stalls up to the limit."""

    measures = "the Kubernetes API was"
    failure_code = API_STALLS
    histogram = "chaosd_kubernetes_api_stall_seconds"

    @property
    def _reads(self) -> ApiReads:
        return self.shown.kubernetes_api or ApiReads()

    @property
    def _judged(self) -> list[ServerReads]:
        return [server for server in self._reads.servers if not server.is_excused]

    @property
    def _is_of_etcd(self) -> bool:
        return WorkloadKey.parse(self.workload).kind == ETCD

    def judge(self) -> ServiceCheck:
        stall = max((server.stall for server in self._judged), default=0.0)
        if stall >= STALL_LIMIT:
            return ServiceCheck(Served.NO, seconds=stall)
        if why := next(self._list_gaps(), None):
            return ServiceCheck(why=why, seconds=stall)
        return ServiceCheck(Served.YES, seconds=stall)

    def _list_gaps(self) -> Iterator[str]:
        """Yield the reasons for which a stall up to the limit can't be ruled out."""
        if self._reads.why:
            yield self._reads.why
        if not self._reads.is_final:
            yield "no result was stored, as when chaosd restarts during the kill"
        if not self._judged:
            yield "no API server runs on another node than the victim's"
        for server in self._judged:
            if server.error:
                yield f"chaosd could not read from {server} before the kill ({server.error})"
            elif STALL_LIMIT <= server.at_most <= server.stall + _NOTICEABLE:
                yield f"{server} stalled for about {STALL_LIMIT:g} s, too near the limit to judge"
            elif server.at_most >= STALL_LIMIT or server.reads == server.failed:
                yield (
                    f"chaosd had no answer from {server} for {in_seconds(server.at_most)}, but may"
                    " itself have been paused or cut off"
                )

    @property
    def is_proof(self) -> bool:
        # Whether clients leave a crashed API server is up to a balancer that chaosd doesn't see.
        return self._is_of_etcd

    @property
    def coverage(self) -> Coverage:
        spot = partial(BlindSpot, self.workload)
        spots = [spot(Blind.STAYS_DOWN, "a member that stays down")] if self._is_of_etcd else []
        why = None if self._is_of_etcd else "make sure that it drops an API server that is down"
        spots.append(spot(Blind.LOAD_BALANCER, "the API servers' load balancer", why=why))
        spots.append(spot(Blind.WRITES, "writes", why="they can hang for longer than reads"))
        return Coverage(Basis.API_READS, blind_spots=tuple(spots))

    @property
    def failure(self) -> Weakness:
        return Weakness(API_STALLS, self._stall, _ETCD_FIX if self._is_of_etcd else _SERVER_FIX)

    @property
    def seconds(self) -> float | None:
        return self.result.seconds if self.is_measured else None

    @property
    def step_to_measure(self) -> str:
        if any(server.error for server in self._judged):
            return "run `chaosd check --cluster` in chaosd's pod, and fix what it reports"
        if self._reads.why or not self._judged:
            return REPEAT
        return "check chaosd's restarts, CPU request and network, and repeat the test"

    @property
    def _stall(self) -> str:
        """A clause about the servers that are judged."""
        worst = max(self._judged, key=lambda server: server.stall)
        subject = "the Kubernetes API" if self._is_of_etcd else "the rest of the Kubernetes API"
        if self.result.served is Served.NO:
            stalled = [server for server in self._judged if server.stall >= STALL_LIMIT]
            subject = str(stalled[0]) if len(stalled) == 1 < len(self._judged) else subject
            limit = f"after {STALL_LIMIT:g} s, controllers can lose their leader election"
            if self._reads.reads_namespace:  # their Leases are in another etcd
                limit = f"the limit is {STALL_LIMIT:g} s"
            return f"{_describe_stall(subject, worst)} ({limit})"
        at_most = max((server.at_most for server in self._judged), default=0.0)
        if at_most - worst.stall > _MAX_UNSEEN:
            return f"reads from {subject} stalled for {at_most:.1f} s at most (chaosd missed some)"
        return _describe_stall(subject, worst)

    def cost(self) -> str:
        # "Kept answering" alone would deny a stall that chaosd saw.
        has_stalled = any(server.stall >= _NOTICEABLE for server in self._judged)
        worth_naming = STALL_LIMIT if has_stalled else _NOTICEABLE
        excused_stalls = (
            f", but {_describe_stall(str(server), server)}, which doesn't count because it shares"
            " the member's node"
            for server in self._reads.servers
            if server.is_excused and server.stall >= worth_naming
        )
        is_surprising = self._is_of_etcd and self.result.served is Served.YES
        excused = next(excused_stalls, "") if is_surprising else ""
        return f"{self._stall}{excused}. {_READS_ONLY}"

    def describe_failure(self, kill: str) -> str:
        return f"did not survive {kill}, because {self._stall}. {_READS_ONLY}"

    def describe_recovery(self, seconds: str) -> str:
        if self.kind is FailureKind.MOVE_LEADER:
            return f"all members were healthy after {seconds}"
        if self._is_of_etcd:
            return f"the member was healthy again in {seconds}"
        return f"the crashed server was Ready again in {seconds}"

    def describe(self, *, is_proof: bool) -> str:
        figures = [
            f"{_describe_stall(str(server), server)} ({_describe_reads(server)})"
            for server in self._reads.servers
            if server.reads
        ]
        if not self.is_measured:
            return "; ".join((f"{self.measures} not measured: {self.why_unmeasured}", *figures))
        kept = "kept" if self.result.served is Served.YES else "did not keep"
        return f"{kept} the Kubernetes API readable: {'; '.join(figures)}. {_READS_ONLY}"

    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        for server in self._reads.servers:
            if server.stall >= _NOTICEABLE:
                start, end = server.stalled_at, server.stalled_at + server.stall
                has_failed = server.stall >= STALL_LIMIT and not server.is_excused
                yield Row(
                    "apiStall",
                    f"Reads from {server} stalled",
                    time_span(start, end),
                    (Mark(Shape.FAILING if has_failed else Shape.WAITING, start, end),),
                    Tone.BAD if has_failed else Tone.NEUTRAL,
                    _describe_reads(server),
                )
        if not self.is_measured:
            why = self.why_unmeasured if self._reads.is_final else context.no_result
            yield Unmeasured("The Kubernetes API", why)

    @classmethod
    def is_stored(cls, shown: Shown) -> bool:
        return not shown.awaits_api_reads

    @classmethod
    def stored_by(cls, intent: Intent, judged_at: datetime, *, is_sampled: bool) -> datetime:
        return judged_at + STORE_TIME


def _describe_stall(subject: str, server: ServerReads) -> str:
    has_gaps = server.at_most - server.stall > _MAX_UNSEEN
    if server.stall < _NOTICEABLE:
        if has_gaps:
            return f"reads from {subject} were not seen to stall"
        return f"{subject} kept answering reads"
    at_least = "at least " if has_gaps or server.is_unfinished else ""
    return f"reads from {subject} stalled for {at_least}{in_seconds(server.stall)}"


def _describe_reads(server: ServerReads) -> str:
    excuse = ", not counted because it is on the victim's node" if server.is_excused else ""
    return f"{server.failed:,} of {several(server.reads, 'test read')} failed{excuse}"
