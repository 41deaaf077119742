"""Freezes of gRPC servers, and what their caller did."""

from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.ledger.callers import Caller, Conduct, Protocol, RealCallers
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from tests.evidence.kills import WEB, kill

FRONTEND = "front/Deployment/frontend"
GRPC = ServiceCheck(Served.YES, "web", Method.PROBE_PATH, 400, 40, 12, grpc=True)
SENDS = Caller(
    Conduct.KEPT_SENDING,
    FRONTEND,
    release="1",
    has_opted_in=True,
    is_judged=True,
    last=44,
    protocol=Protocol.GRPC,
)
WAITS = replace(SENDS, conduct=Conduct.WAITED)
LETS_GO = replace(SENDS, conduct=Conduct.LET_GO, release="2", last=10, closed=12)


def froze(days, *callers, workload=WEB, check=GRPC, why=None, were_freed=False, **more):
    record = RealCallers(callers, is_judged=True, limit=35, why=why, were_freed=were_freed)
    shown = Shown(checks={workload: check}, callers=record)
    return kill(days, workload=workload, action=Action.FREEZE, shown=shown, **more)
