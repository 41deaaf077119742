"""Reads from every API server during a kill, and stores the result.

A long stall costs chaosd its own Lease, and another replica may lead afterwards. So nothing here
asks who leads: the process that sent the kill takes the samples, and stores them when it can.

Such a stall doesn't fail chaosd's liveness probe. If the process dies all the same, the kill is not
measured.
"""

from collections.abc import Callable
from datetime import datetime
from functools import partial

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.context import Context
from chaosd.kill.log_events import Operation, log_line_of
from chaosd.ledger.api_reads import STALL_LIMIT, ApiReads
from chaosd.ledger.ledger import KEEP, Intent, Victim
from chaosd.ledger.rules import Refusal, note_shown
from chaosd.ledger.shown import Shown
from chaosd.ledger.store import LedgerUnusable
from chaosd.measure.client.dial import Start
from chaosd.measure.kubernetes_api.reader import TIMEOUT, ApiReader
from chaosd.measure.kubernetes_api.servers import plan_reads
from chaosd.measure.kubernetes_api.stalls import Answer, Read, sum_up
from chaosd.victims.etcd.clusters import EtcdClusters

_INTERVAL = 0.25
_MIN_TAIL = 3.0
"""Seconds of reads after the verdict. A member that rejoins can cause another election."""
_MAX_TAIL = _MIN_TAIL + STALL_LIMIT + 2 * TIMEOUT
"""The same while a server is silent: long enough for its stall to pass the limit."""
_MAX_QUIET = 1.0
"""A server counts as silent if it has answered no read of the last so many seconds."""
_MAX_LONE_STALL = 60.0
"""For so many seconds, one silent server can explain a silent kubelet. By then its node is marked
as not Ready, and a victim that stays down must be reported."""
_STORE_EVERY = 2.0


class ApiMeter:
    """Measures the kills of this process. ``start`` runs something on a thread of its own."""

    def __init__(
        self,
        context: Context,
        reads: ClusterClient,
        etcd: EtcdClusters,
        new_reader: Callable[[], ApiReader],
        start: Start,
        sleep: Callable[[float], None],
    ) -> None:
        self._context = context
        self._reads = reads
        self._etcd = etcd
        self._new_reader = new_reader
        self._start = start
        self._sleep = sleep
        self._running: set[str] = set()
        self.stalled_until: datetime | None = None
        """The last time at which the API had been silent for as long as a read may take."""

    def prepare(self, workload: WorkloadKey, victim: Victim) -> ApiReads | None:
        """Find and try the servers; None if the API doesn't judge this kill. Raises CallFailed."""
        planned = plan_reads(self._reads, self._etcd.seen, workload, victim)
        if planned is None:
            return None
        # The pod of a failing server stays Ready if its kubelet reports through that server.
        tried = self._new_reader().try_servers(planned, must_work=True)
        return replace(tried, is_final=all(server.error for server in tried.servers))

    def begin(self, intent: Intent) -> None:
        """Start the reads that the intent has planned, right before the kill. Returns at once."""
        planned = intent.shown.kubernetes_api
        if planned and not planned.is_final and intent.id not in self._running:
            self._running.add(intent.id)
            clock = self._context.clock
            origin = clock.boot() - (clock.now() - intent.reserved_at).total_seconds()
            samples = _Samples(planned, self._new_reader(), lambda: clock.boot() - origin)
            self._start(partial(self._measure, intent, samples))

    def _measure(self, intent: Intent, samples: _Samples) -> None:
        try:
            self._store(intent, Shown(kubernetes_api=self._sample(intent, samples)))
        except Exception as error:  # noqa: BLE001 - nobody waits for this thread
            self._context.report.failed("measure the Kubernetes API", error)
        finally:
            self._running.discard(intent.id)

    def _sample(self, intent: Intent, samples: _Samples) -> ApiReads:
        """Read until a little after the verdict, or after the deadline if none can be written."""
        context = self._context
        awaited_until = samples.now()
        while not context.stopping:
            for address in samples.addresses:
                self._start(partial(samples.take, address))
            self._sleep(_INTERVAL)
            now, silence = samples.now(), max(samples.silences)
            if (silence if now < _MAX_LONE_STALL else min(samples.silences)) >= TIMEOUT:
                self.stalled_until = context.clock.now()
            stored = context.open_intents().get(intent.id)
            if stored and stored.verdict is None and now < intent.deadline:
                awaited_until = now
            elif now - awaited_until >= (_MAX_TAIL if silence > _MAX_QUIET else _MIN_TAIL):
                return samples.evaluate()
        return replace(samples.evaluate(), why="chaosd was stopped before the kill was over")

    def _store(self, intent: Intent, shown: Shown) -> None:
        """Try until the result is stored. It allows no kill, so a former leader may write it."""
        context = self._context
        give_up_at = context.clock.boot() + KEEP.total_seconds()
        has_failed = False
        while context.clock.boot() < give_up_at:
            try:
                self._write(intent, shown)
            except (CallFailed, LedgerUnusable) as error:
                if not has_failed:
                    doing = Operation("write down what intent", intent.id, "showed")
                    context.report.failed(doing, error)
                has_failed = True
                if context.stopping:
                    return
                self._sleep(_STORE_EVERY)
            else:
                event, fields = log_line_of(shown)
                context.report.stepped(intent, event, **fields)
                return

    def _write(self, intent: Intent, shown: Shown) -> None:
        changed = self._context.store.change(lambda ledger: note_shown(ledger, intent.id, shown))
        if isinstance(changed, Refusal):
            raise CallFailed(changed.reasons[0].text)


class _Samples:
    """The reads of one kill. ``now`` returns the seconds since it began. Reads overlap."""

    def __init__(self, planned: ApiReads, reader: ApiReader, now: Callable[[], float]) -> None:
        self.now = now
        self.addresses = [server.address for server in planned.servers if not server.error]
        self._planned = planned
        self._reader = reader
        self._began = now()
        self._reads: dict[str, list[Read]] = {address: [] for address in self.addresses}
        self._answered = dict.fromkeys(self.addresses, self._began)

    def take(self, address: str) -> None:
        """Send one read, and wait for it."""
        sent = self.now()
        answer = self._reader.read(self._planned, address)
        self._reads[address].append(Read(sent, self.now(), answer))
        if answer is Answer.OK:
            self._answered[address] = max(self._answered[address], sent)

    @property
    def silences(self) -> list[float]:
        """For how many seconds each server has answered no new read."""
        return [self.now() - answered for answered in self._answered.values()]

    def evaluate(self) -> ApiReads:
        """Sum up the reads that have ended."""
        ended = self.now()
        servers = tuple(
            server
            if server.error
            else sum_up(server, self._reads[server.address].copy(), self._began, ended)
            for server in self._planned.servers
        )
        return replace(self._planned, servers=servers, is_final=True)
