"""No value in a tenant's NetworkPolicy breaks the advice, or changes whom it admits."""

from chaosd.api_client.resources import NETWORK_POLICIES, PODS
from chaosd.k8s.pods import Pod
from chaosd.measure.service.network_barrier import Callee, read_barrier
from tests.measure.front_door import routes
from tests.measure.reach import NEIGHBORS_ONLY, apply_policy
from tests.support import scenarios
from tests.years.hostile import edits_of
from tests.years.hostile_policies import POLICY_FIELDS


def test_each_value_gives_no_advice_or_the_usual_rule():
    scene = routes.shop()
    scenarios.pod(scene.cluster, "chaosd", "chaosd-0")
    scenarios.settle(scene.cluster)
    apply_policy(scene.cluster, NEIGHBORS_ONLY)
    api = scene.process().connection.api
    callee = Callee(next(api.pages(PODS, "shop", Pod)), 80, "web", {"app": "web"})
    usual = read_barrier(api, "chaosd/chaosd-0", callee).fix["spec"]["ingress"]
    for edit in edits_of(POLICY_FIELDS):
        with scene.cluster.edit(NETWORK_POLICIES.full_name, "shop", "neighbors-only") as item:
            item["spec"] = edit.apply(NEIGHBORS_ONLY)["spec"]
        barrier = read_barrier(api, "chaosd/chaosd-0", callee)
        assert barrier is None or barrier.fix["spec"]["ingress"] == usual, edit
