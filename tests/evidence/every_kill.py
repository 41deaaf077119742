"""A kill of each kind, with each outcome."""

from datetime import timedelta

from msgspec.structs import replace

from chaosd.config.model import Action, TargetKind
from chaosd.ledger.action_state import Group, Thaw
from chaosd.ledger.callers import Caller, Conduct, Protocol, RealCallers
from chaosd.ledger.ledger import Intent, StepAction, StepState, Verdict
from chaosd.ledger.shown import Burst, DoorResult, Failover, Method, Served, ServiceCheck, Shown
from chaosd.ledger.witnessed import WitnessFault
from tests.evidence.dead_nodes import DEATHS
from tests.outputs.stories import CART, CONNECTED, INTENTS, NODE, SERVED, START, killed, step
from tests.outputs.witness_stories import LOST, SLOW, SOUND, witnessed
from tests.support.intents import WEB
from tests.support.scenes.cuts import as_cut
from tests.support.traffic import counted

NOW = START + timedelta(minutes=30)
GOOD, DRAIN, TAKE = INTENTS["good"], INTENTS["drain"], INTENTS["take"]
PROBE_FAILED = replace(GOOD, probes={"errors": "3% of requests fail"})
UNCLEAR_EVICTION = replace(DRAIN.steps[2], state=StepState.UNCLEAR)
REQUESTS = replace(SERVED, method=Method.PATH)
BY_CONNECTIONS = replace(GOOD, shown=replace(GOOD.shown, checks={WEB: CONNECTED}))
ENDPOINTS = ServiceCheck(Served.YES, "web", Method.ENDPOINTS)
ERRORS = {WEB: counted(900, unavoidable=10)}
DOOR = DoorResult("Ingress web", Served.YES, pods=2, tries=550, tried=55.0, ended=5.0)
LAGGING = replace(DOOR, served=Served.NO, failed=104, failures=(Burst(4.1, 24.9, 104),))
STUCK = Caller(
    Conduct.KEPT_SENDING,
    CART,
    has_opted_in=True,
    is_judged=True,
    port=80,
    last=44,
    protocol=Protocol.GRPC,
)


def frozen_with(*callers: Caller) -> Intent:
    """A freeze of a gRPC server whose Service check passed."""
    checks = {WEB: replace(SERVED, method=Method.PROBE_PATH, grpc=True)}
    shown = Shown(checks=checks, callers=RealCallers(callers, is_judged=True, limit=35))
    return replace(INTENTS["freeze"], shown=shown)


KILLS = INTENTS | {
    "caller keeps sending": frozen_with(STUCK),
    "caller is unknown": frozen_with(replace(STUCK, workload=None, has_opted_in=False)),
    "caller lets go": frozen_with(replace(STUCK, conduct=Conduct.LET_GO, last=10, closed=12)),
    "no caller": frozen_with(),
    "front door": replace(GOOD, shown=replace(GOOD.shown, front_door=DOOR)),
    "front door lags": replace(GOOD, shown=replace(GOOD.shown, front_door=LAGGING)),
    "front door unchecked": replace(
        GOOD, shown=replace(GOOD.shown, front_door=DoorResult(why="a cache answered"))
    ),
    "unmeasured": killed(7),
    "health check": killed(7, shown=Shown(checks={WEB: replace(SERVED, method=Method.PROBE_PATH)})),
    "no Service": killed(7, shown=Shown(checks={WEB: ServiceCheck(Served.NO_SERVICE)})),
    "frozen": replace(INTENTS["freeze"], shown=GOOD.shown),
    "slow failover": replace(INTENTS["leader"], shown=Shown(failover=Failover(99, lease=15))),
    "frozen leader": replace(INTENTS["freeze"], role=INTENTS["leader"].role, shown=Shown()),
    "all pods": replace(TAKE, group=Group(2, is_all=True)),
    "good drain": replace(DRAIN, shown=Shown(checks={WEB: SERVED, CART: REQUESTS})),
    "unclear in a drain": replace(
        DRAIN, steps=(*DRAIN.steps[:2], UNCLEAR_EVICTION), shown=Shown(checks={WEB: SERVED})
    ),
    "terminate": killed(
        95, NODE, action=Action.TERMINATE, steps=(step(1, NODE, 6, StepAction.TERMINATE),)
    ),
    "moveLeader": replace(INTENTS["etcd"], action=Action.MOVE_LEADER),
    "etcd in a StatefulSet": replace(INTENTS["etcd"], uids={CART: "uid"}),
    "empty node": replace(DRAIN, steps=DRAIN.steps[:1], shown=Shown()),
    "API server": killed(
        9,
        target=TargetKind.CONTROL_PLANE,
        action=Action.CRASH,
        workload="ControlPlane/kube-apiserver",
    ),
    "plug-in that evicts": replace(
        DRAIN,
        target=TargetKind("vm"),
        action=Action("migrate"),
        workload="Vm/a",
        undo=None,
        shown=Shown(checks={WEB: SERVED}),
    ),
    "probe failed": PROBE_FAILED,
    "stopped early": replace(TAKE, group=Group(3)),
    "endpoints": killed(7, shown=Shown(checks={WEB: ENDPOINTS})),
    "data, connections": replace(BY_CONNECTIONS, with_data=(WEB,)),
    "data, requests": killed(7, shown=Shown(checks={WEB: REQUESTS}), with_data=(WEB,)),
    "data, failed": replace(INTENTS["dropped"], with_data=(WEB,)),
    "data, failover": replace(INTENTS["leader"], with_data=(WEB,)),
    "data, probe failed": replace(PROBE_FAILED, with_data=(WEB,), shown=BY_CONNECTIONS.shown),
    "stale label": replace(
        INTENTS["crashedLeader"], shown=Shown(failover=Failover(2, is_label_stale=True))
    ),
    "errors after a crash": replace(
        INTENTS["crash"], shown=Shown(checks={WEB: REQUESTS}, traffic=ERRORS)
    ),
    "errors after a failover": replace(
        INTENTS["leader"], shown=replace(INTENTS["leader"].shown, traffic=ERRORS)
    ),
    "mixed drain": replace(DRAIN, shown=Shown(checks={WEB: SERVED, CART: CONNECTED})),
    "unclear store in a drain": replace(
        DRAIN,
        steps=(*DRAIN.steps[:2], UNCLEAR_EVICTION),
        shown=Shown(checks={WEB: SERVED, CART: CONNECTED}),
    ),
}
RESTARTED = replace(SOUND, fault=WitnessFault.RESTARTED, is_read_back=False)
KILLS |= {
    "witness": witnessed(BY_CONNECTIONS, SOUND),
    "witness, leader": witnessed(KILLS["frozen leader"], SOUND),
    "witness, all pods": witnessed(KILLS["all pods"], SLOW),
    "witness of outages, all pods": witnessed(KILLS["all pods"], replace(SLOW, lost=None)),
    "long outage": witnessed(GOOD, SLOW),
    "loss": witnessed(GOOD, LOST),
    "loss, all pods": witnessed(KILLS["all pods"], LOST),
    "loss, restart": witnessed(GOOD, replace(RESTARTED, lost=3)),
    "loss, inconclusive": witnessed(replace(GOOD, verdict=Verdict.INCONCLUSIVE), LOST),
    "loss, no verdict": witnessed(INTENTS["watched"], LOST),
    "loss, down": witnessed(INTENTS["down"], LOST),
    "loss in a drain": witnessed(KILLS["good drain"], LOST, CART),
    "witness restarted": witnessed(GOOD, RESTARTED),
    "no read-back": witnessed(GOOD, replace(SOUND, is_read_back=False)),
    "witness unread": witnessed(GOOD, None),
}


def cut(check: ServiceCheck, packets: int = 12) -> Intent:
    intent = as_cut(GOOD)
    ended = START + timedelta(seconds=40)
    state = replace(intent.cut, frozen_at=START, thawed_at=ended, thaw=Thaw.HELD, packets=packets)
    return replace(intent, cut=state, shown=replace(intent.shown, checks={WEB: check}))


KILLS |= {
    "cut": cut(REQUESTS),
    "cut, only Ready": cut(ServiceCheck(Served.YES)),
    "cut, broken": cut(ServiceCheck(Served.NO, why="the pod was not Ready")),
    "cut, no packets": cut(REQUESTS, packets=0),
}
KILLS |= DEATHS
LOSSES = [name for name in KILLS if name.startswith("loss")]
