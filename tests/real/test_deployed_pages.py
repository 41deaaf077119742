"""The pages about past kills, with no permissions but those that the chart grants."""

from pathlib import Path

import httpx
import pytest

from tests.contract.manifests import OPT_IN, deployment
from tests.contract.site import Site
from tests.daemon.reading import Page
from tests.daemon.served import HTML
from tests.real.control_plane import ControlPlane
from tests.real.daemon import Daemon
from tests.real.deployed import Deployed, live, policy
from tests.support import plain_http
from tests.support.waiting import until


def visit(daemon: Daemon, path: str, **query: str) -> httpx.Response:
    with plain_http.client(base_url=daemon.says("serving")["page"]) as client:
        return client.get(path, params=query or None, headers=HTML, timeout=60)


def read(daemon: Daemon, path: str, **query: str) -> str:
    answer = visit(daemon, path, **query)
    assert answer.status_code == 200, answer.text
    return Page(answer.text).words


@pytest.mark.parametrize("is_namespaced", [False, True], ids=["cluster", "namespaced"])
def test_was_it_chaosd_answers_with_the_charts_permissions(
    real: Site, control_plane: ControlPlane, tmp_path: Path, is_namespaced: bool
) -> None:
    shop = real.namespace()
    quiet = f"quiet-{shop.name}"  # other tests share the cluster
    shop.workload("deployments", deployment("web", 2, labels=OPT_IN))
    shop.workload("deployments", deployment(quiet, 1))
    confined = {"namespaces": [shop.name], "seed": "real"} if is_namespaced else {}
    config = live(policy(shop.name), limits={"perHour": 1}, **confined)
    chaosd = Deployed(real, control_plane, tmp_path, config)
    with chaosd.daemon() as daemon:
        (kill,) = until(chaosd.recovered, daemon)
        until(lambda: "Last kill" in read(daemon, "/"), daemon)
        assert kill.victim.name in read(daemon, "/why")
        assert kill.victim.name in read(daemon, "/why", at="today")
        assert "chaosd hit" in read(daemon, "/why", target=kill.victim.name)
        assert "chaosd hit" in read(daemon, "/why", target=f"web -n {shop.name}")
        assert "its status and fixes" in read(daemon, f"/kills/{kill.id}")
        assert kill.workload in read(daemon, "/workloads", target=kill.workload)
        assert f"{shop.name}/Deployment/{quiet}" in read(daemon, "/why", target=quiet, at="now")

        assert "chaosd hit" in read(daemon, "/why", target=kill.victim.node, at="now")
        other = "node-b" if kill.victim.node == "node-a" else "node-a"
        node = visit(daemon, "/why", target=other, at="now")
        if is_namespaced:
            assert "lacks permission to list nodes" in Page(node.text).words
        else:
            assert f"Node/{other}" in Page(node.text).words
            assert (node.status_code, chaosd.denied()) == (200, [])
