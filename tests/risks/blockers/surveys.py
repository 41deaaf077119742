"""Pods and budgets, and the survey of a cluster that has them."""

from datetime import UTC, datetime, timedelta
from typing import Any

import msgspec

from chaosd.k8s.pods import Taint
from chaosd.k8s.selector import Selector
from chaosd.risks.blockers.drain import CoveredPods, DrainedPod, Survey
from chaosd.risks.cluster import Cluster, NodeSummary
from chaosd.risks.objects import Budget

type Json = dict[str, Any]

NOW = datetime(2026, 12, 1, 10, tzinfo=UTC)
CLOSED = {"disruptionsAllowed": 0, "expectedPods": 2, "desiredHealthy": 2, "currentHealthy": 2}


def ago(**span: float) -> str:
    return (NOW - timedelta(**span)).isoformat()


def pod(
    node: str = "a",
    kind: str | None = "StatefulSet",
    *,
    phase: str = "Running",
    spec: Json | None = None,
    ready: bool = True,
    **metadata: Any,
) -> DrainedPod:
    """A pod of the workload ``web``, which started an hour ago and took 12 s to get Ready."""
    group = "batch" if kind == "Job" else "apps"
    owner = {
        "apiVersion": f"{group}/v1",
        "kind": kind,
        "name": "web",
        "uid": "1",
        "controller": True,
    }
    owners = [owner] if kind else []
    usual = {"name": "web", "namespace": "shop", "creationTimestamp": ago(hours=1)}
    condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": ago(seconds=3588)}
    manifest = {
        "metadata": {**usual, "ownerReferences": owners, **metadata},
        "spec": {"nodeName": node, **(spec or {})},
        "status": {"phase": phase, "startTime": ago(hours=1), "conditions": [condition]},
    }
    return msgspec.convert(manifest, DrainedPod)


def budget(
    name: str = "web", *, days: float = 0, spec: Json | None = None, **status: Any
) -> Budget:
    """A budget for all pods that has allowed no eviction for so many days."""
    closed = {"type": "DisruptionAllowed", "status": "False", "lastTransitionTime": ago(days=days)}
    manifest = {
        "metadata": {"name": name, "namespace": "shop", "creationTimestamp": ago(days=99)},
        "spec": {"selector": {}, **(spec or {"minAvailable": 2})},
        "status": {**CLOSED, "conditions": [closed], **status},
    }
    return msgspec.convert(manifest, Budget)


def survey_of(*items: DrainedPod | Budget, manager: str = "", cordoned: str = "") -> Survey:
    """Two nodes, a and b."""
    taint = Taint("node.kubernetes.io/unschedulable", effect="NoSchedule")
    nodes = {
        name: NodeSummary({"pool": name}, (taint,) * (name == cordoned), manager) for name in "ab"
    }
    survey = Survey(
        cluster=Cluster(live=True, nodes=nodes), now=NOW, local_claims=frozenset({"shop/local"})
    )
    for item in items:
        if isinstance(item, Budget):
            survey.budgets.add("shop", item.selector or Selector(), CoveredPods(item))
        else:
            survey.add_pod(item)
    return survey
