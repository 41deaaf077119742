"""The main check of a kill of an API server, or of a member of the cluster's own etcd.

During such a kill, chaosd keeps sending test reads to each API server, and stores the longest
*stall* of each: the time for which it answered no read. This check judges those figures.

The API's users are the cluster's controllers, which lose their leader election after 10 s without
an answer. So, for example, a stall of 1 s after the kill of etcd's leader passes, and one of 12 s
fails. An API server on the victim's own node doesn't count. If such a stall can't be ruled out, as
when chaosd itself was paused, the kill is not measured.
"""

from collections.abc import Iterator
from datetime import datetime
from functools import partial
from typing import override

from chaosd.config.model import ETCD
from chaosd.evidence.api_figures import describe_worst_stall
from chaosd.evidence.checks.base import STORE_TIME, Check
from chaosd.evidence.coverage import Basis, BlindSpot, BlindSpotKind, Coverage
from chaosd.evidence.service_figures import in_seconds
from chaosd.evidence.weakness_table import API_STALLS
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.api_reads import NOTICEABLE_STALL, STALL_LIMIT, ApiReads
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Served, ServiceCheck, Shown, Weakness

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
    """Fails a kill after which an API server on another node stalls for 10 s or more."""

    failure_code = API_STALLS
    histogram = "chaosd_kubernetes_api_stall_seconds"

    @property
    def reads(self) -> ApiReads:
        """What the test reads saw."""
        return self.shown.kubernetes_api or ApiReads()

    @property
    def is_of_etcd(self) -> bool:
        """Whether the victim is an etcd member, and not an API server."""
        return WorkloadKey.parse(self.workload).kind == ETCD

    @override
    def judge(self) -> ServiceCheck:
        stall = max((server.stall for server in self.reads.judged), default=0.0)
        if stall >= STALL_LIMIT:
            return ServiceCheck(Served.NO, seconds=stall)
        # No long stall was seen. That is only a pass if one would have been.
        if why := next(self._list_gaps(), None):
            return ServiceCheck(why=why, seconds=stall)
        return ServiceCheck(Served.YES, seconds=stall)

    def _list_gaps(self) -> Iterator[str]:
        """Yield the reasons why a stall as long as the limit can't be ruled out."""
        if self.reads.why:
            yield self.reads.why
        if not self.reads.is_final:
            yield "no result was stored, as when chaosd restarts during the kill"
        if not self.reads.judged:
            yield "no API server runs on another node than the victim's"
        for server in self.reads.judged:
            if server.error:
                yield f"chaosd could not read from {server} before the kill ({server.error})"
            # `at_most` is the longest possible stall, with the times when chaosd couldn't send.
            elif STALL_LIMIT <= server.at_most <= server.stall + NOTICEABLE_STALL:
                yield f"{server} stalled for about {STALL_LIMIT:g} s, too near the limit to judge"
            elif server.at_most >= STALL_LIMIT or server.reads == server.failed:
                yield (
                    f"chaosd had no answer from {server} for {in_seconds(server.at_most)}, but may"
                    " itself have been paused or cut off"
                )

    @property
    @override
    def could_have_failed(self) -> bool:
        # Only etcd can pass. Whether clients leave a crashed API server is up to a load balancer
        # that chaosd doesn't see.
        return self.is_of_etcd

    @property
    @override
    def coverage(self) -> Coverage:
        # These are the blind spots: what even a pass leaves untested.
        spot = partial(BlindSpot, self.workload)
        spots = (
            [spot(BlindSpotKind.STAYS_DOWN, "a member that stays down")] if self.is_of_etcd else []
        )
        why = None if self.is_of_etcd else "make sure that it drops an API server that is down"
        spots.append(spot(BlindSpotKind.LOAD_BALANCER, "the API servers' load balancer", why=why))
        spots.append(
            spot(BlindSpotKind.WRITES, "writes", why="they can hang for longer than reads")
        )
        return Coverage(Basis.API_READS, blind_spots=tuple(spots))

    @property
    @override
    def failure(self) -> Weakness:
        stall = describe_worst_stall(self.reads, is_of_etcd=self.is_of_etcd)
        return Weakness(API_STALLS, stall, _ETCD_FIX if self.is_of_etcd else _SERVER_FIX)

    @property
    @override
    def seconds(self) -> float | None:
        return self.result.seconds if self.is_measured else None

    @classmethod
    @override
    def is_stored(cls, shown: Shown) -> bool:
        return not shown.awaits_api_reads

    @classmethod
    @override
    def stored_by(cls, intent: Intent, judged_at: datetime, *, is_sampled: bool) -> datetime:
        return judged_at + STORE_TIME
