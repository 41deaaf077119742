"""Old records get their codes as they are read, and no record of today is judged by its words."""

import msgspec
import pytest
from msgspec.structs import replace

from chaosd.evidence.checks.table import checks_of_intent
from chaosd.history.old_records import upgrade_shown
from chaosd.history.records import PIECES, Kill, period_of, read_piece
from chaosd.history.store import NAMES, HistoryStore
from chaosd.ledger.callers import Caller, Conduct, RealCallers
from chaosd.ledger.cut_shown import CutOff
from chaosd.ledger.proxied import HitContainer, Proxied, Reach
from chaosd.ledger.sampling import Sampling
from chaosd.ledger.shown import (
    Burst,
    CheckCause,
    DoorResult,
    Moments,
    ServiceCheck,
    Shown,
    Weakness,
)
from chaosd.ledger.store import decode
from tests.outputs.scene import Memory
from tests.stored import stored
from tests.support.intents import WEB

NOT_OPTED_IN = Shown(checks={WEB: ServiceCheck(why="not all of its pods have opted in")})
BLAME = "callers failed, but the policy gave the pod 5 s of its 30 s"
BURST = Burst(first=1, last=2, count=5)
PROXIED_GRPC = ServiceCheck(grpc=True, proxied=Proxied(Reach.SHOWN, "envoy"))
OLD_PATCH = "spec:\n  template:\n    spec:\n      terminationGracePeriodSeconds: 40\n"
OLD_SLEEP = "        - name: {}\n          lifecycle: {{preStop: {{sleep: {{seconds: 10}}}}}}\n"
OLD_FIXES = (
    "spec:\n  replicas: 2\n",
    "Give it a preStop sleep of 10 s in each container.",
    OLD_PATCH,
    f"{OLD_PATCH}      containers:\n{OLD_SLEEP.format('a')}",
    f"{OLD_PATCH}      containers:\n{OLD_SLEEP.format('a')}{OLD_SLEEP.format('b')}",
)


def test_an_old_reason_gets_its_cause():
    assert upgrade_shown(NOT_OPTED_IN).checks[WEB].cause is CheckCause.NOT_OPTED_IN


@pytest.mark.parametrize("fields", [{"sampling": Sampling.STARTED}, {"cut": CutOff("db")}])
def test_the_same_words_decide_nothing_in_a_newer_record(fields):
    """A reason can quote an error, which a tenant's server may have written."""
    shown = replace(NOT_OPTED_IN, **fields)
    assert upgrade_shown(shown) is shown


@pytest.mark.parametrize(
    "old",
    [
        NOT_OPTED_IN,
        Shown(checks={WEB: ServiceCheck(why=BLAME)}, sampling=Sampling.STARTED),
        Shown(front_door=DoorResult(why=BLAME)),
        Shown(front_door=DoorResult(failures=(BURST,))),
        Shown(moments={WEB: Moments(stranded=BURST)}),
        Shown(checks={WEB: PROXIED_GRPC}, container=HitContainer("app", "app")),
        Shown(callers=RealCallers((Caller(Conduct.LET_GO, is_judged=True),))),
        *(Shown((Weakness("dropsConnections", "", remedy),)) for remedy in OLD_FIXES),
    ],
)
def test_a_second_upgrade_changes_nothing(old):
    upgraded = upgrade_shown(old)
    assert upgraded != old
    assert upgrade_shown(upgraded) is upgraded


@pytest.mark.parametrize("name", ["callers", "crashed", "stranded"])
def test_an_old_outcome_is_upgraded_on_every_way_to_a_rule_but_stored_as_it_was(name):
    intent = next(iter(decode(stored(f"ledger-4-c37f83af-{name}.json")).outcomes.values()))
    upgraded = upgrade_shown(intent.shown)
    assert upgraded != intent.shown
    documents = [Memory() for _ in NAMES]
    history = HistoryStore(documents)
    history.record([intent], intent.closed_at, pytest.fail)

    assert Kill.of(intent).shown == upgraded
    assert checks_of_intent(intent, intent.workload)[0].shown == upgraded
    assert [kill.shown for kill in history.kills(pytest.fail)] == [upgraded]
    piece = documents[period_of(intent.closed_at) % PIECES].read()
    (line,) = read_piece(piece.text).lines
    assert msgspec.json.decode(line, type=Kill).shown == intent.shown
