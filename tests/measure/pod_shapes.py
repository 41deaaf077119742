"""The containers of common pods with a proxy."""

from typing import Any

import msgspec

from chaosd.k8s.default_container import DEFAULT_CONTAINER
from chaosd.measure.service.containers import ServingPod
from tests.measure.pods import META

PORT = 8443  # the Service's
type Json = dict[str, Any]


def box(name: str, *ports: int, probe: Json | None = None, **more: Any) -> Json:
    declared = [{"containerPort": port} for port in ports]
    return {"name": name, "ports": declared, "readinessProbe": probe, **more}


def get(path: str, port: int, **headers: str) -> Json:
    listed = [{"name": name, "value": value} for name, value in headers.items()]
    return {"httpGet": {"path": path, "port": port, "httpHeaders": listed}}


def tcp(port: int) -> Json:
    return {"tcpSocket": {"port": port}}


def pod_of(*containers: Json, default: str = "", **spec: Any) -> ServingPod:
    metadata = {**META, "name": "web-1", "uid": "1", "annotations": {DEFAULT_CONTAINER: default}}
    item = {"metadata": metadata, "spec": {"containers": containers, **spec}}
    return msgspec.convert(item, ServingPod, strict=False)


APP = box("app", 8080, probe=get("/up", 8080))
SERVER = box("app", PORT, probe=get("/up", PORT))
ENVOY = box("tls", PORT, 9361, probe=get("/up", 9361), image="example.org:5000/envoy:1@sha256:0")
NGINX = box("nginx", PORT, probe=get("/nginx-up", PORT))
HAPROXY = box("haproxy", PORT, probe=get("/up", PORT))
EXPORTER = box("stats", 9102, probe=tcp(9102), image="nginx/nginx-prometheus-exporter")
CACHE = box("mcrouter", 11213, probe=tcp(11213))
HTTPD = box("site-httpd", 8080, 9181, probe=get("/up", 9181))
