"""A proxy beside chaosd accepts every connection, whatever has become of the workload."""

import re
import socket
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from chaosd.config.model import Action, Select
from chaosd.daemon.access import Access
from chaosd.daemon.explain import explain
from chaosd.daemon.process import make_process
from chaosd.daemon.wiring import Connection, add_targets
from chaosd.evidence.weakness_table import DROPS_CONNECTIONS, READY_TOO_EARLY
from chaosd.ledger.shown import Method, Served
from chaosd.loading.load import FileSettings
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.listener import Listener
from chaosd.sandbox.server import HttpPods
from tests.measure.kills import EVICT, PATH, PRE_STOP, PROBED, WEB, Kills, web
from tests.measure.servers import CLOSING
from tests.support import scenarios
from tests.support.sandbox import Denial
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.scene import Scene, configured, policy
from tests.support.tables import named_rows

OWN = "chaosd-0"
PLAIN: dict[str, Any] = {}
SIDECAR = {"spec": {"initContainers": [{"name": "istio-proxy", "restartPolicy": "Always"}]}}
AMBIENT = {"metadata": {"annotations": {"ambient.istio.io/redirection": "enabled"}}}
FREEZE = {
    "action": Action.FREEZE,
    "hold": timedelta(seconds=45),
    "deadline": timedelta(minutes=5),
    "service_check": "requests",
}


def in_own_pod(connection: Connection, cluster: Cluster, own: dict[str, Any]) -> Connection:
    scenarios.pod(cluster, connection.namespace, OWN)
    with cluster.edit("pods", connection.namespace, OWN) as pod:
        for key, fields in own.items():
            pod[key].update(fields)
    return add_targets(Access(connection.api, connection.server, connection.namespace, OWN))


def add_sidecar(kills: Kills) -> None:
    daemon = kills.daemon
    connection = in_own_pod(daemon.connection, kills.site.cluster, SIDECAR)
    settings = FileSettings(kills.site.file, {}, connection.clock.now)
    daemon.process = make_process(
        connection, settings, daemon.reporter, daemon.metrics, "one", sandbox=True
    )


def pods_that_note(hosts: set[str]) -> type[HttpPods]:
    def answer(address: str, connection: socket.socket) -> None:
        for host in re.findall(r"Host: (\S+)", connection.recv(4096).decode()):
            hosts.add("the pod" if host == address else host)
            connection.sendall(CLOSING)

    class Pods(HttpPods):
        def ready(self, pod: dict[str, Any]) -> bool:
            if (address := self._server_address(pod)) and address not in self._listeners:
                self._listeners[address] = Listener(address, partial(answer, address[0]))
                self._proxy.update_ports()
            return super().ready(pod)

    return Pods


@pytest.mark.realtime
def test_a_request_for_one_pod_names_it_because_istio_routes_by_host(tmp_path: Path) -> None:
    hosts: set[str] = set()
    kills = Kills(tmp_path, web(2, PROBED | PRE_STOP, notes=PATH), kubelet=pods_that_note(hosts))
    add_sidecar(kills)
    proxied = kills.first(lambda check: check.served is Served.YES).checks[WEB].proxied
    assert hosts == {"web.shop.svc", "the pod"}
    assert proxied
    assert not proxied.is_outside_mesh


@pytest.mark.realtime
def test_the_requests_of_a_cut_name_its_pod(tmp_path: Path) -> None:
    hosts: set[str] = set()
    fill = web(2, PROBED, notes=PATH | {"chaosd.io/cut": "dns"})
    keys = EVICT.replace("evict", "cut, hold: 12s")
    kills = from_own_sidecar(Kills(tmp_path, fill, keys, pods_that_note(hosts)))
    with kills.site, kills.daemon:
        kills.next()
    assert hosts == {"the pod"}


MTLS = {"labels": {"io.cilium/mtls-enabled": "true"}}
L7 = {"annotations": {"service.cilium.io/lb-l7": "enabled"}}


@pytest.mark.parametrize(
    ("check", "untested"), [("connections", "callers"), ("requests", "error responses")]
)
@named_rows(
    ("key", "metadata"),
    {
        "its own namespace": (("namespaces", "", "chaosd"), MTLS),
        "the workload's namespace": (("namespaces", "", "shop"), MTLS),
        "the Service": (("services", "shop", "web"), L7),
    },
)
def test_cilium_adds_a_proxy_without_a_container(key, metadata, check, untested):
    def fill(cluster: Cluster) -> None:
        web(2, PROBED)(cluster)
        scenarios.settle(cluster)

    select = Select(min_age=timedelta(0), names="^web$")
    scene = Scene(configured(policy(select=select, service_check=check)), fill)
    connection = in_own_pod(scene.leader(without=("plan",)).connection, scene.cluster, PLAIN)
    with scene.cluster.edit(*key) as item:
        item["metadata"].update(metadata)
    result = explain(WEB, connection, scene.configuration, scene.ledger(), {"web": ()}, {})
    assert result.policies[0].workloads[0].at_best.advice.startswith(f"To check {untested},")


def from_own_sidecar(kills: Kills) -> Kills:
    add_sidecar(kills)
    return kills


@pytest.mark.realtime
def test_requests_through_its_own_sidecar_clear_a_weakness(tmp_path: Path) -> None:
    kills = from_own_sidecar(Kills(tmp_path, web(2, PROBED | PRE_STOP, notes=PATH)))
    with kills.site, kills.daemon:  # a busy machine may spoil a measurement
        assert any(DROPS_CONNECTIONS in kills.next().passed for _ in range(5))


@pytest.mark.realtime
def test_connections_through_its_own_sidecar_pass_nothing(tmp_path: Path) -> None:
    keys = f"{EVICT}, serviceCheck: connections"
    kills = from_own_sidecar(Kills(tmp_path, web(2, PROBED | PRE_STOP), keys))
    shown = kills.first(lambda check: check.served is Served.YES)
    check = shown.checks[WEB]
    assert (check.method, check.tries) == (Method.ENDPOINTS, 0)
    assert "istio-proxy in front of chaosd" in check.why
    assert shown.blind
    assert not shown.passed.keys() & {DROPS_CONNECTIONS, READY_TOO_EARLY}


@named_rows(
    ("own", "is_denied", "notes", "fields", "outcome", "advice"),
    {
        "no mesh": (PLAIN, False, {}, {}, "recovered", "responses"),
        "sidecar": (SIDECAR, False, {}, {}, "recovered", "serviceCheck: requests"),
        "ambient": (AMBIENT, False, {}, {}, "recovered", "serviceCheck: requests"),
        "sidecar, a path": (SIDECAR, False, PATH, {}, "survived", None),
        "sidecar, a freeze": (SIDECAR, False, {}, FREEZE, "recovered", "error responses"),
        "unreadable": (PLAIN, True, {}, {}, "recovered", "serviceCheck: requests"),
        "unreadable, a path": (PLAIN, True, PATH, {}, "survived", None),
    },
)
def test_the_best_result_depends_on_its_own_pod(own, is_denied, notes, fields, outcome, advice):
    def fill(cluster: Cluster) -> None:
        web(2, PROBED, notes=notes)(cluster)
        scenarios.namespace(cluster, HELPERS)
        scenarios.settle(cluster)

    select = Select(min_age=timedelta(0), names="^web$")
    fields = {"service_check": "connections"} | fields
    scene = Scene(configured(policy(select=select, **fields), helper=HELPER), fill)
    connection = in_own_pod(scene.leader(without=("plan",)).connection, scene.cluster, own)
    if is_denied:
        scene.sandbox.api.access.deny(Denial(resource="pods", namespace=connection.namespace))
    result = explain(WEB, connection, scene.configuration, scene.ledger(), {"web": ()}, {})
    best = result.policies[0].workloads[0].at_best
    assert best.outcome == outcome
    assert best.advice is None if advice is None else advice in best.advice
