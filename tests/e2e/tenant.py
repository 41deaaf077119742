"""A tenant whose objects are valid for Kubernetes, and as odd and as large as it allows."""

import json
import time
import uuid
from datetime import datetime

from chaosd.measure.aftermath.bystanders import CALM
from tests.e2e.cluster import PATIENCE, Cluster, is_ready
from tests.e2e.manifests import SLEEP, Json, Workload, bare_pod
from tests.support.waiting import until

VICTIM = Workload("held", replicas=1, grace=1, has_service=False)
ANNOTATED = Workload("annotated", replicas=0, has_service=False)
OWNERS = {"long": "x" * 930_000, "slash": "team/odd", "plain": "plain"}
"""The name of each bystander's owner. No such kind exists, so the garbage collector spares them."""
OWNER_KIND = "Widget"
_FINALIZERS = [f"{'a' * 50}.example/{number:060}" for number in range(5000)]
_ODD_TEXT = '</script>{{ 7 * 7 }}%s\\"\n\u202e\x1b[2J' + "y" * 20_000
_OWNERS_ANNOTATIONS = (
    "allow-outage",
    "check-path",
    "ignore-risks",
    "mean-time-between-kills",
    "min-gap",
    "paused-until",
    "shutdown-probe",
    "windows",
)
_BYSTANDERS = "role=bystander"


class Tenant:
    """Its namespace has not opted in, so no other test's chaosd watches these pods. They stay off
    the spare node, so no drain meets them."""

    def __init__(self, cluster: Cluster, namespace: str) -> None:
        self.cluster = cluster
        self.namespace = namespace

    def kubectl(self, *arguments: str, stdin: str = "") -> str:
        return self.cluster.kubectl("--namespace", self.namespace, *arguments, stdin=stdin)

    def move_in(self) -> None:
        """Start a victim that has yet to opt in, and bystanders that are Ready only while it is."""
        cluster = self.cluster
        cluster.kubectl("create", "namespace", self.namespace)
        cluster.deploy(self.namespace, VICTIM, opt_in=False)
        (victim,) = cluster.pods(self.namespace, f"app={VICTIM.name}")
        (annotated,) = ANNOTATED.manifests(cluster.workload_image, cluster.steady_affinity)
        odd = {f"chaosd.io/{name}": _ODD_TEXT for name in _OWNERS_ANNOTATIONS}
        annotated["metadata"]["annotations"] = odd
        pods = [self._bystander(name, victim["status"]["podIP"]) for name in OWNERS]
        # `apply` would copy each object into an annotation, which has no room for that.
        items = json.dumps({"apiVersion": "v1", "kind": "List", "items": [annotated, *pods]})
        self.kubectl("create", "--validate=false", "-f", "-", stdin=items)
        metadata = {"finalizers": _FINALIZERS, "annotations": {"team.example/note": _ODD_TEXT}}
        self._patch_pod(victim, metadata)

    def _bystander(self, name: str, address: str) -> Json:
        pod = bare_pod(name, self.cluster.workload_image, SLEEP, self.cluster.workers[0], "10m")
        owner: Json = {"apiVersion": "team.example/v1", "kind": OWNER_KIND, "name": OWNERS[name]}
        owner |= {"uid": str(uuid.uuid4()), "controller": True}
        pod["metadata"] |= {"labels": {"role": "bystander"}, "ownerReferences": [owner]}
        timing = {"periodSeconds": 1, "timeoutSeconds": 3, "failureThreshold": 3}
        probe = {"tcpSocket": {"host": address, "port": 8080}, **timing}
        pod["spec"]["containers"][0]["readinessProbe"] = probe
        return pod

    def _patch_pod(self, pod: Json, metadata: Json) -> None:
        patch = ("patch", "pod", pod["metadata"]["name"], "--type=merge", "--patch-file=/dev/stdin")
        self.kubectl(*patch, stdin=json.dumps({"metadata": metadata}))

    def opt_in(self) -> None:
        """Offer the victim, once the bystanders were calm for so long that chaosd watches them."""
        pods = self.cluster.ready_pods(self.namespace, _BYSTANDERS, len(OWNERS))
        changed = max(
            datetime.fromisoformat(condition["lastTransitionTime"])
            for pod in pods
            for condition in pod["status"]["conditions"]
        )
        calm_at = (changed + CALM).timestamp() + 1
        until(lambda: time.time() > calm_at, "calm bystanders", PATIENCE)
        self.kubectl("label", f"deployment/{VICTIM.name}", "chaosd.io/enabled=true")

    def unready_bystanders(self) -> set[str]:
        pods = self.cluster.pods(self.namespace, _BYSTANDERS)
        return {pod["metadata"]["name"] for pod in pods if not is_ready(pod)}

    def move_out(self) -> None:
        for pod in self.cluster.pods(self.namespace, f"app={VICTIM.name}"):
            if pod["metadata"].get("finalizers"):
                self._patch_pod(pod, {"finalizers": None})
        self.cluster.kubectl(
            "delete", "namespace", self.namespace, "--ignore-not-found", "--wait=false"
        )
