"""How the planner, the report and ``chaosd try`` treat one workload, without a cluster."""

from datetime import timedelta
from types import SimpleNamespace
from typing import NamedTuple

from chaosd.config.model import TargetKind
from chaosd.k8s.meta import Object
from chaosd.k8s.workloads import Workload
from chaosd.kill.guards import VictimChecks
from chaosd.kill.survey import survey
from chaosd.ledger.ledger import Ledger
from chaosd.review.preview import Preview
from chaosd.risks.selection import Selection
from chaosd.schedule.times import MeanTime
from chaosd.tryout.advice import tell_refusal
from chaosd.victims.opt_in import UNMARKED
from chaosd.victims.workloads import candidate_of
from tests.victims.subjects import NOW, meta, sift

_NO_BUDGETS = SimpleNamespace(
    client=lambda: None, pages=lambda *_: (), cluster=SimpleNamespace(unread=())
)


class Treatment(NamedTuple):
    is_planned: bool
    spared_in_report: str | None
    step_of_try: str | None


def treatment_of(workload: Workload) -> Treatment:
    """Judge a workload of the namespace shop by a policy with ``meanTimeBetweenKills``."""
    rules = sift(schedule=MeanTime(timedelta(days=1), timedelta(hours=1)))
    reasons = rules.reasons(workload, UNMARKED)
    candidate = candidate_of(rules, workload, UNMARKED, reasons)
    surveyed = survey(rules.scope, None, lambda *_: [candidate])
    namespaces = {"shop": Object(meta({"name": "shop", "namespace": ""}))}
    preview = Preview(rules.scope, Ledger(), {TargetKind.POD: None}, VictimChecks(()), None)
    selection = Selection(
        rules.scope.configuration, namespaces, _NO_BUDGETS, NOW, lambda _: preview
    )
    selection.add(workload)
    spared = selection._answers[str(workload.key)].spared
    step = tell_refusal(workload.key, reasons[0]).next_step if reasons else None
    return Treatment(bool(surveyed.rates), spared, step)
