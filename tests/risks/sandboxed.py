"""Manifests in a simulated cluster that also serves autoscalers, webhooks and custom workloads."""

import re
from collections.abc import Iterable
from datetime import timedelta
from typing import Any

from chaosd.api_client import resources
from chaosd.api_client.api import Api
from chaosd.http import Reply
from chaosd.sandbox import scenarios
from chaosd.sandbox.objects import Resource, thaw
from tests.risks.shop import Json
from tests.support.inprocess import InProcessTransport
from tests.support.lab import Lab
from tests.support.sandbox import Denial

_MORE_RESOURCES = (
    resources.AUTOSCALERS,
    resources.SCALED_OBJECTS,
    resources.ROLLOUTS,
    resources.DEPLOYMENT_CONFIGS,
    resources.VALIDATING_WEBHOOKS,
    resources.MUTATING_WEBHOOKS,
    resources.API_SERVICES,
)


class _AnyVersion(InProcessTransport):
    """The sandbox serves every group as v1."""

    def send(self, method: str, path: str, *rest: Any, **named: Any) -> Reply:  # type: ignore[override]
        return super().send(method, re.sub("/(v2|v1alpha1)/", "/v1/", path), *rest, **named)


def lab_with(manifests: Iterable[Json], nodes: int = 5) -> Lab:
    """A cluster in which these manifests were applied a minute ago."""
    lab = Lab()
    lab.api = Api(_AnyVersion(lab.sandbox), lab.clock.server)
    cluster = lab.cluster
    for kind in _MORE_RESOURCES:
        resource = Resource(kind.group, kind.plural, kind.kind, namespaced=kind.namespaced)
        cluster.resources[resource.id] = resource
    with cluster.backdated(timedelta(minutes=1)):
        for number in range(nodes):
            scenarios.node(cluster, f"node-{number}", zone=f"zone-{number % 2}")
        for manifest in manifests:
            metadata = manifest["metadata"]
            resource_name = resource_id(lab, manifest["kind"])
            namespace = metadata.get("namespace", "")
            scenarios.add(cluster, resource_name, namespace, metadata["name"], thaw(manifest))
        scenarios.settle(cluster)
    return lab


def resource_id(lab: Lab, kind: str) -> str:
    return next(resource.id for resource in lab.cluster.resources.values() if resource.kind == kind)


def deny(lab: Lab, kind: str) -> None:
    """Take away the permission to list a kind."""
    resource = lab.cluster.resources[resource_id(lab, kind)]
    lab.sandbox.access.deny(Denial("list", resource.group, resource.plural))
