"""When a workload has recovered from a kill, and when nothing will come back."""

from collections.abc import Sequence
from datetime import timedelta
from typing import Any

import pytest

from chaosd.k8s.meta import Condition
from chaosd.k8s.pods import Phase, Pod
from chaosd.k8s.workloads import Workload
from chaosd.ledger.ledger import Victim
from chaosd.victims.recovery import judge_recovery
from chaosd.victims.target import Recovery
from tests.support.tables import named_rows
from tests.victims.subjects import NOW, ago, bare_pod, custom, pod, workload

THREE = [pod(2), pod(3), pod(4)]
EVICTED = Victim("shop", "web-1", "p-1", "1", "node-a")


def seen(of: Workload | None, pods: Sequence[Pod], desired_then: int = 3) -> Recovery:
    return judge_recovery(of, pods, EVICTED, desired_then, NOW)


@named_rows(
    ("pods", "whole", "ready", "detail"),
    {
        "replaced": (THREE, True, 3, "3 of 3 pods Ready"),
        "one extra": ([*THREE, pod(5)], True, 4, "4 of 3 pods Ready"),
        "no replacement": (THREE[:2], False, 2, "2 of 3 pods Ready"),
        "replacement unready": ([*THREE[:2], pod(4, ready=False)], False, 2, "2 of 3 pods Ready"),
        "replacement terminating": (
            [*THREE[:2], pod(4, deleting=True)],
            False,
            2,
            "2 of 3 pods Ready",
        ),
        "replacement failed": (
            [*THREE[:2], pod(4, phase=Phase.FAILED)],
            False,
            2,
            "2 of 3 pods Ready",
        ),
        "extra pod terminating": ([*THREE, pod(5, deleting=True)], True, 3, "3 of 3 pods Ready"),
        "victim terminating, replaced": (
            [pod(1, deleting=True), *THREE],
            True,
            3,
            "3 of 3 pods Ready",
        ),
        "victim terminating, not replaced": (
            [pod(1, deleting=True), *THREE[:2]],
            False,
            2,
            "2 of 3 pods Ready",
        ),
        "victim has a finalizer": (
            [pod(1, deleting=True, finalizers=("x/y",)), *THREE],
            False,
            3,
            "3 of 3 pods Ready, web-1 is kept by its finalizer x/y",
        ),
        "victim still there": (
            [pod(1), *THREE[:2]],
            False,
            2,
            "2 of 3 pods Ready, web-1 is still there",
        ),
        # A StatefulSet's pod comes back under its name, with a UID of its own.
        "same name, new UID": ([pod(1, uid="p-9"), *THREE[:2]], True, 3, "3 of 3 pods Ready"),
    },
)
def test_recovery_is_judged_by_pods(
    pods: Sequence[Pod], whole: bool, ready: int, detail: str
) -> None:
    """As many others as desired are Ready and stay; the victim may still take its time to end."""
    result = seen(workload(), pods)
    assert result == Recovery(whole, False, ready, 3, detail, since=result.since)
    assert (result.since is not None) is whole


@pytest.mark.parametrize(
    ("changes", "whole"),
    [
        ({"ready_since": ago(seconds=30)}, True),
        ({"ready_since": ago(seconds=29)}, False),
        ({"ready_since": ago(seconds=-5)}, False),
        ({"ready_since": None}, False),
    ],
)
def test_ready_for_long_enough(changes: dict[str, object], whole: bool) -> None:
    """Ready counts from minReadySeconds on; a Ready of unknown age does not."""
    result = seen(workload(min_ready_seconds=30), [*THREE[:2], pod(4, **changes)])
    assert result.whole is whole
    assert result.detail == f"{3 if whole else 2} of 3 pods Ready for 30 s"


def test_without_min_ready_seconds_ready_is_enough() -> None:
    """A pod that became Ready just now, or nobody knows when, counts."""
    pods = [pod(2, ready_since=NOW), pod(3, ready_since=None), pod(4)]
    assert seen(workload(), pods).whole


def test_the_current_desired_count_decides() -> None:
    """Scaled down meanwhile, fewer are enough; scaled up, as many as before."""
    assert seen(workload(desired=2), THREE[:2]).whole
    assert seen(workload(desired=4), THREE).whole
    assert not seen(workload(desired=4), THREE[:2]).whole


def test_custom_kinds_must_return_to_their_earlier_count() -> None:
    """Where the workload does not say what it desires, it must have as many as before."""
    assert seen(custom(), THREE, desired_then=3).whole
    result = seen(custom(), THREE[:2], desired_then=3)
    assert (result.whole, result.closed, result.desired) == (False, False, 3)


@pytest.mark.parametrize(
    ("of", "detail"),
    [
        (None, "the workload was deleted"),
        (workload(deleting=True), "it is being deleted"),
        (workload(desired=0), "it is scaled to zero"),
        (workload("Job", finished=True), "it has finished"),
        (workload("CronJob", finished=True), "no Job of it is active"),
        (workload("Job", suspended=True), "it is suspended"),
        (bare_pod(), "it was a bare pod, which nothing recreates"),
    ],
)
def test_when_an_intent_is_closed(of: Workload | None, detail: str) -> None:
    """Nobody waits for what can't come back."""
    result = seen(of, [])
    assert (result.whole, result.closed, result.detail) == (False, True, detail)


@pytest.mark.parametrize(("ended", "lost"), [(1, True), (-1, False)])
def test_a_job_that_failed_since_the_kill_has_not_recovered(ended: int, lost: bool) -> None:
    """It never will. A CronJob whose earlier Job had failed is another matter."""
    why = "BackoffLimitExceeded: Job has reached the specified backoff limit"
    reason, _, message = why.partition(": ")
    end = Condition("Failed", "True", NOW + timedelta(minutes=ended), reason, message)
    job = workload("Job", status={"conditions": [end]})
    result = judge_recovery(job, [], EVICTED, 1, NOW, since=NOW)
    assert (result.whole, result.closed) == (False, not lost)
    assert (why in result.detail) is lost


def test_a_bare_pod_is_open_until_it_is_gone() -> None:
    """Its end is all there is to see of it."""
    result = seen(bare_pod(), [pod(1, deleting=True)])
    assert (result.whole, result.closed) == (False, False)


# ---- after a crash, when the pod stays

CRASHED = Victim("shop", "web-1", "p-1", "1", "node-a", container="app", identity="c-1")


def crashed(container: str, **changes: Any) -> Pod:
    """The victim, with its container under that ID."""
    return pod(1, running={"log": "c-9", "app": container}, **changes)


def seen_after(of: Workload | None, victim: Pod | None, others: Sequence[Pod]) -> Recovery:
    return judge_recovery(of, [*([victim] if victim else []), *others], CRASHED, 3, NOW)


NOT_YET = "3 of 3 pods Ready, container app of web-1 has not restarted"


@named_rows(
    ("victim", "others", "whole", "detail"),
    {
        "restarted": (crashed("c-2"), THREE[:2], True, "3 of 3 pods Ready"),
        "same container": (crashed("c-1"), THREE[:2], False, NOT_YET),
        "no container ID": (crashed(""), THREE[:2], False, NOT_YET),
        "no container status": (pod(1), THREE[:2], False, NOT_YET),
        "restarted, unready": (
            crashed("c-2", ready=False),
            THREE[:2],
            False,
            "2 of 3 pods Ready, web-1 is not",
        ),
        "unready among enough pods": (
            crashed("c-2", ready=False),
            THREE,
            False,
            "3 of 3 pods Ready, web-1 is not",
        ),
        "sibling missing": (crashed("c-2"), THREE[:1], False, "2 of 3 pods Ready"),
        # Somebody deleted it, or it ended for good: what replaces it counts.
        "deleted": (None, THREE[:2], False, "2 of 3 pods Ready"),
        "deleted and replaced": (None, THREE, True, "3 of 3 pods Ready"),
        "terminating and replaced": (
            crashed("c-2", deleting=True),
            THREE,
            True,
            "3 of 3 pods Ready",
        ),
        "failed": (crashed("", phase=Phase.FAILED), THREE[:2], False, "2 of 3 pods Ready"),
        "failed and replaced": (crashed("", phase=Phase.FAILED), THREE, True, "3 of 3 pods Ready"),
    },
)
def test_after_a_crash(victim: Pod | None, others: Sequence[Pod], whole: bool, detail: str) -> None:
    """The container runs under another ID and its pod is Ready again, as many as are desired."""
    result = seen_after(workload(), victim, others)
    assert (result.whole, result.closed, result.detail) == (whole, False, detail)


def test_after_a_crash_ready_counts_from_min_ready_seconds_on() -> None:
    """Of the victim, too: its list may be older than the check of itself."""
    of = workload(min_ready_seconds=30)
    soon = seen_after(of, crashed("c-2", ready_since=ago(seconds=29)), THREE[:2])
    assert (soon.whole, soon.detail) == (False, "2 of 3 pods Ready for 30 s, web-1 is not")
    assert seen_after(of, crashed("c-2", ready_since=ago(seconds=30)), THREE[:2]).whole
