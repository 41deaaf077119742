"""kube-proxy: forwards connections to a Service's cluster IP to one of its pods.

The real one rewrites packets, so a client's connect fails if the chosen pod refuses. Without
privileges, that can only be imitated for all clients at once. So the port is closed while none of
its pods listens. While only some do, a connection to one of the others is accepted and reset.
"""

import random
import selectors
import socket
import struct
from collections import deque
from collections.abc import Container
from contextlib import suppress
from datetime import datetime, timedelta
from functools import partial

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.listener import IDLE_SECONDS, Address, Listener
from chaosd.sandbox.objects import Json, Key, key_of
from chaosd.sandbox.pods import Span
from chaosd.sandbox.services import slices_of

type Rules = dict[Address, list[Address]]
"""For each port of a cluster IP, the pods that get its connections."""


def rules_of(service: Json, slices: list[Json]) -> Rules:
    """Ready endpoints get the connections; without any, terminating ones that still serve."""
    cluster_ip = service["spec"].get("clusterIP", "None")
    if cluster_ip == "None":
        return {}
    rules: Rules = {}
    for port in service["spec"].get("ports") or ():
        if port["protocol"] != "TCP":
            continue
        endpoints = [
            ((endpoint["addresses"][0], target["port"]), endpoint.get("conditions") or {})
            for endpoint_slice in slices
            for target in endpoint_slice.get("ports") or ()
            if target.get("name", "") == port.get("name", "")
            for endpoint in endpoint_slice.get("endpoints") or ()
        ]
        ready = [address for address, state in endpoints if state.get("ready", True)]
        draining = [
            address
            for address, state in endpoints
            if state.get("terminating") and state.get("serving", True)
        ]
        rules[cluster_ip, port["port"]] = ready or draining
    return rules


class KubeProxy:
    """Keeps the ports of all Services open. Call it while the cluster is locked.

    Rules follow the EndpointSlices `lag` seconds late. `pods` are the addresses at which pods
    listen: it connects to nothing else, whatever an EndpointSlice says.
    """

    def __init__(self, cluster: Cluster, lag: Span, pods: Container[Address]) -> None:
        self._cluster = cluster
        self._lag = lag
        self._pods = pods
        self._rng = random.Random(f"kube-proxy/{cluster.seed}")
        self._rules: dict[Key, Rules] = {}
        self._pending: dict[Key, deque[tuple[datetime, Rules]]] = {}
        self._listeners: dict[Address, Listener] = {}

    def sync(self, service: Json, now: datetime) -> datetime | None:
        """Queue a Service's endpoints and apply the due rules. Returns when the next are due."""
        key = key_of(service)
        wanted = rules_of(service, slices_of(self._cluster, service))
        applied = self._rules.setdefault(key, wanted)
        pending = self._pending.setdefault(key, deque())
        if wanted != (pending[-1][1] if pending else applied):
            pending.append((now + timedelta(seconds=self._rng.uniform(*self._lag)), wanted))
        while pending and pending[0][0] <= now:
            self._rules[key] = pending.popleft()[1]
        self.update_ports()
        return pending[0][0] if pending else None

    def forget(self, key: Key) -> None:
        """Close the ports of a Service that is gone."""
        self._rules.pop(key, None)
        self._pending.pop(key, None)
        self.update_ports()

    def update_ports(self) -> None:
        """Open the ports behind which a pod listens, and close the others."""
        wanted = {
            address: key
            for key, rules in self._rules.items()
            for address, targets in rules.items()
            if any(target in self._pods for target in targets)
        }
        for address in self._listeners.keys() - wanted.keys():
            self._listeners.pop(address).close()
        for address in wanted.keys() - self._listeners.keys():
            with suppress(OSError):  # see Listener: then the Service refuses
                forward = partial(self._forward, wanted[address], address)
                self._listeners[address] = Listener(address, forward)

    def _forward(self, key: Key, address: Address, client: socket.socket) -> None:
        """Forward a connection. Runs on the connection's thread, without the cluster's lock."""
        targets = self._rules.get(key, {}).get(address)
        target = random.choice(targets) if targets else None
        if target is not None and target in self._pods:
            with suppress(OSError), socket.create_connection(target, IDLE_SECONDS) as pod:
                _relay(client, pod)
                return
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # a reset


def _relay(client: socket.socket, pod: socket.socket) -> None:
    """Copy both ways, until the pod closes the connection or both are silent."""
    with selectors.DefaultSelector() as selector:
        selector.register(client, selectors.EVENT_READ, (client, pod))
        selector.register(pod, selectors.EVENT_READ, (pod, client))
        while events := selector.select(IDLE_SECONDS):
            for event, _ in events:
                source, sink = event.data
                if data := source.recv(65_536):
                    sink.sendall(data)
                elif source is pod:
                    return
                else:
                    selector.unregister(client)
                    pod.shutdown(socket.SHUT_WR)
