"""Dry runs, updates, deletions of collections, and protobuf that can't be read."""

from typing import Any

import pytest

from chaosd.sandbox.objects import is_deleting
from chaosd.sandbox.protobuf import MEDIA_TYPE
from tests.sandbox.support import CONFIG_MAPS, DEPLOYMENTS, MERGE, PODS, shop

DRY = {"dryRun": ["All"]}


@pytest.mark.parametrize(
    ("method", "url", "body", "removals"),
    [
        ("DELETE", "{pod}?dryRun=All", None, 1),
        ("DELETE", "{pod}", DRY | {"gracePeriodSeconds": 0}, 1),
        ("POST", "{pod}/eviction?dryRun=All", {}, 1),
        ("POST", "{pod}/eviction", {"deleteOptions": DRY}, 1),
        ("DELETE", PODS, DRY, 4),
        ("DELETE", "/api/v1/namespaces/shop", DRY, 0),
        ("PATCH", "{pod}?dryRun=All", {"metadata": {"labels": {"app": "other"}}}, 0),
        ("PATCH", DEPLOYMENTS + "/web/scale?dryRun=All", {"spec": {"replicas": 0}}, 0),
    ],
)
def test_a_dry_run_changes_nothing(method: str, url: str, body: Any, removals: int) -> None:
    world = shop()
    lists = (PODS, DEPLOYMENTS)
    before = [world.ok("GET", path) for path in lists]
    url = url.format(pod=f"{PODS}/{world.pod()['metadata']['name']}")
    world.ok(method, url, body, MERGE if method == "PATCH" else None)
    world.pass_time(60)
    assert [world.ok("GET", path) for path in lists] == before
    assert world.budget()["disruptionsAllowed"] == 1
    assert [removal.dry_run for removal in world.api.journal.removals] == [True] * removals


def test_a_dry_eviction_asks_the_budget() -> None:
    world = shop(min_available=4)
    assert world.evict(world.pod()["metadata"]["name"], **DRY).status == 429


def test_an_update_replaces_the_version_that_it_names() -> None:
    """One that names none replaces any."""
    world = shop()
    url = f"{CONFIG_MAPS}/notes"
    first = world.ok("POST", CONFIG_MAPS, {"metadata": {"name": "notes"}, "data": {"a": "1"}})
    assert world.ok("PUT", url, first | {"data": {"b": "2"}})["data"] == {"b": "2"}
    assert world.refused("PUT", url, first)[:2] == (409, "Conflict")
    assert world.ok("PUT", url, {"data": {"c": "3"}})["metadata"]["uid"] == first["metadata"]["uid"]
    assert world.ok("GET", url)["data"] == {"c": "3"}
    assert world.refused("PUT", f"{CONFIG_MAPS}/nothing", {})[0] == 404


def test_a_collection_is_deleted_by_its_selector() -> None:
    """Never in all namespaces at once."""
    world = shop()
    name = world.pod()["metadata"]["name"]
    assert world.refused("DELETE", "/api/v1/pods")[0] == 405
    world.ok("DELETE", f"{PODS}?fieldSelector=metadata.name!%3D{name}")
    assert [is_deleting(pod) for pod in world.pods("web")] == [False, True, True, True]
    assert len(world.api.journal.removals) == 3


@pytest.mark.parametrize(
    "body", [b"{}", b"k8s\0\x0a\x7f", b"k8s\0\x08\x01", b"k8s\0" + b"\xff" * 20]
)
def test_broken_protobuf_is_refused(body: bytes) -> None:
    assert shop().refused("POST", CONFIG_MAPS, body, {"Content-Type": MEDIA_TYPE})[0] == 415


def test_more_replicas_than_it_can_simulate_are_refused() -> None:
    wanted = {"spec": {"replicas": 1_000_000}}
    response = shop().call("PATCH", DEPLOYMENTS + "/web/scale", wanted, MERGE)
    assert response.status == 422
    assert "the sandbox allows at most 1000" in response.json()["message"]
