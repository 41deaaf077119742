"""A company's services with scripted kills, judged by the real code."""

import random
from collections.abc import Iterator
from datetime import datetime, timedelta

from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.fixes.patches import write_container_patch
from chaosd.evidence.fleet.report import Evidence, Profile, Running, judge_workloads
from chaosd.evidence.fleet.rounds import Round
from chaosd.evidence.weakness_table import DROPS_CONNECTIONS, IGNORES_SIGTERM, READY_TOO_EARLY
from chaosd.history.records import Kill
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness
from chaosd.reasons import Spared
from tests.history.kills import over

NAMESPACES = ("shop", "billing", "search", "media", "mail", "login", "ads")
OWNERS = ("storefront", "payments", "discovery", "content", "platform")
SLEEP = {"lifecycle": {"preStop": {"sleep": {"seconds": 10}}}}
_WEAKNESS_OF_CHART = {
    "base-service": Weakness(DROPS_CONNECTIONS, "it stopped", write_container_patch("main", SLEEP)),
    "spring": Weakness(READY_TOO_EARLY, "it refused connections while Ready"),
    "node-app": Weakness(IGNORES_SIGTERM, "it ran until its grace period ended"),
}
_CHARTS = (*_WEAKNESS_OF_CHART, "base-service", "base-service", "go-app", None)
_SPARED = (Spared.BAD_ANNOTATION, Spared.DISRUPTION_BUDGET, Spared.NOT_OPTED_IN, None)
_FIRST = Revision(setup="first")
_FIXED = Revision(setup="fixed")
_KEPT = ServiceCheck(Served.YES, "web", Method.PATH, 400)
_HEALTH_CHECK = ServiceCheck(Served.YES, "web", Method.PROBE_PATH, 400)
_NO_SERVICE = ServiceCheck(Served.NO_SERVICE)
_FAILED = ServiceCheck(Served.NO, "web", Method.PATH, 400, 30)


def judge_company(services: int, now: datetime) -> Evidence:
    """Nine in ten services have met four kinds of failure. Three charts have a weakness."""
    dice = random.Random(1)
    revisions = {}
    profiles, spared = {}, {}
    kills: list[Kill] = []
    for number in range(services):
        name = f"{dice.choice(NAMESPACES)}/Deployment/app-{number}"
        chart = dice.choice(_CHARTS)
        is_tested = number % 10 != 0
        profiles[name] = Profile(chart=chart)
        spared[name] = None if is_tested else dice.choice(_SPARED)
        weakness = _WEAKNESS_OF_CHART.get(chart or "")
        revisions[name] = _FIXED if weakness and dice.random() < 0.4 else _FIRST
        if is_tested:
            kills += _kills(name, weakness, revisions[name], now, dice)
    kills.sort(key=lambda kill: kill.at, reverse=True)
    evidence = judge_workloads(Running(revisions, profiles=profiles), kills, now)
    rounds = (Round("evictions", FailureKind.EVICT, services, 75, 7 * services / 75),)
    owned = [
        replace(each, owner=dice.choice(OWNERS), spared=spared[each.workload])
        for each in evidence.workloads
    ]
    return replace(evidence, rounds=rounds).only(owned)


def _kills(
    name: str, weakness: Weakness | None, revision: Revision, now: datetime, dice: random.Random
) -> Iterator[Kill]:
    at = now - timedelta(days=dice.uniform(50, 85))
    luck = 0 if weakness else dice.random()
    usual = _KEPT if luck < 0.2 else _HEALTH_CHECK if luck < 0.8 else _NO_SERVICE
    first = _FAILED if weakness and weakness.code != IGNORES_SIGTERM else usual
    shown = Shown(weaknesses=(weakness,) if weakness else (), checks={name: first})
    yield _kill(name, Action.EVICT, at, _FIRST, shown)
    at += timedelta(days=dice.uniform(2, 48))
    if weakness and revision is _FIXED and dice.random() < 0.85:
        shown = Shown(passed={weakness.key: "it was not seen again"}, checks={name: usual})
        yield _kill(name, Action.EVICT, at, revision, shown)
    for hours, action in enumerate((Action.CRASH, Action.DRAIN, Action.REBOOT), 1):
        check = _FAILED if action is Action.CRASH and dice.random() < 0.04 else usual
        shown = Shown(checks={name: check})
        yield _kill(name, action, at + timedelta(hours=hours), revision, shown)


def _kill(name: str, action: Action, at: datetime, revision: Revision, shown: Shown) -> Kill:
    kill = Kill.of(over(at, name))
    assert kill
    return replace(kill, action=action, revision=revision, shown=shown)
