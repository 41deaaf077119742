"""Killing and fencing pods: every response of the API server, and lost responses."""

import json
from typing import Any

import msgspec
import pytest

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Answered, CallFailed
from chaosd.config.model import BudgetMode
from chaosd.ledger.ledger import Intent, Step, StepAction, StepState, Victim
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.target import Struck
from tests.support import scenarios
from tests.support.clock import VirtualClock
from tests.support.intents import reserved
from tests.support.lab import Lab
from tests.support.sandbox import Rule
from tests.support.scripted import NO_RETRIES, ScriptedTransport, reply
from tests.victims.scopes import pods_of

RESPECT, BYPASS = BudgetMode.RESPECT, BudgetMode.BYPASS
BOTH = pytest.mark.parametrize("pdb", [RESPECT, BYPASS])
HEADROOM = "The disruption budget web needs 3 healthy pods and has 3 currently"


@pytest.fixture
def lab() -> Lab:
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)
        scenarios.pdb(cluster, "shop", "web", min_available=2)
    return lab


def victim(lab: Lab, **changes: Any) -> Victim:
    pod = lab.reads.pod("shop", pods_of(lab, "shop", "web")[0])
    assert pod is not None
    result = Victim(pod.namespace, pod.name, pod.uid, pod.resource_version, pod.node)
    return msgspec.structs.replace(result, **changes)


def intent(
    lab: Lab,
    struck: Victim,
    pdb: BudgetMode = RESPECT,
    grace: int | None = None,
    id: str = "a1",  # noqa: A002
) -> tuple[Intent, Step]:
    action = StepAction.EVICT if pdb is RESPECT else StepAction.DELETE
    return reserved(struck, lab.clock.now(), action, id=id, pdb=pdb, grace_period_seconds=grace)


def strike(lab: Lab, struck: Victim, pdb: BudgetMode = RESPECT, grace: int | None = None) -> Any:
    made, step = intent(lab, struck, pdb, grace)
    try:
        return PodTarget(lab.reads).strike(made, step, 5.0)
    except Answered as error:  # as whoever strikes takes it
        return Struck(StepState.FAILED, str(error))


@BOTH
@pytest.mark.parametrize(
    ("changes", "detail"),
    [
        ({"name": "nobody"}, "there was no such pod; the pod is gone"),
        ({"uid": "another"}, "the pod has changed; the pod is gone"),
        ({"resource_version": "1"}, "the pod has changed"),
    ],
)
def test_another_pod_is_not_killed(
    lab: Lab, pdb: BudgetMode, changes: dict[str, str], detail: str
) -> None:
    """The same pod, untouched, is certain; of one that is gone nobody knows who took it."""
    struck = strike(lab, victim(lab, **changes), pdb)
    certain = "resource_version" in changes
    assert struck.state is (StepState.FAILED if certain else StepState.UNCLEAR)
    assert detail in struck.detail
    assert lab.sandbox.journal.removals == []


def test_a_budget_refusal_keeps_its_message(lab: Lab) -> None:
    """The outcome says which budget, what it needs and what it has; a bypass goes through."""
    with lab.cluster.edit("poddisruptionbudgets.policy", "shop", "web") as item:
        item["spec"]["minAvailable"] = 3
    scenarios.settle(lab.cluster)
    chosen = victim(lab)
    struck = strike(lab, chosen)
    assert (struck.state, HEADROOM in struck.detail) == (StepState.REFUSED, True)
    assert lab.sandbox.journal.removals == []
    assert strike(lab, chosen, BYPASS).state is StepState.KILLED


def test_a_kill_has_a_timeout_on_client_and_server(lab: Lab) -> None:
    """The server is told whole seconds, and we wait a second longer, but at least one."""
    chosen = victim(lab)
    for left, bound in ((5.9, "5s"), (1.0, "1s"), (0.3, "1s")):
        transport = ScriptedTransport([reply(201, b"{}")])
        reads = ClusterClient(Api(transport, VirtualClock().server, retry=NO_RETRIES))
        made, step = intent(lab, chosen)
        PodTarget(reads).strike(made, step, left)
        [sent] = transport.sent
        assert sent.query == [("timeout", bound)]
        assert sent.timeout == float(bound[:-1]) + 1.0
        options = json.loads(sent.body or b"")["deleteOptions"]
        assert options["preconditions"] == {
            "uid": chosen.uid,
            "resourceVersion": chosen.resource_version,
        }
        assert "gracePeriodSeconds" not in options


# ---- fencing what nobody knows the outcome of


def fence(lab: Lab, struck: Victim, id: str = "a1") -> Any:  # noqa: A002
    made, step = intent(lab, struck, id=id)
    return PodTarget(lab.reads).fence(made, step, step.reserved_at)


@BOTH
def test_a_late_kill_fails_after_a_fence(lab: Lab, pdb: BudgetMode) -> None:
    """A kill that was on its way finds another resourceVersion and is refused."""
    chosen = victim(lab)
    assert fence(lab, chosen).state is StepState.FAILED
    assert strike(lab, chosen, pdb).state is StepState.FAILED
    assert lab.sandbox.journal.removals == []


def test_every_intent_has_its_own_fence(lab: Lab) -> None:
    """A pod that an earlier intent fenced and that was chosen again is touched again."""
    fence(lab, victim(lab), "first")
    chosen = victim(lab)
    assert fence(lab, chosen, "second").state is StepState.FAILED
    assert strike(lab, chosen).state is StepState.FAILED


def test_a_pod_that_is_gone_may_have_been_killed(lab: Lab) -> None:
    """Nothing shows who removed it."""
    chosen = victim(lab)
    lab.cluster.remove("pods", "shop", chosen.name)
    assert fence(lab, chosen).state is StepState.UNCLEAR


def test_a_replaced_pod_is_unclear_and_its_successor_is_left_alone() -> None:
    """A StatefulSet's next pod of that name is not touched."""
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.stateful_set(cluster, "shop", "web", 1)
    chosen = victim(lab)
    lab.cluster.remove("pods", "shop", chosen.name)
    scenarios.settle(lab.cluster)
    heir = lab.cluster.get("pods", "shop", chosen.name) or {}
    assert heir["metadata"]["uid"] != chosen.uid
    assert fence(lab, chosen).state is StepState.UNCLEAR
    assert lab.cluster.get("pods", "shop", chosen.name) == heir


@pytest.mark.parametrize("status", [409, 422])
@pytest.mark.parametrize("same", [True, False])
def test_a_refused_fence_is_investigated(lab: Lab, status: int, same: bool) -> None:
    """409 and 422 mean another pod only if another pod is there; otherwise nothing is known."""
    chosen = victim(lab) if same else victim(lab, uid="another")
    lab.fault(Rule(do="status", status=status, verbs=("patch",)))
    if same:
        with pytest.raises(CallFailed):
            fence(lab, chosen)
    else:
        assert fence(lab, chosen).state is StepState.UNCLEAR
