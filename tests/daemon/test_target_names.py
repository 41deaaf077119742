"""How names of workloads, pods and nodes are parsed."""

from __future__ import annotations

import pytest

from chaosd.daemon.explain import InvalidTargetError, parse_target
from chaosd.k8s.meta import WorkloadKey
from chaosd.loading.kinds import parse_workload

WEB = WorkloadKey("shop", "Deployment", "web")
NODE = WorkloadKey("", "Node", "node-1.example.org")


@pytest.mark.parametrize(
    ("text", "key"),
    [
        ("shop/Deployment/web", WEB),
        (" shop/Deployment/web ", WEB),
        ("node/node-1.example.org", NODE),
        ("Node/node-1.example.org", NODE),
        ("etcd/StatefulSet/etcd", WorkloadKey("etcd", "StatefulSet", "etcd")),
        ("node/DaemonSet/agent", WorkloadKey("node", "DaemonSet", "agent")),
    ],
)
def test_valid_names_are_parsed_without_a_request(text: str, key: WorkloadKey) -> None:
    """The key alone, and no pod."""
    assert parse_target(text, None) == (key, "")  # type: ignore[arg-type]
    assert parse_workload(text) == key


@pytest.mark.parametrize(
    "text",
    [
        *("", " ", "/", "//", "web", "shop/", "/web", "a/b/c/d", "shop//web"),
        *(
            "../pods",
            "shop/..",
            "shop/.",
            "shop/web?watch=1",
            "shop/web#x",
            "shop/a b",
            "shop/web%2f",
        ),
        *(
            "../Deployment/web",
            "shop/Deployment/..",
            "node/..",
            "shop/web\n/x",
            "shop/" + "x" * 254,
        ),
        *("<script>/alert", "shop/Deployment/<b>", "shop/deployment/web"),
    ],
)
def test_invalid_names_are_refused_without_a_request(text: str) -> None:
    """No part of it gets into the path of a request to the API server."""
    with pytest.raises(InvalidTargetError, match=r"write|names nothing|is not"):
        parse_target(text, None)  # type: ignore[arg-type]
