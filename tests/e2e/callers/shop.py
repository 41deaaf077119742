"""Three shops, each with a shopper.

- The frontend (grpc-go) calls checkout (grpcio), which calls shipping (grpc-go).
- The storefront calls books at the Service catalog, both with Go's HTTP/2 over TLS.
- The cart (grpc-js) calls shipping.
"""

import json
import time
from dataclasses import dataclass, replace
from typing import NamedTuple

from tests.e2e.cluster import PATIENCE
from tests.e2e.logs import complete_lines
from tests.e2e.manifests import Json, Workload, bare_pod
from tests.e2e.release import Release
from tests.support.waiting import until

_SHARED = {"grace": 1, "cpu": "100m"}
SHIPPING = Workload("shipping", ("shop", "shipping"), probe="grpc", **_SHARED)
CHECKOUT = Workload(
    "checkout", ("python3", "checkout.py", "shipping-sticky:80", "default"), probe="grpc", **_SHARED
)
FRONTEND = Workload("frontend", ("shop", "frontend", "checkout-sticky:80", "default"), 1, **_SHARED)
BOOKS = Workload("books", ("shop", "catalog"), port_names=("https",), **_SHARED)
STOREFRONT = Workload("storefront", ("shop", "storefront", "catalog:80", "default"), 1, **_SHARED)
CART = Workload("cart", ("node", "cart.js", "shipping-sticky:80", "default"), 1, **_SHARED)
TOLERANCE = 30
_PROBE = {"periodSeconds": 2, "timeoutSeconds": 4, "failureThreshold": 3}
"""A frozen pod leaves its Service after 14 s, so a caller with keepalive may dial it again."""
_CALM_PURCHASES = 15


class Purchase(NamedTuple):
    began: float
    pods: list[str]
    """Those that served it; none if it failed."""


@dataclass(frozen=True)
class Freeze:
    kill: Json
    outage: float
    """Seconds from the shopper's first failed purchase to its last."""
    failures: int

    @property
    def callers(self) -> list[Json]:
        return self.kill["shown"]["callers"].get("seen", [])


class Shop:
    def __init__(self, chaosd: Release) -> None:
        self._chaosd = chaosd
        self._cluster = chaosd.cluster
        self._namespace = chaosd.shop
        self._image = chaosd.cluster.extra_image("callers")

    def open(self, *workloads: Workload) -> None:
        """Start the services, a shopper at the last one, and chaosd. Only the namespace opts in."""
        self._kubectl("label", "namespace", self._namespace, "chaosd.io/enabled=true")
        for workload in workloads:
            self._deploy(workload)
        command = ("python3", "shopper.py", workloads[-1].name)
        shopper = bare_pod("shopper", self._image, command, self._cluster.steady_nodes[0], "100m")
        self._cluster.apply(self._namespace, [shopper])
        policy = self._chaosd.policy("freeze", hold="45s", tolerance=f"{TOLERANCE}s")
        policy["select"]["labels"] = "victim=true"
        self._chaosd.install(self._chaosd.live(policy))

    def release(self, caller: Workload, *arguments: str) -> None:
        """Roll out a caller with other last arguments."""
        self._deploy(replace(caller, command=(*caller.command[: -len(arguments)], *arguments)))

    def add_sticky_service(self, backend: Workload, name: str) -> None:
        """Add a Service at which a caller redials the frozen pod always, and not by chance."""
        service = backend.manifests(self._image, {})[1]
        service["metadata"]["name"] = name
        service["spec"]["sessionAffinity"] = "ClientIP"
        self._cluster.apply(self._namespace, [service])

    def add_witness(self, backend: Workload, frontend: Workload) -> None:
        witness = Workload("witness", ("python3", "witness.py", frontend.name), 1, **_SHARED)
        self._deploy(witness, {"chaosd.io/witness-for": f"deployment/{backend.name}"})
        self._kubectl("annotate", "deployment", backend.name, "chaosd.io/witness=witness:80")

    def count_healthy_and_fixed(self) -> tuple[int, int]:
        overview = self._chaosd.ask("report", self._namespace)["overview"]
        return overview["counts"]["passed"] + overview["counts"]["recovered"], overview["fixed"]

    def freeze(self, backend: Workload, *, is_called: bool) -> Freeze:
        """Freeze the pod that serves the shopper, or the other one."""
        selector = f"app={backend.name}"
        pods = self._cluster.ready_pods(self._namespace, selector, backend.replicas)
        before = self._wait_until_calm()[-1]
        names = (pod["metadata"]["name"] for pod in pods)
        (victim,) = (name for name in names if (name in before.pods) == is_called)
        self._kubectl("label", "pod", victim, "victim=true")
        attempt = self._chaosd.ask("attempt", "freeze", "--target", backend.key(self._namespace))
        kill = self._chaosd.wait_for_verdict(attempt["intent"])
        self._kubectl("label", "pod", victim, "victim-")
        failed = [at for at, served in self._wait_until_calm() if at > before.began and not served]
        freeze = Freeze(kill, failed[-1] - failed[0] if failed else 0, len(failed))
        print(f"{victim}: {kill['outcome']}, {freeze.callers}")
        print(f"  the shopper: {freeze.failures} failures in {freeze.outage:.1f} s")
        return freeze

    def _deploy(self, workload: Workload, annotations: Json | None = None) -> None:
        manifests = workload.manifests(self._image, self._cluster.steady_affinity, opt_in=False)
        template = manifests[0]["spec"]["template"]
        template["metadata"]["annotations"] = annotations or {}
        probe = template["spec"]["containers"][0]["readinessProbe"]
        probe |= _PROBE
        if workload.protocol == "https":
            probe["httpGet"]["scheme"] = "HTTPS"
        self._cluster.apply(self._namespace, manifests)
        self._kubectl("rollout", "status", f"deployment/{workload.name}", f"--timeout={PATIENCE}s")
        self._cluster.pod_uids(self._namespace, workload)

    def _wait_until_calm(self) -> list[Purchase]:
        """Wait for new purchases that all succeed, and return all so far, oldest first."""
        (shopper,) = self._cluster.ready_pods(self._namespace, "app=shopper", 1)
        since = time.time()

        def read() -> list[Purchase] | None:
            lines = complete_lines(self._cluster.read_log(shopper) or "")
            purchases = sorted(Purchase(*json.loads(line)) for line in lines)
            calm = [at for at, pods in purchases[-_CALM_PURCHASES:] if at > since and pods]
            return purchases if len(calm) == _CALM_PURCHASES else None

        return until(read, "purchases that succeed", PATIENCE)

    def _kubectl(self, *arguments: str) -> None:
        self._cluster.kubectl("-n", self._namespace, *arguments)
