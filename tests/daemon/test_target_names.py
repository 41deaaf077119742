"""How names of workloads, pods and nodes are parsed."""

import pytest

from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.names import parse_name, parse_workload

WEB = WorkloadKey("shop", "Deployment", "web")
NODE = WorkloadKey("", "Node", "node-1.example.org")


@pytest.mark.parametrize(
    ("text", "key"),
    [
        ("shop/Deployment/web", WEB),
        (" shop/Deployment/web ", WEB),
        *((f"shop/{kind}/web", WEB) for kind in ("deployment", "Deployments", "deploy.apps")),
        ("shop/deployments.v1.apps/web", WEB),
        ("SHOP/DEPLOY/WEB", WEB),
        *((text, WEB) for text in ("deploy/web -n shop", "--namespace=shop deployment web")),
        *((text, WEB) for text in ("`shop/Deployment/web`,", "shop/deploy/web -nshop")),
        ("no node-1.example.org", NODE),
        ("nodes/node-1.example.org", NODE),
        ("etcd/main", WorkloadKey("", "Etcd", "main")),
        ("shop/rollouts.argoproj.io/pay", WorkloadKey("shop", "Rollout", "pay")),
        ("shop/Job.batch.volcano.sh/x", WorkloadKey("shop", "Job.batch.volcano.sh", "x")),
        ("node/node-1.example.org", NODE),
        ("Node/node-1.example.org", NODE),
        ("etcd/StatefulSet/etcd", WorkloadKey("etcd", "StatefulSet", "etcd")),
        ("node/DaemonSet/agent", WorkloadKey("node", "DaemonSet", "agent")),
    ],
)
def test_valid_names_are_parsed_without_a_request(text: str, key: WorkloadKey) -> None:
    assert parse_workload(text) == key


@pytest.mark.parametrize(
    "text",
    [
        *("/", "//", "a b c", "shop/", "/web", "a/b/c/d", "shop//web"),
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
        *("<script>/alert", "shop/Deployment/<b>"),
    ],
)
def test_invalid_names_are_refused_without_a_request(text: str) -> None:
    """No part of it gets into the path of a request to the API server."""
    with pytest.raises(ValueError, match="names nothing"):
        parse_name(text)


@pytest.mark.parametrize("text", ["", " ", "web", "shop/web", "deploy/web", "shop/deplyment/web"])
def test_an_incomplete_name_is_no_key(text: str) -> None:
    with pytest.raises(ValueError, match=r"like .*Deployment"):
        parse_workload(text)
