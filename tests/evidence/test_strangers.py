"""What Events and metrics may say of the workloads that a kill didn't hit."""

from __future__ import annotations

from msgspec.structs import replace

from chaosd.config.model import TargetKind
from chaosd.evidence.strangers import without_strangers
from chaosd.evidence.wording.partial_drain import describe_full_drain
from chaosd.ledger.callers import Caller, Conduct, RealCallers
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


def test_a_stopped_drain_does_not_name_the_pod_that_stopped_it() -> None:
    why = f"pod payroll/salaries-1 has chaosd.io/enabled=false, unlike shop/web-1 of {WEB}"
    steps = tuple(replace(step, detail=why) for step in intent().steps)
    public = without_strangers(replace(intent(), target=TargetKind.NODE, detail=why, steps=steps))
    hidden = why.replace("payroll/salaries-1", "(see chaosd history)")
    assert (public.detail, public.steps[0].detail) == (hidden, hidden)
