"""Watches, as far as kubectl and chaosd need them."""

from functools import partial
from itertools import groupby

import msgspec
import pytest

from chaosd.sandbox.objects import field, find_condition
from tests.contract.manifests import Json, config_map, pod
from tests.contract.site import PARTIAL, Place
from tests.support.waiting import until

pytestmark = pytest.mark.realtime

OURS = "metadata.name!=kube-root-ca.crt"


def watched(place: Place, plural: str = "configmaps", **query: str) -> list[Json]:
    """What a watch of one second brings."""
    query = {"watch": "true", "timeoutSeconds": "1", "fieldSelector": OURS, **query}
    answer = place.admin.call("GET", place.path(plural), **query)
    assert answer.status == 200, answer.body
    return [msgspec.json.decode(line) for line in answer.body.splitlines() if line]


def seen(events: list[Json]) -> list[tuple[str, str]]:
    return [(event["type"], event["object"]["metadata"]["name"]) for event in events]


def test_a_watch_starts_at_a_version(place: Place) -> None:
    """Each later change, in order, with the object as it was then."""
    first = place.make("configmaps", config_map("one"))
    place.patch("configmaps", "one", {"data": {"a": "1"}})
    place.make("configmaps", config_map("two"))
    place.admin.ok("DELETE", place.path("configmaps", "one"))
    events = watched(place, resourceVersion=first["metadata"]["resourceVersion"])
    assert seen(events) == [("MODIFIED", "one"), ("ADDED", "two"), ("DELETED", "one")]
    assert events[0]["object"]["kind"] == "ConfigMap"
    assert events[0]["object"]["data"] == {"a": "1"}
    versions = [int(event["object"]["metadata"]["resourceVersion"]) for event in events]
    assert versions == sorted(versions)


def test_a_watch_without_a_version_begins_with_existing_objects(place: Place) -> None:
    """As ADDED."""
    for name in ("one", "two"):
        place.make("configmaps", config_map(name))
    assert sorted(seen(watched(place))) == [("ADDED", "one"), ("ADDED", "two")]


def test_a_selector_adds_and_deletes(place: Place) -> None:
    """What begins to match is ADDED, what stops to match is DELETED."""
    first = place.make("configmaps", config_map("one"))
    place.patch("configmaps", "one", {"metadata": {"labels": {"a": "b"}}})
    place.patch("configmaps", "one", {"metadata": {"labels": {"a": None}}})
    version = first["metadata"]["resourceVersion"]
    events = watched(place, resourceVersion=version, labelSelector="a=b")
    assert seen(events) == [("ADDED", "one"), ("DELETED", "one")]


def test_only_metadata(place: Place) -> None:
    """Each object as PartialObjectMetadata."""
    place.make("configmaps", config_map("one", a="1"))
    query = {"watch": "true", "timeoutSeconds": "1", "fieldSelector": OURS}
    answer = place.admin.call("GET", place.path("configmaps"), accept=PARTIAL, **query)
    [event] = [msgspec.json.decode(line) for line in answer.body.splitlines() if line]
    assert event["object"]["kind"] == "PartialObjectMetadata"
    assert "data" not in event["object"]


def test_the_end_of_a_pod_is_replayed(place: Place) -> None:
    """The last deletion has no grace period, and overwrites that of the first. Only an eviction
    leaves a DisruptionTarget condition."""
    for name in ("evicted", "deleted"):
        place.make("pods", pod(name))
    for name in ("evicted", "deleted"):
        until(partial(is_running, place, name))
    version = place.admin.ok("GET", place.path("pods"))["metadata"]["resourceVersion"]
    place.evict("evicted")
    place.admin.ok("DELETE", place.path("pods", "deleted"))
    until(lambda: not place.admin.ok("GET", place.path("pods"))["items"])
    for name, reason in (("evicted", "EvictionByEvictionAPI"), ("deleted", None)):
        only = f"metadata.name={name}"
        events = watched(place, "pods", resourceVersion=version, fieldSelector=only)
        graces = [event["object"]["metadata"].get("deletionGracePeriodSeconds") for event in events]
        assert [grace for grace, _ in groupby(graces) if grace is not None] == [30, 0]
        assert seen(events)[-2:] == [("MODIFIED", name), ("DELETED", name)]
        assert find_condition(events[-1]["object"], "DisruptionTarget").get("reason") == reason


def is_running(place: Place, name: str) -> bool:
    return bool(field(place.get("pods", name), "status.phase") == "Running")
