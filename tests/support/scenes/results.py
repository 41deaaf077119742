"""Script what a kill showed, for scenes in virtual time, which have no sampler."""

from msgspec.structs import replace

from chaosd.ledger.request_path import hash_path
from chaosd.ledger.rules import put_intent
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown

CHECKS = {
    "survived": ServiceCheck(Served.YES, "web", Method.PATH, tries=160, path_hash=hash_path("/")),
    "connected": ServiceCheck(Served.YES, "web", Method.CONNECTIONS, tries=160),
    "failed": ServiceCheck(Served.NO, "web", Method.PATH, tries=160, failed=40, seconds=4),
    "recovered": ServiceCheck(Served.NO_SERVICE),
    "unmeasured": ServiceCheck(why="chaosd's checks of it had gaps"),
}


def show(scene, workload, outcome, **fields):
    """Give the workload's newest kill that outcome, and these other fields."""

    def change(ledger):
        its_own = (intent for intent in ledger.all_intents() if intent.workload == workload)
        newest = max(its_own, key=lambda intent: intent.reserved_at)
        shown = Shown(checks={workload: CHECKS[outcome]})
        return put_intent(ledger, replace(newest, shown=shown, **fields))

    scene.rewrite(change)


def change_setup(scene, name):
    """Give a Deployment of shop another grace period, and let it roll out."""
    with scene.cluster.edit("deployments.apps", "shop", name) as item:
        item["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = 41
    scene.run(10)
