"""Make a larger fleet from copies of a simulated one. Simulating it would take hours."""

import json
import re
from collections.abc import Collection

from chaosd.api_client.documents import history_documents
from chaosd.history.records import PIECES, Piece, read_piece
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import thaw
from tests.support.scenes.cluster_side import NAMESPACE, connection
from tools.fleet.manifests import DEPLOYMENTS
from tools.fleet.simulation import Fleet

_KINDS = (DEPLOYMENTS, "replicasets.apps", "pods", "services", "poddisruptionbudgets.policy")


def multiply(fleet: Fleet, times: int) -> None:
    """Copy each namespace with its kills in the history. Afterwards the fleet is only to read."""
    namespaces = sorted({service.namespace for service in fleet.services.values()})
    numbers = range(1, times)
    for number in numbers:
        for namespace in namespaces:
            _copy_namespace(fleet.cluster, namespace, number)
    api = connection(fleet.scene.sandbox, fleet.scene.clock).api
    for document in history_documents(api, NAMESPACE)[:PIECES]:
        if stored := document.read():
            piece = read_piece(stored.text)
            copies = (_copy_kill(line, namespaces, n) for n in numbers for line in piece.lines)
            document.swap(stored, Piece(piece.period, (*piece.lines, *copies)).encode())


def _copy_namespace(cluster: Cluster, namespace: str, number: int) -> None:
    name = f"{namespace}-{number}"
    cluster.add("namespaces", {"metadata": {"name": name}})
    for kind in _KINDS:
        for item in cluster.all(kind, namespace):
            copy = json.loads(json.dumps(item).replace('"uid": "', f'"uid": "{number}'))
            copy["metadata"]["namespace"] = name
            cluster.add(kind, thaw(copy))
            cluster.put(kind, copy)  # without the defaults of `add`, which would be a new setup


def _copy_kill(line: str, namespaces: Collection[str], number: int) -> str:
    renamed = re.sub(f'"({"|".join(namespaces)})/', rf'"\1-{number}/', line)
    return renamed.replace('{"id":"', f'{{"id":"{number}', 1)
