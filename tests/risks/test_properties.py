"""What holds for any mix of workloads, Services, budgets and autoscalers. The mixes are seeded."""

import math
from collections import Counter
from random import Random

import pytest

from chaosd.findings import Finding
from chaosd.k8s.selector import from_label_selector
from chaosd.risks.files.manifests import judge_manifests
from chaosd.risks.scan import Reader, scan_cluster
from tests.risks.sandboxed import lab_with
from tests.risks.shop import NOW, Json, fixed, located

HOST = "kubernetes.io/hostname"
API_VERSIONS = {
    "Rollout": "argoproj.io/v1alpha1",
    "DeploymentConfig": "apps.openshift.io/v1",
    "Job": "batch/v1",
    "CronJob": "batch/v1",
    "Service": "v1",
    "PodDisruptionBudget": "policy/v1",
    "HorizontalPodAutoscaler": "autoscaling/v2",
    "ScaledObject": "keda.sh/v1alpha1",
}
SCALABLE = ("Deployment", "StatefulSet", "Rollout", "DeploymentConfig")
KINDS = (*["Deployment"] * 6, *SCALABLE, "DaemonSet", "Job", "CronJob")
LIMITS: tuple[Json, ...] = (
    *({"maxUnavailable": limit} for limit in (0, 1, 1, "0%", "50%")),
    *({"minAvailable": limit} for limit in (1, 2, 3, "50%", "100%")),
)
TCP = {"tcpSocket": {"port": 8080}}


def named(kind: str, name: str, spec: Json) -> Json:
    head = {"apiVersion": API_VERSIONS.get(kind, "apps/v1"), "kind": kind}
    return {**head, "metadata": {"name": name, "namespace": "shop"}, "spec": spec}


def random_template(dice: Random, labels: Json) -> Json:
    container = {
        "name": "main",
        "image": dice.choice(["web:1"] * 5 + ["bitnami/nginx:1", "postgres:17"]),
        "ports": [{"containerPort": 8080}],
        **dice.choice([{"readinessProbe": TCP}] * 3 + [{}]),
        **dice.choice([{}] * 3 + [{"livenessProbe": TCP}]),
    }
    pinned = dice.choice([{}] * 7 + [{"nodeSelector": {HOST: "node-1"}}])
    data = dice.choice([{}] * 7 + [{"volumes": [{"name": "d", "hostPath": {"path": "/srv"}}]}])
    return {"metadata": {"labels": labels}, "spec": {"containers": [container], **pinned, **data}}


def random_workload(dice: Random, name: str, labels: Json) -> list[Json]:
    """A workload, and perhaps an autoscaler that has scaled it to its minimum or above."""
    kind = dice.choice(KINDS)
    spec: Json = {"template": random_template(dice, labels)}
    if kind in ("Job", "CronJob"):
        spec["template"]["spec"]["restartPolicy"] = "Never"
        scheduled = {"schedule": "0 3 1 1 *", "jobTemplate": {"spec": spec}}
        return [named(kind, name, spec if kind == "Job" else scheduled)]
    spec["selector"] = labels if kind == "DeploymentConfig" else {"matchLabels": labels}
    if kind == "DaemonSet":
        return [named(kind, name, spec)]
    replicas = spec["replicas"] = dice.choice([0, 1, 1, 1, 2, 2, 3])
    target = {"scaleTargetRef": {"kind": kind, "name": name}}
    low = dice.randint(1, max(1, replicas))
    high = max(1, replicas) + dice.randint(0, 1)
    autoscalers = [
        named("HorizontalPodAutoscaler", name, {**target, "minReplicas": low, "maxReplicas": high}),
        named("ScaledObject", name, {**target, "minReplicaCount": low, "maxReplicaCount": high}),
    ]
    return [named(kind, name, spec), *dice.sample(autoscalers, dice.choice([0, 0, 1]))]


def random_mix(seed: int) -> list[Json]:
    """The first workload may have so few labels that its selector matches others too."""
    dice = Random(seed)
    names = "abcd"[: dice.randint(1, 4)]
    manifests = []
    for name in names:
        labels = {"app": dice.choice("xxy"), "part": name}
        if name == "a" and dice.random() < 0.3:
            del labels["part"]
        manifests += random_workload(dice, name, labels)
    selectors = [{"app": "x"}, {"app": "x"}, {"app": "y"}, *({"part": name} for name in names)]
    for name in dice.sample("abcd", dice.randint(1, 2)):
        spec = {"selector": dice.choice(selectors), "ports": [{"port": 8080}]}
        manifests.append(named("Service", name, spec))
    for name in dice.sample("abcd", dice.choice([0, 0, 1, 1, 2, 3])):
        selector = {"matchLabels": dice.choice([*selectors, {}])}
        manifests.append(
            named("PodDisruptionBudget", name, {"selector": selector, **dice.choice(LIMITS)})
        )
    return manifests


def judged(manifests: list[Json]) -> list[Finding]:
    return judge_manifests(located(manifests), None, NOW)[0]


def has_fix(finding: Finding) -> bool:
    return bool(finding.change or finding.create or finding.run)


def of_kind(manifests: list[Json], *kinds: str) -> list[Json]:
    return [manifest for manifest in manifests if manifest["kind"] in kinds]


def selects(budget: Json, workload: Json) -> bool:
    spec = workload["spec"].get("jobTemplate", workload)["spec"]
    labels = dict(spec["template"]["metadata"]["labels"])
    if "Job" in workload["kind"]:
        labels["job-name"] = "any"
    selector = from_label_selector(budget["spec"]["selector"])
    return selector is not None and selector.matches(labels)


def fewest_pods(manifests: list[Json], workload: Json) -> int:
    """Counted without the code under test. A DaemonSet has five nodes."""
    spec = workload["spec"]
    if workload["kind"] not in SCALABLE:
        is_pinned = "nodeSelector" in spec.get("template", {}).get("spec", {})
        return (1 if is_pinned else 5) if workload["kind"] == "DaemonSet" else 0
    for autoscaler in of_kind(manifests, "HorizontalPodAutoscaler", "ScaledObject"):
        limits = autoscaler["spec"]
        if limits["scaleTargetRef"]["name"] == workload["metadata"]["name"]:
            low = limits.get("minReplicaCount") or limits["minReplicas"]
            assert low <= (limits.get("maxReplicaCount") or limits["maxReplicas"])
            return int(low if spec["replicas"] or "minReplicaCount" in limits else 0)
    return int(spec["replicas"])


def can_be_evicted(manifests: list[Json], workload: Json) -> bool:
    """What the Eviction API answers while all pods are healthy, and every Job has left a pod."""
    budgets = [it for it in of_kind(manifests, "PodDisruptionBudget") if selects(it, workload)]
    if len(budgets) != 1:
        return not budgets
    covered = [it for it in of_kind(manifests, *KINDS) if selects(budgets[0], it)]
    pods = sum(fewest_pods(manifests, it) for it in covered)
    spec = budgets[0]["spec"]
    if isinstance(spec.get("minAvailable"), int):
        return bool(pods > spec["minAvailable"])
    if any(it["kind"] not in SCALABLE for it in covered):
        return False
    if "minAvailable" in spec:
        return pods > math.ceil(int(spec["minAvailable"][:-1]) * pods / 100)
    return spec["maxUnavailable"] not in (0, "0%")


def blocked(manifests: list[Json]) -> set[str]:
    return {
        f"shop/{workload['kind']}/{workload['metadata']['name']}"
        for workload in of_kind(manifests, *SCALABLE)
        if fewest_pods(manifests, workload) and not can_be_evicted(manifests, workload)
    }


def protected(manifests: list[Json]) -> set[str]:
    budgets = of_kind(manifests, "PodDisruptionBudget")
    return {
        workload["metadata"]["name"]
        for workload in of_kind(manifests, *SCALABLE)
        if any(selects(budget, workload) for budget in budgets)
    }


def lone_stores(manifests: list[Json]) -> set[str]:
    return {
        workload["metadata"]["name"]
        for workload in of_kind(manifests, *SCALABLE)
        if max(workload["spec"]["replicas"], fewest_pods(manifests, workload)) == 1
        and any(sign in str(workload) for sign in ("postgres", "hostPath", "StatefulSet"))
    }


def restarted(findings: list[Finding]) -> set[str]:
    patches = (patch for finding in findings for patch in finding.change)
    return {patch["metadata"]["name"] for patch in patches if "template" in patch["spec"]}


def test_all_fixes_of_a_scan_can_be_applied_together() -> None:
    """They fix what they are for, block no drain, and take nobody's budget."""
    fixes = Counter[str]()
    for seed in range(400):
        manifests = random_mix(seed)
        before = judged(manifests)
        changed = fixed(manifests, before)
        after = judged(changed)
        fixes.update(finding.rule for finding in before if has_fix(finding))
        assert all(has_fix(finding) or finding.check for finding in before), seed
        assert lone_stores(manifests).isdisjoint(restarted(before)), seed
        had_fix = {(finding.rule, finding.about) for finding in before if has_fix(finding)}
        assert had_fix.isdisjoint((finding.rule, finding.about) for finding in after), seed
        assert [finding for finding in after if has_fix(finding)] == [], seed
        assert blocked(changed) <= blocked(manifests), seed
        assert protected(changed) >= protected(manifests), seed
        reported = {
            finding.about
            for finding in before
            if finding.rule in ("budget-never-allows", "two-budgets")
            and "Job/" not in finding.about
        }
        assert reported == blocked(manifests), seed
    assert len(fixes) == 8
    assert min(fixes.values()) >= 20, fixes


@pytest.mark.slow
def test_files_and_cluster_give_the_same_answer() -> None:
    def essence(findings: list[Finding]) -> list[object]:
        """Without the place, and without since when a budget has blocked."""
        return [(it.rule, it.about, it.change, it.create, it.run, it.check) for it in findings]

    total = 0
    for seed in range(60):
        manifests = random_mix(seed)
        reader = Reader(lab_with(manifests).api)
        in_files, coverage = judge_manifests(located(manifests), None, NOW)
        assert essence(list(scan_cluster(reader, {}))) == essence(in_files), seed
        assert reader.coverage().workloads == coverage.workloads
        total += len(in_files)
    assert total > 60
