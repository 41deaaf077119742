"""Synthetic samples for what the simulated day can't measure: requests, and the past."""

import random
from collections.abc import Iterator
from datetime import datetime, timedelta

from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.fixes.patches import write_container_patch
from chaosd.evidence.weakness_table import DROPS_CONNECTIONS
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness
from tests.evidence.dead_nodes import THIRD, died
from tests.history.kills import over

WEB = "shop/Deployment/web"
API = "shop/Deployment/api"
SEARCH = "shop/Deployment/search"
_WEEKS = 12
_UNCLEAR_HOURS = (9, 10)
"""In these hours of the day, a kill of api has no clear result."""
_DROPS = Weakness(
    DROPS_CONNECTIONS,
    "a pod stopped accepting connections as soon as it was told to stop",
    write_container_patch("main", {"lifecycle": {"preStop": {"sleep": {"seconds": 5}}}}),
)


def check(workload: str, failed: int = 0) -> ServiceCheck:
    """A Service check of 400 requests."""
    served = Served.NO if failed > 2 else Served.YES
    service = workload.rpartition("/")[2]
    return ServiceCheck(served, service, Method.PATH, tries=400, failed=failed, seconds=failed / 10)


def measured(intent: Intent) -> Shown:
    """What a kill of the day showed. Only an eviction of web fails its callers."""
    if intent.workload == WEB:
        return Shown(weaknesses=(_DROPS,), checks={WEB: check(WEB, failed=23)})
    if intent.workload == API and intent.reserved_at.hour in _UNCLEAR_HOURS:
        unclear = ServiceCheck(Served.NOT_MEASURED, "api", why="chaosd's checks of it had gaps")
        return Shown(checks={API: unclear})
    hit = (name for name in (intent.workload, *intent.taken) if not name.startswith("Node/"))
    checks = {workload: check(workload) for workload in hit}
    if intent.undo:  # so that the day has a kill that only recovered
        checks = {
            name: ServiceCheck(Served.YES, each.service, Method.ENDPOINTS)
            for name, each in checks.items()
        }
    return Shown(checks=checks)


def past_kills(until: datetime) -> Iterator[Intent]:
    """Twelve weeks in which recoveries get quicker, and fewer requests fail. Then a node dies."""
    dice = random.Random(3)
    tests = ((WEB, Action.EVICT), (WEB, Action.CRASH), (API, Action.EVICT), (SEARCH, Action.EVICT))
    for weeks_ago in range(_WEEKS, 0, -1):
        for hours, (workload, action) in enumerate(tests):
            at = until - timedelta(weeks=weeks_ago, hours=hours)
            end = at + timedelta(seconds=dice.randint(8, 14) + 2 * weeks_ago)
            failed = 3 * weeks_ago if workload == SEARCH else int(dice.random() < weeks_ago / 20)
            shown = Shown(checks={workload: check(workload, failed)})
            yield replace(
                over(at, workload), action=action, verdict_at=end, closed_at=end, shown=shown
            )
    at = until - timedelta(days=3)
    end = at + timedelta(seconds=95)
    death = died({API: replace(check(API), dead=THIRD)})
    yield replace(death, reserved_at=at, verdict_at=end, closed_at=end)
