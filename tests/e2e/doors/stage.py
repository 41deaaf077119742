"""One test's proxies, workloads, client and chaosd."""

import json
import secrets
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

from tests.e2e.cluster import PATIENCE
from tests.e2e.doors import proxies
from tests.e2e.doors.outcomes import Outcome
from tests.e2e.doors.routes import (
    BALANCER_CLASS,
    BALANCER_PORT,
    NGINX,
    Door,
    mount_scripts,
    service_of,
)
from tests.e2e.manifests import SLEEP, Json, bare_pod, on_nodes
from tests.e2e.release import Release
from tests.e2e.stores.manifests import resource
from tests.e2e.truth.callers import CONTROL, Client, Met, judge
from tests.support.waiting import until

_SCRIPTS = Path(__file__).with_name("scripts")
_VISITOR = "/scripts/visitor.py"
_USUAL_THROTTLE = 2


class Stage:
    """All pods are in ``shop``. The pod ``canary`` logs its requests, and chaosd must send none."""

    def __init__(self, chaosd: Release) -> None:
        self.chaosd = chaosd
        self.cluster = chaosd.cluster
        self.shop = chaosd.shop
        self.other_team = chaosd.helpers
        self._image = self.cluster.extra_image("doors")
        self._doors: Sequence[Door] = ()
        self._throttle = _USUAL_THROTTLE

    def kubectl(self, *arguments: str) -> str:
        return self.cluster.kubectl("--namespace", self.shop, *arguments)

    def deploy(self, *doors: Door, throttle: int = _USUAL_THROTTLE) -> None:
        """Start the workloads, and then their proxies, so that no throttle delays the routes."""
        self._doors, self._throttle = doors, throttle
        cluster, shop = self.cluster, self.shop
        anywhere = on_nodes(*cluster.workers)
        of_haproxy = [door for door in doors if door.proxy == "haproxy"]
        scripts = {file.name: file.read_text() for file in _SCRIPTS.iterdir() if file.is_file()}
        scripts["haproxy.cfg"] = proxies.haproxy_settings(shop, of_haproxy)
        scripts["traefik.yaml"] = proxies.traefik_settings()
        manifests = [
            resource("v1", "ConfigMap", "scripts", data=scripts),
            *proxies.permissions(cluster.get(f"/api/v1/namespaces/{shop}")),
            *CONTROL.manifests(self._image, anywhere, opt_in=False),
            self._pod("client", SLEEP),
            self._pod("canary", NGINX),
            service_of("canary"),
            *(each for door in doors for each in door.manifests(shop, self._image, anywhere)),
        ]
        commands = {"haproxy": proxies.haproxy_command(of_haproxy)} if of_haproxy else {}
        if any(door.proxy == "traefik" for door in doors):
            self._create_shared(proxies.gateway_definitions())
            self._create_shared(proxies.traefik_classes())
            manifests.append(proxies.gateway())
            commands["traefik"] = proxies.traefik_command((shop, self.other_team), throttle)
        cluster.apply(shop, manifests)
        for workload in (CONTROL, *(door.workload for door in doors)):
            cluster.pod_uids(shop, workload)
        cluster.ready_pods(shop, "app in (client, canary)", 2)
        cluster.apply(shop, [self._pod(name, command) for name, command in commands.items()])
        for door in of_haproxy:
            self.publish(door, ip=self.address_of("haproxy"))

    def _pod(self, name: str, command: tuple[str, ...]) -> Json:
        node = self.cluster.spare_node  # chaosd needs the CPU of the others
        pod = bare_pod(name, self._image, command, node, "10m" if name == "canary" else "200m")
        # Pods of earlier tests may still fill the node. A kubelet refuses, but the scheduler waits.
        pod["spec"]["affinity"] = on_nodes(pod["spec"].pop("nodeName"))
        address = {"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}
        pod["spec"]["containers"][0]["env"] = [address]
        # A proxy that started again would have lost its lag, and the canary its log.
        pod["spec"] |= {"serviceAccountName": "proxy", "restartPolicy": "Never"}
        return mount_scripts(pod)

    def _create_shared(self, manifests: Sequence[Json]) -> None:
        """Keep what is there: it may be another test's, or the real Gateway API."""
        items = json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests})

        def create() -> list[str]:
            command = ("kubectl", "create", "--validate=false", "-f", "-")
            errors = self.cluster.run(*command, stdin=items, check=False).stderr.splitlines()
            return [error for error in errors if "AlreadyExists" not in error]

        until(lambda: not create(), create)

    def publish(self, door: Door, **address: str) -> None:
        """Write an address into a door's status, as a controller does."""
        if door.kind == "Service":
            address["ipMode"] = "Proxy"
        status = json.dumps({"status": {"loadBalancer": {"ingress": [address]}}})
        flags = ("--subresource=status", "--type=merge", "--patch", status)
        self.kubectl("patch", door.kind, door.name, *flags)

    def install(self, deadline: str = "3m") -> None:
        """Install a chaosd that may call these proxies, for the hosts of this namespace."""
        listed = {
            "classes": ["haproxy", "traefik", BALANCER_CLASS],
            "addresses": sorted({self.address_of(door.proxy) for door in self._doors}),
            "hosts": [f"*.{self.shop}.example"],
            "ports": [80, BALANCER_PORT],
        }
        policy = self.chaosd.policy("evict", deadline=deadline)
        # The chart's request is too small for several checks at once, beside starting pods.
        cpu = "--set=resources.requests.cpu=800m"
        self.chaosd.install(self.chaosd.live(policy, frontDoor=listed), cpu)

    def address_of(self, pod: str) -> str:
        return self.cluster.ready_pods(self.shop, f"app={pod}", 1)[0]["status"]["podIP"]

    def log_of(self, pod: str) -> list[str]:
        return self.kubectl("logs", pod).splitlines()

    def _request(self, door: Door, address: str | None = None) -> tuple[str, str, str]:
        address = address or f"{self.address_of(door.proxy)}:{door.port}"
        return address, door.host(self.shop), door.path

    def expect(self, door: Door, *answers: str, address: str | None = None) -> None:
        """Wait until a door gives exactly these answers: names of pods, or statuses."""
        script = (_VISITOR, "expect", *self._request(door, address), *answers)
        self.kubectl("exec", "client", "--", "python3", *script)

    def wait_until_routed(self, *doors: Door, address: str | None = None) -> None:
        """Wait until the proxy uses all of a workload's pods, and none that is gone."""
        for door in doors:
            pods = self.cluster.ready_pods(self.shop, f"app={door.name}", door.pods)
            self.expect(door, *(pod["metadata"]["name"] for pod in pods), address=address)

    def apply_patches(self, patches: Mapping[Door, str]) -> None:
        """Apply what chaosd suggested, as it printed it."""
        for door, patch in patches.items():
            self.kubectl("patch", "deployment", door.name, "--patch", patch)
        for door in patches:
            name = f"deployment/{door.name}"
            self.kubectl("rollout", "status", name, f"--timeout={PATIENCE}s")
            self.wait_until_routed(door)

    @contextmanager
    def visit(self, *doors: Door) -> Iterator[dict[Door, Met]]:
        """Call these doors during the block. Afterwards, the result has what each client saw."""
        clients, seen = {}, {}
        try:
            for door in doors:
                script = (_VISITOR, "watch", *self._request(door))
                clients[door] = Client(self.cluster, self.shop, *script)
            yield seen
        finally:
            seen |= {door: judge("evict", **client.stop()) for door, client in clients.items()}

    def evict(self, *doors: Door) -> list[Outcome]:
        """Have chaosd evict a pod of each workload. The checks overlap."""
        sleeps = {door: self._read_sleep(door) for door in doors}
        with self.visit(*doors) as seen:
            intents = [until(partial(self._attempt, door), door, PATIENCE) for door in doors]
            for intent in intents:
                self.chaosd.wait_for_log("verdict reported", intent=intent)
            kills = until(partial(self._read_measured, intents), self.chaosd.kills, PATIENCE)
        outcomes = [
            Outcome(door, sleeps[door], kill, seen[door])
            for door, kill in zip(doors, kills, strict=True)
        ]
        print(*outcomes, sep="\n")
        return outcomes

    def evict_during_downloads(self, door: Door) -> Outcome:
        """Evict while each pod that works has open connections."""
        script = ("/scripts/downloads.py", *self._request(door)[:2])
        with ThreadPoolExecutor() as threads:
            downloads = threads.submit(self.kubectl, "exec", "client", "--", "python3", *script)
            (outcome,) = self.evict(door)
        downloads.result()
        return outcome

    def _read_sleep(self, door: Door) -> int:
        pod = self.cluster.ready_pods(self.shop, f"app={door.name}", door.pods)[0]
        hook = pod["spec"]["containers"][0]["lifecycle"]["preStop"]
        return hook["sleep"]["seconds"] if "sleep" in hook else door.sleep

    def _attempt(self, door: Door) -> str | None:
        """Ask for a kill, and return its ID. None if another one's outcome has to come first."""
        if self._throttle > _USUAL_THROTTLE:
            self._start_throttle(door)
        target = door.workload.key(self.shop)
        answer = self.chaosd.ask("attempt", "evict", "--target", target, check=False)
        if "unsettledIntent" in [reason["code"] for reason in answer["reasons"]]:
            return None
        assert answer["result"] == "killed", answer
        return answer["intent"]

    def _start_throttle(self, door: Door) -> None:
        """An idle Traefik has no lag. Once it serves a new route, the next change has to wait."""
        marker = replace(door, name=f"marker-{secrets.token_hex(3)}")
        self.cluster.apply(self.shop, [marker.route(self.shop, "canary")])
        self.expect(marker, "canary")

    def _read_measured(self, intents: Sequence[str]) -> list[Json] | None:
        by_id = {kill["id"]: kill for kill in self.chaosd.kills()}
        kills = [by_id[intent] for intent in intents]
        return kills if all(kill.get("shown", {}).get("checks") for kill in kills) else None

    def strangers_at_canary(self) -> list[str]:
        """The requests that the test's client didn't send."""
        return [line for line in self.log_of("canary") if not line.startswith("visitor ")]
