"""What chaosd concludes when the helper of a freeze or a cut reports nothing."""

from datetime import timedelta

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Action
from chaosd.ledger.ledger import StepState
from chaosd.sandbox.cluster import Cluster
from chaosd.victims.pod.fault_fence import fence_fault
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.scene import Scene, configured, only, policy


def test_a_ready_replacement_does_not_prove_that_nothing_happened() -> None:
    """It may run on another node, while the victim's kubelet is out of touch."""

    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        scenarios.stateful_set(cluster, "shop", "db", 3, opt_in=True, annotations=TO_LOST_DATA)

    freeze = policy(action=Action.FREEZE, hold=timedelta(seconds=30))
    scene = Scene(configured(freeze, helper=HELPER), fill)
    process = scene.leader()
    process.attempt()
    intent = only(scene)
    pod = scene.cluster.remove("pods", "shop", intent.victim.name)
    scene.cluster.add("pods", pod | {"metadata": pod["metadata"] | {"uid": "replacement"}})
    reads = ClusterClient(process.connection.api)
    later = scene.now() + timedelta(minutes=5)
    assert fence_fault(reads, intent, intent.steps[0], later, "").state is StepState.UNCLEAR
