"""Kill records of two workloads, with and without a Service check."""

from datetime import UTC, datetime, timedelta
from typing import Any

import msgspec

from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.records import Kill
from chaosd.ledger.ledger import Revision
from chaosd.ledger.request_path import hash_path
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from tests.history.kills import a_kill

NOW = datetime(2026, 12, 15, 16, tzinfo=UTC)
WEB, API = "shop/Deployment/web", "shop/Deployment/api"
OLD, NEW = Revision("3", "aaaa"), Revision("5", "aaaa")
KEPT = ServiceCheck(Served.YES, "web", Method.PATH, 140, path_hash=hash_path("/orders"))
DOWN = ServiceCheck(Served.NO, "web", Method.CONNECTIONS, 240, 198, 19.8, setup=OLD.setup)


def kill(days: float, seconds: int | None = 14, workload: str = WEB, **more: Any) -> Kill:
    """So many days ago; without ``seconds`` the workload did not recover."""
    verdict = "notRecovered" if seconds is None else "recovered"
    usual: dict[str, Any] = {"verdict": verdict, "seconds": seconds, "revision": OLD}
    item = msgspec.structs.replace(a_kill(int(days * 100)), workload=workload)
    return msgspec.structs.replace(item, at=NOW - timedelta(days=days), **{**usual, **more})


def checked(days: float, check: ServiceCheck, workload: str = WEB, **more: Any) -> Kill:
    """A kill with a Service check."""
    return kill(days, workload=workload, shown=Shown(checks={workload: check}), **more)


def claim_of(assessed: WorkloadAssessment) -> str:
    """The outcome, but "withstood" for a recovery that lacks only a test of what users get."""
    is_recovery = assessed.outcome == "recovered"
    return "withstood" if is_recovery and assessed.has_withstood else assessed.outcome
