"""The owner's consent to harm, for tests that are about something else."""

from chaosd.k8s.owner_keys import ACTIONS, ALLOW_DATA_LOSS, ALLOW_OUTAGE
from chaosd.sandbox.cluster import Cluster

TO_OUTAGE = {ALLOW_OUTAGE: "true"}
TO_LOST_DATA = {ALLOW_DATA_LOSS: "true"}
TO_LOST_JOBS = {ACTIONS: "evict, crash, freeze, cut"}
_RESOURCES = {"Job": "jobs.batch", "CronJob": "cronjobs.batch", "Pod": "pods"}


def consent(cluster: Cluster, workload: str, to: dict[str, str] = TO_LOST_JOBS) -> None:
    """Annotate ``[NAMESPACE/]KIND/NAME``, by default in the shop, and for a crash or a freeze."""
    namespace, kind, name = ["shop", *workload.split("/")][-3:]
    with cluster.edit(_RESOURCES.get(kind, f"{kind.lower()}s.apps"), namespace, name) as item:
        item["metadata"].setdefault("annotations", {}).update(to)
