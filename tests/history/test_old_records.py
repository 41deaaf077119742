"""Old records get their codes as they are read, and no record of today is judged by its words."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from chaosd.history.old_records import upgrade_shown
from chaosd.ledger.cut_shown import CutOff
from chaosd.ledger.sampling import Sampling
from chaosd.ledger.shown import CheckCause, DoorResult, ServiceCheck, Shown, Weakness
from tests.support.intents import WEB

NOT_OPTED_IN = Shown(checks={WEB: ServiceCheck(why="not all of its pods have opted in")})
BLAME = "callers failed, but the policy gave the pod 5 s of its 30 s"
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
        *(Shown((Weakness("dropsConnections", "", remedy),)) for remedy in OLD_FIXES),
    ],
)
def test_a_second_upgrade_changes_nothing(old):
    upgraded = upgrade_shown(old)
    assert upgraded != old
    assert upgrade_shown(upgraded) is upgraded
