"""``chaosd run`` in a pod always starts, so that it can restore nodes."""

import socket
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from chaosd.sandbox.cluster import Cluster
from tests.daemon.child import Child
from tests.daemon.launch import Forked, in_a_pod
from tests.daemon.site import FILE, Site
from tests.support import scenarios
from tests.support.sandbox import Denial

pytestmark = pytest.mark.realtime

DRAINS = """
dryRun: false
windows: {allow: always}
policies:
  - {name: nodes, target: node, action: drain, schedule: {every: 1s}, hold: 20m, deadline: 1h}
"""


def one_node(cluster: Cluster) -> None:
    """A node that opted in, with nothing on it."""
    scenarios.node(cluster, "n1", opt_in=True)


def taints(site: Site) -> Any:
    """Those of the node."""
    node = site.cluster.get("nodes", "", "n1")
    assert node is not None
    return node["spec"].get("taints", [])


def held(site: Site) -> None:
    """The node is drained and held, and the daemon that did it is killed."""
    with Child(site) as child:
        child.until(lambda: site.intents(result="killed") and taints(site))
        child.kill()
    site.free_the_lease()


def test_without_a_configuration_a_node_is_put_back(tmp_path: Path) -> None:
    """From the ledger alone. It says why it is not Ready, and is once the file is valid."""
    with Site(tmp_path, DRAINS, fill=one_node) as site:
        held(site)
        site.write(DRAINS.replace("policies", "polices"))
        lost = {"key": "chaosd.io/drain", "value": "lost", "effect": "NoSchedule"}
        with site.cluster.edit("nodes", "", "node-0") as node:
            node["spec"]["taints"] = [lost]
        with Child(site, launch=in_a_pod) as child:
            child.until(lambda: not taints(site))
            unready = child.get("/readyz")
            assert unready.status_code == 503
            assert "the configuration is invalid: line 4: polices: unknown key" in unready.text
            assert "Nothing can be killed now: the configuration is invalid" in " ".join(
                child.get("/").text.split()
            )
            assert child.says("the configuration is invalid: nothing new is killed")["problems"]
            child.until(lambda: site.events(reason="ConfigurationInvalid"))
            child.until(lambda: "chaosd undo node-0" in " ".join(child.get("/").text.split()))
            site.write(FILE)
            child.ready()
            child.terminate()
            assert child.wait() == 0


def test_a_permission_that_is_granted_again(tmp_path: Path) -> None:
    """Without it the node comes back too, and the rule that grants it is named."""
    with Site(tmp_path, DRAINS, fill=one_node) as site:
        held(site)
        site.api.access.deny(Denial("list", "", "persistentvolumes"))
        with Child(site, launch=in_a_pod) as child:
            child.until(lambda: not taints(site))
            rule = "--verb=list --resource=persistentvolumes"
            child.until(lambda: rule in child.get("/readyz").text)
            assert child.get("/readyz").status_code == 503
            assert rule in " ".join(child.get("/").text.split())


def test_a_port_in_use_does_not_end_the_process_in_a_pod(tmp_path: Path) -> None:
    """The kubelet's probes fail, so it starts the container again; meanwhile the work is done."""
    with Site(tmp_path) as site, socket.create_server(("127.0.0.1", 0)) as taken:
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        with Child(site, listen=address, launch=partial(Forked, POD_NAME="chaosd-0")) as child:
            assert "in use" in child.says("can't listen")["problems"][0]
            child.says("leading")
            child.terminate()
            assert child.wait() == 0
