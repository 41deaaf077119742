"""The report names the failures of etcd and the control plane, which are no services."""

from datetime import timedelta

import msgspec
import pytest

from chaosd.evidence.fleet.report import Evidence
from chaosd.ledger.ledger import Ledger
from chaosd.outputs.pages.matrix import Selection, lay_out
from tests.cli.shop import Shop
from tests.measure.kubernetes_api.stacked import with_api_stall
from tests.outputs.rendering import shown


def record(shop: Shop, *kills: tuple[float, str]) -> None:
    """Store kills of etcd, each with its stall and its victim's role."""
    start = shop.now - timedelta(hours=9)
    intents = (with_api_stall(start + timedelta(hours=n), *kill) for n, kill in enumerate(kills))
    shop.write(Ledger(outcomes={intent.id: intent for intent in intents}))


def test_a_stall_is_reported_until_it_is_forgiven(shop: Shop) -> None:
    record(shop, (30, "leader"))
    words = " ".join(shop.say("report").out.split())
    assert "Etcd/main needs a fix: it did not survive" in words
    assert "reads from the Kubernetes API stalled for 30 s" in words
    assert "writes weren't tested, and can hang for longer" in words
    assert "chaosd history Etcd/main --verbose" in words
    assert "Etcd" not in shop.say("report", "shop").out + shop.say("report", "--owner", "-").out
    assert "chaosd history Etcd/main" in shop.say("report", "Etcd/main").err

    shop.say("forgive", "Etcd/main")
    assert "Etcd/main awaits a retest" in shop.say("report").out


def test_a_forgiven_stall_has_its_own_status_and_is_on_the_page(shop: Shop) -> None:
    record(shop, (30, "leader"))
    shop.say("forgive", "Etcd/main")
    evidence = msgspec.convert(shop.say("report", "-o", "json").json, Evidence)
    [finding] = evidence.control_plane
    assert (finding.workload, finding.status) == ("Etcd/main", "changed")
    page = shown("workloads.html", shop.now, matrix=lay_out(evidence, Selection()))
    assert finding.summary in page.words


@pytest.mark.parametrize(
    ("later", "is_open"),
    [
        ([(2, "leader")], False),
        ([(2, "follower")], True),
        ([(30, "follower"), (2, "follower")], True),
    ],
)
def test_only_a_leader_retests_an_election(shop: Shop, later: list, is_open: bool) -> None:
    record(shop, (30, "leader"), *later)
    findings = shop.say("report", "-o", "json").json["controlPlane"]
    statuses = {finding["workload"]: finding["status"] for finding in findings}
    assert statuses == ({"Etcd/main": "needsFix"} if is_open else {})
