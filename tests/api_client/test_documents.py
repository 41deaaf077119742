"""The ledger's ConfigMap and the Lease, changed by compare-and-swap."""

import json
from collections.abc import Callable
from typing import Any

import pytest

from chaosd.api_client.documents import LEDGER_KEY, LeaseDocument, LedgerDocument
from chaosd.calls import Conflict, Unanswered
from chaosd.ledger.store import Versioned
from tests.support import scenarios
from tests.support.lab import Lab
from tests.support.sandbox import Rule

LEASE = '{"holderIdentity":"a","leaseDurationSeconds":15}'
OTHER_LEASE = '{"holderIdentity":"b","leaseTransitions":3}'


@pytest.fixture
def lab() -> Lab:
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.namespace(cluster, "chaosd")
    return lab


type Make = Callable[[Lab], Versioned]
BOTH = pytest.mark.parametrize(
    ("make", "text", "other"),
    [
        (lambda lab: LedgerDocument(lab.api, "chaosd"), '{"version":1}', '{"version":1,"x":2}'),
        (lambda lab: LeaseDocument(lab.api, "chaosd"), LEASE, OTHER_LEASE),
    ],
    ids=["ledger", "lease"],
)


@BOTH
def test_only_the_state_that_was_seen_is_swapped(
    lab: Lab, make: Make, text: str, other: str
) -> None:
    """Of two that swap the same state one wins, the other is told."""
    document = make(lab)
    made = document.create(text, {})
    won = document.swap(made, other)
    with pytest.raises(Conflict):
        document.swap(made, text)
    assert document.read() == won


@BOTH
def test_a_lost_answer_is_not_sent_again(lab: Lab, make: Make, text: str, other: str) -> None:
    """A swap whose answer was lost may have happened: one request was sent, and it is said so."""
    document = make(lab)
    made = document.create(text, {})
    lab.requests()
    lab.fault(Rule(do="lost", when="after", verbs=("patch",)))
    with pytest.raises(Unanswered):
        document.swap(made, other)
    assert [request.method for request in lab.requests()] == ["PATCH"]
    seen = document.read()
    assert seen is not None
    assert json.loads(seen.text) == json.loads(other)


def config_map(lab: Lab, **fields: Any) -> None:
    item = {"metadata": {"name": "chaosd-ledger", "namespace": "chaosd"}, **fields}
    lab.cluster.add("configmaps", item)


@pytest.mark.parametrize("fields", [{}, {"data": None}, {"data": {}}, {"data": {"note": "mine"}}])
def test_a_config_map_without_the_key_is_an_empty_document(
    lab: Lab, fields: dict[str, Any]
) -> None:
    """A ledger that somebody emptied is there, and has no text; a swap keeps other keys."""
    config_map(lab, **fields)
    document = LedgerDocument(lab.api, "chaosd")
    seen = document.read()
    assert seen is not None
    assert seen.text == ""
    document.swap(seen, "{}")
    item = lab.cluster.get("configmaps", "chaosd", "chaosd-ledger") or {}
    assert item["data"] == {**(fields.get("data") or {}), LEDGER_KEY: "{}"}


def test_created_objects_carry_chaosds_labels(lab: Lab) -> None:
    """People find chaosd's objects by the usual labels."""
    LedgerDocument(lab.api, "chaosd").create("{}", {})
    item = lab.cluster.get("configmaps", "chaosd", "chaosd-ledger") or {}
    assert item["metadata"]["labels"]["app.kubernetes.io/name"] == "chaosd"


def test_a_lease_without_a_spec_is_an_empty_one(lab: Lab) -> None:
    """A Lease that somebody made by hand can be taken."""
    item = {"metadata": {"name": "chaosd", "namespace": "chaosd"}}
    lab.cluster.add("leases.coordination.k8s.io", item)
    document = LeaseDocument(lab.api, "chaosd")
    seen = document.read()
    assert seen is not None
    assert seen.text == "{}"
    assert json.loads(document.swap(seen, LEASE).text) == json.loads(LEASE)
