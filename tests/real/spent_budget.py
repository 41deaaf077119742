"""A disruption budget that a failed eviction has used up."""

from tests.contract.manifests import budget, deployment
from tests.contract.site import Site


class SpentBudget:
    """The budget ``web``, the answers to two evictions of ``pod``, and its status after them."""

    def __init__(self, site: Site) -> None:
        self.place = place = site.namespace()
        place.workload("deployments", deployment("web", 3))
        place.budget(budget("web", minAvailable=2), 3)
        self.pod: str = place.pod()["metadata"]["name"]
        self.with_wrong_uid = place.evict(self.pod, {"preconditions": {"uid": "another"}})
        self.afterwards = place.evict(self.pod)
        self.status = place.budget_when("web", disruptionsAllowed=0)
