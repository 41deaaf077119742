"""What Events and metrics may say of the workloads that a kill didn't hit."""

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action, TargetKind
from chaosd.evidence.strangers import without_strangers
from chaosd.evidence.wording.partial_drain import describe_full_drain
from chaosd.ledger.callers import Caller, Conduct, RealCallers
from chaosd.ledger.ledger import Intent, Result, Undo
from chaosd.ledger.partial_drain import PartialDrain, SomeWorkloads
from chaosd.ledger.shown import CheckCause, Served, ServiceCheck, Shown
from tests.ledger.ledgers import API, WEB, intent

STRANGER = "payroll/Deployment/salaries"


def test_what_a_full_drain_would_take_down_is_counted() -> None:
    drain = PartialDrain(taken_down=SomeWorkloads(count=1, names=(STRANGER,)))
    public = without_strangers(replace(intent(), shown=Shown(partial_drain=drain)))
    assert public.shown.partial_drain
    said = list(describe_full_drain(public.shown.partial_drain))
    assert said == ["A full drain would leave 1 workload without a Ready pod."]


def test_only_a_caller_that_has_opted_in_is_named() -> None:
    seen = (Caller(Conduct.WAITED, API, has_opted_in=True), Caller(Conduct.WAITED, STRANGER))
    public = without_strangers(replace(intent(), shown=Shown(callers=RealCallers(seen=seen))))
    assert public.shown.callers
    assert [caller.workload for caller in public.shown.callers.seen] == [API, None]


def test_another_workload_behind_the_service_is_not_named() -> None:
    why = "Service web also leads to Deployment salaries, which has not opted in"
    check = ServiceCheck(Served.NOT_MEASURED, why=why, cause=CheckCause.SIBLING_REFUSES)
    public = without_strangers(replace(intent(), shown=Shown(checks={WEB: check}, outage=check)))
    assert "salaries" not in repr(public)
    assert public.shown.checks[WEB].cause is CheckCause.SIBLING_REFUSES


def stopped_drain(why: str, last_step: str = "") -> Intent:
    """A drain that has evicted shop/web-1, and nothing else."""
    steps = tuple(replace(step, detail=last_step) for step in intent().steps)
    return replace(
        intent(),
        target=TargetKind.NODE,
        action=Action.DRAIN,
        undo=Undo("n1", "uid", "value"),
        result=Result.KILLED,
        took={WEB: ("web-1",)},
        steps=steps,
        detail=why,
        seen=why,
    )


@pytest.mark.parametrize(
    "why",
    [
        f"{STRANGER} has chaosd.io/enabled=false",
        "Job salaries would fail: payroll/x-1 [vetoed]",
        "not drained in time: 1 pod left; payroll/x-1: the disruption budget salaries allows none",
        "nothing would bring back: shop/web-salaries",
        "nothing would bring back: pods/salaries",
    ],
)
def test_a_stopped_drain_does_not_name_what_stopped_it(why: str) -> None:
    public = without_strangers(stopped_drain(why))
    assert "salaries" not in repr(public)
    assert "chaosd history" in public.shortfall


def test_a_stopped_drain_keeps_its_code_and_is_still_incomplete() -> None:
    refusal = "the pod has opted out: payroll/salaries-1 [vetoed]"
    public = without_strangers(stopped_drain(f"payroll/salaries-1: {refusal}", refusal))
    assert public.shortfall.startswith("stopped early: ")
    assert public.shortfall.endswith(" [vetoed]")


@pytest.mark.parametrize(
    "why", [f"shop/web-1 of {WEB} has 2/3 Ready", "may not create pods/eviction (chaosd.io/x)"]
)
def test_a_reason_that_names_no_stranger_is_published(why: str) -> None:
    assert without_strangers(stopped_drain(why)).detail == why
