"""Which exit of an evicted worker is a weakness."""

import msgspec

from chaosd.k8s.pods import ContainerStatus
from chaosd.measure.service.containers import ServingPod
from chaosd.measure.service.pod_shape import shape_of
from chaosd.measure.shutdown.pod_exit import PodExit, evaluate_ending
from chaosd.measure.shutdown.worker_exit import find_worker_exit, with_worker_exit
from tests.support.tables import named_rows

METADATA = {"name": "shop", "creationTimestamp": "2026-01-01T00:00:00Z"}


def evict(codes, seconds=2, reason=""):
    """``codes`` has the exit code of each container, which is named after its command."""
    containers = [{"name": name, "command": [name]} for name in codes]
    pod = msgspec.convert({"metadata": METADATA, "spec": {"containers": containers}}, ServingPod)
    statuses = [
        {"name": name, "state": {"terminated": {"exitCode": code, "reason": reason}}}
        for name, code in codes.items()
        if code is not None
    ]
    ending = PodExit(seconds - 1, seconds, msgspec.convert(statuses, tuple[ContainerStatus, ...]))
    exited = find_worker_exit(pod, shape_of(pod).application, ending)
    if exited is None:
        return None
    shown = with_worker_exit(evaluate_ending(pod, 30, ending), pod, 30, ending, exited)
    return exited.worker.has_unclean_exit, *(weakness.code for weakness in shown.weaknesses)


@named_rows(
    ("ending", "expected"),
    {
        "clean": ([{"celery": 0}], (False,)),
        "an error": ([{"java": 1}], (True, "dropsWork")),
        "143 from Java": ([{"java": 143}], (False,)),
        "143 from a well-known worker": ([{"celery": 143}], (True, "dropsWork")),
        "killed": ([{"java": 137}, 31], (True, "ignoresSigterm")),
        "out of memory": ([{"java": 137}, 31, "OOMKilled"], (True, "dropsWork")),
        "a sidecar's error": ([{"fluent-bit": 1, "java": 0}], (False,)),
        "a killed sidecar": ([{"tail": 137, "celery": 0}, 31], (False, "ignoresSigterm")),
        "the second worker": ([{"celery": 0, "sidekiq": 1}], (True, "dropsWork")),
        "one of two unseen": ([{"celery": 0, "sidekiq": None}], None),
        "a made-up code": ([{"celery": 137}, 2, "ContainerStatusUnknown"], None),
    },
)
def test_only_the_exit_of_the_application_counts(ending, expected):
    assert evict(*ending) == expected
