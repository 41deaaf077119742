"""The example Application, rendered with the arguments that Argo CD would give Helm."""

import pytest
import yaml

from chaosd.api_client.documents import LEASE_NAME, LEDGER_NAME, MESSAGES_NAME, RISKS_NAME
from chaosd.api_client.installation import find_installed
from chaosd.api_client.resources import resource_of
from chaosd.config.kinds import KINDS
from chaosd.history.store import NAMES as HISTORY_NAMES
from chaosd.loading.load import load_text
from tests.cli.support import chaosd
from tests.deploy.permissions import granted
from tests.deploy.tools import ROOT, Helm, Json, parse_objects

HELPER_NAMESPACE, APPLICATION = parse_objects((ROOT / "deploy/argocd/application.yaml").read_text())
NAME = APPLICATION["metadata"]["name"]
NAMESPACE = APPLICATION["spec"]["destination"]["namespace"]


def render(helm: Helm, more_values: Json | None = None) -> str:
    source = APPLICATION["spec"]["source"]
    chart = ROOT / source["path"]
    (values_file,) = source["helm"]["valueFiles"]
    values = yaml.safe_load((chart / values_file).read_text()) | (more_values or {})
    files = [
        f"--set-file={parameter['name']}={chart / parameter['path']}"
        for parameter in source["helm"]["fileParameters"]
        if parameter["name"] not in values
    ]
    return helm.run("template", NAME, str(chart), "--namespace", NAMESPACE, *files, values=values)


@pytest.fixture(scope="module")
def manifests(helm: Helm) -> str:
    return render(helm)


def test_it_installs_the_fleet_configuration_as_a_valid_dry_run(manifests: str) -> None:
    installed = find_installed(parse_objects(manifests))
    assert installed.text.strip() == (ROOT / "config/fleet.yaml").read_text().strip()
    answer = chaosd("check", "-", stdin=manifests)
    assert (answer.code, "helper.image is a placeholder" in answer.err) == (0, True)
    assert ", 0 live" in answer.out


def test_helper_pods_have_their_namespace_and_the_image_of_chaosd(helm: Helm) -> None:
    """Once `helper.image` is removed, as docs/deploy.md says."""
    fleet = yaml.safe_load((ROOT / "config/fleet.yaml").read_text())
    fleet["helper"].pop("image", None)
    manifests = render(helm, {"configFile": yaml.safe_dump(fleet)})
    assert chaosd("check", "-", stdin=manifests).code == 0
    objects = parse_objects(manifests)
    installed = find_installed(objects)
    configuration = load_text(installed.text, installed.environ).configuration
    assert configuration is not None
    assert configuration.helper is not None
    (pod,) = (it["spec"]["template"]["spec"] for it in objects if it["kind"] == "Deployment")
    assert configuration.helper.image == pod["containers"][0]["image"]
    assert configuration.helper.namespace == HELPER_NAMESPACE["metadata"]["name"]


def test_it_needs_no_other_namespace(manifests: str) -> None:
    """A role in a namespace that doesn't exist would fail the sync."""
    used = {item["metadata"].get("namespace") for item in parse_objects(manifests)}
    assert used <= {None, NAMESPACE, HELPER_NAMESPACE["metadata"]["name"], "default"}


def test_it_may_read_exactly_the_custom_kinds_that_it_selects(manifests: str) -> None:
    objects = parse_objects(manifests)
    policies = yaml.safe_load(find_installed(objects).text)["policies"]
    kinds = {kind for policy in policies for kind in policy.get("select", {}).get("kinds", ())}
    readable = {
        permission.resource
        for permission in granted(objects, NAME, NAMESPACE)
        if "." in permission.group and not permission.group.endswith(".k8s.io")
    }
    assert readable == {resource_of(kind).plural for kind in kinds - {*KINDS}}


def test_no_sync_can_reset_or_prune_the_state(manifests: str) -> None:
    """Argo CD manages only what is rendered. A Namespace would take the state with it."""
    state = {("Lease", LEASE_NAME), ("Namespace", NAMESPACE)} | {
        ("ConfigMap", name) for name in (LEDGER_NAME, RISKS_NAME, MESSAGES_NAME, *HISTORY_NAMES)
    }
    assert not state & {(it["kind"], it["metadata"]["name"]) for it in parse_objects(manifests)}


def test_no_sync_runs_the_job_that_halts(manifests: str) -> None:
    jobs = [item for item in parse_objects(manifests) if item["kind"] == "Job"]
    assert [job["metadata"]["annotations"]["helm.sh/hook"] for job in jobs] == ["pre-delete"]
    assert "argocd.argoproj.io/hook" not in manifests  # with one, Argo CD ignores Helm's hooks


def test_a_value_halts_it(helm: Helm) -> None:
    answer = chaosd("check", "-", stdin=render(helm, {"config": {"halted": True}}))
    assert (answer.code, "halted: true" in answer.out) == (0, True)
