"""When any write of an attempt fails, no kill repeats and the ledger stays accurate."""

import json
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import pytest

from chaosd.config.model import BudgetMode, Limits
from chaosd.evidence.wording.account import tell_intent
from chaosd.http import Reply
from chaosd.ledger.ledger import Result
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.sandbox import Denial
from tests.support.scenes import troubles as on
from tests.support.scenes.drains import drains, taints
from tests.support.scenes.drains import shop as nodes
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import TOO_LATE_TO_WAIT, Scene, codes, configured, only, policy

STRIKE = {BudgetMode.RESPECT: "/eviction$", BudgetMode.BYPASS: "/pods/[^/]+$"}
VERBS = {BudgetMode.RESPECT: ("create",), BudgetMode.BYPASS: ("delete",)}


# ------------------------------------------------------------------ the strike


@dataclass
class Strike:
    """How the kill goes wrong, and what is true afterwards."""

    rule: dict[str, Any]
    result: str
    victims: int
    detail: str = ""
    verdict: bool = field(init=False)

    def __post_init__(self) -> None:
        self.verdict = self.result == "killed"


STRIKES = {
    "403": Strike({"do": "status", "status": 403}, "failed", 0, "403"),
    "404": Strike({"do": "status", "status": 404}, "failed", 0, "there was no such pod"),
    "409": Strike({"do": "status", "status": 409}, "failed", 0, "changed"),
    "422": Strike({"do": "status", "status": 422}, "failed", 0, "422"),
    "429": Strike({"do": "status", "status": 429}, "refused", 0, "429"),
    "500 before": Strike({"do": "status", "status": 500}, "failed", 0, "still there"),
    "500 after": Strike({"do": "status", "status": 500, "when": "after"}, "killed", 1),
    "lost before": Strike({"do": "lost"}, "failed", 0, "no late request can kill it"),
    "lost after": Strike({"do": "lost", "when": "after"}, "killed", 1),
    "late": Strike({"do": "delay", "seconds": 12.0, "when": "after"}, "killed", 1),
    "never in time": Strike({"do": "delay", "seconds": 12.0}, "failed", 0, "still there"),
}


@pytest.mark.parametrize("pdb", list(STRIKE))
@pytest.mark.parametrize("name", STRIKES)
def test_the_outcome_of_every_kill_is_known_and_true(name: str, pdb: BudgetMode) -> None:
    """What was answered is settled as answered; what was not is fenced, seen, and settled."""
    case = STRIKES[name]
    if pdb is BudgetMode.BYPASS and case.result == "killed":
        case = Strike(case.rule, "unclear", 1)  # a deletion leaves no mark on the pod
    scene = Scene(configured(policy(pdb=pdb)), on.shop)
    process = scene.leader()
    scene.fault(verbs=VERBS[pdb], path=STRIKE[pdb], count=1, **case.rule)
    scene.asked()
    process.attempt()
    struck = [
        request
        for request in scene.asked()
        if request.verb in VERBS[pdb] and "/pods/" in request.path
    ]
    assert len(struck) == 1
    scene.run(20)
    (intent,) = scene.ledger().outcomes.values()
    assert intent.result is not None
    assert (str(intent.result), len(scene.victims())) == (case.result, case.victims)
    assert case.detail in intent.detail
    assert bool(intent.verdict) is case.verdict
    assert bool(scene.ledger().last_kills) is bool(case.victims)


class Gateway:
    """Between chaosd and the API server: it repeats a request whose answer it has lost."""

    def __init__(self, where: str) -> None:
        self.where, self.repeated = where, 0
        self.transport: Any = None

    def __call__(self, transport: Any) -> Gateway:
        self.transport = transport
        return self

    def send(self, method: str, path: str, *args: Any) -> Any:
        if re.search(self.where, f"{method} {path}"):
            self.repeated += 1
            self.transport.send(method, path, *args)
        return self.transport.send(method, path, *args)


@pytest.mark.parametrize("where", ["DELETE .*/pods/", "POST .*/eviction"])
def test_limits_hold_behind_a_gateway_that_repeats_requests(where: str) -> None:
    """The answer to the second one is a 404 or 409, though the pod is gone: it counts, and says
    nothing about the workload."""
    pdb = BudgetMode.BYPASS if "DELETE" in where else BudgetMode.RESPECT
    scene = Scene(configured(policy(pdb=pdb), limits=Limits(per_hour=2)), on.shop)
    gateway = Gateway(where)
    process = scene.leader(through=gateway)
    results = []
    for _ in range(4):
        results.append(process.attempt().result)
        scene.run(20)
    assert results == ["unclear", "unclear", "skipped", "skipped"]
    assert (len(scene.victims()), gateway.repeated) == (2, 2)
    outcomes = scene.ledger().outcomes.values()
    assert {(outcome.result, outcome.verdict) for outcome in outcomes} == {(Result.UNCLEAR, None)}
    assert len(scene.ledger().last_kills) == len({outcome.workload for outcome in outcomes})


DENIED = 'admission webhook "drain.example.com" denied the request: the operator will roll the pod'


class Webhook:
    """It denies each eviction with this status, and has its ``operator`` move the pod later."""

    def __init__(self, status: int, operator: Callable[[str], None]) -> None:
        self.status, self.operator = status, operator
        self.transport: Any = None

    def __call__(self, transport: Any) -> Webhook:
        self.transport = transport
        return self

    def send(self, method: str, path: str, *args: Any) -> Any:
        if not path.endswith("/eviction"):
            return self.transport.send(method, path, *args)
        self.operator(path.split("/")[-2])
        status = {"kind": "Status", "status": "Failure", "message": DENIED, "code": self.status}
        return Reply(self.status, {}, json.dumps(status).encode())


@pytest.mark.parametrize("moves", [True, False])
@pytest.mark.parametrize("status", [400, 403, 429, 500])
def test_an_eviction_that_a_webhook_denies_counts_until_the_pod_has_stayed(
    status: int, moves: bool
) -> None:
    """Its operator may carry it out: no more pods go than the limit allows, and the workload is not
    judged. Where the pod is still there at the deadline, the limit is given back."""
    item = policy(limits=Limits(per_hour=1))
    scene = Scene(configured(item), on.shop)

    def operator(name: str) -> None:
        if moves:
            scene.at(scene.seconds() + 15, lambda: scene.cluster.remove("pods", "shop", name))

    process = scene.leader(through=Webhook(status, operator))
    assert process.attempt().result == "unclear"
    assert only(scene).detail == DENIED
    scene.run(40)
    assert codes(process.attempt(scene.now())) == {Code.LIMIT_PER_HOUR}
    scene.run(40)
    intent = only(scene)
    assert (intent.result, intent.verdict) == (Result.UNCLEAR if moves else Result.REFUSED, None)
    assert "the admission webhook drain.example.com" in tell_intent(intent).next_step
    assert process.attempt(scene.now()).result == ("skipped" if moves else "unclear")
    assert [event["reason"] for event in scene.events()][:2] == ["ChaosUnclear"] * 2


@pytest.mark.slow
def test_a_drain_that_a_webhook_denies_gives_its_limit_back_when_all_pods_have_stayed() -> None:
    """The node is back long before; that its workloads are healthy doesn't tell whether a pod was
    moved."""
    scene = Scene(configured(drains()), nodes)
    process = scene.leader(through=Webhook(403, lambda _: None))
    assert process.attempt(policy="nodes").result == "begun"
    scene.run(150)
    assert (only(scene).result, taints(scene)) == (Result.UNCLEAR, [])
    scene.run(120)
    assert only(scene).result is Result.REFUSED
    assert scene.ledger().last_kills == {}


def two_budgets(cluster: Cluster) -> None:
    on.web(3, opt_in=True)(cluster)
    scenarios.pdb(cluster, "shop", "web", min_available=1)


def test_a_second_budget_that_came_meanwhile_is_a_refusal() -> None:
    """The Eviction API answers 500 for it, and nothing happened."""
    scene = Scene(fill=two_budgets)

    def another() -> None:
        scenarios.pdb(scene.cluster, "shop", "late", match={"app": "web"}, min_available=1)

    ended = scene.leader(through=Hook("/eviction", another)).attempt()
    assert ended.result == "refused"
    assert ended.intent
    assert "more than one PodDisruptionBudget" in ended.intent.detail
    assert scene.victims() == []


def test_a_victim_that_was_replaced_meanwhile_is_not_killed() -> None:
    """Its UID and resourceVersion are preconditions: the new pod of that name stays."""
    scene = Scene(fill=on.shop)

    def replace() -> None:
        scene.cluster.remove("pods", "shop", "cart-0")
        scene.settle()

    process = scene.leader(through=Hook("cart-0/eviction", replace))
    for number in range(6):
        process.ended.clear()
        process.step("lead")
        ended = process.attempt(workload=on.CART)
        if ended.intent and ended.intent.victim.name == "cart-0":
            break
        scene.run(5 + number)
    assert ended.result == "unclear"
    assert "shop/cart-0" not in scene.victims()


@pytest.mark.parametrize("when", ["before", "after"])
def test_an_unanswered_reservation_is_looked_up(when: str) -> None:
    """If it is in the ledger the kill goes on, and else it is written again: one pod goes."""
    scene = Scene(fill=on.shop)
    process = scene.leader()
    scene.fault(do="lost", when=when, verbs=("patch",), path="/configmaps/", count=1)
    assert process.attempt().result == "killed"
    assert (len(scene.victims()), only(scene).result) == (1, Result.KILLED)


# ------------------------------------------------------------------ the settlement


def test_while_a_kills_outcome_is_unknown_nothing_else_starts() -> None:
    """Neither an answer nor a fence: the intent stays open, and every slot says why it waits."""
    scene = Scene(fill=on.shop)
    process = scene.leader()
    scene.fault(do="lost", when="after", verbs=("create",), path="/eviction$", count=1)
    scene.sandbox.api.access.deny(Denial("patch", "", "pods/status"))
    assert process.attempt().result == "unknown"
    scene.run(60)
    assert codes(process.attempt(scene.now() - TOO_LATE_TO_WAIT)) == {Code.UNSETTLED_INTENT}
    assert len(scene.victims()) == 1
    scene.sandbox.api.access.allow_all()
    scene.run(5)
    (intent,) = scene.ledger().outcomes.values()
    assert intent.result is Result.UNCLEAR  # by now the pod is gone
