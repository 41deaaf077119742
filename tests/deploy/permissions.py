"""The permissions that rendered roles and bindings grant to chaosd."""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from chaosd.victims.target import Right as Need
from tests.deploy.tools import Json


class Right(NamedTuple):
    """One verb on one resource. ``namespace`` None is the whole cluster, ``name`` "" any object."""

    namespace: str | None
    group: str
    resource: str
    name: str
    verb: str


def needed(needs: Iterable[Need]) -> set[Right]:
    """The permissions that the table of permissions asks for."""
    return {
        Right(need.namespace, group, resource, name, verb)
        for need in needs
        for resource, _, group in [need.resource.partition(".")]
        for name in need.name.split(", ")
        for verb in need.verbs
    }


def granted(objects: list[Json], account: str, namespace: str) -> set[Right]:
    """What the bindings among ``objects`` grant to a ServiceAccount."""
    roles = {
        (item["kind"], item["metadata"].get("namespace"), item["metadata"]["name"]): item
        for item in objects
        if item["kind"] in ("Role", "ClusterRole")
    }
    subject = {"kind": "ServiceAccount", "name": account, "namespace": namespace}
    result: set[Right] = set()
    for entry in objects:
        if entry["kind"] not in ("RoleBinding", "ClusterRoleBinding"):
            continue
        assert entry["subjects"] == [subject]
        place = entry["metadata"].get("namespace")
        ref = entry["roleRef"]
        home = place if ref["kind"] == "Role" else None
        result.update(_rights(roles.pop((ref["kind"], home, ref["name"])), place))
    assert not roles, "a role that nobody is bound to"
    return result


def without_double(rights: set[Right]) -> set[Right]:
    """Without those in one namespace that are granted in the whole cluster as well."""
    return {
        permission
        for permission in rights
        if not permission.namespace or permission._replace(namespace=None) not in rights
    }


def _rights(role: Json, place: str | None) -> Iterator[Right]:
    for rule in role["rules"]:
        assert "*" not in str(rule)
        for group in rule["apiGroups"]:
            for resource in rule["resources"]:
                for name in rule.get("resourceNames", [""]):
                    for verb in rule["verbs"]:
                        yield Right(place, group, resource, name, verb)
