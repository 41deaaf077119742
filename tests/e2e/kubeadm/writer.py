"""A client of the Kubernetes API that shares no code with chaosd. It writes, where chaosd reads."""

import json
import ssl
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from threading import Event

import httpx
import yaml

from tests.e2e.kubeadm.nodes import ControlNodes

BALANCER = "balancer"
_PAUSE = 0.25
_TIMEOUT = 1.0
"""Short, because a write that went to a dead leader is lost, and would wait beyond the election."""


@contextmanager
def writing(nodes: ControlNodes) -> Iterator[dict[str, float]]:
    """Write through the balancer, and through each node's API server.

    Afterwards, the dictionary has the longest time without a write for each, in seconds.
    """
    tls = ssl.create_default_context(cafile=nodes.pki / "ca.crt")
    tls.load_cert_chain(nodes.pki / "admin.crt", nodes.pki / "admin.key")
    urls = {node: f"https://{address}:6443" for node, address in nodes.addresses.items()}
    kubeconfig = yaml.safe_load((nodes.pki / "admin.conf").read_text())
    urls[BALANCER] = kubeconfig["clusters"][0]["cluster"]["server"]
    stop = Event()
    gaps: dict[str, float] = {}
    with ThreadPoolExecutor(len(urls)) as pool:
        writers = {name: pool.submit(_write, name, url, tls, stop) for name, url in urls.items()}
        try:
            yield gaps
        finally:
            stop.set()
            gaps |= {name: round(writer.result(), 1) for name, writer in writers.items()}
            print(f"Longest time without a write: {gaps}")


def _write(name: str, server: str, tls: ssl.SSLContext, stop: Event) -> float:
    url = f"{server}/api/v1/namespaces/default/configmaps/{name}?fieldManager=e2e"
    headers = {"Content-Type": "application/apply-patch+yaml"}
    config_map = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}
    written_at = time.monotonic()
    longest = 0.0
    with httpx.Client(verify=tls, headers=headers, timeout=_TIMEOUT, trust_env=False) as client:
        while not stop.wait(_PAUSE):
            body = json.dumps(config_map | {"data": {"at": str(time.time())}})
            with suppress(httpx.HTTPError):
                client.patch(url, content=body).raise_for_status()
                longest = max(longest, time.monotonic() - written_at)
                written_at = time.monotonic()
    return max(longest, time.monotonic() - written_at)
