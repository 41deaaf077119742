"""The chart grants what the table of permissions asks for: nothing less, nothing more."""

from pathlib import Path

import pytest
import yaml

from chaosd.config.model import Configuration
from chaosd.loading.load import load_text
from chaosd.victims.rights import needed_permissions, permissions_for_risks
from tests.deploy.configurations import CONFIGURATIONS, HELPER, live, policy
from tests.deploy.permissions import Right, granted, needed, without_double
from tests.deploy.tools import CHART, NAMESPACE, ROOT, Helm, Json

EXAMPLES = sorted((ROOT / "config").glob("*.yaml"))


def configuration(text: str) -> Configuration:
    loaded = load_text(text, {})
    assert loaded.configuration is not None, loaded.problems
    return loaded.configuration


def to_undo(loaded: Configuration) -> set[Right]:
    """What a dry run keeps if the chart can't read the cluster, as under Argo CD."""
    kept = set()
    for dry in (item for item in loaded.policies if item.dry_run):
        if dry.target == "node":
            kept |= {Right(None, "", name, "", "patch") for name in ("nodes", "pods/status")}
        if dry.action in ("freeze", "cut") and loaded.helper:
            verbs = ("create", "get", "list", "delete")
            kept |= {Right(loaded.helper.namespace, "", "pods", "", verb) for verb in verbs}
    return kept


def check(helm: Helm, values: Json, text: str) -> None:
    loaded = configuration(text)
    wanted = without_double(needed(needed_permissions(loaded, NAMESPACE)) | to_undo(loaded))
    wanted.add(Right(NAMESPACE, "", "configmaps", "chaosd-config", "get"))
    assert without_double(granted(helm.objects(values), "chaosd", NAMESPACE)) == wanted


@pytest.mark.parametrize("name", CONFIGURATIONS)
def test_permissions_are_those_that_the_configuration_needs(helm: Helm, name: str) -> None:
    """For each configuration the sets of permissions are equal, place by place and verb by verb."""
    config = CONFIGURATIONS[name]
    check(helm, {"config": config}, yaml.safe_dump(config))


@pytest.mark.parametrize("path", EXAMPLES, ids=lambda path: path.stem)
def test_permissions_for_a_file(helm: Helm, path: Path) -> None:
    """A configuration that is passed as a file gets the same permissions as one in values."""
    check(helm, {"configFile": path.read_text()}, path.read_text())


def test_it_may_read_its_configuration_under_any_name(helm: Helm) -> None:
    """`chaosd status` in the pod compares the mounted file with the ConfigMap."""
    rights = granted(helm.objects({"fullnameOverride": "monkey"}), "monkey", NAMESPACE)
    assert {permission.verb for permission in rights if permission.name.endswith("-config")} == {
        "get"
    }
    assert Right(NAMESPACE, "", "configmaps", "monkey-config", "get") in rights


def test_nothing_is_written_where_no_policy_kills(helm: Helm) -> None:
    """Policies that name their namespaces in full may read the cluster, and write there alone."""
    objects = helm.objects({"config": CONFIGURATIONS["in named namespaces"]})
    rights = granted(objects, "chaosd", NAMESPACE)
    assert {permission.verb for permission in rights if permission.namespace is None} == {
        "get",
        "list",
    }
    assert {
        permission.namespace for permission in rights if permission.resource == "pods/eviction"
    } == {"shop", "team"}
    assert {permission.namespace for permission in rights if permission.verb == "delete"} == {
        "shop"
    }


@pytest.mark.parametrize(("name", "places"), [("leader", {"shop"}), ("leader by label", set())])
def test_leases_are_listed_only_where_a_policy_looks_for_a_leader(
    helm: Helm, name: str, places: set[str]
) -> None:
    rights = granted(helm.objects({"config": CONFIGURATIONS[name]}), "chaosd", NAMESPACE)
    leases = [right for right in rights if (right.resource, right.verb) == ("leases", "list")]
    assert {right.namespace for right in leases} == places


def test_the_nightly_scan_may_only_list(helm: Helm) -> None:
    """`rbac.risks` grants what it reads, in the whole cluster or in the named namespaces."""

    def rights(name: str, **rbac: bool) -> set[Right]:
        objects = helm.objects({"config": CONFIGURATIONS[name], "rbac": rbac})
        return granted(objects, "chaosd", NAMESPACE)

    for name, places in (("live", {None}), ("namespaced", {"shop", "team"})):
        more = rights(name, risks=True) - rights(name)
        assert {(item.namespace, item.verb) for item in more} == {
            (place, "list") for place in places
        }
        wanted = needed(permissions_for_risks(configuration(yaml.safe_dump(CONFIGURATIONS[name]))))
        assert more <= wanted <= rights(name, risks=True)


def test_namespaced_mode_has_no_cluster_role(helm: Helm) -> None:
    """Nothing outside of the release's and the named namespaces is granted or made."""
    for name in ("namespaced", "own namespace"):
        objects = helm.objects({"config": CONFIGURATIONS[name]})
        assert not [item["kind"] for item in objects if item["kind"].startswith("Cluster")]
        assert {item["metadata"]["namespace"] for item in objects} <= {"chaosd", "shop", "team"}


def test_an_empty_namespace_list_grants_no_cluster_permission(helm: Helm) -> None:
    """An empty list, which chaosd refuses, does not turn into a ClusterRole."""
    objects = helm.objects({"config": {"policies": [], "namespaces": [], "seed": "x"}})
    assert {item["kind"] for item in objects if "Role" in item["kind"]} == {"Role", "RoleBinding"}


def test_rbac_can_be_managed_outside_the_chart(helm: Helm) -> None:
    """Without `rbac.create` no role and no binding is made."""
    objects = helm.objects({"rbac": {"create": False}})
    assert not [item["kind"] for item in objects if "Role" in item["kind"]]


@pytest.mark.parametrize(("action", "may"), [("freeze", True), ("cut", True), ("crash", False)])
def test_a_dry_run_may_still_thaw_under_argo_cd(helm: Helm, action: str, may: bool) -> None:
    config = live(policy(action=action), helper=HELPER) | {"dryRun": True}
    rights = granted(helm.objects({"config": config}), "chaosd", NAMESPACE)
    assert (Right("helpers", "", "pods", "", "create") in rights) is may


def test_on_openshift_only_helper_pods_get_the_scc(helm: Helm) -> None:
    command = ("template", "chaosd", str(CHART), "--api-versions=security.openshift.io/v1")
    assert "securitycontextconstraints" not in helm.run(*command)
    values = {"config": live(policy(action="crash"), helper=HELPER)}
    text = helm.run(*command, "--show-only=templates/scc.yaml", values=values)
    scc = ("security.openshift.io", "securitycontextconstraints", "privileged")
    assert granted([*yaml.safe_load_all(text)], "default", "helpers") == {
        Right("helpers", *scc, "use")
    }
