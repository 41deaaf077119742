"""Serves the lists that a real Kubernetes made of the manifests in cases/cluster."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime, timedelta
from itertools import product
from pathlib import Path

from chaosd.sandbox.cluster import Cluster, Taken
from chaosd.sandbox.objects import thaw
from tests.cli.support import Answer, chaosd
from tests.real.kubeconfig import write_kubeconfig
from tests.support.sandbox import SandboxServer

_CASES = Path(__file__).parent / "cases" / "cluster"
_GROUPS = {
    **dict.fromkeys(("deployments", "replicasets", "daemonsets"), ".apps"),
    "jobs": ".batch",
    "poddisruptionbudgets": ".policy",
    "validatingwebhookconfigurations": ".admissionregistration.k8s.io",
}


class Served:
    """A cluster that no controller changes."""

    def __init__(self, server: SandboxServer, folder: Path) -> None:
        self.server = server
        self._kubeconfig = write_kubeconfig(folder / "kubeconfig", server.url)

    def ask(self, *arguments: object) -> Answer:
        return chaosd(*arguments, KUBECONFIG=str(self._kubeconfig))


def load(case: str, later: timedelta = timedelta(0)) -> Cluster:
    """The cluster of a case, whose clock stands still some time after it was recorded."""
    state = json.loads((_CASES / f"{case}.state.json").read_text())
    now = datetime.fromtimestamp(state["at"], UTC) + later
    cluster = Cluster(lambda: now)
    for plural, items in state["lists"].items():
        for item in items:
            cluster.add(plural + _GROUPS.get(plural, ""), item)
    return cluster


def load_all() -> Cluster:
    """One cluster with the objects of every case, a month after the first was recorded."""
    files = sorted(_CASES.glob("*.state.json"))
    cluster, *others = (load(file.name.partition(".")[0], timedelta(days=30)) for file in files)
    for other, kind in product(others, cluster.resources):
        for item in other.all(kind):
            with suppress(Taken):  # the cases share their nodes
                cluster.add(kind, thaw(item))
    return cluster


@contextmanager
def serving(cluster: Cluster, folder: Path) -> Iterator[Served]:
    with SandboxServer(cluster, controllers=None) as server:
        yield Served(server, folder)
