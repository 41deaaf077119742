"""What a kill shows of a Service, by the EndpointSlices that Kubernetes' own controllers write."""

import socket
import time
from pathlib import Path

import yaml

from chaosd.ledger.shown import Shown
from tests.contract.manifests import OPT_IN, deployment
from tests.contract.site import STRATEGIC, Place, Site
from tests.real.control_plane import ControlPlane
from tests.real.deployed import Deployed, live, policy
from tests.real.shop import uids
from tests.support.waiting import until

BETWEEN = 3.0


def own_address() -> str:
    """One of this machine that isn't loopback, which EndpointSlices can't have."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asking:
        asking.connect(("192.0.2.1", 9))  # sends nothing
        return str(asking.getsockname()[0])


def serve(place: Place, address: str, port: int) -> None:
    """Deployment web behind a Service. All of its pods have the same address."""
    manifest = deployment("web", labels=OPT_IN)
    manifest["spec"]["template"]["metadata"]["annotations"] = {"address": address}
    ports = [{"name": "http", "port": 80, "targetPort": port}]
    service = {"metadata": {"name": "web"}, "spec": {"selector": {"app": "web"}, "ports": ports}}
    place.make("services", service)
    place.workload("deployments", manifest)


def shown_by(chaosd: Deployed) -> Shown | None:
    """What its only kill has shown, once that is known."""
    return next((kill.shown for kill in chaosd.killed() if kill.shown.has_service_check), None)


def kill_a_hasty_pod(chaosd: Deployed, place: Place, listening: socket.socket) -> Shown:
    """What listens ends with the victim, and begins again some seconds after its successor is
    Ready. A quota holds the successor back until then, or chaosd could take the victim's server for
    the successor's. A finalizer keeps the victim, since chaosd stops trying a pod that is gone."""
    address, before = listening.getsockname(), uids(place.pods("web"))
    place.make("resourcequotas", {"metadata": {"name": "full"}, "spec": {"hard": {"pods": "0"}}})

    def succeeded() -> bool:
        """Whether the victim's successor is Ready."""
        new = [pod for pod in place.pods("web") if pod["metadata"]["uid"] not in before]
        conditions = [condition for pod in new for condition in pod["status"].get("conditions", ())]
        return any(
            condition["type"] == "Ready" and condition["status"] == "True"
            for condition in conditions
        )

    names = [pod["metadata"]["name"] for pod in place.pods("web")]

    def set_finalizers(*finalizers: str) -> None:
        for name in names:
            place.patch("pods", name, {"metadata": {"finalizers": list(finalizers)}})

    set_finalizers("example.com/hold")
    with chaosd.daemon() as daemon:
        until(lambda: before - uids(place.pods("web")), lambda: daemon)
        listening.close()
        place.patch("resourcequotas", "full", {"spec": {"hard": {"pods": "9"}}})
        until(succeeded, lambda: daemon)
        again = time.monotonic() + BETWEEN
        until(lambda: time.monotonic() > again, lambda: daemon)
        with socket.create_server(address, backlog=1024):
            set_finalizers()
            return until(lambda: shown_by(chaosd), lambda: daemon)


def test_a_workload_drops_connections_until_the_suggested_fix_is_applied(
    real: Site, control_plane: ControlPlane, tmp_path: Path
) -> None:
    """Kubernetes takes them as they are, and lists a pod that sleeps as one that is terminating."""
    place = real.namespace()
    config = live(policy(place.name, cooldown="1h"))

    def deployed(name: str) -> Deployed:
        (tmp_path / name).mkdir()
        return Deployed(real, control_plane, tmp_path / name, config)

    with socket.create_server((own_address(), 0), backlog=1024) as listening:
        address, first = listening.getsockname(), deployed("first")
        serve(place, *address)
        weaknesses = kill_a_hasty_pod(first, place, listening).weaknesses
    assert [weakness.code for weakness in weaknesses] == ["dropsConnections", "readyTooEarly"]
    assert first.denied() == []

    old = uids(place.pods("web"))
    place.patch("deployments", "web", yaml.safe_load(weaknesses[0].remedy), kind=STRATEGIC)
    until(lambda: old.isdisjoint(uids(place.pods("web"))), "the rollout")
    second = deployed("second")
    with socket.create_server(address, backlog=1024), second.daemon() as daemon:
        shown = until(lambda: shown_by(second), lambda: daemon)
    assert shown.weaknesses == ()
    assert "dropsConnections" in shown.passed
