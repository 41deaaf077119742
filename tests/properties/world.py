"""What really happens to the pods of a case. Times are seconds since the kill."""

import math

from tests.properties.cases import HOLD, Caller, Case

VICTIM, SUCCESSOR = 0, 3
"""Pods have numbers. Those between are untouched."""
REPLICAS = 3
BEGINS = 0.05
SUCCESSOR_READY = 2.0
_NOTICED = {"evict": BEGINS, "crash": 0.6, "freeze": 4.0}
_ROUTING_LAG = {"evict": 1.8, "crash": 0.5, "freeze": 0.5}


class World:
    """The course of one kill. ``hit`` is the part that is crashed or frozen."""

    def __init__(self, case: Case, hit: str | None) -> None:
        self.case = case
        self.hit = hit
        self.is_eviction = case.action == "evict"
        self._fault_ends = BEGINS + (HOLD if case.action == "freeze" else case.restart)
        self.gone_at = math.inf
        self.recovered_at = self._fault_ends + 0.5
        if self.is_eviction:
            self.gone_at = max(map(self.stops_at, case.pod.parts)) + case.lingers + 0.3
            self.recovered_at = SUCCESSOR_READY
        is_noticed = case.action != "freeze" or self._is_freeze_probed()
        self._unready_at = _NOTICED[case.action] if is_noticed else math.inf

    def _is_freeze_probed(self) -> bool:
        pod = self.case.pod
        probes = {"app": pod.probe, "proxy": pod.proxy_probe, "helper": pod.helper_probe}
        is_passed_on = pod.proxy_probe == "request" and pod.proxy_route == "passes"
        return probes[self.hit] not in (None, "tcp") or (self.hit == "app" and is_passed_on)

    def sleep_of(self, part: str) -> int:
        return self.case.proxy_sleep if part == "proxy" else self.case.app_sleep

    def stops_at(self, part: str) -> float:
        return BEGINS + self.sleep_of(part)

    def list_pods(self, at: float) -> list[int]:
        has_successor = self.is_eviction and at >= 0.5 and not self.case.is_scaled_down
        return [*range(at >= self.gone_at, REPLICAS + has_successor)]

    def is_stopping(self, pod: int, at: float) -> bool:
        return self.is_eviction and pod == VICTIM and at >= BEGINS

    def is_ready(self, pod: int, at: float) -> bool:
        if pod == SUCCESSOR:
            return at >= SUCCESSOR_READY
        is_back = not self.is_eviction and at >= self.recovered_at
        return pod != VICTIM or at < self._unready_at or is_back

    def route(self, at: float, turn: int | None = None) -> int:
        """Choose the pod for a new connection. Pods take turns, and the rules lag behind."""
        turn = round(at * 10) % REPLICAS if turn is None else turn
        if turn != VICTIM or self.is_ready(VICTIM, at - _ROUTING_LAG[self.case.action]):
            return turn
        return SUCCESSOR if SUCCESSOR in self.list_pods(at) and self.is_ready(SUCCESSOR, at) else 1

    def state_of(self, pod: int, part: str, at: float) -> str:
        """Whether a part is ``up``, ``down`` or ``frozen``."""
        if pod == SUCCESSOR and part == "app":
            return "up" if at >= SUCCESSOR_READY + self.case.warm_up else "down"
        if self.is_stopping(pod, at):
            return "up" if at < self.stops_at(part) else "down"
        if pod == VICTIM and part == self.hit and BEGINS <= at < self._fault_ends:
            return "frozen" if self.case.action == "freeze" else "down"
        return "up"

    def is_unread(self, caller: Caller) -> bool:
        """Whether a caller's requests pile up in a socket. A running proxy would read them."""
        pod = self.case.pod
        part = "app" if caller.is_at_side_port else pod.listener
        return part == self.hit and pod.mesh in (None, "ambient")
