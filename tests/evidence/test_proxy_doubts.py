"""A pass that only checked a proxy counts nowhere, whichever kill shows that."""

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.assessment import assess
from chaosd.evidence.fleet.report import Running, judge_workloads
from chaosd.evidence.selection.past_kills import summarize_kill
from chaosd.evidence.selection.prerequisites import unearned_reasons
from chaosd.evidence.wording.account import details_of, tell
from chaosd.ledger.cut_shown import CutOff, CutPod
from chaosd.ledger.ledger import Revision
from chaosd.ledger.proxied import HitContainer, HitRole, Proxied, Reach
from chaosd.ledger.shown import Method, Shown
from chaosd.measure.service.proxy_reach import with_reach_in_cut
from tests.evidence.kills import KEPT, NOW, OLD, WEB, checked, kill
from tests.support.scenes.scene import policy
from tests.support.tables import named_rows

DIRECT = replace(KEPT, is_unproxied=True)
CONNECTED = replace(KEPT, method=Method.CONNECTIONS)


def through(reach, request="up"):
    return replace(KEPT, proxied=Proxied(reach, "nginx", request))


def crash(days, reach, **more):
    return checked(days, through(reach), action=Action.CRASH, **more)


TRUSTED = through(Reach.TRUSTED)
REFUTED = crash(5, Reach.REFUTED)


@named_rows(
    ("kills", "has_passed"),
    {
        "a trusted request": ([checked(9, TRUSTED)], True),
        "connections": ([checked(9, through(Reach.NOT_ASKED, None))], False),
        "an earlier eviction": ([checked(9, TRUSTED), REFUTED], False),
        "a later eviction": ([REFUTED, checked(1, TRUSTED)], False),
        "another path": ([REFUTED, checked(1, through(Reach.TRUSTED, "shop"))], True),
        "it has failed since": ([REFUTED, crash(3, Reach.SHOWN), checked(1, TRUSTED)], True),
        "it failed before": ([checked(9, TRUSTED), crash(7, Reach.SHOWN), REFUTED], False),
        "another setup": (
            [replace(REFUTED, revision=Revision("1", "b")), checked(1, TRUSTED)],
            True,
        ),
        "an earlier release's connections": (
            [checked(9, CONNECTED), crash(5, Reach.NOT_ASKED)],
            False,
        ),
        "an earlier release's path": ([checked(9, KEPT), crash(5, Reach.UNCLEAR)], True),
        "an earlier release's refuted path": ([checked(9, KEPT), REFUTED], False),
        "the owner has named the application": (
            [crash(5, Reach.NOT_ASKED), checked(1, DIRECT)],
            True,
        ),
        "a later release's value": ([checked(9, through(Reach("new")))], False),
    },
)
def test_the_report_and_after_agree(kills, has_passed):
    running = Running({WEB: OLD})
    (judged,) = judge_workloads(running, kills, NOW).workloads
    expected = ("passed", None) if has_passed else ("unjudged", "onlyProxy")
    assert (judged.status, judged.unjudged) == expected
    assert bool(judged.survived) is has_passed
    past = [summary for each in kills for summary in summarize_kill(each)]
    reasons = unearned_reasons(policy(after=("evict",)), past, OLD, NOW, is_asked=False)
    assert bool(reasons) is not has_passed


def test_the_account_says_who_answered():
    account = tell(REFUTED)
    assert account.word == "recovered"
    assert "but container nginx answered by itself" in account.cost
    assert "a path that the proxy passes on" in account.next_step
    assert "assumes that container nginx" in " ".join(details_of(checked(1, TRUSTED)))


@pytest.mark.parametrize(
    ("name", "role"), [("app", HitRole.APPLICATION), ("nginx", HitRole.SIDECAR)]
)
def test_the_account_names_the_container(name, role):
    shown = Shown(checks={WEB: TRUSTED}, container=HitContainer(name, "app", role))
    account = tell(kill(1, action=Action.CRASH, shown=shown))
    assert account.title.endswith(f"(container {name})")
    assert bool(account.warnings) is (name != "app")


@pytest.mark.parametrize(
    ("front", "failed", "outcome"),
    [(None, 0, "survived"), ("nginx", 0, "recovered"), ("nginx", 9, "survived")],
)
def test_a_cut_behind_a_proxy_needs_a_path_that_notices_it(front, failed, outcome):
    pod = CutPod(30, requests=9, failed_fast=failed)
    cut = CutOff("dns", packets=1, is_complete=True)
    shown = Shown(checks={WEB: with_reach_in_cut(KEPT, pod, front)}, cut=cut, cut_pod=pod)
    assert assess(kill(1, action=Action.CUT, shown=shown)).outcome == outcome
