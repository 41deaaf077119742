"""History that a release wrote opens, and claims no more than its records show."""

import json
from typing import Any

import pytest

from chaosd.history.records import Kill, Piece, read_piece, read_sums
from chaosd.ledger.ledger import CAUSE_UNKNOWN
from tests.stored import stored
from tests.support.tables import named_rows

EVICTED = {"shop/Deployment/web": ["web-1"]}


def test_the_history_of_a_release_opens_without_loss() -> None:
    piece = read_piece(stored("history-1-kills.txt"))
    written = [json.loads(line) for line in piece.lines]
    assert written
    assert [(kill.id, kill.action, kill.verdict) for kill in piece.kills()] == [
        (line["id"], line["action"], line["verdict"]) for line in written
    ]
    assert piece.period in read_sums(stored("history-1-sums.txt")).begun.values()


def read(**fields: Any) -> Kill:
    line = {
        "id": "a" * 20,
        "at": "2026-03-04T10:00:00Z",
        "policy": "nodes",
        "action": "reboot",
        "workload": "Node/n1",
        "victim": "n1",
        "verdict": "recovered",
    }
    (kill,) = Piece(0, (json.dumps(line | fields),)).kills()
    return kill


@named_rows(
    ("fields", "action"),
    {
        "only evictions": ({"others": EVICTED}, "drain"),
        "terminate with only evictions": ({"others": EVICTED, "action": "terminate"}, "drain"),
        "planned reboot": ({"others": EVICTED, "planned": "reboot"}, "reboot"),
        "a workload without evictions": (
            {"others": EVICTED | {"shop/Deployment/api": []}},
            "reboot",
        ),
        "no evictions": ({}, "reboot"),
        "terminate that names the pool": (
            {"others": EVICTED, "action": "terminate", "why": "2 of 3 nodes of the pool"},
            "terminate",
        ),
        "no verdict": ({"verdict": ""}, "taint"),
        "drain without a verdict": ({"verdict": "", "action": "drain"}, "taint"),
        "no verdict, not a node": ({"verdict": "", "workload": "shop/Vm/db"}, "reboot"),
    },
)
def test_an_old_record_is_a_reboot_only_if_it_shows_one(
    fields: dict[str, Any], action: str
) -> None:
    assert read(**fields).action == action


@pytest.mark.parametrize(
    ("why", "read_as"),
    [
        ("2 of 2 pods Ready", CAUSE_UNKNOWN),
        ("node n1 is Ready; probe p failed: 3", f"{CAUSE_UNKNOWN}; probe p failed: 3"),
        ("1 of 12 pods Ready", None),
        ("2 of 2 pods Ready, web-1 is kept by its finalizer f", None),
        ("node n1 is Ready; shop/Deployment/web: 1 of 2 pods Ready", None),
    ],
)
def test_the_cause_of_healing_is_not_taken_for_the_cause_of_failure(
    why: str, read_as: str | None
) -> None:
    assert read(verdict="notRecovered", why=why).why == (read_as or why)


def test_an_earlier_release_named_the_failed_probes_of_a_recovery_in_its_text() -> None:
    why = "probe errors failed: 3%; probe orders failed: 0"
    assert read(verdict="recovered", why=why).failed_probes == ("errors", "orders")


def test_a_pods_own_message_is_not_taken_for_a_failed_probe() -> None:
    why = "1 of 2 pods Ready, web-1: no config; probe orders failed: 0"
    assert read(verdict="notRecovered", why=why).failed_probes == ()
