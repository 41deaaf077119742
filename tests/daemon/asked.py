"""Ask ``explain`` about a simulated cluster."""

from datetime import timedelta

from chaosd.config.model import Select
from chaosd.daemon.explain import explain
from chaosd.outputs.pages.page import text
from tests.measure.kills import PROBED, WEB, web
from tests.measure.reach import apply_policy
from tests.support import scenarios
from tests.support.scenes.scene import Scene, configured, policy


class Asked:
    def __init__(self, *fills, **keys):
        def fill(cluster):
            for each in fills:
                each(cluster)
            scenarios.settle(cluster)

        evict = policy(select=Select(min_age=timedelta(0), min_replicas=2), draw="evidence", **keys)
        self.scene = Scene(configured(evict), fill)
        self.connection = self.scene.leader(without=("plan",)).connection
        self.scene.run(2)
        self.ledger = self.scene.ledger()

    def explain(self, target="", **limits):
        arguments = (self.connection, self.scene.configuration, self.ledger, {"web": ()}, {})
        return explain(target, *arguments, **limits)

    def text(self, target=""):
        fields = {"explanation": self.explain(target), "etcd": ()}
        return text("explain.txt", self.scene.now(), "UTC", fields)


def print_awkward_policy():
    """The advice for names that overflow a line, and for labels that kubectl takes for no text."""
    key = f"{'a' * 60}.example.com/{'b-' * 30}c"
    terms = [{"key": key, "operator": "NotIn", "values": ["n", "12e4567", "09", "x-" * 31 + "x"]}]
    metadata = {"name": "deny-" * 40 + "all", "namespace": "shop"}
    isolating = {"metadata": metadata, "spec": {"podSelector": {"matchExpressions": terms}}}
    printed = Asked(web(2, PROBED), lambda cluster: apply_policy(cluster, isolating)).text(WEB)
    return printed[printed.index("# NetworkPolicy") :], terms
