"""Which workloads the alert about failed kills names."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.evidence.result import FAILURES
from chaosd.ledger.ledger import Intent, Ledger, Verdict
from chaosd.ledger.rules import withdraw_failures
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from chaosd.outputs.metrics.failure_series import MAX_AGE, find_failures, list_failures
from chaosd.outputs.metrics.kill_series import list_kills
from chaosd.outputs.metrics.owner_index import OwnerIndex
from chaosd.outputs.metrics.rows import MAX_ROWS, Table
from tests.evidence.every_kill import CART, INTENTS, KILLS, WEB
from tests.evidence.outputs import ledger_of

SOON = timedelta(minutes=30)
DROPPED = INTENTS["dropped"]


def named(kill: Intent, ledger: Ledger | None = None, age: timedelta = SOON) -> list[str]:
    now = (kill.verdict_at or kill.reserved_at) + age
    return [failure.workload for failure in find_failures(ledger or ledger_of(kill), now)]


@pytest.mark.parametrize("name", KILLS)
def test_a_kill_has_a_failure_exactly_if_the_dashboard_shows_one(name: str) -> None:
    kill = KILLS[name]
    now = (kill.verdict_at or kill.reserved_at) + SOON
    families = list_kills(ledger_of(kill), now, OwnerIndex()).families()
    rows = (sample.labels for family in families for sample in family.samples)
    failed = [row for row in rows if row.get("result") in FAILURES and row["verdict"] != "forgiven"]
    assert bool(named(kill)) == bool(failed)


def test_a_drain_names_only_the_workload_that_failed() -> None:
    drain = KILLS["good drain"]
    down = ServiceCheck(Served.NO, "web", Method.CONNECTIONS, 240, 198, 19.8)
    failed = replace(drain, shown=Shown(checks={WEB: down, CART: drain.shown.checks[CART]}))
    assert named(failed) == [WEB]


def test_a_failure_ends_with_its_age_or_when_it_is_forgiven() -> None:
    assert named(DROPPED) == [WEB]
    assert named(DROPPED, age=MAX_AGE) == []
    withdrawn = withdraw_failures(ledger_of(DROPPED), WEB, DROPPED.reserved_at + SOON)
    assert named(DROPPED, withdrawn) == []
    assert named(replace(INTENTS["down"], verdict=Verdict.FORGIVEN)) == []


def test_the_series_have_a_cap() -> None:
    [failure] = find_failures(ledger_of(DROPPED), DROPPED.reserved_at + SOON)
    cap = MAX_ROWS[Table.FAILURES]
    failures = [failure._replace(kill_id=str(number)) for number in range(cap + 7)]
    samples = {each.name: each.samples for each in list_failures(failures, {WEB: "a"}).families()}
    assert len(samples["chaosd_failed_kill_timestamp_seconds"]) == cap
    assert [sample.value for sample in samples["chaosd_rows_omitted"]] == [7]
