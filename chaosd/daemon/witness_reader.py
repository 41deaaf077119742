"""Read witnesses over HTTP. Each read has a thread, so that a slow witness delays no other."""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from http import HTTPStatus
from threading import Event, Lock, Thread

import urllib3
from msgspec.structs import replace

from chaosd.api_client.clock import ServerClock
from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import AnswerTooLarge, CallFailed, NotSent
from chaosd.daemon.witness_metrics import MAX_PAGE_BYTES, GarbledError, parse_counters
from chaosd.http import Deadline, Reply, enforce_deadlines, exchange
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.executor import failed_call_reason
from chaosd.ledger.witnessed import WitnessFault
from chaosd.text import clipped
from chaosd.victims.witness.identity import WitnessPod, find_witness
from chaosd.victims.witness.samples import Answer, NoAnswer, Sample, success_time
from chaosd.victims.workloads import read_workload

TIMEOUT = 1.0
"""Real seconds for one complete answer."""
_RECENT_SECONDS = 2.5
_MAX_GAP_SECONDS = 10.0
"""Two answers that are further apart don't show that a witness makes progress now."""
_FIND_AGAIN_SECONDS = 5.0
"""How often the pod of a witness that doesn't answer is looked up again."""
_FORGET_SECONDS = 120.0
_HEADERS = {"Accept": "text/plain; version=0.0.4", "User-Agent": "chaosd", "Connection": "close"}


class WitnessNetwork:
    """The sockets, threads and pauses of a reader. A simulation replaces them."""

    def get(self, host: str, port: int) -> Reply:
        """GET /metrics, without a proxy, credentials or redirects. Raises CallFailed."""
        origin = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        with enforce_deadlines(urllib3.PoolManager()) as pool:
            url = f"http://{origin}/metrics"
            return exchange(
                pool, "GET", url, origin, Deadline(TIMEOUT), _HEADERS, None, MAX_PAGE_BYTES
            )

    def start(self, read: Callable[[], None]) -> None:
        Thread(target=read, name="chaosd-witness", daemon=True).start()

    def pause(self, seconds: float) -> None:
        Event().wait(seconds)


@dataclass
class _Known:
    """One witness. Only its read, of which there is one at a time, writes these. Times: boot."""

    done: Event = field(default_factory=Event)
    pod: WitnessPod | None = None
    found_at: float = float("-inf")
    sample: Sample | None = None
    sampled_at: float = float("-inf")
    answer: Answer | None = None


class WitnessReader:
    """The ``WitnessSource`` of a cluster. Thread-safe.

    ``hint`` is added to a failed connect. ``is_remote`` marks a command outside chaosd's pod.
    """

    def __init__(
        self,
        reads: ClusterClient,
        clock: ServerClock,
        network: WitnessNetwork,
        hint: str = "",
        *,
        is_remote: bool = False,
    ) -> None:
        self._reads = reads
        self._clock = clock
        self._network = network
        self._hint = hint
        self._is_remote = is_remote
        self._lock = Lock()
        self._known: dict[str, _Known] = {}

    def read(
        self, workloads: Collection[str], wait: float, *, find_again: bool = False
    ) -> Mapping[str, Sample]:
        deadline = Deadline(wait)
        if find_again:  # a read that is under way began too early
            for known in filter(None, map(self._known.get, workloads)):
                known.done.wait(max(deadline.left, 0.0))
        begun = {name: self._begin(name, find_again=find_again) for name in workloads}
        for known in begun.values():
            known.done.wait(max(deadline.left, 0.0))
        return {name: known.sample for name, known in begun.items() if known.sample}

    def read_recent(self, workloads: Collection[str]) -> Mapping[str, Sample]:
        self.read([name for name in workloads if not self._recent(name)], TIMEOUT * 1.5)
        return {name: sample for name in workloads if (sample := self._recent(name))}

    def has_lost_pods(self, workload: str, since: datetime, desired: int | None) -> bool:
        try:
            members = read_workload(self._reads, WorkloadKey.parse(workload))
        except CallFailed:
            return False
        if members is None:
            return bool(desired)
        stayed = sum(not pod.deleting and pod.created <= since for pod in members.pods)
        if desired:
            return stayed < desired
        # Without its earlier size, new pods may as well be a scale-up.
        is_replaced = bool(members.workload.desired) and not stayed
        is_stopping = any(
            (end := pod.metadata.deletion_timestamp)
            and (end - since).total_seconds() > pod.grace_seconds
            for pod in members.pods
        )
        is_rolling_out = members.workload.counts.rolling_out and stayed < len(members.pods)
        return is_replaced or is_stopping or is_rolling_out

    def pause(self, seconds: float) -> None:
        self._network.pause(self.real(seconds))

    def real(self, seconds: float) -> float:
        return self._clock.real(seconds)

    def _recent(self, workload: str) -> Sample | None:
        known = self._known.get(workload)
        return known.sample if known and self._age(known.sampled_at) <= _RECENT_SECONDS else None

    def _age(self, boot: float) -> float:
        return self._clock.real(self._clock.boot() - boot)

    def _begin(self, workload: str, *, find_again: bool) -> _Known:
        with self._lock:
            known = self._known.get(workload)
            if known is not None and not known.done.is_set():
                return known
            if known is None or self._is_forgotten(known):
                kept = {
                    name: old for name, old in self._known.items() if not self._is_forgotten(old)
                }
                known = _Known()
                self._known = {**kept, workload: known}
            known.done = Event()
        self._network.start(partial(self._read, workload, known, find_again=find_again))
        return known

    def _is_forgotten(self, known: _Known) -> bool:
        return known.done.is_set() and self._age(known.sampled_at) > _FORGET_SECONDS

    def _read(self, workload: str, known: _Known, *, find_again: bool) -> None:
        try:
            has_failed = not isinstance(known.sample, Answer)
            is_due = has_failed and self._age(known.found_at) >= _FIND_AGAIN_SECONDS
            sample: Sample | None = None
            if find_again or is_due:
                sample = self._find(workload, known, trusts_known=not find_again)
            if sample is None and known.pod is not None:
                sample = self._ask(known.pod, known.answer)
            if isinstance(sample, Answer):
                known.answer = sample
            known.sample = sample or (known.sample and replace(known.sample, at=self._clock.now()))
            known.sampled_at = self._clock.boot()
        finally:
            known.done.set()

    def _find(self, workload: str, known: _Known, *, trusts_known: bool) -> NoAnswer | None:
        """Look the pod up. While the API server is down, a known pod can still be read."""
        at = self._clock.now()
        known.found_at = self._clock.boot()
        try:
            pod = find_witness(self._reads, WorkloadKey.parse(workload))
        except CallFailed as error:
            known.pod = known.pod if trusts_known else None
            why = clipped(failed_call_reason(error).detail, 300)
            return None if known.pod else NoAnswer(at, WitnessFault.SILENT, why)
        known.pod = None if isinstance(pod, str) else pod
        return NoAnswer(at, WitnessFault.MISSING, pod) if isinstance(pod, str) else None

    def _ask(self, pod: WitnessPod, previous: Answer | None) -> Sample:
        at = self._clock.now()
        try:
            reply = self._network.get(pod.address, pod.port)
            if reply.status != HTTPStatus.OK:
                return NoAnswer(at, WitnessFault.SILENT, f"it answers with status {reply.status}")
            answer = Answer(at, pod.uid, pod.restarts, parse_counters(reply.body))
        except GarbledError as error:
            return NoAnswer(at, WitnessFault.GARBLED, str(error))
        except CallFailed as error:
            return self._describe(error, at)
        if previous and self.real((at - previous.at).total_seconds()) > _MAX_GAP_SECONDS:
            previous = None
        return replace(answer, succeeded_at=success_time(previous, answer))

    def _describe(self, error: CallFailed, at: datetime) -> NoAnswer:
        if isinstance(error, AnswerTooLarge):
            return NoAnswer(
                at, WitnessFault.GARBLED, f"its answer has over {MAX_PAGE_BYTES >> 10} KiB"
            )
        if isinstance(error, NotSent):
            return NoAnswer(at, WitnessFault.SILENT, f"{error}{self._hint}", self._is_remote)
        # This error may quote what came instead of HTTP.
        return NoAnswer(at, WitnessFault.SILENT, f"no complete HTTP answer within {TIMEOUT:g} s")
