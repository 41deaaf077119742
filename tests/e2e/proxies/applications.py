"""Deployments of two pods, without a label or an annotation for chaosd."""

import re
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

import yaml

from tests.e2e.manifests import NGINX, Json, Workload
from tests.e2e.proxies.sidecars import (
    APPLICATION_PORT,
    PROBE_PATH,
    PROXY_PORTS,
    Quirk,
    Sidecar,
    application_command,
    sidecar_container,
)

REPLICAS = 2
_SLEEP = 6
_TUTORIAL = Path(__file__).parents[3] / "docs" / "tutorial.md"
_HANDLERS = {
    "http": {"httpGet": {"path": PROBE_PATH, "port": APPLICATION_PORT}},
    "tcp": {"tcpSocket": {"port": APPLICATION_PORT}},
}


@dataclass(frozen=True)
class Application:
    """A Node.js server, or PHP-FPM behind FastCGI, and a sidecar. It is healthy by default."""

    sidecar: Sidecar
    quirk: Quirk | None = None
    readiness: Literal["http", "tcp"] | None = "http"
    readiness_failures: int = 3
    has_liveness: bool = True
    """That probe names a path, but is too patient to end a freeze."""
    sleeps: bool = True
    """The sidecar always does."""
    listens_after: int = 0
    sidecar_first: bool = False
    sidecar_name: str | None = None
    """Another name hides the program from chaosd, as the image's name says nothing."""
    sidecar_probes_application: bool = False

    different_answers = REPLICAS

    @property
    def scheme(self) -> str:
        return "https" if self.sidecar == "envoy" else "http"

    def manifests(self, name: str, image: str, affinity: Json) -> list[Json]:
        deployment, service = Workload(name, replicas=REPLICAS).manifests(
            image, affinity, opt_in=False
        )
        common = {
            "image": image,
            # With less, a busy node can hold up Envoy's TLS handshakes for seconds.
            "resources": {"requests": {"cpu": "100m" if self.scheme == "https" else "50m"}},
            "volumeMounts": [{"name": "scripts", "mountPath": "/scripts"}],
        }
        sleep = {"lifecycle": {"preStop": {"sleep": {"seconds": _SLEEP}}}}
        containers = [
            self._container() | common | (sleep if self.sleeps else {}),
            self._sidecar() | common | sleep,
        ]
        deployment["spec"]["template"]["spec"] |= {
            "volumes": [{"name": "scripts", "configMap": {"name": "scripts"}}],
            "containers": containers[::-1] if self.sidecar_first else containers,
        }
        (port,) = service["spec"]["ports"]
        port["targetPort"] = PROXY_PORTS.get(self.sidecar, APPLICATION_PORT)
        if self.scheme == "https":
            port |= {"name": "orders-https", "port": 443}
        return [deployment, service]

    def _sidecar(self) -> Json:
        container = sidecar_container(self.sidecar, self.quirk)
        if self.sidecar_probes_application:
            container["readinessProbe"]["httpGet"]["path"] = PROBE_PATH
        return container | {"name": self.sidecar_name or self.sidecar}

    def _container(self) -> Json:
        container = {
            "name": "orders",
            "command": application_command(APPLICATION_PORT, self.listens_after),
            "ports": [{"containerPort": APPLICATION_PORT}],
        }
        if self.quirk == "fastcgi":
            container |= {"name": "php", "command": ["php-fpm", "-y", "/scripts/php-fpm.conf"]}
        if self.readiness:
            timing = {
                "periodSeconds": 2,
                "timeoutSeconds": 3,
                "failureThreshold": self.readiness_failures,
            }
            container["readinessProbe"] = _HANDLERS[self.readiness] | timing
        if self.has_liveness:
            container["livenessProbe"] = _HANDLERS["http"] | {"failureThreshold": 12}
        return container


class TutorialApplication:
    """The tutorial's pod, with Debian's nginx. It starts at once, and has a working probe."""

    scheme = "http"
    different_answers = 1

    def manifests(self, name: str, image: str, affinity: Json) -> list[Json]:
        blocks = re.findall(r"```yaml\n(.*?)```", _TUTORIAL.read_text(), re.DOTALL)
        text = next(block for block in blocks if "kind: Deployment" in block)
        *_, deployment, service = yaml.safe_load_all(text.replace("app: web", f"app: {name}"))
        deployment["metadata"] = service["metadata"] = {"name": name}
        pod = deployment["spec"]["template"]["spec"]
        pod["affinity"] = affinity
        probe = {"httpGet": {"path": "/", "port": "http"}, "periodSeconds": 2, "timeoutSeconds": 5}
        pod["containers"][0] |= {"image": image, "command": list(NGINX), "readinessProbe": probe}
        return [deployment, service]
