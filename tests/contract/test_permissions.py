"""Access reviews."""

import pytest

from chaosd.victims.rights import find_missing_permissions
from chaosd.victims.target import Right
from tests.contract.site import Place, Site


def need(resource: str, *verbs: str, namespace: str | None = None) -> Right:
    return Right(resource, verbs, "tests", namespace=namespace)


def test_an_admin_misses_no_permission(place: Place) -> None:
    """In a namespace, in all of them, and for kinds in none."""
    wanted = [
        need("pods", "get", "list", "delete", namespace=place.name),
        need("pods/eviction", "create"),
        need("nodes", "get", "list"),
        need("deployments.apps", "list"),
    ]
    assert find_missing_permissions(place.admin.api, wanted) == []


@pytest.mark.parametrize(
    ("verb", "resource"),
    [("delete", "pods"), ("create", "pods/eviction"), ("patch", "pods/status")],
)
def test_what_is_missing_is_named(site: Site, verb: str, resource: str) -> None:
    """Only the verb that is missing, wherever it is asked for."""
    with site.without(verb, resource) as caller:
        for namespace in (None, "default"):
            item = need(resource, "get", verb, namespace=namespace)
            assert [result.verbs for result in find_missing_permissions(caller.api, [item])] == [
                (verb,)
            ]


def test_an_access_review_needs_credentials(site: Site) -> None:
    """Without credentials even the question is forbidden."""
    body = {"spec": {"resourceAttributes": {"verb": "get", "resource": "pods"}}}
    path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
    assert site.anonymous.call("POST", path, body).status == 403
    answer = site.admin.call("POST", path, body)
    assert answer.status == 201
    assert answer.json["status"]["allowed"] is True
