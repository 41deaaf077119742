"""What a patch says about the time until a restart, and the pods that no patch may restart."""

import re
from itertools import product

import pytest

from chaosd.findings import Finding, Risks
from chaosd.risks.cluster import HOSTNAME
from chaosd.risks.night import Night
from tests.risks import scans
from tests.risks.sandboxed import lab_with
from tests.risks.shop import CONTAINER, Json, container, findings, read, shop
from tests.support.probe_loop import simulate_probe
from tests.support.tables import named_rows

READY = CONTAINER["readinessProbe"]
TCP = {"httpGet": None, "tcpSocket": {"port": 8080}}
CLAIM = {"volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "d"}}]}


def patched_liveness(finding: Finding) -> Json:
    changes = (patch["spec"]["template"]["spec"]["containers"][0] for patch in finding.change)
    return dict(next(changes, {}).get("livenessProbe", {}))


def seconds_in(text: str) -> list[int]:
    return [int(number) for number in re.findall(r"(\d+) s\b", text)]


@pytest.mark.parametrize("rule", ["same-probes", "no-readiness"])
def test_a_patch_promises_what_the_kubelet_does(rule: str) -> None:
    patched = 0
    for period, timeout in product((2, 5, 10), (1, 5, 10, 20, 30, 60)):
        timing = {"periodSeconds": period, "timeoutSeconds": timeout}
        probes = {"livenessProbe": READY | timing}
        if rule == "no-readiness":
            probes = {"livenessProbe": TCP | timing, "readinessProbe": None}
        (finding,) = findings(read(shop(container(**probes))))
        errors, hang = (simulate_probe(timing, hangs=hangs) for hangs in (False, True))
        assert finding.rule == rule
        assert seconds_in(finding.what) == ([errors, hang] if rule == "same-probes" else [])
        if change := patched_liveness(finding):
            later = [simulate_probe(timing | change, hangs=hangs) for hangs in (False, True)]
            assert seconds_in(finding.check) == [later[0], errors, later[1], hang], timing
            assert 30 < later[0] < later[1] <= 150, timing
            patched += 1
    assert patched == 10


def test_a_long_timeout_gets_words() -> None:
    """To wait 100 s for errors, it would let a hang last ten minutes."""
    probe = READY | {"periodSeconds": 5, "timeoutSeconds": 30}
    manifests = shop(container(livenessProbe=probe))
    for (finding,) in (findings(read(manifests)), scans.scan(lab_with(manifests.values()))[0]):
        assert (finding.rule, finding.change) == ("same-probes", ())
        assert "timeoutSeconds" in finding.check


def test_the_cost_is_that_of_the_container_that_hangs_longest() -> None:
    manifests = shop(container(livenessProbe=READY | {"periodSeconds": 2}))
    probe = {"exec": {"command": ["check"]}, "timeoutSeconds": 20}
    side = {"name": "side", "image": "x/side:1", "readinessProbe": probe, "livenessProbe": probe}
    manifests["Deployment"]["spec"]["template"]["spec"]["containers"].append(side)
    (finding,) = findings(read(manifests))
    assert "container side" in finding.check
    assert seconds_in(finding.check) == [50, 30, 110, 70]


def test_a_probe_that_only_connects_promises_no_end_of_a_hang() -> None:
    (connects,) = findings(read(shop(container(livenessProbe=TCP, readinessProbe=TCP))))
    (requests,) = findings(read(shop(container(livenessProbe=READY))))
    assert "wait that long" in requests.check
    assert "wait that long" not in connects.check


def with_every_risk(replicas: int, change: Json, pod: Json) -> dict[str, Json]:
    """A workload for which four rules would patch the pod template."""
    manifests = shop({"Deployment": {"spec": {"replicas": replicas}}, "PodDisruptionBudget": None})
    check = {"exec": {"command": ["check"]}}
    side = {"name": "side", "image": "bitnami/kubectl:1"}
    side |= {"readinessProbe": check, "livenessProbe": check}
    main = {key: value for key, value in CONTAINER.items() if key != "readinessProbe"}
    spec = {"containers": [main | change, side], "nodeSelector": {HOSTNAME: "node-1"}, **pod}
    manifests["Deployment"]["spec"]["template"]["spec"] = spec
    return manifests


def restarting_rules(found: list[Finding]) -> set[str]:
    return {it.rule for it in found if "'template'" in str(it.change)}


@named_rows(
    ("change", "pod", "sign"),
    {
        "claim": ({}, CLAIM, "persistent volume"),
        "host path": ({}, {"volumes": [{"name": "d", "hostPath": {"path": "/srv"}}]}, "/srv"),
        "store without a volume": ({"image": "redis:7"}, {}, "redis"),
        "image built on a store": ({"image": "x/shop-mysql:1"}, {}, "shop-mysql"),
        "name of a database": ({"image": "x/surrealdb:2"}, {}, "surrealdb"),
        "data directory": ({"args": ["--data-dir", "/srv"]}, {}, "data-dir"),
        "data in an emptyDir": (
            {"volumeMounts": [{"name": "d", "mountPath": "/data"}]},
            {"volumes": [{"name": "d", "emptyDir": {}}]},
            "/data",
        ),
    },
)
def test_no_patch_restarts_a_lone_store(change: Json, pod: Json, sign: str) -> None:
    manifests = with_every_risk(1, change, pod)
    for found in (findings(read(manifests)), scans.scan(lab_with(manifests.values()))[0]):
        checks = {finding.rule: finding.check for finding in found}
        assert restarting_rules(found) == set()
        assert checks["fits-nowhere"]
        steps = {"image-gone": "bitnamilegacy/kubectl:1", "same-probes": "failureThreshold"}
        for rule, step in (steps | {"no-readiness": "readinessProbe"}).items():
            assert step in checks[rule]
            assert sign in checks[rule]
            assert "its only pod" in checks[rule]
    assert {"image-gone", "same-probes"} <= restarting_rules(
        findings(read(with_every_risk(2, change, pod)))
    )


@pytest.mark.parametrize("image", ["x/web:1", "x/pgbouncer:1"])
def test_a_lone_pod_without_data_keeps_its_patches(image: str) -> None:
    found = findings(read(with_every_risk(1, {"image": image}, {})))
    assert restarting_rules(found) == {"fits-nowhere", "image-gone", "no-readiness", "same-probes"}


@pytest.mark.parametrize(
    ("kind", "is_patched"), [("StatefulSet", False), ("DaemonSet", False), ("CronJob", True)]
)
def test_the_kind_decides_whether_a_patch_restarts_a_lone_store(
    kind: str, is_patched: bool
) -> None:
    workload = with_every_risk(1, {}, {} if kind == "StatefulSet" else CLAIM)["Deployment"]
    workload["kind"] = kind
    if kind == "CronJob":
        workload |= {"apiVersion": "batch/v1", "spec": {"jobTemplate": {"spec": workload["spec"]}}}
    assert bool(restarting_rules(findings(read({kind: workload})))) is is_patched


@pytest.mark.parametrize("is_new", [False, True])
def test_an_older_nightly_scan_loses_the_patches_that_restart_pods(is_new: bool) -> None:
    found = Risks(worst=tuple(findings(read(with_every_risk(1, {}, {})))))
    night = Night(found=found, has_safe_patches=True, knows_workers=True, knows_lone_stores=is_new)
    kept = list(Night.read(night.encode()).found.worst)
    assert len(restarting_rules(kept)) == (4 if is_new else 0)
