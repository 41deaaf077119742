"""Sends test reads to every API server while chaosd kills one of them, or a member of their etcd.

The reads find *stalls*, times in which a server answers none. The code that kills calls
:meth:`ApiMeter.prepare` to plan the reads, and stores that plan in the *intent*, the kill's record
in chaosd's ledger (a ConfigMap). :meth:`ApiMeter.begin` then reads from each server four times a
second, until shortly after the *verdict*, which says whether the victim came back. It adds the
figures to the intent, where they are judged later.

A long stall costs chaosd its own Lease, and another replica may lead afterwards. So nothing here
asks who leads: the process that sent the kill takes the samples, and stores them when it can. Such
a stall doesn't fail chaosd's liveness probe. If the process dies all the same, the kill is not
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
from chaosd.measure.client.dial import StartThread
from chaosd.measure.kubernetes_api.reader import TIMEOUT, ApiReader
from chaosd.measure.kubernetes_api.servers import plan_reads
from chaosd.measure.kubernetes_api.stalls import Answer, Read, sum_up_reads
from chaosd.victims.etcd.clusters import EtcdClusters

_READ_EVERY_SECONDS = 0.25
_MIN_TAIL = 3.0
"""Seconds of reads after the verdict. A member that rejoins can cause another election."""
_MAX_TAIL = _MIN_TAIL + STALL_LIMIT + 2 * TIMEOUT
"""Seconds of reads after the verdict while a server is silent, so its stall can pass the limit."""
_MAX_QUIET = 1.0
"""A server counts as silent if it has answered no read of the last so many seconds."""
_MAX_LONE_STALL = 60.0
"""For so many seconds, one silent server can explain a silent kubelet. By then its node is marked
as not Ready, and a victim that stays down must be reported."""
_STORE_RETRY_SECONDS = 2.0


class ApiMeter:
    """Measures the kills of this process. ``start`` runs something on a thread of its own."""

    def __init__(
        self,
        context: Context,
        reads: ClusterClient,
        etcd: EtcdClusters,
        new_reader: Callable[[], ApiReader],
        start: StartThread,
        sleep: Callable[[float], None],
    ) -> None:
        self._context = context
        self._reads = reads
        self._etcd = etcd
        self._new_reader = new_reader
        self._start = start
        self._sleep = sleep
        self._running_intent_ids: set[str] = set()
        self.stalled_until: datetime | None = None
        """The last time at which the API had been silent for as long as a read may take. Kubelets
        can't report during a stall, so the code that kills gives them more time after it."""

    def prepare(self, workload: WorkloadKey, victim: Victim) -> ApiReads | None:
        """List the API servers, and read once from each. Returns None if this kill gets no reads.

        Raises CallFailed, also if a server itself fails that read. Nothing is killed then.
        """
        planned = plan_reads(self._reads, self._etcd.seen, workload, victim)
        if planned is None:
            return None
        # The pod of a failing server stays Ready if its kubelet reports through that server.
        tried = self._new_reader().try_servers(planned, must_work=True)
        # If chaosd can reach no server, there is nothing to measure, and this is the result.
        return replace(tried, is_final=all(server.error for server in tried.servers))

    def begin(self, intent: Intent) -> None:
        """Start the reads that the intent has planned, right before the kill. Returns at once."""
        planned = intent.shown.kubernetes_api
        if planned and not planned.is_final and intent.id not in self._running_intent_ids:
            self._running_intent_ids.add(intent.id)
            clock = self._context.clock
            # Times count from when the intent was written, but on the boot clock, which never
            # jumps.
            origin = clock.boot() - (clock.now() - intent.reserved_at).total_seconds()
            samples = _Samples(planned, self._new_reader(), lambda: clock.boot() - origin)
            self._start(partial(self._measure, intent, samples))

    def _measure(self, intent: Intent, samples: _Samples) -> None:
        """Take the samples of one kill, and store them. It runs on its own thread."""
        try:
            self._store(intent, Shown(kubernetes_api=self._sample(intent, samples)))
        except Exception as error:  # noqa: BLE001 - nobody waits for this thread
            self._context.report.failed("measure the Kubernetes API", error)
        finally:
            self._running_intent_ids.discard(intent.id)

    def _sample(self, intent: Intent, samples: _Samples) -> ApiReads:
        """Read until a little after the verdict, or after the deadline if none can be written."""
        context = self._context
        undecided_at = samples.now()  # when the kill was last seen to await its verdict
        while not context.stopping:
            # Each read has a thread, so that one that hangs doesn't delay the next.
            for address in samples.addresses:
                self._start(partial(samples.send_read, address))
            self._sleep(_READ_EVERY_SECONDS)
            now, longest_silence = samples.now(), max(samples.silences)
            # At first, one silent server counts as a stall. Later, all must be silent.
            silence = longest_silence if now < _MAX_LONE_STALL else min(samples.silences)
            if silence >= TIMEOUT:
                self.stalled_until = context.clock.now()
            tail_seconds = _MAX_TAIL if longest_silence > _MAX_QUIET else _MIN_TAIL
            stored = context.open_intents().get(intent.id)
            if stored and stored.verdict is None and now < intent.deadline:
                undecided_at = now
            elif now - undecided_at >= tail_seconds:
                return samples.evaluate()
        return replace(samples.evaluate(), why="chaosd was stopped before the kill was over")

    def _store(self, intent: Intent, shown: Shown) -> None:
        """Add the result to the intent, and retry while the API is down.

        It gives up when chaosd stops, or after the time for which the ledger keeps an intent.
        """
        context = self._context
        give_up_at = context.clock.boot() + KEEP.total_seconds()
        has_failed = False
        while context.clock.boot() < give_up_at:
            try:
                # This bypasses the check that this process leads. A result allows no kill, so a
                # former leader may write it.
                changed = context.store.change(lambda ledger: note_shown(ledger, intent.id, shown))
                if isinstance(changed, Refusal):
                    raise CallFailed(changed.reasons[0].text)
            except (CallFailed, LedgerUnusable) as error:
                # Log only the first failure.
                if not has_failed:
                    doing = Operation("write down what intent", intent.id, "showed")
                    context.report.failed(doing, error)
                has_failed = True
                if context.stopping:
                    return
                self._sleep(_STORE_RETRY_SECONDS)
            else:
                event, fields = log_line_of(shown)
                context.report.stepped(intent, event, **fields)
                return


class _Samples:
    """The reads of one kill. ``now`` returns the seconds since it began. Reads overlap."""

    def __init__(self, planned: ApiReads, reader: ApiReader, now: Callable[[], float]) -> None:
        self.now = now
        self.addresses = [server.address for server in planned.servers if not server.error]
        self._planned = planned
        self._reader = reader
        self._began = now()
        self._reads: dict[str, list[Read]] = {address: [] for address in self.addresses}
        self._last_answered_at = dict.fromkeys(self.addresses, self._began)

    def send_read(self, address: str) -> None:
        """Send one read to a server, wait for it, and record its outcome."""
        sent = self.now()
        answer = self._reader.read(self._planned, address)
        self._reads[address].append(Read(sent, self.now(), answer))
        if answer is Answer.OK:
            self._last_answered_at[address] = max(self._last_answered_at[address], sent)

    @property
    def silences(self) -> list[float]:
        """For how many seconds each server has answered no new read."""
        return [self.now() - answered for answered in self._last_answered_at.values()]

    def evaluate(self) -> ApiReads:
        """Return the plan with each server's figures, from the reads that have ended."""
        ended = self.now()
        servers = []
        for server in self._planned.servers:
            if server.error:  # it couldn't be read before the kill, and got no more reads
                servers.append(server)
            else:
                reads = self._reads[server.address].copy()  # other threads may still add some
                servers.append(sum_up_reads(server, reads, self._began, ended))
        return replace(self._planned, servers=tuple(servers), is_final=True)
