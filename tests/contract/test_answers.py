"""Headers of every response, and responses to bad credentials and paths."""

from datetime import UTC, datetime
from email.utils import parsedate_to_datetime

import pytest

from chaosd.calls import Forbidden
from chaosd.ledger.ledger import Victim
from tests.contract.manifests import config_map, pod
from tests.contract.site import Place, Site


@pytest.mark.parametrize(
    ("method", "path", "status"),
    [
        ("GET", "/version", 200),
        ("GET", "/api/v1/namespaces/default", 200),
        ("GET", "/api/v1/nodes?limit=1", 200),
        ("GET", "/api/v1/namespaces/default/pods/nobody", 404),
        ("DELETE", "/api/v1/namespaces/default/pods/nobody", 404),
        ("GET", "/api/v1/nonsense", 404),
        ("GET", "/apis/nonsense.example/v1/things", 404),
        ("POST", "/api/v1/namespaces/default", 405),
    ],
)
def test_every_response_has_a_date_header(site: Site, method: str, path: str, status: int) -> None:
    """A Date header in GMT, right to a few seconds."""
    answer = site.admin.call(method, path.partition("?")[0])
    assert answer.status == status
    text = answer.headers["date"]
    assert text.endswith(" GMT")
    assert abs((parsedate_to_datetime(text) - datetime.now(UTC)).total_seconds()) < 5


def test_chaosd_knows_the_servers_clock(site: Site) -> None:
    """From any answer."""
    site.admin.reads.namespace("default")
    assert site.admin.clock.doubt() is None
    assert abs((site.admin.clock.now() - datetime.now(UTC)).total_seconds()) < 3


def test_the_cluster_has_a_seed(site: Site) -> None:
    """The UID of kube-system."""
    item = site.admin.ok("GET", "/api/v1/namespaces/kube-system")
    assert site.admin.api.seed() == item["metadata"]["uid"] != ""


def test_unknown_paths(site: Site) -> None:
    """A Status for what lies below a served group."""
    assert site.admin.call("GET", "/api/v1/nonsense").status == 404
    assert site.admin.call("GET", "/api/v1/namespaces/default/pods/x/nonsense").status == 404


@pytest.mark.parametrize("timeout", ["5s", "1s", "30s", "1m"])
def test_a_timeout_that_is_not_reached_changes_nothing(place: Place, timeout: str) -> None:
    """``?timeout=`` on reads and writes."""
    path = place.path("configmaps")
    assert place.admin.call("POST", path, config_map("one"), timeout=timeout).status == 201
    assert place.admin.call("GET", path, timeout=timeout).status == 200


def test_without_credentials(site: Site) -> None:
    """403 as system:anonymous, which names what is missing."""
    answer = site.anonymous.call("GET", "/api/v1/namespaces/default/pods")
    message = (
        'pods is forbidden: User "system:anonymous" cannot list resource "pods" in API group "" in '
        'the namespace "default"'
    )
    assert answer.refusal == (403, "Forbidden", message)
    assert (
        site.anonymous.call("GET", "/api/v1/nodes")
        .refusal[2]
        .endswith('cannot list resource "nodes" in API group "" at the cluster scope')
    )


def test_with_wrong_credentials(site: Site) -> None:
    """401, and chaosd takes it for forbidden."""
    assert site.stranger.call("GET", "/api/v1/nodes").refusal == (
        401,
        "Unauthorized",
        "Unauthorized",
    )
    with pytest.raises(Forbidden):
        site.stranger.reads.namespace("default")


def test_a_missing_permission(place: Place) -> None:
    """403 that says which, and the pod stays."""
    place.make("pods", pod("web"))
    with (
        place.site.without("create", "pods/eviction") as caller,
        pytest.raises(Forbidden) as caught,
    ):
        caller.reads.evict(Victim(place.name, "web", "x", "1"), None, 5.0)
    assert caught.value.message.endswith(
        f'cannot create resource "pods/eviction" in API group "" in the namespace "{place.name}"'
    )
    assert place.get("pods", "web") is not None
