"""The official Kubernetes client, as programs use it: pages of models, kept in a list.

This is the baseline for chaosd. Called in a child process.
"""

import time
from collections.abc import Callable
from typing import Any, TypedDict

lazy from kubernetes import client, config  # takes half a second

from tools.benchmarks.timing import HAS_PROC, bytes_read_by, cpu_seconds, memory_of


class ListCost(TypedDict):
    """Objects, seconds without the client's import, requests, bytes; the peak memory (MiB)."""

    objects: int
    cpu: float
    wall: float
    requests: int
    received: int
    peak: float


def pods(kubeconfig: str, labels: str, pages: int | None) -> ListCost:
    """List pods of all namespaces with these labels, in pages of 500; only the first ``pages``."""
    api = client.CoreV1Api(config.new_client_from_config(kubeconfig))
    return _measure_list(api.list_pod_for_all_namespaces_with_http_info, labels, pages)


def deployments(kubeconfig: str, labels: str, pages: int | None) -> ListCost:
    """The same with Deployments."""
    api = client.AppsV1Api(config.new_client_from_config(kubeconfig))
    return _measure_list(api.list_deployment_for_all_namespaces_with_http_info, labels, pages)


def nodes(kubeconfig: str, labels: str, pages: int | None) -> ListCost:
    """The same with nodes."""
    api = client.CoreV1Api(config.new_client_from_config(kubeconfig))
    return _measure_list(api.list_node_with_http_info, labels, pages)


def _measure_list(list_page: Callable[..., Any], labels: str, pages: int | None) -> ListCost:
    list_page(limit=1)  # builds the models, once
    page_sizes: list[int] = []

    def list_all() -> int:
        kept = []
        token = None
        while pages is None or len(page_sizes) < pages:
            page, _, headers = list_page(label_selector=labels, limit=500, _continue=token)
            page_sizes.append(int(headers.get("Content-Length", 0)))
            kept += page.items
            token = page.metadata._continue if page.metadata else None
            if not token:
                break
        return len(kept)

    begin = time.monotonic()
    before = bytes_read_by() if HAS_PROC else 0
    seconds, objects = cpu_seconds(list_all)
    read = bytes_read_by() - before if HAS_PROC else 0
    return ListCost(
        objects=objects,
        cpu=seconds,
        wall=time.monotonic() - begin,
        requests=len(page_sizes),
        # A real API server sends long answers in chunks, without their length.
        received=sum(page_sizes) if all(page_sizes) else read,
        peak=memory_of().peak if HAS_PROC else 0.0,
    )
