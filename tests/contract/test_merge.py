"""A merge patch that applies to exactly one version of a workload."""

from typing import Any

import pytest

from chaosd.calls import CallFailed, Conflict, NotFound
from chaosd.k8s.meta import WorkloadKey
from tests.contract.manifests import deployment
from tests.contract.site import Place

PAUSE = {"spec": {"paused": True}}


def same(manifest: Any, **changes: str) -> dict[str, str]:
    """What names the very state that was read."""
    known = {name: manifest["metadata"][name] for name in ("uid", "resourceVersion")}
    return {**known, **changes}


def test_a_patch_applies_only_to_the_version_that_was_read(place: Place) -> None:
    """409 for an old version, an error for another of its name, and nothing changes."""
    place.workload("deployments", deployment("web", 1))
    key = WorkloadKey(place.name, "Deployment", "web")
    seen = place.reads.manifest(key)
    assert seen is not None
    with pytest.raises(CallFailed):
        place.reads.merge(key, {"metadata": same(seen, uid="another"), **PAUSE}, 5.0)
    marks = {"annotations": {"chaosd.io/struck": "now"}}
    changed = place.reads.merge(key, {"metadata": {**same(seen), **marks}, **PAUSE}, 5.0)
    assert changed.annotations["chaosd.io/struck"] == "now"
    with pytest.raises(Conflict):
        place.reads.merge(key, {"metadata": same(seen), "spec": {"paused": None}}, 5.0)
    assert (place.reads.manifest(key) or {})["spec"]["paused"] is True


def test_patching_a_missing_workload(place: Place) -> None:
    """Neither to read nor to change."""
    key = WorkloadKey(place.name, "Deployment", "nobody")
    assert place.reads.manifest(key) is None
    with pytest.raises(NotFound):
        place.reads.merge(key, PAUSE, 5.0)
