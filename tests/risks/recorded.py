"""Serves the lists that a real Kubernetes made of the manifests in cases/cluster."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

from chaosd.sandbox.cluster import Cluster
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


@contextmanager
def serving(cluster: Cluster, folder: Path) -> Iterator[Served]:
    with SandboxServer(cluster, controllers=None) as server:
        yield Served(server, folder)
