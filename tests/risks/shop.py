"""A Deployment that no rule complains about, with its Service and budget, and ways to spoil it."""

import json
from collections.abc import Iterable
from copy import deepcopy
from datetime import UTC, datetime
from typing import Any

from chaosd.findings import Finding
from chaosd.risks.census import Census
from chaosd.risks.files.files import parse
from chaosd.risks.files.manifests import LocatedObject, build_census
from chaosd.risks.scan import judge
from chaosd.sandbox.writes import STRATEGIC_PATCH, apply_patch

type Json = dict[str, Any]

NOW = datetime(2026, 12, 1, 10, tzinfo=UTC)
CONTAINER: Json = {
    "name": "main",
    "image": "registry.example/web:1",
    "ports": [{"name": "http", "containerPort": 8080}],
    "readinessProbe": {"httpGet": {"path": "/ready", "port": "http"}},
    "livenessProbe": {"httpGet": {"path": "/alive", "port": "http"}},
}
SELECTOR = {"matchLabels": {"app": "web"}}
SHOP: dict[str, Json] = {
    "Deployment": {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "shop"},
        "spec": {
            "replicas": 2,
            "selector": SELECTOR,
            "template": {
                "metadata": {"labels": {"app": "web"}},
                "spec": {"containers": [CONTAINER]},
            },
        },
    },
    "Service": {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": "web", "namespace": "shop"},
        "spec": {
            "selector": {"app": "web"},
            "ports": [{"name": "http", "port": 80, "targetPort": "http"}],
        },
    },
    "PodDisruptionBudget": {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"maxUnavailable": 1, "selector": SELECTOR},
    },
}


def shop(changes: dict[str, Json | None]) -> dict[str, Json]:
    """The manifests with strategic merge patches, by kind; None leaves one out, and a new kind is
    added as it is."""
    made = deepcopy(SHOP)
    for kind, change in changes.items():
        if change is None:
            del made[kind]
        elif kind in made:
            made[kind] = apply_patch(STRATEGIC_PATCH, made[kind], change)
        else:
            made[kind] = {"kind": kind, **change}
    return made


def container(**change: Any) -> dict[str, Json | None]:
    """A change of the container; None takes a key away."""
    return pods(containers=[{"name": "main", **change}])


def pods(**change: Any) -> dict[str, Json | None]:
    """A change of the pods that the Deployment makes."""
    return {"Deployment": {"spec": {"template": {"spec": change}}}}


def located(manifests: Iterable[Json]) -> list[LocatedObject]:
    """The objects in a file with these manifests."""
    objects, problems = parse("shop.yaml", "\n---\n".join(map(json.dumps, manifests)))
    assert problems == []
    return objects


def read(manifests: dict[str, Json]) -> Census:
    """What files with these manifests say."""
    return build_census(located(manifests.values()), "team")


def findings(census: Census) -> list[Finding]:
    """Every finding, as the command has them."""
    return list(judge(census, NOW))


def fixed(manifests: Iterable[Json], advice: Iterable[Finding]) -> list[Json]:
    """The manifests after all advice was followed. Fails where kubectl would."""
    objects = {_identity(manifest): manifest for manifest in manifests}
    advice = list(advice)
    # Deletions come first, so that a patch of a deleted object fails, as it may for a person.
    for finding in advice:
        options, is_deletion, names = finding.run.partition(" delete pdb ")
        for name in names.split() if is_deletion else ():
            del objects["PodDisruptionBudget", options.partition(" -n ")[2], name]
    for finding in advice:
        for patch in finding.change:
            is_custom = patch["kind"] in ("Rollout", "ScaledObject")
            key = _identity(patch)
            objects[key] = _merged(objects[key], dict(patch), is_strategic=not is_custom)
        for manifest in finding.create:
            assert _identity(manifest) not in objects
            objects[_identity(manifest)] = dict(manifest)
    return list(objects.values())


def _identity(manifest: Any) -> tuple[str, str, str]:
    metadata = manifest["metadata"]
    return manifest["kind"], metadata.get("namespace", ""), metadata["name"]


def _merged(old: Any, patch: Json, *, is_strategic: bool) -> Json:
    """A merge patch. A strategic one merges the lists whose items have names."""
    merged = dict(old or {})
    for key, value in patch.items():
        if value is None:
            merged.pop(key, None)
        elif isinstance(value, dict):
            merged[key] = _merged(merged.get(key), value, is_strategic=is_strategic)
        elif is_strategic and key in ("containers", "initContainers", "webhooks"):
            items = {item["name"]: item for item in merged[key]}
            for item in value:
                items[item["name"]] = _merged(items[item["name"]], item, is_strategic=True)
            merged[key] = list(items.values())
        else:
            merged[key] = value
    return merged


def has_no_doubt(finding: Finding) -> bool:
    """Whether it advises a second replica in words, without a sign that one would do harm."""
    return not finding.change and finding.check.startswith("Run a second replica only if")


def followed(manifests: Iterable[Json], advice: list[Finding]) -> list[Json]:
    """Like ``fixed``. A person also adds each undoubted replica, and the budget that it needs."""
    result = deepcopy(fixed(manifests, advice))
    singles = {finding.about.rpartition("/")[2] for finding in advice if has_no_doubt(finding)}
    for manifest in result:
        spec = manifest.get("spec", {})
        if spec.get("scaleTargetRef", manifest["metadata"])["name"] not in singles:
            continue
        if manifest["kind"] == "ScaledObject":
            spec |= {"minReplicaCount": 2, "maxReplicaCount": 2}
        elif manifest["kind"] == "HorizontalPodAutoscaler":
            spec |= {"minReplicas": 2, "maxReplicas": 2}
        elif spec.get("replicas", 1) == 1 and spec.keys() & {"template", "workloadRef"}:
            spec["replicas"] = 2
    later = findings(build_census(located(result))) if singles else []
    return fixed(result, [finding for finding in later if finding.rule == "no-budget"])
