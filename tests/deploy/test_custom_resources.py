"""`rbac.customResources` lets chaosd read the objects of custom kinds, and nothing else."""

import pytest

from chaosd.api_client.resources import Resource
from tests.deploy.configurations import CONFIGURATIONS
from tests.deploy.permissions import Right, granted
from tests.deploy.tools import CHART, NAMESPACE, Helm, Json, Refused

CUSTOM = [
    "rollouts.argoproj.io",
    "clusters.postgresql.cnpg.io",
    "leaderworkersets.leaderworkerset.x-k8s.io",
]
BUILT_IN = [
    "secrets",
    "replicationcontrollers",
    "deployments.apps",
    "roles.rbac.authorization.k8s.io",
    "things.k8s.io",
    "things.internal.kubernetes.io",
]
MALFORMED = [
    "",
    "*",
    "*.argoproj.io",
    "rollouts.*.io",
    "secrets.",
    "secrets..",
    "Rollout",
    "Rollout.argoproj.io",
    "rollouts/status.argoproj.io",
    "secrets,rollouts.argoproj.io",
    "rollouts.argoproj.io\n",
]


def listing(*names: object) -> Json:
    return {"rbac": {"customResources": list(names)}}


@pytest.mark.parametrize(
    ("name", "places"),
    [("live", [None]), ("in named namespaces", [None]), ("namespaced", ["shop", "team"])],
)
def test_they_are_read_where_workloads_are(helm: Helm, name: str, places: list[str | None]) -> None:
    values = {"config": CONFIGURATIONS[name]}
    before = granted(helm.objects(values), "chaosd", NAMESPACE)
    after = granted(helm.objects(values | listing(*CUSTOM)), "chaosd", NAMESPACE)
    assert after == before | {
        Right(place, group, resource, "", verb)
        for place in places
        for resource, _, group in (custom.partition(".") for custom in CUSTOM)
        for verb in ("get", "list")
    }


@pytest.mark.parametrize("name", ["secrets", "deployments.apps", "*.argoproj.io", "Rollout", 7])
def test_the_schema_names_a_wrong_entry(helm: Helm, name: object) -> None:
    with pytest.raises(Refused, match="/rbac/customResources/1"):
        helm.text(listing(CUSTOM[0], name))


def test_a_group_of_kubernetes_is_refused(helm: Helm) -> None:
    with pytest.raises(Refused, match=r'"roles.rbac.authorization.k8s.io" is not a custom'):
        helm.text(listing("roles.rbac.authorization.k8s.io"))


@pytest.mark.parametrize("name", BUILT_IN + MALFORMED)
def test_nothing_else_is_granted_even_without_the_schema(helm: Helm, name: str) -> None:
    with pytest.raises(Refused, match=r"rbac\.customResources: .* such as rollouts\.argoproj\.io"):
        helm.run("template", str(CHART), "--skip-schema-validation", values=listing(name))


@pytest.mark.parametrize("name", CUSTOM + BUILT_IN)
def test_chaosd_suggests_the_value_only_for_what_the_chart_accepts(name: str) -> None:
    plural, _, group = name.partition(".")
    assert Resource(group, "v1", plural, "Any").is_custom is (name in CUSTOM)
