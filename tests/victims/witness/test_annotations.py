"""The witness guard holds wherever and however its annotations are written, and without them."""

from datetime import timedelta

import pytest

from chaosd.config.model import Action, Select
from chaosd.k8s.meta import LONG_AGO, ObjectMeta, WorkloadKey
from chaosd.k8s.owner_keys import ALLOW_DATA_LOSS, WITNESS, WITNESS_FOR
from chaosd.k8s.pods import Pod
from chaosd.reasons import Code
from chaosd.sandbox.scenarios import witness
from chaosd.victims.witness.served import is_witness_for
from tests.support.consent import TO_LOST_DATA, consent
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import LEDGER, codes, only
from tests.support.scenes.witnesses import (
    DB,
    SETS,
    annotate,
    database,
    edit_witness,
    instances,
    kills,
    scene_of,
    takes_node,
)

POLICIES = {
    "evict": kills(),
    "crash": kills(Action.CRASH),
    "freeze": kills(Action.FREEZE),
    "drain": takes_node(),
    "reboot": takes_node(Action.REBOOT, drained=False),
}


def attempt(scene, process):
    return process.attempt(policy=scene.configuration.policies[0].name)


def on_the_template(cluster):
    database(cluster)
    with cluster.edit(SETS, "shop", "db") as db:
        moved = {WITNESS: db["metadata"]["annotations"].pop(WITNESS), ALLOW_DATA_LOSS: "true"}
        db["spec"]["template"]["metadata"]["annotations"] = moved


def test_a_witness_counts_on_the_pod_template_and_a_consent_does_not():
    scene, process, script = scene_of(POLICIES["crash"], fill=on_the_template)
    script.synchronous = False
    assert Code.DATA_LOSS_NOT_ALLOWED in codes(process.attempt())
    annotate(scene, ALLOW_DATA_LOSS, "true")
    process.attempt()
    assert [*only(scene).witnesses] == [DB]


@pytest.mark.parametrize("action", POLICIES)
def test_a_database_that_lost_its_annotation_is_spared(action):
    scene, process, _ = scene_of(POLICIES[action])
    annotate(scene, WITNESS, None)
    consent(scene.cluster, DB, TO_LOST_DATA)
    reason = attempt(scene, process).reasons[-1]
    assert reason.code is Code.WITNESS_MISSING
    assert f"{DB} lacks the annotation chaosd.io/witness." in reason.detail
    assert not scene.ledger().intents


@pytest.mark.parametrize(
    ("text", "is_spared"),
    [("db", True), ("postgresql/db", True), ("sts/other", False), ("deploy/db", False)],
)
def test_a_witness_that_may_mean_it_spares_it_too(text, is_spared):
    scene, process, _ = scene_of()
    annotate(scene, WITNESS, None)
    with edit_witness(scene) as pod:
        pod["metadata"]["annotations"][WITNESS_FOR] = text
    assert process.attempt().result == ("skipped" if is_spared else "killed")


def test_a_witness_that_has_finished_spares_nothing():
    scene, process, _ = scene_of()
    annotate(scene, WITNESS, None)
    with edit_witness(scene) as pod:
        pod["status"]["phase"] = "Failed"
    assert process.attempt().result == "killed"


def test_the_consent_is_needed_even_if_it_vanishes_together_with_the_witness():
    def rewrite():
        annotate(scene, WITNESS, None)
        annotate(scene, ALLOW_DATA_LOSS, None)

    hook = Hook(f"PATCH {LEDGER}", rewrite, on_request=None)
    scene, process, script = scene_of(POLICIES["crash"], through=hook)
    script.synchronous = False
    annotate(scene, ALLOW_DATA_LOSS, "true")
    hook.arm(on_request=1)
    assert process.attempt().result == "refused"
    assert only(scene).detail.endswith("[dataLossNotAllowed]")


@pytest.mark.parametrize("make", [kills, takes_node], ids=["evict", "drain"])
@pytest.mark.parametrize(("seconds", "is_abrupt"), [(1, True), (29, True), (30, False)])
def test_a_grace_period_below_the_pods_own_needs_the_consent(make, seconds, is_abrupt):
    scene, process, script = scene_of(make(grace_period_seconds=seconds))
    script.synchronous = False
    assert (Code.DATA_LOSS_NOT_ALLOWED in codes(attempt(scene, process))) is is_abrupt
    if is_abrupt:
        annotate(scene, ALLOW_DATA_LOSS, "true")
        attempt(scene, process)
    scene.run(10)
    assert len(scene.victims()) == 1


@pytest.mark.parametrize(
    ("text", "workload", "is_named"),
    [
        ("StatefulSet/db", DB, True),
        ("sts/db", DB, True),
        ("STS/DB\n", DB, True),
        ("statefulset/db", DB, True),
        ("statefulsets.apps/db", DB, True),
        ("statefulsets.v1.apps/db", DB, True),
        ("shop/StatefulSet/db", DB, True),
        ("bank/StatefulSet/db", DB, False),
        ("deploy/db", DB, False),
        ("sts/..", DB, False),
        ("db", DB, False),
        ("StatefulSet.apps.kruise.io/db", DB, False),
        ("StatefulSet.apps.kruise.io/db", "shop/StatefulSet.apps.kruise.io/db", True),
        ("sts/db", "shop/StatefulSet.apps.kruise.io/db", False),
        ("cluster/db", "shop/Cluster/db", True),
        ("clusters.postgresql.cnpg.io/db", "shop/Cluster/db", True),
    ],
)
def test_the_spellings_of_a_workload(text, workload, is_named):
    pod = Pod(ObjectMeta("witness", LONG_AGO, "shop", annotations={WITNESS_FOR: text}))
    assert is_witness_for(pod, WorkloadKey.parse(workload)) is is_named


def test_a_kill_is_witnessed_with_a_short_kind_and_a_dns_name():
    scene, process, _ = scene_of()
    annotate(scene, WITNESS, "db-witness.shop.svc.cluster.local:http\n")
    with edit_witness(scene) as pod:
        pod["metadata"]["annotations"][WITNESS_FOR] = "sts/db\n"
    assert process.attempt().result == "killed"
    assert [*only(scene).witnesses] == [DB]


def test_a_witness_of_another_workload_is_quoted():
    scene, process, _ = scene_of()
    with edit_witness(scene) as pod:
        pod["metadata"]["annotations"][WITNESS_FOR] = "sts/pg"
    assert "'sts/pg', and needs StatefulSet/db" in process.attempt().reasons[-1].detail


def witnessed_instances(cluster):
    """Only db names the witness, which names db."""
    instances(cluster)
    witness(cluster, SETS, "shop", "db")


def scene_of_instance(name):
    select = Select(min_age=timedelta(0), names=f"^{name}$", min_replicas=1)
    return scene_of(kills(select=select), fill=witnessed_instances)


@pytest.mark.parametrize("is_annotated", [True, False])
def test_siblings_share_a_witness(is_annotated):
    scene, process, script = scene_of_instance("second")
    if is_annotated:
        with scene.cluster.edit(SETS, "shop", "second") as item:
            item["metadata"]["annotations"] = {WITNESS: "db-witness:http"}
    script.safe = False
    assert Code.WITNESS_UNSAFE in codes(process.attempt())
    script.safe = True
    assert process.attempt().result == "killed"
    assert [*only(scene).witnesses] == ["shop/StatefulSet/second"]


@pytest.mark.parametrize(("name", "result"), [("second", "skipped"), ("backups", "killed")])
def test_only_siblings_are_spared_when_no_annotation_is_left(name, result):
    scene, process, _ = scene_of_instance(name)
    annotate(scene, WITNESS, None)
    assert process.attempt().result == result


def test_a_reboot_does_not_wait_for_the_witness_of_a_pod_that_was_drained_in_a_hurry():
    scene, process, script = scene_of(takes_node(Action.REBOOT, grace_period_seconds=1))
    attempt(scene, process)
    while not scene.victims():
        assert scene.seconds() < 30
        scene.run(0.5)
    script.safe = False
    scene.run(60)
    assert only(scene).machine_struck
