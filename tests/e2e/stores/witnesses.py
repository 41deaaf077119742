"""The witnesses, from the files in deploy/witnesses, with the changes that an owner would make."""

from collections.abc import Sequence

import yaml

from tests.e2e.manifests import Json
from tests.e2e.stores.manifests import WITNESSES, ready_when, service
from tests.e2e.stores.place import Place

PORT = 9090


def ready_made_witness(
    place: Place, kind: str, address: Sequence[str], replicas: int
) -> list[Json]:
    text = (WITNESSES / f"{kind}.yaml").read_text()
    changes = {
        f"StatefulSet/{kind} #": "StatefulSet/db #",
        f"app.kubernetes.io/name: {kind} #": "app: db #",
        "metadata.name: chaosd #": f"metadata.name: {place.chaosd_namespace} #",
        "--replicas=1 #": f"--replicas={replicas} #",
    }
    for old, new in changes.items():
        assert f"{old} CHANGE" in text, old
        text = text.replace(old, new)
    manifests = list(yaml.safe_load_all(text))
    pod = manifests[0]["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    container["image"] = place.cluster.image
    container["args"] = [*(a for a in container["args"] if not a.startswith("--url=")), *address]
    password = {"key": "PASSWORD", "path": "password"}
    pod["volumes"][0]["secret"] = {"secretName": "password", "items": [password]}
    return manifests


def own_witness(place: Place, workload: str, script: str, **variables: str) -> list[Json]:
    container = place.site.container("witness", "python", script, **variables)
    deployment = place.site.deployment(container | ready_when(tcpSocket={"port": PORT}))
    deployment["spec"]["template"]["metadata"]["annotations"] = {"chaosd.io/witness-for": workload}
    return [deployment, service("witness", {"app": "witness"}, {"metrics": PORT})]


def read_metrics(place: Place, name: str) -> dict[str, float]:
    """The metrics of the witness behind this Service, without their prefix. Empty if it is down."""
    path = f"/api/v1/namespaces/{place.namespace}/services/{name}:metrics/proxy/metrics"
    lines = (place.cluster.get_text(path) or "").splitlines()
    samples = (line.rsplit(" ", 1) for line in lines if line.startswith("chaosd_witness_"))
    return {key.removeprefix("chaosd_witness_"): float(value) for key, value in samples}
