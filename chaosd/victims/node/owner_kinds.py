"""Find the custom kinds that own pods on selected nodes, whose vetoes a full drain must read."""

import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.api_client.resources import resource_of
from chaosd.config.model import Configuration, TargetKind
from chaosd.k8s.meta import PARTS, Owner
from chaosd.k8s.pods import Pod
from chaosd.victims.node.eligibility import NodeFilter
from chaosd.victims.rights import find_missing_permissions
from chaosd.victims.target import Right
from chaosd.victims.workloads import pods_on, workload_of

_MAX_NODES = 100
_MAX_KINDS = 50
"""A tenant can name any kind as an owner, and each costs a request."""
_RESOURCE_NAME = re.compile(r"[a-z0-9][a-z0-9.-]{0,252}")
"""These names end up in a command that people paste."""


def read_owner_kinds(
    reads: ClusterClient, configuration: Configuration, now: datetime
) -> dict[str, set[str]]:
    """Return each such resource with its namespaces, from the first nodes. Raises CallFailed."""
    filters = [
        NodeFilter(configuration, policy, now)
        for policy in configuration.policies
        if policy.target is TargetKind.NODE and not policy.node.partial
    ]
    if not filters:
        return {}
    nodes = (node for page in reads.nodes("") for node in page)
    selected = [node.name for node in nodes if any(rules.selected(node) for rules in filters)]
    pods = [pod for name in selected[:_MAX_NODES] for pod in pods_on(reads, name)]
    kinds: dict[str, set[str]] = {}
    for namespace, owner in _read_top_owners(reads, pods):
        resource = resource_of(owner.kind, owner.api_version.rpartition("/")[0])
        if resource.is_custom and _RESOURCE_NAME.fullmatch(resource.full_name):
            kinds.setdefault(resource.full_name, set()).add(namespace)
    return dict(sorted(kinds.items())[:_MAX_KINDS])


def _read_top_owners(reads: ClusterClient, pods: Sequence[Pod]) -> Iterator[tuple[str, Owner]]:
    owners = {workload_of(pod): pod.owner for pod in pods if not pod.finished}
    for key, direct in owners.items():
        if owner := reads.part_owner(key) if key.kind in PARTS else direct:
            yield key.namespace, owner


def find_unreadable_kinds(api: Api, kinds: Mapping[str, set[str]]) -> list[Right]:
    """Return a permission for each kind that can't be read where it is used. Raises CallFailed."""
    why = "draining the nodes that run their pods"
    wanted = [Right(resource, ("get",), why, "read", required=False) for resource in kinds]
    return [
        permission
        for permission in find_missing_permissions(api, wanted)
        if any(
            find_missing_permissions(api, [replace(permission, namespace=namespace)])
            for namespace in sorted(kinds[permission.resource])
        )
    ]
