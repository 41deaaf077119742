"""``chaosd.io/actions`` only ever narrows what policies for pods do."""

from datetime import timedelta

import pytest

from chaosd.config.model import Action
from chaosd.k8s.owner_keys import ACTIONS
from chaosd.reasons import Code
from tests.support import scenarios
from tests.support.intents import WEB
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import LEDGER, Scene, codes, configured, only, policy
from tests.support.tables import named_rows

REFUSED, BAD = Code.ACTION_NOT_ACCEPTED, Code.BAD_ANNOTATION


def annotate(cluster, place, value, key=ACTIONS):
    path = (
        ("namespaces", "", "shop") if place == "namespace" else ("deployments.apps", "shop", "web")
    )
    with cluster.edit(*path) as item:
        meta = item["spec"]["template"]["metadata"] if place == "template" else item["metadata"]
        meta.setdefault("labels" if place == "label" else "annotations", {})[key] = value


def started(chosen, written, *, opt_in=True, **options):
    def fill(cluster):
        scenarios.namespace(cluster, HELPERS)
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=opt_in or None)
        for place, value in written.items():
            annotate(cluster, place, value)
        scenarios.settle(cluster)

    scene = Scene(configured(chosen, helper=HELPER), fill)
    return scene, scene.leader(without=("plan",), **options)


@named_rows(
    ("written", "code"),
    {
        "none": ({}, None),
        "listed": ({"workload": "crash, evict"}, None),
        "JSON": ({"workload": '["Evict"]\n'}, None),
        "YAML": ({"template": "- evict\n- crash\n"}, None),
        "not listed": ({"workload": "crash"}, REFUSED),
        "on the template": ({"template": "crash"}, REFUSED),
        "on the namespace": ({"namespace": "crash"}, REFUSED),
        "the workload can't widen": ({"namespace": "crash", "workload": "evict"}, REFUSED),
        "the namespace can't widen": ({"namespace": "evict", "workload": "crash"}, REFUSED),
        "the template narrows": ({"workload": "evict", "template": "crash"}, REFUSED),
        "empty": ({"workload": " "}, BAD),
        "unknown word": ({"workload": "evict, chrash"}, BAD),
        "unknown word below": ({"workload": "evict", "template": "evict, all"}, BAD),
        "unknown word above": ({"namespace": "evict, drain"}, BAD),
        "too long": ({"workload": "evict," * 200}, BAD),
        "a label": ({"label": "evict"}, BAD),
    },
)
@pytest.mark.parametrize("is_named", [False, True])
def test_every_list_must_have_the_action(written, code, is_named):
    scene, process = started(policy(), written)
    ended = process.attempt(workload=WEB) if is_named else process.attempt()
    assert len(scene.victims()) == (code is None)
    assert code is None or code in ended.reasons[0].detail


def test_a_list_opts_nothing_in():
    _, process = started(policy(), {"workload": "evict"}, opt_in=False)
    assert Code.NOT_OPTED_IN in codes(process.attempt(workload=WEB))


def test_a_misspelt_key_spares_the_workload():
    scene, process = started(policy(), {})
    annotate(scene.cluster, "workload", "crash", key="chaosd.io/action")
    assert BAD in codes(process.attempt(workload=WEB))


@pytest.mark.parametrize(
    ("grace", "listed", "kills"), [(1, "evict", 0), (1, "evict, crash", 1), (30, "evict", 1)]
)
def test_a_short_grace_period_needs_the_consent_to_a_crash(grace, listed, kills):
    scene, process = started(policy(grace_period_seconds=grace), {"namespace": listed})
    annotate(scene.cluster, "workload", "evict, crash")  # without a Service, it is a worker
    process.attempt()
    assert len(scene.victims()) == kills


def test_the_last_check_sees_a_new_list():
    def narrow():
        annotate(scene.cluster, "namespace", "crash")

    hook = Hook(f"PATCH {LEDGER}", narrow, on_request=None)
    scene, process = started(policy(), {}, through=hook)
    hook.arm(on_request=1)
    assert process.attempt().result == "refused"
    assert (scene.victims(), ACTIONS in only(scene).detail) == ([], True)


def test_a_freeze_ends_when_its_owner_no_longer_accepts_it():
    hold, deadline = timedelta(seconds=100), timedelta(minutes=5)
    freeze = policy(action=Action.FREEZE, hold=hold, deadline=deadline)
    scene, process = started(freeze, {"namespace": "freeze"})
    scenarios.service(scene.cluster, "shop", "web")
    process.attempt()
    scene.run(20)
    assert (bool(only(scene).fault.frozen_at), only(scene).fault.thawed_at) == (True, None)
    annotate(scene.cluster, "namespace", "evict")
    scene.run(20)
    assert only(scene).fault.thawed_at
