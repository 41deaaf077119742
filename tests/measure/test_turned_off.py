"""A cut whose check is turned off gets no requests, and its record says so."""

from dataclasses import replace

from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.outcome import Outcome
from chaosd.ledger.shown import CheckCause
from tests.support.scenes.cuts import CUT, cut_scene, scene_of
from tests.support.scenes.scene import only
from tests.support.tables import named_rows


@named_rows(
    ("is_on", "annotations", "why"),
    {
        "by the policy": (False, {}, "shutdownProbe: false"),
        "by the owner": (True, {"chaosd.io/shutdown-probe": "false"}, "chaosd.io/shutdown-probe"),
    },
)
def test_a_cut_records_what_turned_its_check_off(
    is_on: bool, annotations: dict[str, str], why: str
) -> None:
    scene, process = scene_of(policy=replace(CUT, shutdown_probe=is_on))
    with scene.cluster.edit("deployments.apps", "shop", "web") as web:
        web["metadata"]["annotations"] |= annotations
    scene.settle()
    process.attempt()
    scene.run(10)
    assert assess_intent(only(scene)).outcome is Outcome.PENDING
    scene.run(180)
    (check,) = only(scene).shown.checks.values()
    assert check.cause is CheckCause.TURNED_OFF
    assert why in check.why
    assert assess_intent(only(scene)).outcome is Outcome.UNMEASURED


def test_a_check_that_is_on_is_left_to_its_sampler() -> None:
    scene, _ = cut_scene()
    assert not only(scene).shown.checks
