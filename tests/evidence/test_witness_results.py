"""What a witness proves, beside the Service check and the verdict."""

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.weakness_table import KEEPS_FAILING
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import (
    Burst,
    DoorResult,
    Failover,
    Method,
    Served,
    ServiceCheck,
    Shown,
    Weakness,
)
from chaosd.ledger.witnessed import Witnessed, WitnessFault
from tests.outputs.stories import CONNECTED, INTENTS, SERVED
from tests.outputs.witness_stories import LOST, SLOW, SOUND, witnessed
from tests.support.intents import WEB
from tests.support.tables import named_rows

NO_ENDPOINT = ServiceCheck(Served.NO, "web", Method.ENDPOINTS, seconds=90)
REFUSED = ServiceCheck(Served.NO, "web", Method.CONNECTIONS, 100, 40, seconds=20)
RESTARTED = replace(SOUND, fault=WitnessFault.RESTARTED, is_read_back=False)


@named_rows(
    ("check", "seen", "with_data", "without_data"),
    {
        "served": (SERVED, SOUND, Outcome.SURVIVED, Outcome.SURVIVED),
        "no Service": (ServiceCheck(Served.NO_SERVICE), SOUND, Outcome.SURVIVED, Outcome.SURVIVED),
        "not measured": (ServiceCheck(), SOUND, Outcome.SURVIVED, Outcome.UNMEASURED),
        "no endpoint": (NO_ENDPOINT, SOUND, Outcome.SURVIVED, Outcome.FAILED),
        "refused": (REFUSED, SOUND, Outcome.SURVIVED, Outcome.FAILED),
        "refused too long": (replace(REFUSED, seconds=46), SOUND, Outcome.FAILED, Outcome.FAILED),
        "refused, witness restarted": (REFUSED, RESTARTED, Outcome.UNMEASURED, Outcome.FAILED),
        "not read back": (
            SERVED,
            replace(SOUND, is_read_back=False),
            Outcome.UNMEASURED,
            Outcome.UNMEASURED,
        ),
        "witness still down": (
            SERVED,
            replace(SOUND, is_down=True),
            Outcome.UNMEASURED,
            Outcome.UNMEASURED,
        ),
        "outage at the tolerance": (
            SERVED,
            replace(SOUND, outage=45),
            Outcome.SURVIVED,
            Outcome.SURVIVED,
        ),
        "slow and silent": (
            SERVED,
            replace(SLOW, fault=WitnessFault.SILENT),
            Outcome.FAILED,
            Outcome.FAILED,
        ),
        "lost write despite a restart": (
            SERVED,
            replace(RESTARTED, lost=1),
            Outcome.FAILED,
            Outcome.FAILED,
        ),
    },
)
def test_a_witness_replaces_the_service_check_only_where_there_is_data(
    check: ServiceCheck, seen: Witnessed, with_data: Outcome, without_data: Outcome
) -> None:
    intent = witnessed(replace(INTENTS["good"], shown=Shown(checks={WEB: check})), seen)
    assert assess_intent(intent).outcome is with_data
    assert assess_intent(replace(intent, with_data=())).outcome is without_data


@named_rows(
    ("check", "seconds", "codes", "outcome"),
    {
        "tolerated": (REFUSED, 20, [], Outcome.SURVIVED),
        "too long": (SERVED, 90, [], Outcome.UNMEASURED),
        "too long, beside a tolerated outage": (REFUSED, 90, [], Outcome.UNMEASURED),
        "too long at the Service": (replace(REFUSED, seconds=46), 20, [], Outcome.FAILED),
        "real requests kept failing": (SERVED, 20, [KEEPS_FAILING], Outcome.UNMEASURED),
    },
)
def test_a_witness_excuses_only_short_failures_at_the_front_door(
    check: ServiceCheck, seconds: float, codes: list[str], outcome: Outcome
) -> None:
    failures = (Burst(0, seconds, 99),)
    door = DoorResult("Ingress web", why="unexplained", pods=2, failures=failures, together=99)
    weaknesses = tuple(Weakness(code, "", "") for code in codes)
    shown = Shown(checks={WEB: check}, front_door=door, weaknesses=weaknesses)
    assert assess_intent(witnessed(replace(INTENTS["good"], shown=shown), SOUND)).outcome is outcome


@pytest.mark.parametrize(
    ("check", "seconds", "codes", "outcome"),
    [
        (SERVED, 20, [], Outcome.SURVIVED),
        (ServiceCheck(Served.NO, method=Method.ENDPOINTS, seconds=99), 90, [], Outcome.FAILED),
        (SERVED, 20, [KEEPS_FAILING], Outcome.UNMEASURED),
    ],
)
def test_what_a_witness_excuses_hides_no_other_check(check, seconds, codes, outcome):
    door = DoorResult("Ingress web", Served.NO, pods=2, failures=(Burst(0, seconds, 99),))
    weaknesses = tuple(Weakness(code, "", "") for code in codes)
    shown = Shown(checks={WEB: check}, front_door=door, weaknesses=weaknesses)
    assert assess_intent(witnessed(replace(INTENTS["good"], shown=shown), SOUND)).outcome is outcome


@pytest.mark.parametrize(("seconds", "outcome"), [(38, Outcome.SURVIVED), (50, Outcome.FAILED)])
def test_a_failover_counts_beyond_the_tolerance(seconds: float, outcome: Outcome) -> None:
    intent = replace(INTENTS["leader"], shown=Shown(failover=Failover(seconds)))
    assert assess_intent(witnessed(intent, SOUND)).outcome is outcome


@pytest.mark.parametrize(
    "name", [name for name in INTENTS if assess_intent(INTENTS[name]).workloads]
)
def test_a_loss_fails_every_kill(name: str) -> None:
    intent = INTENTS[name]
    workload = list(assess_intent(intent).workloads)[-1]
    assessment = assess_intent(witnessed(intent, LOST, workload))
    assert assessment.outcome is Outcome.FAILED
    assert assessment.weaknesses[0][0] == workload
    assert assessment.weaknesses[0][1].code == "losesData"


def codes_of(intent: Intent) -> list[str]:
    return [weakness.code for _, weakness in assess_intent(intent).weaknesses]


def test_endpoints_are_no_weakness_beside_a_witness() -> None:
    shown = Shown((Weakness("noReadyEndpoint", "no pod was Ready"),), checks={WEB: NO_ENDPOINT})
    intent = replace(INTENTS["good"], shown=shown)
    assert codes_of(intent) == ["noReadyEndpoint"]
    assert codes_of(witnessed(intent, SOUND)) == []
    assert codes_of(witnessed(intent, replace(SLOW, lost=2))) == ["losesData", "longOutage"]


@pytest.mark.parametrize("with_data", [(WEB,), ()])
def test_a_stateless_service_has_no_failover_to_check(with_data: tuple[str, ...]) -> None:
    intent = replace(witnessed(INTENTS["good"], SLOW), with_data=with_data)
    ((_, weakness),) = assess_intent(intent).weaknesses
    assert ("failover" in weakness.remedy) is bool(with_data)


def test_what_a_witness_lacks_is_a_blind_spot() -> None:
    blind = replace(SOUND, lost=None, is_read_back=False, checks_replicas=False)
    connected = replace(INTENTS["good"], shown=Shown(checks={WEB: CONNECTED}))
    texts = [
        assess_intent(witnessed(connected, seen)).describe_coverage(with_step=False)
        for seen in (SOUND, blind)
    ]
    assert texts == [
        "checked by its witness",
        "checked by its witness; data and replicas not checked",
    ]


@named_rows(
    ("name", "check", "outcome"),
    {
        "no Service check": ("good", ServiceCheck(), Outcome.UNMEASURED),
        "no timed failover": ("leader", ServiceCheck(), Outcome.UNMEASURED),
        "a tolerated outage explains them": ("good", REFUSED, Outcome.SURVIVED),
        "a failover explains them": ("good", ServiceCheck(is_failover=True), Outcome.SURVIVED),
    },
)
def test_a_missing_check_does_not_hide_lasting_errors(name, check, outcome):
    shown = Shown(checks={WEB: check}, weaknesses=(Weakness(KEEPS_FAILING, "", ""),))
    assert assess_intent(witnessed(replace(INTENTS[name], shown=shown), SOUND)).outcome is outcome
