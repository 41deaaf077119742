"""Lists: pages, selectors, continue tokens good, bad and expired, and metadata only."""

import base64

import msgspec
import pytest

from chaosd.api_client.resources import CONFIG_MAPS
from chaosd.k8s.meta import Object
from tests.contract.manifests import Json, config_map
from tests.contract.site import PARTIAL, PARTIAL_LIST, Answer, Place, Site

NAMES = [f"m{number}" for number in range(5)]


@pytest.fixture(scope="module")
def five(site: Site) -> Place:
    """Five ConfigMaps, of which the even ones are labelled."""
    place = site.namespace()
    for number, name in enumerate(NAMES):
        labels = {"parity": "even"} if number % 2 == 0 else None
        place.make("configmaps", config_map(name, labels, number=str(number)))
    return place


def page(place: Place, **query: str) -> Answer:
    """A page of what the test made: newer control planes put a ConfigMap of theirs everywhere."""
    query.setdefault("fieldSelector", "metadata.name!=kube-root-ca.crt")
    return place.admin.call("GET", place.path("configmaps"), **query)


def names(body: Json) -> list[str]:
    return [item["metadata"]["name"] for item in body["items"]]


def test_a_list_and_its_metadata(five: Place) -> None:
    """A List of the kind with a version; its items don't repeat the kind."""
    body = page(five).json
    assert (body["kind"], body["apiVersion"]) == ("ConfigMapList", "v1")
    assert names(body) == NAMES
    assert int(body["metadata"]["resourceVersion"]) > 0
    assert "continue" not in body["metadata"]
    assert "kind" not in body["items"][0]


def test_pages_go_on_where_the_last_one_ended(five: Place) -> None:
    """Each object comes once."""
    result: list[str] = []
    token = ""
    while not result or token:
        body = page(five, limit="2", **({"token": token} if token else {})).json
        result += names(body)
        token = body["metadata"].get("continue", "")
    assert result == NAMES


@pytest.mark.parametrize(
    ("selector", "expected"),
    [
        ("parity=even", ["m0", "m2", "m4"]),
        ("parity==even", ["m0", "m2", "m4"]),
        ("parity!=even", ["m1", "m3"]),
        ("parity in (even,odd)", ["m0", "m2", "m4"]),
        ("parity notin (even)", ["m1", "m3"]),
        ("parity", ["m0", "m2", "m4"]),
        ("!parity", ["m1", "m3"]),
        ("parity=even,parity!=even", []),
        ("", NAMES),
    ],
)
def test_label_selectors(five: Place, selector: str, expected: list[str]) -> None:
    """The full language."""
    assert names(page(five, labelSelector=selector).json) == expected


@pytest.mark.parametrize(
    "selector",
    ["a=b=c", "in (x)", "a in x", "a in (x", "-a=b", "a=b c", "a=-", "=b", ",", "a>b", "a/b/c=d"],
)
def test_bad_label_selectors(five: Place, selector: str) -> None:
    """400."""
    assert page(five, labelSelector=selector).refusal[:2] == (400, "BadRequest")


def test_field_selectors(five: Place) -> None:
    """Name and namespace are served everywhere."""
    assert names(page(five, fieldSelector="metadata.name=m1").json) == ["m1"]
    assert page(five, fieldSelector="nonsense").status == 400


def test_an_empty_list(site: Site) -> None:
    """200 and empty, also for a namespace that is not there."""
    assert Place(site, "nowhere").admin.ok("GET", "/api/v1/namespaces/nowhere/pods")["items"] == []


@pytest.mark.parametrize(
    ("query", "status"),
    [
        ({"token": "nonsense"}, 400),
        ({"token": base64.urlsafe_b64encode(b'{"v":"other","rv":1,"start":"x"}').decode()}, 400),
        ({"limit": "many"}, 400),
    ],
)
def test_invalid_list_parameters(five: Place, query: dict[str, str], status: int) -> None:
    """Refused as the client's error."""
    assert page(five, **query).status == status


def test_a_list_can_continue_after_an_expired_token(five: Place) -> None:
    """410 Expired with another token, which goes on with what is there now."""
    token = old_token(five)
    answer = page(five, limit="2", token=token)
    assert answer.refusal[:2] == (410, "Expired")
    fresh = answer.json["metadata"]["continue"]
    rest = page(five, limit="2", token=fresh).json
    assert names(rest) == NAMES[2:4]
    last = page(five, limit="2", token=rest["metadata"]["continue"]).json
    assert names(last) == NAMES[4:]


def old_token(place: Place) -> str:
    """A token that goes on after the second, and has expired."""
    token: str = page(place, limit="2").json["metadata"]["continue"]
    # A later change, so that the token's version lies in what is forgotten.
    place.make("configmaps", config_map("later"))
    place.admin.ok("DELETE", place.path("configmaps", "later"))
    place.site.expire()
    return token


def test_chaosd_starts_again_after_an_expired_token(five: Place) -> None:
    """All pages arrive, although the token of the first had expired."""
    pages = five.admin.api.pages(CONFIG_MAPS, five.name, Object, labels="parity=even", limit=1)
    names = [item.metadata.name for item in next(pages)]
    five.make("configmaps", config_map("later"))
    five.admin.ok("DELETE", five.path("configmaps", "later"))
    five.site.expire()
    names += [item.metadata.name for page in pages for item in page]
    assert names == ["m0", "m0", "m2", "m4"]


def test_only_metadata(five: Place) -> None:
    """PartialObjectMetadata: no data, and each item says what it is."""
    path = five.path("configmaps")
    query = {"labelSelector": "parity=even", "limit": "2"}
    body = five.admin.ok("GET", path, accept=f"{PARTIAL_LIST},application/json", **query)
    assert (body["kind"], body["apiVersion"]) == ("PartialObjectMetadataList", "meta.k8s.io/v1")
    assert names(body) == ["m0", "m2"]
    assert "data" not in body["items"][0]
    assert body["metadata"]["continue"]
    item = five.admin.ok("GET", five.path("configmaps", "m0"), accept=PARTIAL)
    assert item["kind"] == "PartialObjectMetadata"
    assert item["metadata"]["labels"] == {"parity": "even"}
    assert set(item) == {"kind", "apiVersion", "metadata"}
    result = list(five.admin.api.pages(CONFIG_MAPS, five.name, Object, labels="parity=even"))
    assert [meta.name for pages in result for meta in pages] == ["m0", "m2", "m4"]


def test_a_list_body_is_what_the_decoder_expects(five: Place) -> None:
    """Numbers in strings, times with Z: as msgspec reads them."""
    answer = page(five)
    times = [item["metadata"]["creationTimestamp"] for item in answer.json["items"]]
    assert all(text.endswith("Z") and len(text) == len("2026-11-21T12:00:00Z") for text in times)
    assert msgspec.json.decode(answer.body)["items"]
