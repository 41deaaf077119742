"""What the controllers of workloads write: on their pods, in their status, and about releases."""

from collections.abc import Callable

import msgspec
import pytest

from chaosd.history.revision import FULL_WORKLOAD_TYPES, has_new_release, revision_of
from chaosd.k8s.meta import plural_of
from tests.contract.manifests import Json, daemon_set, deployment, job, stateful_set
from tests.contract.site import Place
from tests.support.waiting import until

REVISION = "deployment.kubernetes.io/revision"


def image(tag: int) -> Json:
    containers = [{"name": "main", "image": f"registry.example/web:{tag}"}]
    return {"spec": {"template": {"spec": {"containers": containers}}}}


def observed(place: Place, plural: str) -> Json:
    """Wait until the controller has seen the newest generation of `web`, and return that."""

    def ask() -> Json | None:
        item = place.get(plural, "web")
        assert item is not None
        is_seen = item.get("status", {}).get("observedGeneration") == item["metadata"]["generation"]
        return item if is_seen else None

    return until(ask)


def make(place: Place, plural: str, manifest: Json) -> Json:
    """Create `web`, and wait until its status counts all pods. They need not be Ready."""
    replicas = place.make(plural, manifest)["spec"]["replicas"]
    until(lambda: observed(place, plural)["status"].get("updatedReplicas") == replicas)
    return observed(place, plural)


def test_the_pods_of_a_stateful_set_have_their_name_index_and_revision(place: Place) -> None:
    revision = make(place, "statefulsets", stateful_set("web"))["status"]["updateRevision"]
    assert revision.startswith("web-")
    labels = {pod["metadata"]["name"]: pod["metadata"]["labels"] for pod in place.pods()}
    for own in labels.values():  # newer API servers copy it from the node, at the binding
        own.pop("topology.kubernetes.io/zone", None)
    assert labels == {
        f"web-{index}": {
            "app": "web",
            "statefulset.kubernetes.io/pod-name": f"web-{index}",
            "apps.kubernetes.io/pod-index": str(index),
            "controller-revision-hash": revision,
        }
        for index in range(2)
    }


def test_a_stateful_set_counts_a_terminating_pod_but_not_as_updated(place: Place) -> None:
    make(place, "statefulsets", stateful_set("web", 3))
    name = place.held(place.pod())["metadata"]["name"]
    place.admin.ok("DELETE", place.path("pods", name))
    until(lambda: observed(place, "statefulsets")["status"]["updatedReplicas"] == 2)
    assert observed(place, "statefulsets")["status"]["replicas"] == 3
    place.release(name)


def test_each_template_of_a_deployment_gets_the_next_number_even_at_a_rollback(
    place: Place,
) -> None:
    make(place, "deployments", deployment("web"))
    numbers = []
    for change in ({}, image(2), {"spec": {"replicas": 3}}, image(1)):
        place.patch("deployments", "web", change)
        numbers.append(observed(place, "deployments")["metadata"]["annotations"][REVISION])
    assert numbers == ["1", "2", "2", "3"]
    parts = place.admin.ok("GET", place.path("replicasets"))["items"]
    assert max(part["metadata"]["annotations"][REVISION] for part in parts) == "3"


@pytest.mark.parametrize(
    ("kind", "manifest"), [("Deployment", deployment), ("StatefulSet", stateful_set)]
)
def test_a_rollback_returns_to_the_old_release_and_a_restart_makes_a_new_one(
    place: Place, kind: str, manifest: Callable[[str], Json]
) -> None:
    plural = plural_of(kind)
    first = revision_of(
        msgspec.convert(make(place, plural, manifest("web")), FULL_WORKLOAD_TYPES[kind])
    )
    note = {"kubectl.kubernetes.io/restartedAt": "2026-01-01T00:00:00Z"}
    restart = {"spec": {"template": {"metadata": {"annotations": note}}}}
    are_new = []
    for change in ({"spec": {"replicas": 3}}, image(2), image(1), restart):
        place.patch(plural, "web", change)
        now = revision_of(msgspec.convert(observed(place, plural), FULL_WORKLOAD_TYPES[kind]))
        are_new.append(has_new_release(first, now))
    assert are_new == [False, True, False, True]


def test_a_copied_deployment_starts_at_the_first_number(place: Place) -> None:
    manifest = deployment("web")
    manifest["metadata"]["annotations"] = {REVISION: "7"}
    assert make(place, "deployments", manifest)["metadata"]["annotations"][REVISION] == "1"


def test_the_templates_of_a_daemon_set_are_numbered_too(place: Place) -> None:
    place.make("daemonsets", daemon_set("web"))
    numbers = []
    for change in ({}, image(2), {"spec": {"minReadySeconds": 1}}, image(1)):
        place.patch("daemonsets", "web", change)
        annotations = observed(place, "daemonsets")["metadata"]["annotations"]
        numbers.append(annotations["deprecated.daemonset.template.generation"])
    assert numbers == ["1", "2", "2", "3"]
    place.admin.ok("DELETE", place.path("daemonsets", "web"))  # it has a pod on each node


def test_an_annotation_raises_the_generation_only_of_a_deployment(place: Place) -> None:
    make(place, "deployments", deployment("web", 1))
    place.make("statefulsets", stateful_set("db", 1))
    label, note = ({"metadata": {key: {"team": "a"}}} for key in ("labels", "annotations"))
    assert place.patch("deployments", "web", label)["metadata"]["generation"] == 1
    assert place.patch("deployments", "web", note)["metadata"]["generation"] == 2
    assert place.patch("statefulsets", "db", note)["metadata"]["generation"] == 1
    assert observed(place, "deployments")["metadata"]["annotations"][REVISION] == "1"


def test_the_pods_of_a_job_have_its_name_and_uid(place: Place) -> None:
    uid = place.make("jobs", job("web"))["metadata"]["uid"]
    labels = until(place.pods)[0]["metadata"]["labels"]
    for prefix in ("", "batch.kubernetes.io/"):
        assert (labels[f"{prefix}job-name"], labels[f"{prefix}controller-uid"]) == ("web", uid)
