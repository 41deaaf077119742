"""The helper pod: its arguments, its manifest, and its creation."""

import dataclasses
from typing import Any

import msgspec
import pytest

from chaosd.calls import ServerFault, Unanswered
from chaosd.helper.__main__ import utc
from chaosd.ledger.ledger import Intent, Step, StepAction, StepState, Undo, Victim
from chaosd.victims.helper import fence, helper_name, helper_pod, strike
from chaosd.victims.target import Struck
from chaosd.victims.timing import GRACE
from tests.support.intents import ID
from tests.support.lab import Lab
from tests.support.sandbox import Denial, Rule
from tests.victims.helpers import (
    BOTH,
    CRASH,
    EARLY,
    FIRST,
    HELPER,
    LATE,
    PODS,
    helper_lab,
    helper_pod_of,
    order,
)

FAILED = StepState.FAILED


@pytest.fixture
def lab() -> Lab:
    return helper_lab()


# ---- what it is


def told(intent: Intent, step: Step) -> list[str]:
    """The arguments of its program."""
    arguments: list[str] = helper_pod(intent, step)["spec"]["containers"][0]["args"]
    return arguments


@BOTH
def test_the_manifest_says_what_the_pod_may_and_for_how_long(lab: Lab, action: StepAction) -> None:
    """Privileged on the very node, without a token, once, for a minute at most."""
    intent, step = order(lab, action)
    manifest = helper_pod(intent, step)
    assert manifest["metadata"] == {
        "name": f"chaosd-helper-{ID}",
        "namespace": "chaosd-helper",
        "labels": {
            "app.kubernetes.io/name": "chaosd-helper",
            "chaosd.io/helper": str(action),
            "chaosd.io/intent": ID,
            "sidecar.istio.io/inject": "false",
            "istio.io/dataplane-mode": "none",
            "kuma.io/sidecar-injection": "disabled",
        },
        "annotations": {
            "linkerd.io/inject": "disabled",
            "consul.hashicorp.com/connect-inject": "false",
        },
    }
    spec = manifest["spec"]
    [container] = spec.pop("containers")
    assert spec == {
        "nodeName": step.victim.node,
        "restartPolicy": "Never",
        "activeDeadlineSeconds": 60,
        "terminationGracePeriodSeconds": 1,
        "hostPID": True,
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "tolerations": [{"operator": "Exists"}],
    }
    assert container["image"] == HELPER.image
    assert container["command"] == ["python", "-m", "chaosd.helper"]
    security = container["securityContext"]
    assert "privileged" not in security
    assert security["runAsUser"] == 0
    added = {StepAction.REBOOT: ["SYS_BOOT"], StepAction.CRASH: ["KILL"]}[action]
    assert security["capabilities"] == {"drop": ["ALL"], "add": added}
    assert container["resources"]["limits"] == {"memory": "64Mi"}


@BOTH
def test_the_helper_program_understands_its_arguments(lab: Lab, action: StepAction) -> None:
    """The victim's identity, from the reservation until 30 s after the last moment to kill."""
    intent, step = order(lab, action)
    does, _, identity, _, begin, _, end = told(intent, step)[:7]
    assert (does, identity) == (str(action), step.victim.identity)
    assert (utc(begin), utc(end)) == (step.reserved_at, step.strike_by + GRACE)


@BOTH
def test_the_helper_does_not_outlast_its_window(lab: Lab, action: StepAction) -> None:
    """A window that closes sooner for actions closes for the helper too."""
    intent, step = order(lab, action)
    closes = step.strike_by + EARLY
    intent = msgspec.structs.replace(intent, window_until=closes)
    assert utc(told(intent, step)[6]) == closes


def test_only_a_reboot_without_a_drain_skips_the_sync(lab: Lab) -> None:
    intent, step = order(lab, StepAction.REBOOT)
    drained = msgspec.structs.replace(intent, undo=Undo(step.victim.name, step.victim.uid, ID))
    assert told(intent, step)[7:] == ["--no-sync"]
    assert told(drained, step)[7:] == []


def test_its_name_is_a_legal_name() -> None:
    """Whatever the intent."""
    assert len(helper_name(ID)) < 63


# ---- making it


@BOTH
def test_a_kill_makes_the_pod_once(lab: Lab, action: StepAction) -> None:
    """Then it is under way; one that is there already is as good."""
    intent, step = order(lab, action)
    lab.requests()
    made = Struck(None, f"helper pod {helper_name(ID)} was created")
    assert strike(lab.reads, intent, step, 5.0) == made
    assert lab.asked() == [f"create {PODS}"]
    again = strike(lab.reads, intent, step, 5.0)
    assert (again.state, "already" in again.detail) == (None, True)
    stored = helper_pod_of(lab) or {}
    assert stored["spec"]["nodeName"] == step.victim.node


@pytest.mark.parametrize(
    "rule",
    [
        Rule(do="status", status=403, verbs=("create",)),
        Rule(do="status", status=422, verbs=("create",)),
        Rule(do="status", status=429, verbs=("create",)),
    ],
)
def test_a_denied_helper_pod_is_a_failure(lab: Lab, rule: Rule) -> None:
    """As with a quota, or a namespace that does not allow privileged pods: nothing happened."""
    lab.fault(rule)
    intent, step = order(lab, CRASH)
    struck = strike(lab.reads, intent, step, 5.0)
    assert struck.state is FAILED
    assert struck.detail.startswith(f"no helper pod was created: {rule.status}")


def test_without_its_namespace_or_a_connection_it_fails(lab: Lab) -> None:
    """A namespace that nobody made, a permission that is missing, a refused connection."""
    intent, step = order(lab, CRASH, helper=dataclasses.replace(HELPER, namespace="none"))
    assert 'namespaces "none" not found' in strike(lab.reads, intent, step, 5.0).detail
    intent, step = order(lab, CRASH)
    lab.sandbox.access.deny(Denial("create", "", "pods"))
    struck = strike(lab.reads, intent, step, 5.0)
    assert (struck.state, "cannot create" in struck.detail) == (FAILED, True)
    lab.transport.refused = True
    assert strike(lab.reads, intent, step, 5.0).state is FAILED


@pytest.mark.parametrize(
    "changes",
    [
        {"helper": None},
        {"victim": Victim("shop", "web-1", "u", "1", "", container="app", identity=FIRST)},
        {"victim": Victim("shop", "web-1", "u", "1", "node-a", container="app")},
    ],
)
def test_an_impossible_order_is_not_sent(lab: Lab, changes: dict[str, Any]) -> None:
    """Without a place for it, a node or something to know the victim by, nothing is sent."""
    intent, step = order(lab, CRASH, **changes)
    lab.requests()
    struck = strike(lab.reads, intent, step, 5.0)
    assert (struck.state, "can crash" in struck.detail) == (FAILED, True)
    assert lab.asked() == []


@pytest.mark.parametrize("when", ["before", "after"])
@pytest.mark.parametrize("do", ["lost", "status"])
def test_a_lost_answer_leaves_it_open(lab: Lab, do: Any, when: Any) -> None:
    """The pod may have been made, and nothing is sent again."""
    lab.fault(Rule(do=do, when=when, verbs=("create",), count=1))
    intent, step = order(lab, CRASH)
    lab.requests()
    with pytest.raises((Unanswered, ServerFault)):
        strike(lab.reads, intent, step, 5.0)
    assert lab.asked() == [f"create {PODS}"]
    assert fence(lab.reads, intent, step, lab.clock.now() + EARLY) == Struck(None)
    known = fence(lab.reads, intent, step, lab.clock.now() + LATE)
    if when == "before":
        assert known == Struck(FAILED, "no helper pod exists, and nothing was killed")
