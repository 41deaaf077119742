"""What a suggested probe may assume. One that never passes keeps every new pod unready. Pure."""

from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.k8s.patches import Settings
from chaosd.measure.service.containers import Container, ProbeHeaders, ServingPod
from chaosd.measure.service.traffic_choice import Request

NEW_PROBE_TIMEOUT_SECONDS = 2
"""Seconds. The Service check's requests were answered within as long."""
PEERS_FIRST = (
    "If its pods must find each other before they are Ready, first set publishNotReadyAddresses on"
    " their headless Service."
)


def repeat_request(request: Request, port: int, container: Container) -> Settings:
    """Build the handler of a probe that sends a request which ``port`` was seen to answer.

    The kubelet's own Host is the pod's address, which a server such as Django may refuse. So the
    probe names the request's, unless another probe of the container gets by without headers.
    """
    get: dict[str, object] = {"path": request.path, "port": port}
    if request.tls:
        get["scheme"] = "HTTPS"
    headers = request.headers
    if not headers.host and all(probe.http_headers for probe in container.http_probes_at({port})):
        headers = ProbeHeaders(request.host, headers.proto)
    return {"httpGet": {**get, **headers.as_settings()}}


def warn_of_page(request: Request | None) -> str | None:
    """Say what it costs if a new probe repeats the request for the owner's page; else None."""
    if request is None or not request.strict:  # only that page must answer without an error
        return None
    return (
        f"This makes the page in {CHECK_PATH} a health check, which can't give a pass. So probe a"
        " health endpoint instead, or name another page in that annotation."
    )


def may_wait_for_peers(pod: ServingPod) -> bool:
    """Whether a new probe could keep all pods from starting, by taking them out of DNS."""
    return pod.owner is not None and pod.owner.kind == "StatefulSet"
