"""The network between chaosd and the witnesses of a simulated cluster: no sockets, virtual time."""

from collections import Counter
from collections.abc import Callable
from datetime import timedelta

from chaosd.calls import AnswerTooLarge, NotSent, Unanswered
from chaosd.daemon.witness_metrics import MAX_PAGE_BYTES
from chaosd.daemon.witness_reader import TIMEOUT, WitnessNetwork
from chaosd.http import Reply
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pod_server import http_port
from chaosd.sandbox.witness import witness_key


class SimulatedNetwork(WitnessNetwork):
    """A silent witness costs its timeout. ``asked`` counts the requests, by workload."""

    def __init__(self, cluster: Cluster, advance: Callable[[timedelta], object]) -> None:
        self._cluster = cluster
        self._advance = advance
        self.asked = Counter[str]()

    def get(self, host: str, port: int) -> Reply:
        for pod in self._cluster.all("pods"):
            witness = self._cluster.witnesses.get(witness_key(pod))
            if witness and (pod["status"].get("podIP"), http_port(pod)) == (host, port):
                self.asked[witness_key(pod)] += 1
                if (page := witness.render(pod)) is not None:
                    if len(page) > MAX_PAGE_BYTES:
                        raise AnswerTooLarge("the answer is too large")
                    return Reply(200, {}, page.encode())
                self.pause(TIMEOUT)
                raise Unanswered("no complete answer in time")
        raise NotSent(f"{host}:{port}: Connection refused")

    def start(self, read: Callable[[], None]) -> None:
        read()

    def pause(self, seconds: float) -> None:
        self._advance(timedelta(seconds=seconds))
