"""Workloads with one planted weakness for each rule of ``chaosd risks``."""

from datetime import datetime, timedelta

from chaosd.risks.scan import Reader
from tests.contract.manifests import Json, budget, deployment, pod
from tests.contract.site import STRATEGIC, Place
from tests.contract.sites import NODES

READY = {"httpGet": {"path": "/ready", "port": "http"}}
ALIVE = {"httpGet": {"path": "/alive", "port": "http"}}
HOST, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
PLANTED = {
    "one-replica": "lonely",
    "no-budget": "bare",
    "budget-never-allows": "strict",
    "two-budgets": "twice",
    "broken-pods": "broken",
    "fits-nowhere": "apart",
    "image-gone": "old",
    "one-node": "together",
    "no-readiness": "early",
    "same-probes": "nervous",
}
GOOD = ("good", "slow")


class Later(Reader):
    """A reader two hours from now: some weaknesses must have lasted for an hour."""

    def now(self) -> datetime:
        return super().now() + timedelta(hours=2)


def workload(name: str, replicas: int = 2) -> Json:
    """A Deployment that no rule complains about, if a Service and a budget go with it."""
    apart: Json = {"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
    apart["labelSelector"] = {"matchLabels": {"app": name}}
    each = [{**apart, "topologyKey": key} for key in (HOST, ZONE)]
    made = deployment(name, replicas, topologySpreadConstraints=each)
    made["metadata"]["labels"] = {"team": f"{name}-team"}
    container = made["spec"]["template"]["spec"]["containers"][0]
    container["ports"] = [{"name": "http", "containerPort": 8080}]
    container |= {"readinessProbe": READY, "livenessProbe": ALIVE}
    return made


def service(name: str) -> Json:
    ports = [{"name": "http", "port": 80, "targetPort": "http"}]
    return {"metadata": {"name": name}, "spec": {"selector": {"app": name}, "ports": ports}}


def plant(place: Place) -> None:
    """Every weakness but those of the webhook, and two workloads without any."""
    made = {name: workload(name) for name in (*PLANTED.values(), *GOOD)}
    main = {name: item["spec"]["template"]["spec"] for name, item in made.items()}
    made["lonely"]["spec"]["replicas"] = 1
    made["broken"]["spec"]["replicas"] = made["apart"]["spec"]["replicas"] = 3
    own = {"topologyKey": HOST, "labelSelector": {"matchLabels": {"app": "apart"}}}
    pools = {"key": "pool", "operator": "In", "values": ["a", "b", "c"]}
    required = "requiredDuringSchedulingIgnoredDuringExecution"
    main["apart"]["affinity"] = {
        "podAntiAffinity": {required: [own]},
        "nodeAffinity": {required: {"nodeSelectorTerms": [{"matchExpressions": [pools]}]}},
    }
    main["old"]["containers"][0]["image"] = "bitnami/nginx:1.25"
    del main["early"]["containers"][0]["readinessProbe"]
    main["nervous"]["containers"][0]["livenessProbe"] = READY
    main["slow"]["terminationGracePeriodSeconds"] = 3600
    for name, entry in made.items():
        place.make("services", service(name))
        if name not in ("lonely", "bare"):
            allowed = {"minAvailable": 2} if name in ("strict", "broken") else {"maxUnavailable": 1}
            place.make("poddisruptionbudgets", budget(name, name, **allowed))
        if name != "together":
            place.workload("deployments", entry)
    place.make("poddisruptionbudgets", budget("twice-more", "twice", maxUnavailable=1))
    del main["together"]["topologySpreadConstraints"]
    cordon(place, "true")
    place.workload("deployments", made["together"])
    cordon(place, "false")
    for entry in place.pods("broken")[:2]:
        unready = [{"type": kind, "status": "False"} for kind in ("Ready", "ContainersReady")]
        status = {"status": {"conditions": unready}}
        place.patch("pods", entry["metadata"]["name"], status, "status", STRATEGIC)
    place.make("pods", pod("orphan"))
    place.budget_when("strict", currentHealthy=2)
    place.budget_when("broken", currentHealthy=1)


def cordon(place: Place, text: str) -> None:
    """Let pods start on all nodes, or on the first one only."""
    nodes = place.admin.ok("GET", "/api/v1/nodes")["items"]
    for name in {node["metadata"]["name"] for node in nodes} - {NODES[0]}:
        change = {"spec": {"unschedulable": text == "true"}}
        place.admin.ok("PATCH", f"/api/v1/nodes/{name}", change, kind=STRATEGIC)
