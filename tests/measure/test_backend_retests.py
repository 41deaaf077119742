"""Only the Services that failed in a backend's evictions can confirm its fix."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.weakness_table import FAILS_CALLERS
from chaosd.history.answer import newest_kills
from chaosd.ledger.ledger import Revision, workload_hash
from chaosd.ledger.shown import Shown
from chaosd.ledger.traffic import Counted, OtherServices
from tests.measure.backends import DAY, EARLIER, FIRST, HEALTH, PAGE, STOCK, Eviction, write_scrapes
from tests.support.traffic import serve_scrapes

pytestmark = pytest.mark.realtime

BROKEN = Revision("1", "aaaa")
CALM_KILL = Shown(checks={STOCK: HEALTH}, traffic={STOCK: Counted(others=OtherServices())})
STORIES = {
    "again": (8, {"shop-cart": [(at + 5, 20) for at in (FIRST, EARLIER, 0)]}),
    "calm": (8, {"shop-cart": []}),
    "idle caller": (8, {"shop-cart-admin": []}),
    "another fails": (8, {"shop-calm0": [(5, 20)]}),
    "both fail": (8, {"shop-calm0": [(5, 20)], "shop-cart": [(5 - DAY, 4), (5, 20)]}),
    "caller down": (8, {"shop-cart": [(-1500, 4000)]}),
}


@pytest.fixture(scope="module")
def url(tmp_path_factory):
    with serve_scrapes(write_scrapes(STORIES), tmp_path_factory.mktemp("stories")) as url:
        yield url


@pytest.fixture(scope="module")
def failure(url):
    eviction = Eviction(url, "again", HEALTH)
    eviction.add_strikes()
    eviction.add_other_victim()
    intent = eviction.count()
    assert assess_intent(intent).outcome == "failed"
    return intent.shown


@pytest.fixture
def retest(url, failure):
    """Begins an eviction after the failure, and after a new setup."""

    def begin(story, repeats=3, check=HEALTH):
        eviction = Eviction(url, story, HEALTH)
        counted = failure.traffic[STOCK]
        counted = replace(counted, others=replace(counted.others, repeats=repeats))
        shown = replace(failure, traffic={STOCK: counted}, checks={STOCK: check})
        eviction.add(EARLIER, shown, revision=BROKEN)
        return eviction

    return begin


def follow(eviction):
    intent = eviction.count()
    kills = newest_kills(eviction.context.store.newest().ledger).values()
    return Progress.of_kills(STOCK, kills, intent.reserved_at + timedelta(hours=1), intent.revision)


def has_idle_caller(eviction):
    return eviction.count().shown.traffic[STOCK].others.has_idle_caller


@pytest.mark.parametrize("repeats", [0, 3])
@pytest.mark.parametrize("story", ["calm", "idle caller", "caller down"])
def test_only_a_busy_caller_confirms_its_backends_fix(retest, story, repeats):
    progress, is_fixed = follow(retest(story, repeats)), story == "calm"
    assert bool(progress.fixed) is is_fixed
    assert ("chaosd forgive" in str(progress.unknown)) is not is_fixed


def test_a_lucky_eviction_before_the_fix_changes_nothing(retest):
    eviction = retest("idle caller")
    eviction.add(-3000, CALM_KILL, revision=BROKEN)
    assert not follow(eviction).fixed


def test_after_a_confirmed_fix_the_caller_may_be_idle(retest):
    eviction = retest("idle caller")
    eviction.add(-3000, CALM_KILL)
    assert not has_idle_caller(eviction)


@pytest.mark.parametrize("repeats", [0, 3])
def test_a_calm_eviction_that_confirms_no_fix_keeps_the_wait(retest, repeats):
    eviction = retest("idle caller", repeats)
    eviction.add(-3000, replace(CALM_KILL, checks={}))
    assert has_idle_caller(eviction)
    assert not follow(eviction).fixed


@pytest.mark.parametrize("story", ["another fails", "both fail"])
def test_another_services_errors_dont_end_the_wait_for_a_caller(retest, failure, story):
    [cart] = failure.traffic[STOCK].others.callers
    awaited = follow(retest(story, repeats=0)).failed_callers
    assert (len(awaited), cart in awaited) == (2, True)


def test_a_calm_eviction_ends_the_wait_for_what_may_have_been_chance(retest):
    eviction = retest("calm")
    others = OtherServices(1, 48, is_strike=True, callers=("gone",))
    strike = replace(CALM_KILL, traffic={STOCK: Counted(others=others)})
    eviction.add(-3000, strike, revision=BROKEN)
    eviction.add(-2000, CALM_KILL, revision=BROKEN)
    assert not has_idle_caller(eviction)


def test_a_rollback_awaits_the_caller_again(retest, failure):
    eviction = retest("idle caller")
    eviction.add(EARLIER, failure, revision=replace(eviction.intent.revision, release="old"))
    eviction.add(-3000, CALM_KILL, revision=Revision("2", "bbbb"))
    assert has_idle_caller(eviction)


def test_a_rollback_awaits_the_caller_after_another_one_has_failed(retest, failure):
    eviction, fixed = retest("idle caller"), Revision("2", "bbbb")
    eviction.add(EARLIER, failure, revision=replace(eviction.intent.revision, release="old"))
    eviction.add(-3000, CALM_KILL, revision=fixed)
    others = OtherServices(1, 48, is_strike=True, repeats=3)
    relapse = replace(CALM_KILL, traffic={STOCK: Counted(others=others)})
    eviction.add(-2000, relapse, revision=fixed)
    assert has_idle_caller(eviction)
    assert not follow(eviction).fixed


def test_a_backend_whose_page_kept_answering_awaits_no_caller(retest):
    assert not has_idle_caller(retest("idle caller", check=PAGE))


def test_forgiving_ends_the_wait_for_a_caller(retest):
    eviction = retest("idle caller")
    at = int(eviction.intent.reserved_at.timestamp()) - 600
    eviction.context.change(lambda old: replace(old, withdrawn={workload_hash(STOCK): (at,)}))
    assert not has_idle_caller(eviction)


def test_an_unreadable_history_confirms_nothing(retest):
    eviction = retest("calm")
    eviction.shop.scene.fault(do="status", status=500, path="chaosd-history", count=999)
    assessed = assess_intent(eviction.count()).workloads[STOCK]
    assert (assessed.outcome, FAILS_CALLERS in assessed.shown.passed) == ("unmeasured", False)
    assert "could not read its history" in str(assessed.shown.traffic[STOCK].sources)
