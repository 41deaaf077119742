"""A release is its pod template, whatever number its controller gives it."""

import msgspec
import pytest

from chaosd.history.revision import (
    FULL_WORKLOAD_TYPES,
    as_rollout_part,
    has_new_release,
    revision_of,
)
from chaosd.k8s.workloads import WORKLOADS
from chaosd.ledger.ledger import Revision
from tests.support.tables import named_rows

NUMBERS = {
    "Deployment": "deployment.kubernetes.io/revision",
    "DaemonSet": "deprecated.daemonset.template.generation",
    "ReplicaSet": "rollout.argoproj.io/revision",
    "Job": "deployment.kubernetes.io/revision",
}


def manifest(number, kind="Deployment", *, labels=None, notes=None, **container):
    template = {
        "metadata": {"labels": labels, "annotations": notes},
        "spec": {"containers": [{"name": "web", "image": "web:1", **container}]},
    }
    meta = {"name": "web", "creationTimestamp": "2026-01-01T00:00:00Z", "labels": labels}
    if kind in NUMBERS:
        meta["annotations"] = {NUMBERS[kind]: str(number)}
    status = {"updateRevision": f"web-{number}"} if kind == "StatefulSet" else {}
    return {"metadata": meta, "spec": {"template": template}, "status": status}


def revision(number, kind="Deployment", **changes):
    text = msgspec.json.encode(manifest(number, kind, **changes))
    return revision_of(as_rollout_part(msgspec.json.decode(text, type=FULL_WORKLOAD_TYPES[kind])))


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet"])
@named_rows(
    ("changes", "is_new"),
    {
        "a rollback": ({}, False),
        "an image": ({"image": "web:2"}, True),
        "a variable": ({"env": [{"name": "DRAIN", "value": "1"}]}, True),
        "a restart": ({"notes": {"kubectl.kubernetes.io/restartedAt": "2026-01-02"}}, True),
        "a version label": ({"labels": {"version": "2"}}, True),
        "the opt-in label": ({"labels": {"chaosd.io/enabled": "true"}}, False),
        "a key of the sandbox": ({"notes": {"sandbox.chaosd.io/start-seconds": "1"}}, False),
        "a key of another domain": ({"notes": {"notchaosd.io/build": "2"}}, True),
    },
)
def test_the_template_decides(kind, changes, is_new):
    assert has_new_release(revision(1, kind), revision(3, kind, **changes)) is is_new


def test_a_workload_that_is_created_again_with_another_image_has_a_new_release():
    assert has_new_release(revision(1), revision(1, image="web:2"))


def test_without_both_hashes_the_numbers_decide():
    stored = msgspec.json.decode(b'["1", "aaaa", "bbbb"]', type=Revision)
    listed = revision_of(msgspec.convert(manifest(1), WORKLOADS["Deployment"]))
    for without in (stored, listed):
        assert [has_new_release(without, revision(now)) for now in (1, 2)] == [False, True]
        assert [has_new_release(revision(then), without) for then in (1, 2)] == [False, True]


def test_another_run_of_a_job_is_no_release():
    first, second = (revision(1, "Job", labels={"controller-uid": uid}) for uid in "ab")
    assert not has_new_release(first, second)


def test_argos_hash_identifies_the_release_of_a_rollout():
    def rollout(number, hashed, role):
        labels = {"rollouts-pod-template-hash": hashed, "role": role}
        return revision(number, "ReplicaSet", labels=labels)

    assert not has_new_release(rollout(1, "5f", "stable"), rollout(3, "5f", "canary"))
    assert has_new_release(rollout(1, "5f", "stable"), rollout(2, "6c", "stable"))


@pytest.mark.parametrize("template", [None, [], {"spec": {"containers": 1}}])
def test_a_malformed_template_is_an_invalid_object(template):
    text = msgspec.json.encode(manifest(1) | {"spec": {"template": template}})
    with pytest.raises(msgspec.ValidationError):
        msgspec.json.decode(text, type=FULL_WORKLOAD_TYPES["Deployment"])


def test_the_released_hash_stays():
    """Another hash of the same template would earn a retest, and could confirm a fix."""
    assert revision(1, labels={"app": "web"}).template_hash == "3c05f347"
