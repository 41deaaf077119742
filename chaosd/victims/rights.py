"""The RBAC permissions that chaosd needs. The chart grants this table, and chaosd checks it.

What it reads is always the same. What it may change depends on the policies. ``Right.where`` is:

- ``own``: chaosd's own namespace. So is ``config``, whose name depends on the installation.
- ``cluster``: cluster-wide, and not needed in namespaced mode.
- ``named``: each configured namespace, in namespaced mode only.
- ``read``: cluster-wide, or each configured namespace in namespaced mode.
- ``victims``: the namespaces that a policy's victims can be in.
- ``helper``: the namespace of helper pods.
- ``etcd``: the namespace ``default``, if etcd clusters are declared, and not in namespaced mode.
- ``apiServers``: the namespace ``default``.
- ``nodeLeases``: the namespace ``kube-node-lease``.
- ``systemLeases``: the namespace ``kube-system``.
- ``risks``, ``clusterRisks``: like ``read`` and ``cluster``, for the nightly risk scan.
"""

from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from typing import Any

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.config_map import DEFAULT_NAME
from chaosd.api_client.documents import LEASE_NAME, LEDGER_NAME, MESSAGES_NAME, RISKS_NAME
from chaosd.api_client.resources import (
    ACCESS_REVIEWS,
    API_SERVICES,
    AUTOSCALERS,
    BUDGETS,
    GATEWAYS,
    HTTP_ROUTES,
    INGRESSES,
    MUTATING_WEBHOOKS,
    NETWORK_POLICIES,
    PERSISTENT_VOLUMES,
    SERVICES,
    VALIDATING_WEBHOOKS,
    WORKLOADS,
    resource_of,
)
from chaosd.config.model import Configuration, Policy, TargetKind
from chaosd.history.store import NAMES as HISTORY_NAMES
from chaosd.k8s.leases import is_system_lease
from chaosd.k8s.meta import SYSTEM_NAMESPACE
from chaosd.reasons import Code, Reason
from chaosd.victims.control_plane.instances import NODE_LEASES
from chaosd.victims.kinds import KINDS
from chaosd.victims.target import Right, Target

_NO_TARGETS: Mapping[TargetKind, Target] = frozendict()


def _permission(where: str, resource: str, verbs: str, why: str, *when: str, **more: Any) -> Right:
    return Right(resource, tuple(verbs.split()), why, where, when, **more)


_optional = partial(_permission, required=False)


_RISK_SCOPES = ("risks", "clusterRisks")
_FIXED_NAMESPACES = {
    "nodeLeases": NODE_LEASES,
    "systemLeases": SYSTEM_NAMESPACE,
    "apiServers": "default",
}
_DRAINS = ("live node respect", "live node drain", "wasLive node")
"""The policies that taint a node and move its pods away. A drain that began before its policy
became a dry run must still be finished, so the chart knows whether a policy `wasLive`. Where it
can't read the cluster, it assumes so."""
_LASTING = ("live freeze", "wasLive freeze", "live cut", "wasLive cut")
"""The same for a freeze or a cut, which must still be ended."""
_MEASURED = tuple(
    f"{kills} shutdownProbe" for kills in ("evict", "pod crash", "freeze", "cut", "live node")
)
"""For pods, a dry run counts too: ``chaosd explain`` says what its kills would show."""
_AT_DOOR = "live evict shutdownProbe frontDoor"
_WITNESSED = ("node", "etcd", *(f"pod {action}" for action in KINDS[TargetKind.POD].actions))
_CONFIG_MAP = _permission(
    "config",
    "configmaps",
    "get",
    "checking that its configuration is up to date",
    name=DEFAULT_NAME,
)

TABLE = (
    _permission("own", "configmaps", "get patch", "the ledger", name=LEDGER_NAME),
    _permission("own", "configmaps", "create", "creating the ledger at the first start"),
    _permission("own", "leases.coordination.k8s.io", "get patch", "leading", name=LEASE_NAME),
    _permission(
        "own", "leases.coordination.k8s.io", "create", "creating the lease at the first start"
    ),
    _permission(
        "own",
        "configmaps",
        "get patch",
        "remembering which kills did harm",
        name=", ".join(HISTORY_NAMES),
    ),
    _permission(
        "own",
        "configmaps",
        "get patch",
        "remembering risks and messages",
        name=f"{RISKS_NAME}, {MESSAGES_NAME}",
        required=False,
    ),
    _CONFIG_MAP,
    _optional("own", "events", "create", "saying that the configuration is invalid"),
    _permission("cluster", "namespaces", "get list", "opt-in and veto by namespace"),
    _permission("cluster", "nodes", "get list", "sparing pods on nodes that are not Ready"),
    _permission("named", "namespaces", "get", "opt-in and veto by namespace"),
    _permission("read", "pods", "get list", "finding victims and seeing them recover"),
    *(
        _permission("read", resource.full_name, "get list", "finding out what pods belong to")
        for resource in WORKLOADS.values()
    ),
    _permission("read", BUDGETS.full_name, "list", "checking disruption budgets"),
    _optional("read", "events", "list", "learning why a workload gets no new pod"),
    _permission(
        "cluster",
        "persistentvolumes",
        "list",
        "sparing pods whose volumes live on their node",
        "node",
    ),
    _permission(
        "cluster",
        "volumeattachments.storage.k8s.io",
        "list",
        "waiting until a drained node has detached its volumes",
        "live reboot respect",
        "live terminate respect",
    ),
    _permission("cluster", "nodes", "patch", "adding and removing a drain taint", *_DRAINS),
    _permission(
        "etcd",
        "endpointslices.discovery.k8s.io",
        "list",
        "seeing another API server before an etcd member beside one is killed",
    ),
    _permission(
        "victims",
        "pods/eviction",
        "create",
        "killing within disruption budgets (pdb: respect)",
        "live evict respect",
        "live evict exercise",
        "live freeze respect",
        "live kill respect",
        "live node respect",
    ),
    _permission(
        "victims",
        "pods",
        "delete",
        "killing despite disruption budgets (pdb: bypass)",
        "live evict bypass",
        "live freeze bypass",
        "live kill bypass",
        "live drain bypass",
    ),
    _permission(
        "victims",
        "pods/status",
        "patch",
        "making late kills impossible after a lost answer",
        "live evict",
        "live freeze",
        "live kill",
        *_DRAINS,
    ),
    _permission(
        "victims",
        "leases.coordination.k8s.io",
        "list",
        "finding a workload's leader",
        "lease",
        "controlPlane",
    ),
    _permission(
        "systemLeases",
        "leases.coordination.k8s.io",
        "list",
        "finding a leader whose Lease is in kube-system",
        "systemLease",
    ),
    _permission(
        "nodeLeases",
        "leases.coordination.k8s.io",
        "list",
        "seeing that the nodes of the control plane are alive",
        "controlPlane",
    ),
    _optional(
        "apiServers",
        "endpointslices.discovery.k8s.io",
        "list",
        "finding the API servers, to see that each one serves",
        "controlPlane",
    ),
    _optional(
        "cluster",
        "runtimeclasses.node.k8s.io",
        "get",
        "sparing pods in a sandbox, such as gVisor or Kata",
        "pod crash",
        "freeze",
        "cut",
    ),
    _optional("victims", "events", "create", "showing in kubectl describe who killed a pod"),
    _optional(
        "read",
        "endpointslices.discovery.k8s.io",
        "list",
        "measuring how a victim's Service loses it and gets its successor (shutdownProbe)",
        *_MEASURED,
    ),
    _optional(
        "victims",
        SERVICES.full_name,
        "list",
        "finding the cluster IP for the Service check (shutdownProbe)",
        *_MEASURED,
    ),
    _optional(
        "victims",
        NETWORK_POLICIES.full_name,
        "list",
        "naming the NetworkPolicy that blocks the Service check (shutdownProbe)",
        *_MEASURED,
    ),
    _optional(
        "own", "pods", "get", "seeing whether chaosd is in a mesh (shutdownProbe)", *_MEASURED
    ),
    _optional(
        "victims",
        SERVICES.full_name,
        "list",
        "finding a workload's witness, and sparing a pod that a Service selects by name",
        *_WITNESSED,
    ),
    *(
        _optional("read", resource, "list", "finding the addresses of a dependency", "cut")
        for resource in (SERVICES.full_name, "endpointslices.discovery.k8s.io")
    ),
    _optional(
        "victims",
        "pods",
        "watch",
        "reading the exit code of an evicted pod (shutdownProbe)",
        "live evict shutdownProbe",
    ),
    *(
        _optional("read", routes.full_name, "list", "finding the port that users call", *_MEASURED)
        for routes in (INGRESSES, HTTP_ROUTES)
    ),
    _optional(
        "cluster", GATEWAYS.full_name, "get", "finding a load balancer (frontDoor)", _AT_DOOR
    ),
    _permission(
        "helper",
        "pods",
        "create get delete",
        "helper pods (action reboot, crash, freeze, cut or kill)",
        "live reboot",
        "live crash",
        "live kill",
        *_LASTING,
    ),
    _permission(
        "helper", "pods", "list", "finding the freezes and cuts of a lost ledger", *_LASTING
    ),
    _optional(
        "helper",
        "pods",
        "list",
        "stopping the helper pods of a lost ledger",
        "live reboot",
        "live crash",
        "live kill",
    ),
    *(
        _permission(where, resource.full_name, "list", "the nightly risk scan", required=False)
        for where, resource in (
            ("risks", SERVICES),
            ("risks", AUTOSCALERS),
            ("risks", resource_of("ReplicationController")),
            ("risks", resource_of("Rollout", "argoproj.io", "v1alpha1")),
            ("risks", resource_of("DeploymentConfig", "apps.openshift.io")),
            ("risks", resource_of("ScaledObject", "keda.sh", "v1alpha1")),
            ("clusterRisks", VALIDATING_WEBHOOKS),
            ("clusterRisks", MUTATING_WEBHOOKS),
            ("clusterRisks", API_SERVICES),
            ("clusterRisks", PERSISTENT_VOLUMES),
        )
    ),
)


def needed_permissions(
    configuration: Configuration,
    home: str,
    targets: Mapping[TargetKind, Target] = _NO_TARGETS,
) -> list[Right]:
    """The permissions that ``configuration`` needs, each in one namespace or cluster-wide.

    ``home`` is chaosd's own namespace. ``targets`` are asked for the permissions of plug-ins.
    """
    needed = [
        permission for permission in TABLE if permission.where not in (*_RISK_SCOPES, "config")
    ]
    for policy in configuration.policies:
        if policy.target not in KINDS and not policy.dry_run:
            needed += _plugin_permissions(targets[policy.target], policy)
    return _resolve_namespaces(needed, configuration, home)


def config_map_permission(name: str, home: str) -> Right:
    """The permission to read the ConfigMap that chaosd mounts. The daemon checks it by using it."""
    return replace(_CONFIG_MAP, name=name, namespace=home)


def permissions_for_risks(configuration: Configuration) -> list[Right]:
    """The additional permissions without which there is no nightly risk scan."""
    return _resolve_namespaces(
        (permission for permission in TABLE if permission.where in _RISK_SCOPES), configuration, ""
    )


def _resolve_namespaces(
    permissions: Iterable[Right], configuration: Configuration, home: str
) -> list[Right]:
    resolved = (
        replace(permission, namespace=namespace, when=())
        for permission in permissions
        for namespace in _namespaces_for(permission, configuration, home)
    )
    return [*dict.fromkeys(resolved)]


def _namespaces_for(
    permission: Right, configuration: Configuration, home: str
) -> Sequence[str | None]:
    """Where a permission is needed. None means cluster-wide."""
    named = configuration.namespaces
    helper = configuration.helper
    everywhere: Sequence[str | None] = [None] if named is None else named
    policies = [
        policy
        for policy in configuration.policies
        if _is_needed_by(permission, policy, configuration)
    ]
    if permission.when and not policies:
        return []
    if permission.where in _FIXED_NAMESPACES:
        return [_FIXED_NAMESPACES[permission.where]]
    match permission.where:
        case "own":
            return [home]
        case "helper":
            return [helper.namespace] if helper else []
        case "etcd":
            return ["default"] if configuration.etcd and named is None else []
        case "cluster" | "clusterRisks":
            return [None] if named is None else []
        case "named":
            return named or []
        case "victims":
            return [
                namespace
                for policy in policies
                for namespace in victim_namespaces(policy, configuration) or everywhere
            ]
    return everywhere


def _is_needed_by(permission: Right, policy: Policy, configuration: Configuration) -> bool:
    """Whether all words of one of the permission's conditions are true of a policy."""
    facts = {str(policy.target), str(policy.action), str(policy.pdb)}
    if not policy.dry_run:
        facts.add("live")
    if policy.shutdown_probe:
        facts.add("shutdownProbe")
    if configuration.front_door:
        facts.add("frontDoor")
    if policy.has_role and not (policy.leader and policy.leader.labels):
        is_system = policy.leader and is_system_lease(policy.leader.lease or "")
        facts.add("systemLease" if is_system else "lease")
    if policy.target not in KINDS:
        facts.add("pod")  # a plug-in's victims are workloads of pods, too
    return not permission.when or any(facts.issuperset(words.split()) for words in permission.when)


def victim_namespaces(policy: Policy, configuration: Configuration) -> tuple[str, ...]:
    """The namespaces that a policy's victims can be in; empty unless all are literal names."""
    if policy.target is TargetKind.CONTROL_PLANE:
        return (SYSTEM_NAMESPACE,)
    names = policy.select.named
    if policy.clusters:
        clusters = [cluster for cluster in configuration.etcd if cluster.name in policy.clusters]
        names = tuple(cluster.pods.namespace if cluster.pods else "*" for cluster in clusters)
    are_literal = all(name.replace("-", "").isalnum() for name in names)
    return tuple(dict.fromkeys(names)) if are_literal else ()


def _plugin_permissions(target: Target, policy: Policy) -> list[Right]:
    """Ask a plug-in for its permissions.

    A bug in it must not keep chaosd from starting. A missing permission then shows at the kill.
    """
    try:
        return [*target.rights(policy)]
    except Exception:  # noqa: BLE001 - a plug-in can raise anything
        return []


def find_missing_permissions(api: Api, wanted: Iterable[Right]) -> list[Right]:
    """Ask the API server which of these permissions are missing. Raises CallFailed."""
    return [
        replace(permission, verbs=verbs)
        for permission in wanted
        if (
            verbs := tuple(
                verb for verb in permission.verbs if not _is_allowed(api, permission, verb)
            )
        )
    ]


def forbidden_namespace_reasons(lacking: Iterable[Right], account: str) -> dict[str, Reason]:
    """The namespaces in which missing permissions prevent kills, each with the reason.

    The reason includes the commands that grant them to ``account``.
    """
    messages: dict[str, list[str]] = {}
    for permission in lacking:
        if permission.local and permission.required:
            messages.setdefault(permission.namespace or "", []).append(permission.said(account))
    return {
        namespace: Reason(Code.FORBIDDEN, "; ".join(texts)) for namespace, texts in messages.items()
    }


def may_list_nodes(api: Api) -> bool:
    """Whether chaosd can search for nodes that a lost ledger left tainted. Raises CallFailed."""
    return not find_missing_permissions(api, [Right("nodes", ("list",), "finding tainted nodes")])


def _is_allowed(api: Api, permission: Right, verb: str) -> bool:
    kind, _, subresource = permission.resource.partition("/")
    resource, _, group = kind.partition(".")
    attributes = {
        "verb": verb,
        "group": group,
        "resource": resource,
        "subresource": subresource,
        "namespace": permission.namespace or "",
        "name": permission.name.partition(",")[0],
    }
    body = {
        "apiVersion": ACCESS_REVIEWS.api_version,
        "kind": ACCESS_REVIEWS.kind,
        "spec": {"resourceAttributes": {key: text for key, text in attributes.items() if text}},
    }
    status = api.ask(ACCESS_REVIEWS, body, dict[str, Any]).get("status") or {}
    return bool(status.get("allowed"))
