"""Random fleets, with services of every status, risks, stuck callers and witnesses."""

from datetime import timedelta
from random import Random

from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.fleet.report import Evidence, Owners, Profile, Running, judge_workloads
from chaosd.history.records import Kill
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Method, ServiceCheck, Weakness
from chaosd.reasons import Spared
from tests.evidence.findings import drops, showed
from tests.evidence.kills import DOWN, KEPT, NOW
from tests.evidence.stuck import SENDS, froze
from tests.outputs.witness_stories import LOST

RISK = Weakness("no-budget", "it has no disruption budget", "see chaosd risks --rule no-budget")
_SLOW = Weakness("ignoresSigterm", "it was killed", "Handle SIGTERM.")
_SPARED = (None, None, None, Spared.NOT_OPTED_IN, Spared.TOO_FEW_REPLICAS)
_OWNERS = (None, None, "pay", "shop", "a & b")


def draw_fleet(random: Random, size: int) -> Evidence:
    """Judge so many workloads, each with up to four kills and changes."""
    names = [f"{random.choice(('shop', 'db'))}/Deployment/app-{number}" for number in range(size)]
    kills: list[Kill] = []
    revisions = {}
    for name in names:
        revision = Revision("1", "first")
        for days in range(random.choice((0, 0, 1, 2, 4)), 0, -1):
            kill = _draw_kill(random, name, random.choice(names))
            at = NOW - timedelta(days=12 * days)
            kills.append(replace(kill, id=f"{len(kills):020x}", at=at, revision=revision))
            if random.random() < 0.3:
                revision = Revision(str(9 - days), f"setup-{days}")
        revisions[name] = revision
    running = Running(
        revisions,
        nightly={name: (RISK,) for name in names if random.random() < 0.5},
        witnesses=[name for name in names if random.random() < 0.1],
        profiles={name: Profile(chart="base") for name in names},
    )
    spared = {name: random.choice(_SPARED) for name in names}
    owners = Owners({name: owner for name in names if (owner := random.choice(_OWNERS))})
    evidence = judge_workloads(running, kills, NOW, find_owners=lambda _: owners)
    return evidence.only([replace(it, spared=spared.get(it.workload)) for it in evidence.workloads])


def _draw_kill(random: Random, name: str, caller: str) -> Kill:
    action = random.choice((Action.EVICT, Action.EVICT, Action.CRASH))
    health = replace(KEPT, method=Method.PROBE_PATH)
    check = random.choice((KEPT, KEPT, health, DOWN, ServiceCheck()))
    found = random.choice(((), (), (), (drops(),), (_SLOW,)))
    passed = () if found else ("dropsConnections", "ignoresSigterm")
    usual = showed(1, *found, check=check, passed=passed, workload=name, action=action)
    loss = showed(1, workload=name, witnessed=LOST, with_data=(name,))
    stuck = froze(1, replace(SENDS, workload=caller), workload=name)
    return random.choices((usual, loss, stuck), (12, 2, 1))[0]
