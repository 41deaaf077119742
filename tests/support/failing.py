"""Pods that fail without chaosd."""

from chaosd.ledger.cut_shown import CutPod
from chaosd.ledger.shown import Served, ServiceCheck, Shown
from chaosd.sandbox.pods import NEVER_READY
from chaosd.sandbox.statuses import set_readiness


def fail_pod(cluster, namespace, name):
    """It isn't Ready from this instant on."""
    with cluster.edit("pods", namespace, name) as pod:
        pod["metadata"].setdefault("annotations", {})[NEVER_READY] = "true"
        set_readiness(pod, False, cluster.now())


def stayed_broken(workload):
    """What the sampler of a cut reports of a pod that is Ready, and fails its requests."""
    check = ServiceCheck(Served.NO, why="its check path still failed")
    return Shown(checks={workload: check}, cut_pod=CutPod(well_by=60))
