"""Evictions of ``web``, in which a workload of another namespace may have had errors."""

from datetime import timedelta

from msgspec.structs import replace

from chaosd.evidence.fleet.report import Evidence, Running, judge_workloads
from chaosd.ledger.ledger import UNKNOWN, Intent
from chaosd.ledger.shown import Bystanders, Hurt, Method, Served, ServiceCheck, Shown
from chaosd.ledger.traffic import Counted, OtherServices
from tests.evidence.outputs import record_of
from tests.ledger.ledgers import NOW, WEB
from tests.notify.messages import kill

CART = "site/Deployment/cart"
HEALTH = ServiceCheck(Served.YES, "web", Method.PROBE_PATH, tries=200)
PAGE = replace(HEALTH, method=Method.PATH, path="/items", path_hash="items")


def evict(
    hours: int, errors: int, check: ServiceCheck = HEALTH, *, is_strike: bool = False
) -> Intent:
    """An eviction so many ``hours`` after ``NOW``, in which CART had so many ``errors``."""
    fall = Hurt(CART, errors=errors, calm=20_000 * is_strike, is_specific=is_strike)
    others = OtherServices(min(1, errors), errors, is_strike=is_strike)
    shown = Shown(
        checks={WEB: check},
        bystanders=Bystanders(6, (fall,) if errors else (), counted=6, counted_seconds=100),
        traffic={WEB: Counted(pods=2, others=others)},
    )
    return kill(NOW + timedelta(hours=hours), shown=shown)


def report_on(*intents: Intent) -> Evidence:
    running = Running({WEB: UNKNOWN}, kinds=("Deployment",))
    return judge_workloads(running, map(record_of, intents), NOW + timedelta(days=1))
