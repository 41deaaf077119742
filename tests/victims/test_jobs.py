"""Which Jobs are spared, as they might end for good if they lost a pod."""

from typing import Any

import pytest

from chaosd.config.model import Action
from chaosd.k8s.meta import Owner
from chaosd.k8s.workloads import Workload
from chaosd.reasons import Code
from chaosd.victims.eligibility import job_reasons
from chaosd.victims.node.blockers import Surroundings, pods_reasons
from tests.victims.node_subjects import USUAL
from tests.victims.subjects import codes, pod, workload


def job(failed: int = 0, **spec: Any) -> Workload:
    return workload("Job", spec=spec, status={"failed": failed})


@pytest.mark.parametrize(
    ("of", "said"),
    [
        (job(), ""),
        (job(backoffLimit=0), "its backoffLimit is 0, and 0 pods failed before"),
        (job(backoffLimit=3, failed=2), ""),
        (job(backoffLimit=3, failed=3), "3 pods failed before"),
        (job(podFailurePolicy={"rules": []}), "can't tell what its podFailurePolicy would do"),
        (job(backoffLimitPerIndex=2), "backoffLimitPerIndex"),
        (job(activeDeadlineSeconds=7200), "activeDeadlineSeconds"),
    ],
)
def test_whether_a_job_can_lose_a_pod(of: Workload, said: str) -> None:
    """By its backoffLimit alone; one with rules of its own is spared."""
    reasons = job_reasons(of)
    assert bool(reasons) is bool(said)
    assert said in str(reasons)


def test_restarts_count_as_failures() -> None:
    """So a crash may end a Job whose containers start again, and an eviction may not."""
    in_place = job(template={"spec": {"restartPolicy": "OnFailure"}})
    assert codes(job_reasons(in_place, evicted=False)) == [Code.JOB_WOULD_FAIL]
    assert job_reasons(in_place) == ()


def test_a_node_takes_all_pods_of_a_job_at_once() -> None:
    """Two failures are more than one that is left; a Job that says no is heard as well."""
    owner = Owner("Job", "web", "j-1", "batch/v1")
    pods = [(pod(number, owner=owner), None) for number in (1, 2)]
    surroundings = Surroundings(jobs={"j-1": job(backoffLimit=1)})
    assert pods_reasons(pods[:1], surroundings, Action.DRAIN, USUAL) == ()
    assert codes(pods_reasons(pods, surroundings, Action.DRAIN, USUAL)) == [Code.JOB_WOULD_FAIL]
    going = (pod(1, owner=owner, deleting=True), None)
    assert pods_reasons([going, pods[1]], surroundings, Action.DRAIN, USUAL) == ()
    no = workload("Job", labels={"chaosd.io/enabled": "off"})
    assert codes(pods_reasons(pods, Surroundings(jobs={"j-1": no}), Action.DRAIN, USUAL)) == [
        Code.VETOED
    ]
