"""Errors that only look like a schedule excuse no backend, and those of chance blame none."""

from collections.abc import Iterator

import pytest

from chaosd.evidence.assessment import assess_intent
from chaosd.ledger.shown import Bystanders, Hurt, Shown
from chaosd.ledger.traffic import Counted, OtherServices
from tests.measure.backends import (
    CALM,
    CART,
    EARLIER,
    FIRST,
    HEALTH,
    HOUR,
    MAIL,
    Eviction,
    write_scrapes,
)
from tests.support.traffic import serve_scrapes

pytestmark = pytest.mark.realtime

OTHER_KILLS = (-13_000, -11_000, -9_500, -6_000, -4_500, -2_900)
IN_OWN_KILLS = [(at + 5, 20) for at in (FIRST, EARLIER, 0)]
IN_ALL_KILLS = [(at + 5, 6) for at in (FIRST, EARLIER, *OTHER_KILLS, 0)]
STORIES = {
    "outage": (8, {"shop-cart": [(-3 * HOUR - 600, 2 * HOUR + 1200), (5, 6)]}),
    "always stalls": (8, dict.fromkeys(("shop-cart", *CALM), IN_ALL_KILLS)),
    "again": (8, {"shop-cart": IN_OWN_KILLS}),
    "quiet": (0.3, {"shop-cart": IN_OWN_KILLS}),
}


@pytest.fixture(scope="module")
def url(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with serve_scrapes(write_scrapes(STORIES), tmp_path_factory.mktemp("stories")) as url:
        yield url


def test_one_outage_earlier_today_is_no_hourly_job(url):
    assert assess_intent(Eviction(url, "outage").count()).outcome == "recovered"


def test_a_gateway_that_stalls_in_every_victims_kill_blames_none(url):
    eviction = Eviction(url, "always stalls", HEALTH)
    eviction.add_strikes(is_widespread=True)
    eviction.add_other_victim(-20 * HOUR)  # calm, because the stalls began later
    names = (CART, *(f"shop/Deployment/{name[5:]}" for name in CALM))
    stalled = Shown(
        bystanders=Bystanders(6, tuple(Hurt(name, errors=48) for name in names), counted=6),
        traffic={MAIL: Counted(others=OtherServices(6, 288, is_widespread=True))},
    )
    for at in OTHER_KILLS:
        eviction.add(at, stalled, MAIL)
    assert assess_intent(eviction.count()).outcome == "recovered"


@pytest.mark.parametrize(("story", "outcome"), [("again", "failed"), ("quiet", "recovered")])
def test_a_caller_too_quiet_to_clear_its_backend_cant_blame_it(url, story, outcome):
    eviction = Eviction(url, story, HEALTH)
    eviction.add_strikes()
    eviction.add_other_victim()
    assert assess_intent(eviction.count()).outcome == outcome


def with_rollout_as_caller(url: str, story: str) -> Eviction:
    """An eviction in which ``cart`` is an Argo Rollout, which failed in the two before."""
    eviction = Eviction(url, story, HEALTH)
    cluster, run_queries = eviction.shop.scene.cluster, eviction.shop.run_queries

    # Only just before the count, or the sandbox's controller would take the pods back.
    def hand_over_and_count() -> None:
        for pod in cluster.all("pods", "shop"):
            if pod["metadata"]["name"].startswith("cart"):
                labels = pod["metadata"]["labels"]
                labels["rollouts-pod-template-hash"] = labels.pop("pod-template-hash")
        for part in cluster.all("replicasets.apps", "shop"):
            if part["metadata"]["name"].startswith("cart"):
                (owner,) = part["metadata"]["ownerReferences"]
                owner.update(kind="Rollout", apiVersion="argoproj.io/v1alpha1")
        run_queries()

    eviction.shop.run_queries = hand_over_and_count
    eviction.add_strikes("shop/Rollout/cart")
    return eviction


@pytest.mark.parametrize(("fails_in_any", "outcome"), [(False, "failed"), (True, "recovered")])
def test_a_rollout_that_fails_in_any_kill_blames_nobody(url, fails_in_any, outcome):
    eviction = with_rollout_as_caller(url, "again")
    eviction.add_other_victim(-1500, *[Hurt("shop/Rollout/cart", errors=48)] * fails_in_any)
    assert assess_intent(eviction.count()).outcome == outcome
