"""Discovery: the kinds that the API server offers, and its version."""

from tests.contract.site import Site


def test_discovery_finds_the_kinds_that_chaosd_needs(site: Site) -> None:
    """Budgets in their group, evictions among what core/v1 offers, and a version."""
    budgets = site.admin.ok("GET", "/apis/policy/v1")
    assert (budgets["kind"], budgets["groupVersion"]) == ("APIResourceList", "policy/v1")
    assert "poddisruptionbudgets" in {resource["name"] for resource in budgets["resources"]}
    core = site.admin.ok("GET", "/api/v1")["resources"]
    [eviction] = [item for item in core if item["name"] == "pods/eviction"]
    assert (eviction["group"], eviction["version"], eviction["kind"]) == (
        "policy",
        "v1",
        "Eviction",
    )
    assert site.admin.ok("GET", "/version")["gitVersion"].startswith("v1.")


def test_a_group_that_is_not_offered(site: Site) -> None:
    """404, as with every path that the server does not know."""
    assert site.admin.call("GET", "/apis/policy/v1alpha9").status == 404
    assert site.admin.call("GET", "/apis/nobody.example/v1").status == 404


def test_anonymous_may_ask_for_the_version_alone(site: Site) -> None:
    """Discovery is for who is signed in."""
    assert site.anonymous.call("GET", "/version").status == 200
    assert site.anonymous.call("GET", "/apis/policy/v1").status == 403
