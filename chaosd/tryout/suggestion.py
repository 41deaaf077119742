"""Find a URL that the caller could pass to ``--url``. It is only printed, never called."""

from functools import partial

from chaosd.api_client.api import Api
from chaosd.calls import CallFailed
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.measurement_plan import Subject
from chaosd.measure.front_door.search import suggest_url
from chaosd.measure.service.destination import Destination
from chaosd.measure.service.pod_as_written import read_pod_as_written


def find_url(api: Api, workload: WorkloadKey, pod_name: str) -> str | None:
    """The URL of an Ingress that leads to the pod's Service, if the caller can see one."""
    subject = Subject(workload, pod_name, is_remote=True)
    try:
        pod = read_pod_as_written(api, workload.namespace, pod_name)
        serving = Destination(api, subject, pod, connects=False).serving
        if not serving.service:
            return None
        is_probed = partial(pod.is_health_check, is_url=True)
        return suggest_url(api, workload.namespace, serving.service, is_probed)
    except CallFailed:
        return None
