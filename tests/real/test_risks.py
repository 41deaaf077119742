"""A cluster with one planted weakness for each rule, and their fixes."""

import base64
import json
import subprocess
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import pytest

from chaosd.findings import Finding
from chaosd.risks.blockers.blockers import forecast_upgrade
from chaosd.risks.blockers.survey import read_survey
from chaosd.risks.rules import RULES
from chaosd.risks.scan import Reader, scan_cluster
from tests.contract.manifests import Json, budget
from tests.contract.site import STRATEGIC, Place, Site
from tests.contract.sites import real_site
from tests.real.control_plane import ControlPlane, binary, running_control_plane
from tests.real.daemon import command
from tests.real.weaknesses import HOST, PLANTED, ZONE, Later, plant, service, workload
from tests.support.etcd_members.authority import Authority
from tests.support.waiting import until

CROWD = [f"node-{number:02}" for number in range(47)]
"""With NODES, 50 of them."""
OTHERS, PODS_EACH = 48, 10
"""Deployments that nothing is wrong with, and their pods: 500 in all."""


@pytest.fixture(scope="module")
def plane() -> Iterator[ControlPlane]:
    """A cluster of its own, since a webhook will stop it."""
    with running_control_plane() as plane:
        yield plane


@pytest.fixture(scope="module")
def site(plane: ControlPlane, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    with real_site(plane, tmp_path_factory.mktemp("risks")) as site:
        yield site


def fill(place: Place) -> None:
    """Fill the cluster with nodes, and with workloads without a weakness."""
    for name in CROWD:
        zone = f"zone-{'abc'[int(name[-1]) % 3]}"
        labels = {HOST: name, ZONE: zone}
        place.admin.ok("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": labels}})
    for number in range(OTHERS):
        name = f"other-{number}"
        place.make("services", service(name))
        place.make("poddisruptionbudgets", budget(name, name, maxUnavailable=1))
        place.make("deployments", workload(name, PODS_EACH))

    def whole() -> bool:
        result = place.admin.ok("GET", place.path("deployments"))["items"]
        return all(item.get("status", {}).get("availableReplicas") == PODS_EACH for item in result)

    until(whole, seconds=180)


def gate(place: Place, certificate: Path) -> Json:
    """A webhook that is asked about every new pod, and that nobody serves."""
    bundle = base64.b64encode(certificate.read_bytes()).decode()
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"]}
    webhook = {
        "name": "gate.example.com",
        "clientConfig": {"service": {"namespace": place.name, "name": "gate"}, "caBundle": bundle},
        "rules": [{**rule, "resources": ["pods"]}],
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    return {"metadata": {"name": "gate"}, "webhooks": [webhook]}


@pytest.mark.timeout(600)
def test_each_planted_weakness_is_found_and_fixed_by_its_advice(
    plane: ControlPlane, site: Site, tmp_path: Path
) -> None:
    """All of them, nothing else, and nothing is left once the advice was followed."""
    fill(site.namespace())
    place = site.namespace()
    plant(place)
    hooks = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
    authority = Authority(tmp_path)
    site.admin.ok("POST", hooks, gate(place, authority.issue("old").cert))

    def look() -> list[Finding]:
        reader = Later(site.admin.api)
        assert reader.read_namespaces()
        result = list(scan_cluster(reader, {"API server": (plane.url,)}))
        assert reader.cluster.unread == []
        return result

    result = look()
    home = f"{place.name}/Deployment"
    named = {(item.rule, item.about) for item in result}
    gates = {(rule, "ValidatingWebhookConfiguration/gate") for rule in [*RULES][:2]}
    assert named == gates | {(rule, f"{home}/{name}") for rule, name in PLANTED.items()}
    owners = {item.about: item.owner for item in result}
    assert owners[f"{home}/strict"] == "strict-team"

    code, answer = command("risks", kubeconfig=plane.kubeconfig, namespace=place.name)
    asked = {(finding["rule"], finding["about"]) for finding in answer["findings"]}
    assert code == 1
    assert asked == {item for item in named - gates if item[0] not in ("one-node", "broken-pods")}

    blocked = outlook_of(site, place)
    assert blocked == {
        "always": {"strict", "twice", "orphan"},
        "now": {"broken"},
        "down": {"lonely", "orphan"},
        "slow": {"slow"},
    }

    for entry in result:
        follow(plane, place, entry)
    # A second replica is advised only in words, and then needs a budget.
    place.make("poddisruptionbudgets", budget("lonely", "lonely", maxUnavailable=1))
    kubectl(plane, place, "scale", "deployment/lonely", "--replicas=2")
    site.admin.ok("PATCH", f"{hooks}/gate", gate(place, authority.ca), kind=STRATEGIC)
    until(lambda: not look(), look, seconds=120)


def outlook_of(site: Site, place: Place) -> dict[str, set[str]]:
    """The names of what blocks an upgrade, and of who suffers from it."""
    reader = Reader(site.admin.api, [place.name])
    result = forecast_upgrade(read_survey(reader, all_nodes=False))
    parts = {
        "always": [blocker.workload for blocker in result.blockers if blocker.always],
        "now": [blocker.workload for blocker in result.blockers if not blocker.always],
        "down": [item.workload for item in result.down],
        "slow": [item.workload for item in result.slow],
    }
    return {part: {name.rpartition("/")[2] for name in names} for part, names in parts.items()}


def follow(plane: ControlPlane, place: Place, one: Finding) -> None:
    """Do what a finding says, by kubectl."""
    for patch in one.change:
        name = f"{patch['kind']}/{patch['metadata']['name']}"
        kubectl(plane, place, "patch", name, "--type", "strategic", "-p", json.dumps(patch))
    for manifest in one.create:
        kubectl(plane, place, "apply", "-f", "-", text=manifest)
    if one.run:
        kubectl(plane, place, *one.run.split()[3:])


def kubectl(plane: ControlPlane, place: Place, *args: str, text: Mapping[str, Any] = {}) -> None:
    line = [str(binary("kubectl")), "--kubeconfig", str(plane.kubeconfig), "-n", place.name, *args]
    done = subprocess.run(line, check=False, capture_output=True, text=True, input=json.dumps(text))
    assert done.returncode == 0, done.stderr
