"""What kills have shown of a finding."""

from datetime import UTC, datetime
from typing import Any

from chaosd.config.model import Action
from chaosd.evidence.fleet.recent_assessments import RecentAssessments
from chaosd.findings import Finding, Risks
from chaosd.history.records import Kill
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness
from chaosd.risks.night import Night
from chaosd.risks.proof import with_proof
from chaosd.risks.rules import CERTIFICATE
from tests.support.tables import named_rows

WEB, CART = "shop/Deployment/web", "shop/Deployment/cart"
NOW = datetime(2026, 12, 20, tzinfo=UTC)
DO_NOT_DISRUPT = Shown(checks={WEB: ServiceCheck(Served.YES, "web", Method.PATH, 140)})
EMPTY = Shown(checks={WEB: ServiceCheck(Served.NO, "web", Method.ENDPOINTS, seconds=20)})


def kill(
    day: int,
    verdict: str = "recovered",
    workload: str = WEB,
    action: Action = Action.EVICT,
    **more: Any,
) -> Kill:
    """A kill late on a day of December."""
    at = datetime(2026, 12, day, 23, 30, tzinfo=UTC)
    return Kill(f"{day}", at, "web", action, workload, "shop/web-1", verdict=verdict, **more)


def finding(about: str = WEB, rule: str = "one-replica", **more: Any) -> Finding:
    return Finding(rule=rule, about=about, owner="", owner_from="", what="", why="", **more)


def proof(*kills: Kill, zone: str = "UTC", now: datetime = NOW, **more: str) -> str:
    revisions = {WEB: Revision("2", "bbbb")}
    (found,) = with_proof([finding(**more)], RecentAssessments(kills, now), revisions, zone)
    return found.proof


@named_rows(
    ("kills", "expected"),
    {
        "no kills": ((), "not tested"),
        "another workload": ((kill(1, workload=CART),), "not tested"),
        "no clear verdict": (
            (kill(1, "inconclusive"), kill(2, "forgiven"), kill(3, unclear=True)),
            "not tested",
        ),
        "changed since": (
            (kill(1, shown=DO_NOT_DISRUPT, revision=Revision("1", "aaaa")),),
            "not tested since it changed",
        ),
        "not measured": ((kill(1), kill(2)), "recovered from 2 evictions, serving not measured"),
        "survived two actions": (
            (
                kill(1, shown=DO_NOT_DISRUPT),
                kill(2, shown=DO_NOT_DISRUPT),
                kill(3, action=Action.CRASH, shown=DO_NOT_DISRUPT),
            ),
            "survived 1 of 1 crash; survived 2 of 2 evictions",
        ),
        "partly measured": (
            (kill(1), kill(2, shown=DO_NOT_DISRUPT)),
            "survived 1 of 1 eviction and recovered from 1 more eviction, serving not measured",
        ),
        "did not recover": (
            (kill(1, "notRecovered"), kill(3, "notRecovered"), kill(4, shown=DO_NOT_DISRUPT)),
            "survived 1 of 3 evictions; it did not recover from the eviction on 3 December",
        ),
        "did not keep serving": (
            (kill(3, shown=EMPTY), kill(1, shown=Shown((Weakness("noReadyEndpoint", "20 s"),)))),
            (
                "survived 0 of 2 evictions; it did not survive the eviction on 3"
                " December: Service web had no serving pod for 20 s"
            ),
        ),
    },
)
def test_findings_are_linked_to_the_kills_of_their_workload(
    kills: tuple[Kill, ...], expected: str
) -> None:
    assert proof(*kills) == expected


def test_a_kill_is_proof_for_90_days() -> None:
    assert proof(kill(1), now=datetime(2027, 3, 3, tzinfo=UTC)) == "not tested"


def test_a_drain_proves_only_that_all_recovered() -> None:
    """If one of its workloads didn't, the others may have."""
    taken: dict[str, Any] = {
        "action": Action.DRAIN,
        "others": {WEB: ("web-1",)},
        "shown": DO_NOT_DISRUPT,
    }
    drains = kill(1, "recovered", "Node/n1", **taken), kill(2, "notRecovered", "Node/n1", **taken)
    assert proof(*drains) == "survived 1 of 1 drain"


def test_a_kill_proves_nothing_of_a_certificate() -> None:
    """Which a finding about an etcd cluster may be."""
    assert proof(kill(1, workload="Etcd/main"), about="Etcd/main", rule=CERTIFICATE) == "not tested"


def test_the_day_is_that_of_the_zone() -> None:
    assert "4 December" in proof(kill(3, "notRecovered"), zone="Europe/Berlin")


def test_a_proof_that_an_earlier_release_stored_claims_only_recovery() -> None:
    stored = Night(found=Risks(worst=(finding(proof="held in 4 kills"), finding()))).encode()
    assert [one.proof for one in Night.read(stored).found.worst] == [
        "recovered from 4 kills, serving not measured",
        "not tested",
    ]
