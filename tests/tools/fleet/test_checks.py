"""Each check of the simulated fleet can fail."""

from dataclasses import replace
from datetime import timedelta

import pytest

from chaosd.evidence.weakness_table import DROPS_CONNECTIONS, STAYS_IN_SERVICE
from tools.fleet.checks import Truth
from tools.fleet.hits import Hit
from tools.fleet.services import Design, Service, Trait
from tools.fleet.simulation import START
from tools.fleet.teams import Fix

WEB = "shop/Deployment/web"


def day(number):
    return START + timedelta(days=number)


def hit(number, action="evict", **fields):
    return Hit(day(number), WEB, action, **fields)


def truth(hits, fixes=(), **design):
    web = Service("shop", "web", "storefront", Design(**design), 1)
    return Truth({WEB: web}, hits, fixes, START, day(140))


@pytest.mark.parametrize(("days", "wait"), [((), 140), ((101,), 101), ((9, 111), 102), ((5,), 135)])
def test_a_wait_counts_before_between_and_after_evictions(days, wait):
    assert truth([*map(hit, days), hit(70, "crash")]).longest_eviction_wait() == wait


def test_a_fix_waits_for_the_failure_that_showed_its_weakness():
    on_friday = Fix(day(4), WEB, STAYS_IN_SERVICE)
    hits = [hit(1, "freeze"), hit(7), hit(9, "freeze")]
    assert truth(hits, [on_friday]).lone_fix_waits(of_setup=True) == [3]
    assert truth(hits[:2], [on_friday]).lone_fix_waits(of_setup=True) == [96]


def test_the_fixes_of_a_chart_are_not_alone():
    fix = Fix(day(0), WEB, DROPS_CONNECTIONS, "base-service")
    seen = truth([hit(3)], [fix, replace(fix, workload="shop/Deployment/api")])
    assert seen.lone_fix_waits(of_setup=True) == []
    assert seen.chart_waits() == [[3, 100]]


UNEARNED = {
    "no eviction": truth([hit(1, "crash")]),
    "no crash": truth([hit(0), hit(1, "freeze")]),
    "failed": truth([hit(0, weaknesses=frozenset([DROPS_CONNECTIONS])), hit(1, "crash")]),
    "new setup": truth([hit(0), hit(1, "crash", setup=1)]),
    "expired": truth([hit(0), hit(91, "crash")]),
    "only recovered": truth([hit(0), hit(1, "crash")], trait=Trait.WORKER),
}


@pytest.mark.parametrize("seen", UNEARNED.values(), ids=UNEARNED)
def test_an_unearned_failure_is_found(seen):
    assert [*seen.unearned_hits()] == seen.hits[-1:]


@pytest.mark.parametrize(
    "design",
    [{"actions": ("evict",)}, {"trait": Trait.BAD_ANNOTATION}, {"trait": Trait.TIGHT_BUDGET}],
)
def test_an_excluded_failure_is_found(design):
    assert [*truth([hit(0, "crash")], **design).excluded_hits()]
