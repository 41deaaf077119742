"""Each rule finds its risk and fixes it. Where a fix could do harm, it says what to check."""

from datetime import timedelta
from typing import Any

import pytest
from msgspec import structs

from chaosd.findings import Risks
from chaosd.k8s.meta import Condition
from chaosd.k8s.owner_keys import IGNORE_RISKS
from chaosd.k8s.pods import Taint
from chaosd.risks.census import Census
from chaosd.risks.cluster import NodeSummary, PodSummary
from chaosd.risks.evidence import weaknesses
from chaosd.risks.files.manifests import LocatedObject, build_census
from chaosd.risks.objects import Budget
from chaosd.risks.rules import RULES
from chaosd.risks.scan import format_remedy
from tests.risks.shop import (
    NOW,
    SELECTOR,
    SHOP,
    Json,
    container,
    findings,
    followed,
    located,
    pods,
    read,
    shop,
)
from tests.support.tables import named_rows

HOST = "kubernetes.io/hostname"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
ONE: dict[str, Any] = {"Deployment": {"spec": {"replicas": 1}}}
ALONE = {**ONE, "PodDisruptionBudget": None}
CLAIM = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
SCALED: Json = {
    "metadata": {"name": "web", "namespace": "shop"},
    "spec": {"scaleTargetRef": {"kind": "Deployment", "name": "web"}, "maxReplicas": 9},
}
TWICE = {**SHOP["PodDisruptionBudget"], "metadata": {"name": "web-2", "namespace": "shop"}}
METRICS: Json = {
    "kind": "Service",
    "metadata": {"name": "metrics", "namespace": "shop"},
    "spec": {"selector": {"app": "web"}, "ports": [{"name": "http-metrics", "port": 9090}]},
}
UDP: Json = {
    **METRICS,
    "spec": {"selector": {"app": "web"}, "ports": [{"name": "dns", "port": 53, "protocol": "UDP"}]},
}
HOOK: Json = {
    "metadata": {"name": "gate"},
    "webhooks": [
        {
            "name": "gate.example.com",
            "clientConfig": {"service": {"namespace": "shop", "name": "web"}},
            "rules": [{"apiGroups": [""], "operations": ["CREATE"], "resources": ["pods"]}],
        }
    ],
}
VALIDATING = "ValidatingWebhookConfiguration"


def hook(**change: Any) -> dict[str, Json | None]:
    """A webhook that the Deployment serves, with one pod."""
    return {VALIDATING: {**HOOK, "webhooks": [{**HOOK["webhooks"][0], **change}]}, **SERVING_ONE}


def store(image: str) -> dict[str, Json | None]:
    """One pod of something that keeps state."""
    spec = {"spec": {"containers": [{"name": "main", "image": image}]}}
    return {"Deployment": {"spec": {"replicas": 1, "template": spec}}}


def alone(**spec: Any) -> dict[str, Json | None]:
    """One pod with this spec."""
    return {"Deployment": {"spec": {"replicas": 1, "template": {"spec": spec}}}}


def keda(**spec: Any) -> Json:
    named = {"apiVersion": "keda.sh/v1alpha1", "metadata": SCALED["metadata"]}
    return {**named, "spec": {"scaleTargetRef": {"name": "web"}, **spec}}


def host_path(path: str) -> Json:
    return {"name": "host", "hostPath": {"path": path}}


def service_port(**port: Any) -> dict[str, Json | None]:
    """The Service with one other port."""
    ports = [{"port": 80, "targetPort": 8080, **port}]
    service = {**SHOP["Service"], "spec": {"selector": {"app": "web"}, "ports": ports}}
    return {"Service": None, "other": service}


def both_probes(**probe: Any) -> dict[str, Json | None]:
    probe["httpGet"] = None
    return container(livenessProbe=probe, readinessProbe=probe)


def ignoring(manifest: Json, rules: str) -> Json:
    metadata = {**manifest["metadata"], "annotations": {IGNORE_RISKS: rules}}
    return {**manifest, "metadata": metadata}


TCP = {"httpGet": None, "tcpSocket": {"port": 8080}}
PROXY = {"name": "proxy", "restartPolicy": "Always", "ports": [{"containerPort": 8443}]}
SIDECAR = pods(initContainers=[PROXY]) | service_port(targetPort=8443)
TEMPLATE = SHOP["Deployment"]["spec"]["template"]
CRON_JOB: Json = {
    "apiVersion": "batch/v1",
    "metadata": {"name": "report", "namespace": "shop"},
    "spec": {"jobTemplate": {"spec": {"template": TEMPLATE}}},
}
APART = {REQUIRED: [{"topologyKey": HOST, "labelSelector": SELECTOR}]}
SERVING_ONE: dict[str, Json | None] = {
    "Deployment": {
        "spec": {
            "replicas": 1,
            "template": {"spec": {"containers": [{"name": "main", "args": ["--leader-elect"]}]}},
        }
    }
}
SPARED = {
    "matchExpressions": [
        {
            "key": "kubernetes.io/metadata.name",
            "operator": "NotIn",
            "values": ["kube-system", "shop"],
        }
    ]
}


@pytest.mark.parametrize(
    ("rule", "changes"),
    [
        ("one-replica", ONE),
        ("one-replica", ALONE),
        ("one-replica", {"HorizontalPodAutoscaler": SCALED}),
        ("no-budget", {"PodDisruptionBudget": None}),
        ("budget-never-allows", {"PodDisruptionBudget": {"spec": {"maxUnavailable": 0}}}),
        (
            "budget-never-allows",
            {"PodDisruptionBudget": {"spec": {"maxUnavailable": None, "minAvailable": "51%"}}},
        ),
        ("two-budgets", {"second": TWICE}),
        ("fits-nowhere", pods(nodeSelector={HOST: "node-7"})),
        ("image-gone", container(image="bitnami/nginx:1.25")),
        ("image-gone", container(image="index.docker.io/bitnami/nginx@sha256:0a")),
        (
            "one-replica",
            {"Deployment": {"metadata": {"name": "web-operator"}, **ONE["Deployment"]}},
        ),
        ("one-replica", store("provectuslabs/kafka-ui:v0.7")),
        ("one-replica", {"ScaledObject": keda(minReplicaCount=1, maxReplicaCount=1)}),
        ("one-replica", alone(volumes=[host_path("/etc/localtime")])),
        ("one-replica", ONE | service_port(name="biometrics")),
        ("one-replica", ONE | service_port(name="monitor-ui")),
        ("budget-never-allows", {"PodDisruptionBudget": {"spec": {"maxUnavailable": None}}}),
        ("budget-never-allows", {"CronJob": CRON_JOB}),
        ("same-probes", both_probes(exec={"command": ["check"]})),
        ("no-readiness", container(readinessProbe=None, livenessProbe=TCP)),
        ("no-readiness", SIDECAR),
        ("webhook-blocks-pods", hook() | {"Deployment": {"spec": {"replicas": 0}}}),
        ("webhook-blocks-pods", hook() | {"Namespace": {"metadata": {"name": "shop"}}}),
        ("webhook-blocks-pods", hook(objectSelector={"matchLabels": {}})),
        ("no-readiness", container(readinessProbe=None)),
        ("same-probes", container(livenessProbe={"httpGet": {"path": "/ready", "port": 8080}})),
        ("webhook-blocks-pods", hook()),
    ],
)
def test_a_weakness_is_found_and_its_advice_fixes_it(
    rule: str, changes: dict[str, Json | None]
) -> None:
    """No other rule complains, neither before nor after."""
    manifests = shop(changes)
    found = findings(read(manifests))
    assert [one.rule for one in found] == [rule]
    assert findings(build_census(located(followed(manifests.values(), found)))) == []


@named_rows(
    "changes",
    {
        "healthy": {},
        "one pod, no Service": {**ALONE, "Service": None},
        "scaled to zero": {"Deployment": {"spec": {"replicas": 0}}, "PodDisruptionBudget": None},
        "one pod with Recreate": {
            "Deployment": {"spec": {"replicas": 1, "strategy": {"type": "Recreate"}}}
        },
        "one pod with a claim": {
            "Deployment": {"spec": {"replicas": 1, "template": {"spec": {"volumes": [CLAIM]}}}}
        },
        "leader election argument": SERVING_ONE,
        "k8s.gcr.io image": container(image="k8s.gcr.io/pause:3.2"),
        "Bitnami minideb": container(image="bitnami/minideb:bookworm"),
        "Redis Stack": store("redis/redis-stack-server:7"),
        "leader election in a shell": alone(
            containers=[{"name": "main", "command": ["sh", "-c", "run --leader-elect=true"]}]
        ),
        "leader election variable": alone(
            containers=[{"name": "main", "env": [{"name": "LEADER_ELECT", "value": "true"}]}]
        ),
        "KEDA": {"ScaledObject": keda()},
        "one pod, metrics port": ONE | service_port(name="tcp-prometheus-servicemonitor"),
        "no probe, undeclared port": container(readinessProbe=None)
        | service_port(targetPort="grpc"),
        "TCP liveness": container(livenessProbe=TCP),
        "webhook ignores all": hook() | {VALIDATING: ignoring(HOOK, "all")},
        "webhook ignores by name": hook()
        | {VALIDATING: ignoring(HOOK, "certificate-expires, webhook-blocks-pods")},
        "Redis": store("docker.io/library/redis:7-alpine"),
        "autoscaler keeps two": {
            "HorizontalPodAutoscaler": {**SCALED, "spec": {**SCALED["spec"], "minReplicas": 2}}
        },
        "only a metrics Service": {**ALONE, "Service": None, "metrics": METRICS},
        "managed add-on": {
            "Deployment": {"metadata": {"labels": {"addonmanager.kubernetes.io/mode": "Reconcile"}}}
        }
        | {"PodDisruptionBudget": None},
        "ignored by name": {
            "Deployment": {"metadata": {"annotations": {IGNORE_RISKS: "no-budget, one-replica"}}}
        }
        | {"PodDisruptionBudget": None},
        "ignored in the template": {
            "Deployment": {
                "spec": {"template": {"metadata": {"annotations": {IGNORE_RISKS: "[all]"}}}}
            }
        }
        | {"PodDisruptionBudget": None},
        "Bitnami latest": container(image="bitnami/nginx:latest"),
        "Bitnami without a tag": container(image="bitnami/nginx"),
        "Bitnami mirror": container(image="registry.example/bitnami/nginx:1"),
        "publishes unready pods": container(readinessProbe=None)
        | {"Service": {"spec": {"publishNotReadyAddresses": True}}},
        "only UDP": container(readinessProbe=None) | {"Service": None, "udp": UDP},
        "patient liveness probe": container(
            livenessProbe={"httpGet": {"path": "/ready", "port": "http"}, "failureThreshold": 10}
        ),
        "webhook fails open": hook(failurePolicy="Ignore"),
        "webhook selects objects": hook(objectSelector={"matchLabels": {"gate": "yes"}}),
        "webhook with conditions": hook(matchConditions=[{"name": "some", "expression": "false"}]),
        "webhook not for pods": hook(
            rules=[{"apiGroups": ["apps"], "operations": ["*"], "resources": ["*"]}]
        ),
        "webhook spares namespaces": hook(namespaceSelector=SPARED),
        "external webhook": hook(clientConfig={"url": "https://gate.example.com"}),
        "webhook with several pods": {VALIDATING: HOOK},
    },
)
def test_nothing_is_reported_without_a_risk_or_a_remedy(
    changes: dict[str, Json | None],
) -> None:
    """Work without requests, data that can't be shared, what others look after, narrow webhooks."""
    assert findings(read(shop(changes))) == []


PINNED = {HOST: "node-7"}
SCRATCH = {
    "containers": [{"name": "main", "volumeMounts": [{"name": "d", "mountPath": "/data"}]}],
    "volumes": [{"name": "d", "emptyDir": {}}],
}
OWNER = {"kind": "Shop", "name": "berlin", "uid": "1", "controller": True}
AGENT: Json = {
    "apiVersion": "apps/v1",
    "metadata": {"name": "agent", "namespace": "shop"},
    "spec": {"selector": SELECTOR, "template": TEMPLATE},
}


@pytest.mark.parametrize(
    ("rule", "changes", "check"),
    [
        ("one-replica", store("confluentinc/cp-kafka:7"), "cp-kafka may keep state"),
        ("one-replica", store("grafana/grafana:11"), "grafana may keep state"),
        ("one-replica", store("example/backup-operator:1"), "may be a controller"),
        ("one-replica", store("registry.k8s.io/kube-state-metrics:v2"), "every metric twice"),
        (
            "no-readiness",
            container(readinessProbe=None, livenessProbe=None, args=["--listen=127.0.0.1:8080"]),
            "can't reach it",
        ),
        ("one-replica", alone(**SCRATCH), "its own /data"),
        ("one-replica", alone(containers=[{"name": "cache", "image": "redis"}]), "redis may keep"),
        (
            "one-replica",
            alone(containers=[{"name": "main", "args": ["--leader-elect=false"]}]),
            "turned off",
        ),
        (
            "one-replica",
            alone(containers=[{"name": "main", "ports": [{"containerPort": 5432}]}]),
            "port 5432",
        ),
        ("one-replica", alone(nodeName="node-7"), "only run on node node-7"),
        ("fits-nowhere", pods(nodeSelector=PINNED, volumes=[CLAIM]), "attached to other nodes"),
        ("fits-nowhere", pods(nodeSelector=PINNED, hostNetwork=True), "node's address"),
        ("fits-nowhere", pods(nodeName="node-7"), "Replace its nodeName"),
        ("no-budget", pods(nodeName="node-7") | {"PodDisruptionBudget": None}, "block drains"),
        (
            "no-budget",
            pods(affinity={"podAffinity": APART}) | {"PodDisruptionBudget": None},
            "same node",
        ),
        ("no-budget", {"DaemonSet": AGENT, "PodDisruptionBudget": None}, "DaemonSet agent"),
        ("budget-never-allows", {"DaemonSet": AGENT}, "Leave the pods of DaemonSet agent out"),
        (
            "budget-never-allows",
            {
                "PodDisruptionBudget": {
                    "metadata": {"ownerReferences": [OWNER]},
                    "spec": {"maxUnavailable": 0},
                }
            },
            "Shop berlin manages",
        ),
        ("no-readiness", container(readinessProbe=None) | service_port(targetPort=81), "port 81"),
    ],
)
def test_where_a_patch_could_do_harm_it_says_what_to_check(
    rule: str, changes: dict[str, Json | None], check: str
) -> None:
    (finding,) = (finding for finding in findings(read(shop(changes))) if finding.rule == rule)
    assert (finding.change, finding.create, finding.run) == ((), (), "")
    assert check in finding.check


def as_kind(api_version: str, kind: str, **spec: Any) -> Json:
    """The Deployment as another kind."""
    deployment = SHOP["Deployment"]
    return {
        **deployment,
        "apiVersion": api_version,
        "kind": kind,
        "spec": deployment["spec"] | spec,
    }


OLD_TEMPLATE = shop(container(image="bitnami/nginx:1"))["Deployment"]["spec"]["template"]


@pytest.mark.parametrize(
    ("workloads", "left"),
    [
        (
            [
                as_kind(
                    "apps.openshift.io/v1",
                    "DeploymentConfig",
                    replicas=1,
                    selector={"app": "web"},
                    template=OLD_TEMPLATE,
                )
            ],
            [],
        ),
        (
            [as_kind("argoproj.io/v1alpha1", "Rollout", replicas=1, template=OLD_TEMPLATE)],
            ["image-gone"],
        ),
        (
            [
                as_kind(
                    "argoproj.io/v1alpha1",
                    "Rollout",
                    replicas=1,
                    selector=None,
                    template=None,
                    workloadRef={"kind": "Deployment", "name": "web"},
                ),
                as_kind("apps/v1", "Deployment", replicas=0, template=OLD_TEMPLATE),
            ],
            [],
        ),
    ],
)
def test_other_kinds_of_workloads(workloads: list[Json], left: list[str]) -> None:
    """A patch would replace the containers of a Rollout, so its image is left to a person."""
    manifests = [*workloads, SHOP["Service"]]
    before = findings(build_census(located(manifests)))
    assert [finding.rule for finding in before] == ["one-replica", "image-gone"]
    assert {finding.about for finding in before} == {f"shop/{workloads[0]['kind']}/web"}
    after = findings(build_census(located(followed(manifests, before))))
    assert [finding.rule for finding in after] == left


def test_two_billion_replicas_are_only_a_number() -> None:
    changes = hook() | {"Deployment": {"spec": {"replicas": 2**31 - 1}}}
    assert findings(read(shop(changes))) == []


def test_a_budget_of_an_operator_that_moves_its_pods_is_left_alone() -> None:
    """CloudNativePG switches over before a drain, so its budget may keep the primary."""
    labels = {"cnpg.io/cluster": "db"}
    chosen = {"matchLabels": {"app": "web", **labels}}
    manifests = shop(
        {
            "Deployment": {"spec": {"template": {"metadata": {"labels": labels}}}},
            "PodDisruptionBudget": {"spec": {"maxUnavailable": 0, "selector": chosen}},
        }
    )
    assert findings(read(manifests)) == []


# ---- what only a cluster tells


def live(changes: dict[str, Json | None], **known: Any) -> Census:
    """The manifests in a cluster of three nodes, whose pods ran since yesterday."""
    status = known.pop("status", {"expected_pods": 2, "desired_healthy": 1, "current_healthy": 2})
    objects = [
        LocatedObject(structs.replace(item, status=structs.replace(item.status, **status)), place)
        if isinstance(item, Budget)
        else LocatedObject(item, place)
        for item, place in located(shop(changes).values())
    ]
    census = build_census(objects)
    cluster = census.cluster
    cluster.live = True
    for name in "abc":
        labels = {HOST: name, "topology.kubernetes.io/zone": f"zone-{name}"}
        cluster.nodes[name] = NodeSummary(labels, (), "")
    (key,) = cluster.workloads
    usual = {"count": 2, "nodes": ("a", "b"), "zones": ("zone-a", "zone-b")}
    cluster.pods[key] = PodSummary(**{**usual, "youngest": NOW - timedelta(days=1), **known})
    return census


def rules_of(census: Census) -> list[str]:
    return [finding.rule for finding in findings(census)]


def test_a_blocking_budget_is_reported_with_its_start_time() -> None:
    """2 of 2 pods must stay, and its status says since when."""
    closed = Condition("DisruptionAllowed", "False", NOW - timedelta(days=43))
    status = {"expected_pods": 2, "desired_healthy": 2, "conditions": (closed,)}
    spec = {"maxUnavailable": None, "minAvailable": 2}
    (found,) = findings(live({"PodDisruptionBudget": {"spec": spec}}, status=status))
    assert found.what == "budget web never allows an eviction, for 43 days"


BROKEN: Json = {"expected_pods": 3, "desired_healthy": 2, "current_healthy": 1}


@pytest.mark.parametrize(
    ("changes", "status", "hours", "expected"),
    [
        ({}, BROKEN, 2, ["broken-pods"]),
        ({}, BROKEN, 0, []),
        ({}, {**BROKEN, "current_healthy": 2}, 2, []),
        (
            {"PodDisruptionBudget": {"spec": {"unhealthyPodEvictionPolicy": "AlwaysAllow"}}},
            BROKEN,
            2,
            [],
        ),
        (pods(volumes=[CLAIM]), BROKEN, 2, []),
    ],
)
def test_broken_pods_that_a_budget_keeps(
    changes: dict[str, Json | None], status: Json, hours: int, expected: list[str]
) -> None:
    """Only if the budget keeps them, for an hour, and they have no data."""
    unready = NOW - timedelta(hours=hours)
    assert rules_of(live(changes, status=status, unready=unready)) == expected


TOGETHER: Json = {"nodes": ("a",), "zones": ("zone-a",)}
AFFINE = {
    "podAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": [
            {"topologyKey": HOST, "labelSelector": SELECTOR}
        ]
    }
}


@pytest.mark.parametrize(
    ("changes", "known", "expected"),
    [
        ({}, TOGETHER, "node a"),
        ({}, {"zones": ("zone-a",)}, "zone zone-a"),
        ({}, {**TOGETHER, "youngest": NOW}, ""),
        (pods(affinity=AFFINE), TOGETHER, ""),
        (pods(nodeSelector={"topology.kubernetes.io/zone": "zone-a"}), TOGETHER, ""),
        (pods(volumes=[CLAIM]), {"zones": ("zone-a",)}, ""),
    ],
)
def test_all_pods_in_one_place(changes: dict[str, Json | None], known: Json, expected: str) -> None:
    """Only where other nodes would take them, and they don't want to be together."""
    found = findings(live(changes, **known))
    assert [one.rule for one in found] == ["one-node"] * bool(expected)
    assert all(expected in one.what for one in found)


def test_pods_in_one_zone_stay_spread_over_nodes() -> None:
    """A first constraint turns off the scheduler's default ones."""
    (finding,) = findings(live({}, zones=("zone-a",)))
    constraints = finding.change[0]["spec"]["template"]["spec"]["topologySpreadConstraints"]
    assert HOST in [spread["topologyKey"] for spread in constraints]


def test_pods_on_one_node_are_spread_over_zones_too() -> None:
    """Otherwise the next scan may find them in one zone."""
    (finding,) = findings(live({}, **TOGETHER))
    constraints = finding.change[0]["spec"]["template"]["spec"]["topologySpreadConstraints"]
    assert [spread["topologyKey"] for spread in constraints] == [
        HOST,
        "topology.kubernetes.io/zone",
    ]
    assert "&" not in "".join(format_remedy(finding.change, (), ""))


def test_pods_that_a_rollout_would_spread_only_need_a_rollout() -> None:
    """The lines are there already, and don't move pods that run."""
    spread = [{"topologyKey": HOST, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway"}]
    (found,) = findings(live(pods(topologySpreadConstraints=spread), **TOGETHER))
    assert found.run == "kubectl -n shop rollout restart deployment/web"


@pytest.mark.parametrize(
    ("replicas", "manager", "taints", "expected"),
    [
        (3, "", (), ["fits-nowhere"]),
        (2, "", (), []),
        (2, "", (Taint("gpu", "", "NoSchedule"),), ["fits-nowhere"]),
        (3, "GKE", (), []),
    ],
)
def test_pods_that_need_a_node_each(
    replicas: int, manager: str, taints: tuple[Taint, ...], expected: list[str]
) -> None:
    """Only nodes that take them count, and where nodes are replaced a new one does."""
    apart = {"podAntiAffinity": AFFINE["podAffinity"]}
    changes = pods(affinity=apart)
    changes["Deployment"] = {"spec": {"replicas": replicas, **changes["Deployment"]["spec"]}}  # type: ignore[index]
    census = live(changes)
    census.cluster.nodes["c"] = NodeSummary({}, taints, manager)
    assert rules_of(census) == expected


def test_softening_an_anti_affinity_keeps_its_other_terms() -> None:
    """A patch replaces both lists."""
    other = {"topologyKey": HOST, "labelSelector": {"matchLabels": {"app": "db"}}}
    liked = {"weight": 1, "podAffinityTerm": other}
    terms = {REQUIRED: [*APART[REQUIRED], other], PREFERRED: [liked]}
    spec = {"replicas": 3, "template": {"spec": {"affinity": {"podAntiAffinity": terms}}}}
    (finding,) = findings(live({"Deployment": {"spec": spec}}))
    patched = finding.change[0]["spec"]["template"]["spec"]["affinity"]["podAntiAffinity"]
    assert patched[REQUIRED] == [other]
    assert patched[PREFERRED] == [liked, {"weight": 100, "podAffinityTerm": APART[REQUIRED][0]}]


@pytest.mark.parametrize(
    ("replicas", "policy", "is_offered"),
    [(5, "Ignore", True), (6, "Ignore", False), (6, "Honor", True)],
)
def test_no_budget_is_offered_that_a_strict_spread_turns_into_a_blocker(
    replicas: int, policy: str, is_offered: bool
) -> None:
    """With two pods on each node, the first replacement waits for the second eviction."""
    strict = {**APART[REQUIRED][0], "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
    template = {"spec": {"topologySpreadConstraints": [{**strict, "nodeTaintsPolicy": policy}]}}
    deployment = {"spec": {"replicas": replicas, "template": template}}
    (finding,) = findings(live({"Deployment": deployment, "PodDisruptionBudget": None}))
    assert (finding.rule, bool(finding.create)) == ("no-budget", is_offered)


@pytest.mark.parametrize(("spec", "is_offered"), [({}, True), ({"hostNetwork": True}, False)])
def test_on_the_only_node_a_second_pod_gets_no_budget(spec: Json, is_offered: bool) -> None:
    """Its replacement would be Pending, and the budget would keep the other pod for good."""
    census = live(
        alone(**spec) | {"PodDisruptionBudget": None, "HorizontalPodAutoscaler": SCALED}, count=1
    )
    del census.cluster.nodes["b"], census.cluster.nodes["c"]
    (finding,) = findings(census)
    assert (finding.rule, bool(finding.change), finding.create) == ("one-replica", is_offered, ())


def test_pods_that_share_a_disk_are_not_spread() -> None:
    """The disk may attach to one node only."""
    (finding,) = findings(live(pods(volumes=[CLAIM]), **TOGETHER))
    assert (finding.rule, finding.change) == ("one-node", ())


def test_two_spread_constraints_with_one_key_get_no_patch() -> None:
    """kubectl merges them, and the API server refuses the result."""
    modes = ("DoNotSchedule", "ScheduleAnyway")
    both = [{"topologyKey": "rack", "maxSkew": 1, "whenUnsatisfiable": mode} for mode in modes]
    (finding,) = findings(live(pods(topologySpreadConstraints=both), **TOGETHER))
    assert (finding.rule, finding.change) == ("one-node", ())
    assert "by hand" in finding.check


def test_the_fix_for_an_operators_object_points_to_the_operator() -> None:
    """It would undo a change of the object itself."""
    meta = {"metadata": {"ownerReferences": [OWNER]}}
    manifests = shop({"Deployment": {**container(readinessProbe=None)["Deployment"], **meta}})
    (found,) = findings(read(manifests))
    assert found.what.endswith("; Shop berlin manages it, so change it there")


def test_there_are_twelve_rules_at_most() -> None:
    """Linters have the rest."""
    assert len(RULES) <= 12


@pytest.mark.parametrize(
    "handler", [{"grpc": {"port": 8080}}, {"exec": {"command": ["/bin/grpc_health_probe"]}}]
)
def test_the_restart_of_a_grpc_server_is_not_delayed(handler: Json) -> None:
    (finding,) = findings(read(shop(both_probes(**handler))))
    assert (finding.rule, finding.change) == ("same-probes", ())
    assert "gRPC callers stay on a hung pod" in finding.check


@named_rows(
    "changes",
    {
        "same probes": both_probes(exec={"command": ["check"]}),
        "no readiness": container(
            readinessProbe=None, livenessProbe={"httpGet": None, "tcpSocket": {"port": 8080}}
        ),
    },
)
def test_a_slower_liveness_probe_comes_with_its_cost(changes: dict[str, Json | None]) -> None:
    (finding,) = findings(read(shop(changes)))
    assert "restarted after 100 s instead of 30 s" in finding.check
    (reported,) = weaknesses(Risks(worst=(finding,)), [finding.about])[finding.about]
    assert finding.check in " ".join(reported.remedy.replace("#", "").split())


@pytest.mark.parametrize("label", ["y", "N", "1234e56", "089", "0o7"])
def test_text_in_a_fix_stays_text_for_kubectl(label: str) -> None:
    lines = format_remedy((), [{"commit": label, "replicas": 2}], "")
    assert list(lines) == ["add:", f"  commit: '{label}'", "  replicas: 2"]
