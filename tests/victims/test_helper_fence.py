"""When the outcome of a helper pod is known, and what it is."""

from datetime import timedelta
from typing import Any

import pytest

from chaosd.calls import CallFailed, Unanswered
from chaosd.ledger.ledger import StepAction, StepState
from chaosd.victims.helper import MARGIN, fence, helper_name, strike
from chaosd.victims.target import Struck
from chaosd.victims.timing import GRACE
from tests.support import scenarios
from tests.support.intents import ID
from tests.support.lab import Lab
from tests.support.sandbox import Denial, Rule
from tests.support.tables import named_rows
from tests.victims.helpers import (
    BOTH,
    CRASH,
    EARLY,
    HELPER,
    LATE,
    PODS,
    REBOOT,
    SECOND,
    Change,
    ended,
    helper_ended,
    helper_lab,
    helper_pod_of,
    helper_state,
    made_not,
    node_victim,
    nothing,
    order,
    past_its_deadline,
    pod_victim,
    pulling,
    restart,
    run_containers,
    running,
)

KILLED, REFUSED, FAILED = StepState.KILLED, StepState.REFUSED, StepState.FAILED


@pytest.fixture
def lab() -> Lab:
    return helper_lab()


# ---- what its end tells


def fenced(lab: Lab, action: StepAction, change: Change, after: timedelta) -> Struck:
    """Strike, let ``change`` happen, and look ``after`` the reservation."""
    intent, step = order(lab, action)
    assert strike(lab.reads, intent, step, 5.0).state is None
    change(lab)
    return fence(lab.reads, intent, step, step.reserved_at + after)


@BOTH
@named_rows(
    ("change", "early", "late", "detail"),
    {
        "exit 0": (ended(0), KILLED, KILLED, "as it was told"),
        "exit 3": (ended(3), REFUSED, REFUSED, "as it was told"),
        "exit 2": (ended(2), FAILED, FAILED, "as it was told"),
        "exit 4": (ended(4), None, REFUSED, "as it was told"),
        "exit 1": (ended(1), None, FAILED, "as it was told, and nothing was killed"),
        "exit 137": (ended(137), None, FAILED, "as it was told, and nothing was killed"),
        "past its deadline": (
            past_its_deadline,
            None,
            FAILED,
            "the helper pod Failed, and nothing was killed",
        ),
        "no change": (nothing, None, None, ""),
        "pulling": (pulling, None, None, ""),
        "running": (running, None, None, ""),
    },
)
def test_the_helpers_exit_gives_the_outcome(
    lab: Lab,
    action: StepAction,
    change: Change,
    early: StepState | None,
    late: StepState | None,
    detail: str,
) -> None:
    """What it says itself is believed; what it doesn't say is known once it can't kill any more.
    Its pod goes when the outcome is known, or when it is too late for it."""
    seen = fenced(lab, action, change, EARLY)
    assert seen.state is early
    assert (helper_pod_of(lab) is None) is (early is not None)
    lab = helper_lab()
    seen = fenced(lab, action, change, LATE)
    assert seen == Struck(late, detail)
    pod = helper_pod_of(lab)
    assert pod is None or "deletionTimestamp" in pod["metadata"]


@BOTH
def test_a_pod_of_another_intent_is_ignored(lab: Lab, action: StepAction) -> None:
    """Somebody made one of that name: it isn't believed, and it isn't chaosd's to remove."""

    def theirs(lab: Lab) -> None:
        ended(0)(lab)
        with lab.cluster.edit("pods", HELPER.namespace, helper_name(ID)) as item:
            item["metadata"]["labels"]["chaosd.io/intent"] = "another"

    assert fenced(lab, action, theirs, EARLY).state is None
    assert "deletionTimestamp" not in (helper_pod_of(lab) or {})["metadata"]


@BOTH
def test_the_step_stays_open_until_the_helpers_window_ends(lab: Lab, action: StepAction) -> None:
    """A helper that was made late may still kill, and clocks differ: its pod stays."""
    intent, step = order(lab, action)
    strike(lab.reads, intent, step, 5.0)
    last = step.strike_by + GRACE + MARGIN
    assert fence(lab.reads, intent, step, last) == Struck(None)
    assert "deletionTimestamp" not in (helper_pod_of(lab) or {})["metadata"]


@BOTH
def test_after_its_window_the_helper_is_deleted_and_awaited(lab: Lab, action: StepAction) -> None:
    """Nothing is said before the kubelet has seen its end; then nothing has happened."""
    intent, step = order(lab, action)
    strike(lab.reads, intent, step, 5.0)
    now = step.reserved_at + LATE
    lab.requests()
    for _ in range(3):
        assert fence(lab.reads, intent, step, now) == Struck(None)
    assert [line for line in lab.asked() if line.startswith("delete")] == [
        f"delete {PODS}/{helper_name(ID)}"
    ]
    lab.cluster.remove("pods", HELPER.namespace, helper_name(ID))
    gone = Struck(FAILED, "no helper pod exists, and nothing was killed")
    assert fence(lab.reads, intent, step, now) == gone


# ---- a helper that never runs


def rejected(lab: Lab) -> None:
    """As the kubelet of a full node says it."""
    with lab.cluster.edit("pods", HELPER.namespace, helper_name(ID)) as item:
        message = "Pod was rejected: Node didn't have enough resource: cpu"
        item["status"] = {"phase": "Failed", "reason": "OutOfcpu", "message": message}


def without_python(lab: Lab) -> None:
    """The image is not chaosd's."""
    terminated = {"exitCode": 128, "reason": "StartError", "message": '"python": not found'}
    helper_state(lab, {"terminated": terminated}, "Failed")


@BOTH
@pytest.mark.parametrize("after", [EARLY, LATE])
@pytest.mark.parametrize(
    ("helper", "why"),
    [(rejected, "helper pod: OutOfcpu: Pod was rejected"), (without_python, '"python": not found')],
)
def test_a_helper_that_cannot_run_fails_at_once(
    lab: Lab, action: StepAction, after: timedelta, helper: Change, why: str
) -> None:
    """Neither the next kill nor a halt waits for it, and the reason is kept."""
    seen = after_both(lab, action, helper, after=after)
    assert seen.state is FAILED
    assert why in seen.detail


def test_a_helper_may_be_rejected_after_its_own_reboot(lab: Lab) -> None:
    """The kubelet can report that before the new boot ID."""
    intent, step = order(lab, REBOOT)
    strike(lab.reads, intent, step, 5.0)
    rejected(lab)
    now = step.reserved_at + timedelta(seconds=30)
    assert fence(lab.reads, intent, step, now) == Struck(None)
    restart(lab)
    assert fence(lab.reads, intent, step, now).state is KILLED


@BOTH
def test_an_image_that_could_not_be_pulled_is_named(lab: Lab, action: StepAction) -> None:
    """The pod that said so is gone by then, but its Events are not."""

    def never_pulled(lab: Lab) -> None:
        for number, message in enumerate(("Error: ErrImagePull", "Failed to pull image: 401")):
            event = {
                "apiVersion": "v1",
                "kind": "Event",
                "metadata": {"namespace": HELPER.namespace, "name": f"pull-{number}"},
                "involvedObject": {"kind": "Pod", "name": helper_name(ID)},
                "reason": "Failed",
                "message": message,
            }
            lab.cluster.add("events", event)
        made_not(lab)

    why = "the helper pod could not start: Failed to pull image: 401"
    assert after_both(lab, action, never_pulled, after=LATE) == Struck(FAILED, why)


# ---- what became of the victim


def run(lab: Lab, container: str) -> None:
    run_containers(lab, pod_victim(lab).name, app=container)


def gone(lab: Lab, kind: str) -> None:
    victim = pod_victim(lab) if kind == "pods" else node_victim(lab)
    lab.cluster.remove(kind, victim.namespace, victim.name)


def replaced(lab: Lab) -> None:
    """Another pod of that name."""
    victim = pod_victim(lab)
    lab.cluster.remove("pods", "shop", victim.name)
    scenarios.pod(lab.cluster, "shop", victim.name)


DEEDS: list[tuple[StepAction, Change, str]] = [
    (CRASH, lambda lab: run(lab, SECOND), f"container app runs as {SECOND} now"),
    (CRASH, lambda lab: run(lab, ""), "container app has ended"),
    (REBOOT, restart, "the machine has restarted: boot ID 11111111-2222-4333-8444-555555555555"),
]
DELETIONS: list[tuple[StepAction, Change, str]] = [
    (CRASH, lambda lab: gone(lab, "pods"), "the pod is gone"),
    (CRASH, replaced, "the pod is gone"),
    (REBOOT, lambda lab: gone(lab, "nodes"), "the node is gone"),
]


def after_both(lab: Lab, action: StepAction, *changes: Change, after: timedelta = EARLY) -> Struck:
    """Once the outcome is known, the helper pod goes."""
    intent, step = order(lab, action)
    strike(lab.reads, intent, step, 5.0)
    for change in changes:
        change(lab)
    seen = fence(lab.reads, intent, step, step.reserved_at + after)
    pod = helper_pod_of(lab)
    assert pod is None or "deletionTimestamp" in pod["metadata"]
    return seen


@pytest.mark.parametrize(("action", "deed", "detail"), DEEDS)
@pytest.mark.parametrize("after", [EARLY, LATE])
@pytest.mark.parametrize("helper", [nothing, running, ended(0), ended(4), past_its_deadline])
def test_a_restart_counts_before_the_helper_reports_it(
    lab: Lab, action: StepAction, deed: Change, detail: str, after: timedelta, helper: Change
) -> None:
    """The status of its pod lags, and a reboot loses it."""
    assert after_both(lab, action, helper, deed, after=after) == Struck(KILLED, detail)


@pytest.mark.parametrize(("action", "deed", "detail"), DEEDS + DELETIONS)
@pytest.mark.parametrize("helper", [ended(2), ended(3), rejected])
def test_a_helper_that_did_nothing_is_not_counted_as_a_kill(
    lab: Lab, action: StepAction, deed: Change, detail: str, helper: Change
) -> None:
    """It still counts in limits."""
    unclear = Struck(StepState.UNCLEAR, f"{detail}, and the helper reported no kill")
    assert after_both(lab, action, helper, deed) == unclear


@pytest.mark.parametrize(("action", "deed", "detail"), DELETIONS)
def test_a_victim_that_is_gone_was_killed_only_if_the_helper_says_so(
    action: StepAction, deed: Change, detail: str
) -> None:
    """Somebody else has deleted it."""
    assert after_both(helper_lab(), action, running, deed).state is StepState.UNCLEAR
    assert after_both(helper_lab(), action, ended(0), deed) == Struck(KILLED, detail)


def test_another_container_of_the_pod_is_ignored(lab: Lab) -> None:
    """A sidecar that restarts meanwhile is not the victim."""
    seen = fenced(lab, CRASH, lambda lab: run_containers(lab, pod_victim(lab).name, log=""), EARLY)
    assert seen == Struck(None)


@BOTH
@pytest.mark.parametrize("helper", [running, pulling, made_not])
def test_an_absent_victim_counts_as_killed(lab: Lab, action: StepAction, helper: Change) -> None:
    """A machine that does not come back from its restart, or a node that nobody can ask."""

    def away(lab: Lab) -> None:
        helper(lab)
        scenarios.set_node_ready(lab.cluster, "node-a", False)
        scenarios.set_pod_ready(lab.cluster, "shop", pod_victim(lab).name, False)

    assert fenced(lab, action, away, EARLY) == Struck(None)
    seen = fenced(helper_lab(), action, away, LATE)
    assert seen.state is KILLED
    assert seen.detail.endswith("is not Ready, and its helper did not report: assumed killed")


# ---- looking goes wrong


@BOTH
@pytest.mark.parametrize("path", ["/chaosd-helper/pods/", "/(shop/pods|nodes)/"])
def test_an_unreadable_outcome_is_unknown(lab: Lab, action: StepAction, path: str) -> None:
    """Neither the helper nor its victim: a later check tells."""
    intent, step = order(lab, action)
    strike(lab.reads, intent, step, 5.0)
    helper_ended(lab, 3)
    lab.fault(Rule(do="lost", verbs=("get",), path=path))
    with pytest.raises(CallFailed):
        fence(lab.reads, intent, step, step.reserved_at + EARLY)
    lab.sandbox.faults.clear()
    assert fence(lab.reads, intent, step, step.reserved_at + EARLY).state is REFUSED


@pytest.mark.parametrize("when", ["before", "after"])
def test_a_deletion_without_an_answer_is_tried_again(lab: Lab, when: Any) -> None:
    """The outcome is told once the helper's pod is gone, or known to be."""
    lab.fault(Rule(do="lost", when=when, verbs=("delete",), count=1))
    intent, step = order(lab, CRASH)
    strike(lab.reads, intent, step, 5.0)
    run(lab, SECOND)
    with pytest.raises(Unanswered):
        fence(lab.reads, intent, step, step.reserved_at + EARLY)
    assert fence(lab.reads, intent, step, step.reserved_at + EARLY).state is KILLED


def test_the_outcome_is_reported_without_permission_to_delete(lab: Lab) -> None:
    """A pod that has ended and stays behind does no harm."""
    lab.sandbox.access.deny(Denial("delete", "", "pods"))
    assert fenced(lab, CRASH, ended(0), EARLY).state is KILLED
    assert helper_pod_of(lab) is not None


def test_an_intent_without_a_helper_has_failed(lab: Lab) -> None:
    """Nothing can have been made for it."""
    intent, step = order(lab, REBOOT, helper=None)
    assert fence(lab.reads, intent, step, step.strike_by).state is FAILED


# ---- a reset can leave the kubelet unable to remove the helper


def node_goes_down(lab: Lab) -> None:
    with lab.cluster.edit("nodes", "", "node-a") as node:
        node["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]


@pytest.mark.parametrize("was_deleted", [False, True])
@pytest.mark.parametrize("reboot", [restart, node_goes_down])
def test_the_helper_of_a_reboot_is_removed_without_its_kubelet(
    lab: Lab, reboot: Change, was_deleted: bool
) -> None:
    intent, step = order(lab, REBOOT)
    strike(lab.reads, intent, step, 5.0)
    running(lab)
    if was_deleted:
        # A node that is down can still look Ready, so this deletion waits for the kubelet.
        assert fence(lab.reads, intent, step, step.reserved_at + LATE).state is None
        assert "deletionTimestamp" in helper_pod_of(lab)["metadata"]
    reboot(lab)

    assert fence(lab.reads, intent, step, step.reserved_at + LATE).state is KILLED
    assert helper_pod_of(lab) is None
