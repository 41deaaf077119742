"""The kills that a word stands for in a story, such as "fail setup pass"."""

from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.ledger.proxied import HitContainer, HitRole
from chaosd.ledger.shown import Burst, KeptConnection, Method, ServiceCheck, Shown, Weakness
from tests.evidence.findings import drops, showed
from tests.evidence.kills import DOWN, KEPT, WEB, kill
from tests.outputs.witness_stories import LOST
from tests.support.scenes.scene import policy

CRASH = policy("crash", action=Action.CRASH, after=("evict",))
NO_NODE = "2 of 3 pods Ready: web-9 fits on no node: 0/3 nodes are available"
SIDECAR = HitContainer(name="nginx", application="app", role=HitRole.NAMED_SIDECAR)
ERRORS = Burst(first=0, last=9, count=90)
KEEPS = Weakness("proxyKeepsConnections", "it answered 502")


def crashed(*weaknesses, **shown):
    return kill(0, action=Action.CRASH, shown=Shown(weaknesses, checks={WEB: KEPT}, **shown))


KILLS = {
    "sidecar": crashed(container=SIDECAR),
    "pooled": crashed(KEEPS, kept=KeptConnection(failed=90, failures=ERRORS, proxy_errors=ERRORS)),
    "closes": crashed(passed={KEEPS.code: "it closed the connection"}),
    "pass": showed(0, passed=["dropsConnections", "readyTooEarly"]),
    "fail": showed(0, check=DOWN),
    "drops": showed(0, drops(), check=DOWN),
    "early": showed(0, Weakness("readyTooEarly", "it answered 503"), check=DOWN),
    "weak": showed(0, Weakness("cutsRequests", "it cut one")),
    "hasty": showed(0, drops()),
    "blind": showed(0, check=ServiceCheck()),
    "unmeasured": showed(0, check=ServiceCheck(), passed=["dropsConnections"]),
    "paged": showed(0, drops(), check=replace(DOWN, method=Method.PATH)),
    "healthy": showed(
        0, check=replace(KEPT, method=Method.PROBE_PATH), passed=["dropsConnections"]
    ),
    "crash": showed(0, check=DOWN, action=Action.CRASH),
    "down": kill(0, None),
    "excused": kill(0, None, verdict="forgiven"),
    "full": kill(0, None, why=NO_NODE, has_found_no_node=True),
    "quotes": kill(0, None, why=NO_NODE),
    "loss": showed(0, witnessed=LOST, with_data=(WEB,)),
    "kept": showed(0, witnessed=replace(LOST, lost=0), with_data=(WEB,)),
}
