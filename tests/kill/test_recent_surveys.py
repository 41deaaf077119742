"""Queues by evidence go by the last survey of a large cluster, and still miss no veto."""

import pytest

from chaosd.config.model import TargetKind
from chaosd.daemon.surveyor import Surveyor
from chaosd.kill.recent_surveys import refresh
from chaosd.reasons import Code
from chaosd.victims.target import Scope
from tests.support import scenarios
from tests.support.scenes.scene import Scene, codes, configured, policy

MANY = 100
QUEUE = policy(draw="evidence")


def surveyed(count=MANY):
    """A scene after one attempt."""

    def fill(cluster):
        scenarios.node(cluster, "large", pods=1000)
        for number in range(count):
            scenarios.deployment(cluster, "shop", f"web-{number}", 2, opt_in=True)

    scene = Scene(configured(QUEUE), fill)
    leader = scene.leader(without=("plan",))
    assert is_surveying(scene, leader)
    return scene, leader


def is_surveying(scene, leader):
    scene.asked()
    assert leader.attempt().intent is not None
    return any(request.path == "/apis/apps/v1/deployments" for request in scene.asked())


def edit_all(scene, **metadata):
    for number in range(MANY):
        with scene.cluster.edit("deployments.apps", "shop", f"web-{number}") as item:
            item["metadata"].update(metadata)


def test_a_large_survey_serves_until_the_next_is_due():
    scene, leader = surveyed()
    scene.run(300)
    assert not is_surveying(scene, leader)
    scene.run(91)
    assert is_surveying(scene, leader)


def test_the_surveyor_spares_the_attempt_its_survey():
    scene, leader = surveyed()
    leader.context.surveys.forget()
    scene.run(10)
    Surveyor(leader.connection, leader.context).step()
    assert not is_surveying(scene, leader)


def test_a_small_cluster_is_surveyed_each_time():
    scene, leader = surveyed(MANY - 1)
    scene.run(10)
    assert is_surveying(scene, leader)


def test_a_new_configuration_is_surveyed_again():
    scene, leader = surveyed()
    scene.file.write(configured(QUEUE, seed="other"), "second")
    scene.run(20)
    assert is_surveying(scene, leader)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("labels", "code"), [({"chaosd.io/enabled": "false"}, Code.VETOED), ({}, Code.NOT_OPTED_IN)]
)
def test_a_veto_since_the_survey_counts(labels, code):
    scene, leader = surveyed()
    edit_all(scene, labels=labels)
    scene.run(10)
    assert code in codes(leader.attempt())
    assert len(scene.victims()) == 1


def test_a_drawn_workload_has_its_newest_annotations():
    scene, leader = surveyed()
    annotations = {"chaosd.io/check-path": "/new"}
    edit_all(scene, annotations=annotations)
    context = leader.context
    scope = Scope(scene.configuration, scene.configuration.policies[0], scene.now())
    target = context.targets[TargetKind.POD]
    drawn, *_ = context.surveys.candidates(scope, target, context.clock.boot())
    assert drawn.annotations == {}
    assert refresh(scope, target, drawn).annotations == annotations
