"""Reboots without a drain, as their sampler stores them."""

from msgspec.structs import replace

from chaosd.ledger.dead_node import DeadPods, HungCaller, HungCallers
from chaosd.ledger.node_pods import Fate, NodePods
from chaosd.ledger.shown import CheckCause, Method, Served, ServiceCheck, Shown
from tests.outputs.stories import INTENTS
from tests.support.intents import WEB

DNS, FRONT = "kube-system/Deployment/coredns", "shop/Deployment/front"
THIRD = DeadPods(1, 2, True, noticed=49, tries=480, failed=157, failing=(3, 51), last_failure=51)
NOTICED = ServiceCheck(Served.YES, "web", Method.PATH, 150, path="/orders", setup="a", dead=THIRD)
CONNECTED = replace(NOTICED, method=Method.CONNECTIONS, path=None)
LATE = replace(
    NOTICED, served=Served.NO, failed=70, seconds=14, dead=replace(THIRD, last_failure=68)
)
STUCK = replace(LATE, seconds=60, dead=replace(THIRD, last_failure=114, is_stuck=True))
ALL_DOWN = replace(LATE, seconds=90, dead=DeadPods(2, noticed=49, last_failure=93, back=93))
BEYOND_SHARE = replace(
    NOTICED.with_why("most failed", CheckCause.BEYOND_SHARE), served=Served.NOT_MEASURED
)
NO_DNS = ServiceCheck(Served.NO, "kube-dns", Method.ENDPOINTS, seconds=40, dead=ALL_DOWN.dead)
HUNG = HungCallers(2, (HungCaller(FRONT, tries=50, failed=24, calm=86_400),))


def died(checks, verdict="recovered", **shown):
    """A node has come back. Its workloads have these checks, and this verdict."""
    outages = {name: it.dead.pods for name, it in checks.items() if not it.dead.others}
    reboot = INTENTS["reboot"]
    fates = dict.fromkeys(checks, Fate(verdict=verdict, seconds=95))
    return replace(
        reboot,
        took=dict.fromkeys(checks, ()),
        outages=outages,
        node_pods=NodePods(has_rebooted=True, fates=fates),
        shown=Shown(checks=checks, without_drain=True, **shown),
    )


def without_dns(check, back=89.0):
    return died(
        {WEB: check, DNS: replace(NO_DNS, dead=replace(NO_DNS.dead, back=back))}, cluster_dns=DNS
    )


DEATHS = {
    "dead node": died({WEB: NOTICED}),
    "dead node, connections": died({WEB: CONNECTED}),
    "dead node, stuck": died({WEB: STUCK}),
    "dead node, all pods": died({WEB: ALL_DOWN}),
    "dead node, beyond its share": died({WEB: BEYOND_SHARE}),
    "dead node, hung caller": died({WEB: NOTICED}, hung_callers=HUNG),
    "dead node, no DNS": without_dns(LATE),
}
