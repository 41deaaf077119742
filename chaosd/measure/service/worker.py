"""Finds the containers that run a worker's jobs. Pure."""

from chaosd.k8s.roles import Role, is_store, role_of
from chaosd.k8s.workers import find_job_runner
from chaosd.ledger.worker import Worker
from chaosd.measure.service.application import is_annotated
from chaosd.measure.service.containers import Container, ServingPod


def list_job_containers(pod: ServingPod, application: str) -> list[Container]:
    """Return the containers with a well-known worker, or else the ``application``."""
    runners = [each for each in pod.own_containers if find_job_runner(each.command_line)]
    named = [each for each in pod.own_containers if each.name == application]
    if is_annotated(pod, application):
        return named
    # Without a port or a probe, a worker is easily overlooked behind its log shipper.
    mains = (
        each
        for each in (*named, *pod.own_containers)
        if role_of(each) is not Role.HELPER or is_store(each)
    )
    return runners or [*mains][:1] or named


def describe_worker(pod: ServingPod, application: str) -> Worker:
    """Begin the record of a pod that is known to be a worker."""
    runners = (find_job_runner(each.command_line) for each in list_job_containers(pod, application))
    return Worker(next((runner.name for runner in runners if runner), None))
