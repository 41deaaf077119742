"""Kills of a workload that keeps data and has a witness."""

from msgspec.structs import replace

from chaosd.ledger.ledger import Intent
from chaosd.ledger.witnessed import Baseline, Counters, Witnessed
from tests.support.intents import WEB

SOUND = Witnessed(
    ok=412,
    failed=30,
    outage=12.0,
    lost=0,
    is_read_back=True,
    checks_replicas=True,
    is_final=True,
    outages=((1.5, 13.5),),
)
LOST = replace(SOUND, lost=3, lost_at=31.0)
SLOW = replace(SOUND, outage=70.0, outages=((1.5, 71.5),))


def witnessed(intent: Intent, seen: Witnessed | None, workload: str = WEB) -> Intent:
    """The same kill with a witness. None: it has yet to report."""
    return replace(
        intent,
        with_data=(workload,),
        witnesses={workload: Baseline("witness-uid", Counters(ok=1, outage=0))},
        shown=replace(intent.shown, witnesses={workload: seen} if seen else {}),
    )
