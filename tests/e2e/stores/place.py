"""The namespace of one store, operated with kubectl."""

import json
from collections.abc import Sequence

from tests.e2e.manifests import Json
from tests.e2e.release import Release
from tests.e2e.stores.manifests import Site


class Place:
    def __init__(self, chaosd: Release, name: str) -> None:
        self.cluster = cluster = chaosd.cluster
        self.chaosd_namespace = chaosd.namespace
        self.namespace = f"{chaosd.shop}-{name}"
        self.site = Site(self.namespace, cluster.extra_image("stores"), tuple(cluster.workers))

    def create(self) -> None:
        self.cluster.kubectl("create", "namespace", self.namespace)

    def remove(self) -> None:
        self.cluster.kubectl(
            "delete", "namespace", self.namespace, "--ignore-not-found", "--wait=false"
        )
        self.cluster.kubectl("delete", "pv", f"--selector=e2e={self.namespace}", "--wait=false")

    def kubectl(self, *arguments: str, stdin: str = "") -> str:
        return self.cluster.kubectl("--namespace", self.namespace, *arguments, stdin=stdin)

    def apply(self, manifests: Sequence[Json]) -> None:
        self.cluster.apply(self.namespace, manifests)

    def run(self, pod: str, *command: str, stdin: str = "") -> str:
        return self.kubectl("exec", "-i", pod, "--", *command, stdin=stdin)

    def pods(self, selector: str) -> list[Json]:
        return self.cluster.pods(self.namespace, selector)

    def wait_for(self, app: str, count: int = 1) -> list[Json]:
        return self.cluster.ready_pods(self.namespace, f"app={app}", count)

    def annotate(self, workload: str, annotations: dict[str, str]) -> None:
        patch = json.dumps({"metadata": {"annotations": annotations}})
        self.kubectl("patch", workload, "--type=merge", f"--patch={patch}")
