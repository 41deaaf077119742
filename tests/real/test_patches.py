"""Every suggested patch, on random pods, with real kubectl. PATCH_SEED draws other pods."""

import json
import os
import re
import subprocess
from collections.abc import Iterator
from contextlib import closing
from datetime import timedelta
from random import Random
from typing import Any

import pytest
import yaml
from msgspec.structs import replace

from chaosd.api_client.api import STRATEGIC
from chaosd.evidence.fixes.patches import is_patch
from chaosd.findings import Finding, Manifest
from chaosd.risks.cluster import HOSTNAME, ZONE
from chaosd.risks.pod_template import PREFERRED, REQUIRED
from chaosd.risks.rules import RULES
from chaosd.risks.zone_scan import EACH, scan_zones
from chaosd.sandbox.writes import MERGE_PATCH, apply_patch
from tests.contract.manifests import Json
from tests.contract.site import Caller
from tests.measure.shapes import GRACE, advise, draw_spec
from tests.outputs.pages.boxes import as_scanned, copy_from, risks_page
from tests.real.control_plane import binary, running_control_plane
from tests.risks.sandboxed import lab_with
from tests.risks.scans import TOO_TIGHT, scan
from tests.risks.shop import SELECTOR, findings, pods, read, shop

SHAPES = 30
SEED = int(os.environ.get("PATCH_SEED", "1"))
APART = {"topologyKey": HOSTNAME, "labelSelector": SELECTOR}
OTHERS = {"topologyKey": ZONE, "labelSelector": {"matchLabels": {"app": "1e3"}}}
HARD = {**APART, "topologyKey": ZONE, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
SOFT = {**HARD, "whenUnsatisfiable": "ScheduleAnyway"}
AUTOSCALER = {
    "apiVersion": "autoscaling/v2",
    "metadata": {"name": "web", "namespace": "shop"},
    "spec": {
        "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
        "maxReplicas": 2,
    },
}
MIXED_TERMS = {REQUIRED: [APART, OTHERS], PREFERRED: [{"weight": 1, "podAffinityTerm": OTHERS}]}
SURROUNDINGS = (
    TOO_TIGHT,
    *({"PodDisruptionBudget": {"spec": {"maxUnavailable": limit}}} for limit in ("0%", "100%")),
    {"Deployment": {"spec": {"replicas": 1}}, "HorizontalPodAutoscaler": AUTOSCALER},
    pods(nodeSelector={HOSTNAME: "node-0"}),
    pods(affinity={"podAntiAffinity": {REQUIRED: [APART]}}),
    pods(affinity={"podAntiAffinity": MIXED_TERMS}),
    pods(topologySpreadConstraints=[HARD | {"minDomains": 2}]),
    pods(topologySpreadConstraints=[SOFT | APART, HARD]),
    pods(topologySpreadConstraints=[HARD | {"maxSkew": 3}, SOFT]),
)
MAY_CHANGE = {
    "dropsConnections": f"preStop|{GRACE}",
    "stopsBeforeProxy": f"preStop|{GRACE}",
    "balancerLags": f"preStop|{GRACE}",
    "ignoresSigterm": f"preStop|{GRACE}",
    "preStopUsesGracePeriod": GRACE,
    "readyTooEarly": "readinessProbe|startupProbe",
    "staysInService": "readinessProbe",
    "no-readiness": "readinessProbe|livenessProbe/failureThreshold",
    "same-probes": "livenessProbe/failureThreshold",
    "image-gone": "image",
}
PROBE_DEFAULTS = re.compile(r"Probe/(\w+Threshold|(period|timeout)Seconds|\w+/(scheme|service))$")


@pytest.fixture(scope="module")
def apply(tmp_path_factory):
    """Creates an object, patches it twice, and returns its spec before and after."""
    cache = tmp_path_factory.mktemp("kubectl")
    with (
        running_control_plane(controllers=False) as plane,
        closing(Caller(plane.kubeconfig)) as admin,
    ):
        kubectl = [binary("kubectl"), f"--kubeconfig={plane.kubeconfig}", f"--cache-dir={cache}"]
        admin.ok("POST", "/api/v1/namespaces", {"metadata": {"name": "shop"}})

        def patch_twice(manifest: Json, patch: str) -> tuple[Json, Json]:
            plural = f"{manifest['kind'].lower()}s"
            path = f"/apis/{manifest['apiVersion']}/namespaces/shop/{plural}"
            before = admin.ok("POST", path, manifest)
            try:
                command = [*kubectl, "-nshop", "patch", plural, "web", "-ojson", "-p", patch]
                done = subprocess.run(command, capture_output=True, text=True, check=False)
                # An unknown field is only a warning.
                assert (done.returncode, done.stderr) == (0, ""), patch
                again = admin.ok("PATCH", f"{path}/web", yaml.safe_load(patch), kind=STRATEGIC)
            finally:
                admin.ok("DELETE", f"{path}/web")
            assert again["spec"] == json.loads(done.stdout)["spec"], patch
            return before["spec"], again["spec"]

        yield patch_twice


@pytest.mark.timeout(300)
def test_every_patch_fits_every_shape(apply) -> None:
    random = Random(SEED)
    applied = set()
    for _ in range(SHAPES):
        manifests = manifests_of(draw_spec(random))
        for code, patch in list_patches(manifests, random):
            check_change(code, patch, *apply(manifests["Deployment"], patch))
            applied.add(code)
    assert applied == MAY_CHANGE.keys()


@pytest.mark.timeout(300)
def test_patches_of_budgets_and_placement_change_only_what_they_name(apply) -> None:
    random = Random(SEED)
    applied = set()
    for surroundings in SURROUNDINGS:
        manifests = shop(surroundings)
        drawn = manifests_of(draw_spec(random))
        manifests["Service"] = drawn["Service"]
        pod = manifests["Deployment"]["spec"]["template"]["spec"]
        pod |= drawn["Deployment"]["spec"]["template"]["spec"]
        for finding in scan_on_one_node(manifests):
            for change in finding.change:
                kind, patch = change["kind"], as_printed(finding, change)
                if finding.rule in MAY_CHANGE and kind == "Deployment":
                    continue  # the test above has it
                before, after = apply(manifests[kind], patch)
                # A plain merge replaces lists, so no entry may be lost, merged or moved.
                assert after == without_empty_selector(
                    apply_patch(MERGE_PATCH, before, change["spec"])
                ), patch
                applied.add(finding.rule)
    assert applied == {
        "budget-never-allows",
        "broken-pods",
        "no-budget",
        "one-replica",
        "fits-nowhere",
        "one-node",
        "zone-all-pods",
    }


def without_empty_selector(spec: Json) -> Json:
    """The API server drops a node selector with its last label."""
    pod = spec.get("template", {}).get("spec", {})
    if pod.get("nodeSelector") == {}:
        del pod["nodeSelector"]
    return spec


def scan_on_one_node(manifests: dict[str, Json]) -> list[Finding]:
    """The findings once all pods have shared a node for a day: while Ready, and while broken."""
    lab = lab_with(manifests.values(), nodes=2)
    found = []
    since = f"{lab.api.clock.now() - timedelta(days=1):%Y-%m-%dT%H:%M:%SZ}"
    for ready in ("True", "False"):
        for key in lab.cluster.keys("pods"):
            with lab.cluster.edit("pods", *key) as pod:
                pod["metadata"]["creationTimestamp"] = since
                pod["spec"]["nodeName"] = "node-0"
                condition = {"type": "Ready", "status": ready, "lastTransitionTime": since}
                pod["status"]["conditions"] = [condition]
        if ready == "False":
            with lab.cluster.edit("poddisruptionbudgets.policy", "shop", "web") as budget:
                budget["status"] |= {"currentHealthy": 0, "disruptionsAllowed": 0}
        found += scan(lab)[0]
        found += (each for zone in scan_zones(lab.api, EACH).zones for each in zone.findings)
    return list({repr(finding.change): finding for finding in found}.values())


def as_printed(finding: Finding, change: Manifest) -> str:
    """The whole box that the page "Risks" has for one change of a finding."""
    alone = replace(finding, rule=next(iter(RULES)), change=(change,), create=(), run="")
    [(box, _)] = copy_from(risks_page(as_scanned([alone])))
    assert box
    return box


def manifests_of(spec: Json) -> dict[str, Json]:
    manifests = shop({"Deployment": {"spec": {"replicas": 1}}})
    manifests["Deployment"]["spec"]["template"]["spec"] = spec
    ports = sorted(container["ports"][0]["containerPort"] for container in containers_of(spec))
    manifests["Service"]["spec"]["ports"] = [{"name": f"p{port}", "port": port} for port in ports]
    return manifests


def containers_of(spec: Json) -> list[Json]:
    return [*spec.get("initContainers", ()), *spec["containers"]]


def list_patches(manifests: dict[str, Json], random: Random) -> Iterator[tuple[str, str]]:
    """The patches of kills and of risks as they are printed, and those that words ask for."""
    spec = manifests["Deployment"]["spec"]["template"]["spec"]
    for code, remedy in advise(spec, random):
        if is_patch(remedy):
            yield code, remedy
        elif re.search(r"\d s\b", remedy):
            yield code, follow_words(remedy, spec)
    for finding in findings(read(manifests)):
        for change in finding.change:
            yield finding.rule, as_printed(finding, change)


def follow_words(advice: str, spec: Json) -> str:
    """Set the numbers that a sentence names, in each container that can have a sleep action."""
    seconds = int(re.search(r"(\d+) s\b", advice)[1])
    grace = re.search(rf"{GRACE} to (\d+)", advice)
    entries = []
    for container in spec["containers"]:
        hook = container.get("lifecycle", {}).get("preStop", {"sleep": {"seconds": 0}})
        if "sleep" in hook:
            old = hook["sleep"]["seconds"]
            sleep = {"seconds": old + seconds if " s longer" in advice else max(old, seconds)}
            entries.append({"name": container["name"], "lifecycle": {"preStop": {"sleep": sleep}}})
    settings = {GRACE: int(grace[1]) if grace else spec[GRACE], "containers": entries}
    return json.dumps({"spec": {"template": {"spec": settings}}})


def check_change(code: str, patch: str, before: Json, after: Json) -> None:
    old_pod, new_pod = before["template"]["spec"], after["template"]["spec"]
    order = [container["name"] for container in containers_of(old_pod)]
    assert [container["name"] for container in containers_of(new_pod)] == order, patch
    assert new_pod[GRACE] >= old_pod[GRACE], patch
    old, new, named = (
        dict(leaves(spec)) for spec in (before, after, yaml.safe_load(patch)["spec"])
    )
    assert {path: new.get(path) for path in named} == named, patch
    for path in old.keys() | new.keys():
        if old.get(path) != new.get(path):
            assert re.search(MAY_CHANGE[code], path), patch
            is_default = path not in old and PROBE_DEFAULTS.search(path)
            assert is_default or path.startswith(tuple(named)), (path, patch)


def leaves(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Each value with its path, in which containers go by their names."""
    if path.lower().endswith("containers"):
        value = {container["name"]: container for container in value}
    if isinstance(value, dict):
        for key, field in value.items():
            yield from leaves(field, f"{path}/{key}")
    else:
        yield path, value
