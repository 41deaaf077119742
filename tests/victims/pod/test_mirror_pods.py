"""Deleting a mirror pod leaves its container running, so a helper can still crash it."""

from chaosd.kill.halt import Halting
from chaosd.ledger.ledger import Result
from chaosd.sandbox.cluster import Cluster
from chaosd.victims.timing import not_after
from tests.support.scenes.control_plane import API_SERVER, SYSTEM, plane
from tests.support.scenes.helper_side import HELPERS, helpers
from tests.support.scenes.process import Process
from tests.support.scenes.scene import only
from tests.support.scenes.troubles import STOP


def replace_mirror(cluster: Cluster, name: str) -> None:
    """As a kubelet does after `kubectl delete pod`."""
    pod = cluster.get("pods", SYSTEM, name)
    assert pod is not None
    cluster.remove("pods", SYSTEM, name)
    cluster.add("pods", {**pod, "metadata": {**pod["metadata"], "uid": cluster.new_uid()}})


def test_a_halt_waits_for_the_helper_although_the_mirror_pod_is_gone() -> None:
    scene = plane()
    scene.leader().attempt()
    with scene.cluster.edit("pods", HELPERS, helpers(scene)[0]) as pod:
        pod["metadata"]["annotations"] = {"sandbox.chaosd.io/start-seconds": "8"}
    replace_mirror(scene.cluster, API_SERVER)

    halting = Halting(scene.store(), scene.clock, Process(scene, "ann").context.targets, STOP)
    while halting.step():
        assert scene.seconds() < 120
        scene.run(1)

    intent = only(scene)
    assert scene.now() > not_after(intent, intent.steps[0])
    assert (intent.result, helpers(scene)) == (Result.UNCLEAR, [])
