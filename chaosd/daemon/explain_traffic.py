"""Says which gateway or mesh counts a workload's real requests, for ``chaosd explain``.

It finds the Service and its counters as a kill would. That costs some twenty queries to
Prometheus, so it is only done for one named workload. Nothing is sent to that workload.
"""

from contextlib import closing

from msgspec import Struct

from chaosd.calls import CallFailed
from chaosd.config.model import Prometheus
from chaosd.daemon.wiring import Connection
from chaosd.http import Deadline
from chaosd.kill.measurement_plan import Subject
from chaosd.measure.service.destination import Destination
from chaosd.measure.service.pod_as_written import read_pod_as_written
from chaosd.measure.traffic.namesakes import Namesakes
from chaosd.measure.traffic.prometheus import RequestCounter, Sharing, Store

_MAX_SECONDS = 5.0
"""How long all queries may take together. A person is waiting, and so are other questions."""
_UNSEEN = "So a kill can miss errors that its users get."
_CANT_TELL = "chaosd can't tell whether a gateway or mesh counts its requests"


class TrafficExplained(Struct, frozen=True, rename="camel"):
    """Whether a kill would see the errors of a workload's users. The fields appear in JSON."""

    summary: str
    counters: tuple[str, ...] | None = ()
    """The metrics that count its Service's requests; None if chaosd could not find out."""
    needs_pod: bool = False
    """Whether only chaosd's pod can find out."""


def explain_traffic(
    connection: Connection, server: Prometheus | None, subject: Subject
) -> TrafficExplained:
    """Say what counts the requests of the workload ``subject``. A failed call is an answer too."""
    if server is None:
        return TrafficExplained(f"Not counted, because prometheus.url isn't set. {_UNSEEN}")
    # Outside the pod, the configuration's addresses and token files mean something else.
    if connection.is_remote:
        summary = f"From here, {_CANT_TELL}. Only its pod queries Prometheus."
        return TrafficExplained(summary, None, needs_pod=True)
    try:
        return _find_counters(connection, server, subject)
    except CallFailed as error:
        return TrafficExplained(f"{_CANT_TELL} ({error}).", None)


def _find_counters(
    connection: Connection, server: Prometheus, subject: Subject
) -> TrafficExplained:
    """Look up the workload's Service, and its counters. Raises CallFailed."""
    api, namespace = connection.api, subject.workload.namespace
    pod = read_pod_as_written(api, namespace, subject.pod)
    destination = Destination(api, subject, pod, connects=False)
    service = destination.serving.service
    if not service:
        return TrafficExplained("Not counted, because chaosd found no Service for it.")
    ports = sorted({name for name, _ in destination.ports})
    with closing(connection.new_prometheus_client(deadline=Deadline(_MAX_SECONDS))) as client:
        counters = Namesakes(api, Store(client, server)).find_counters(namespace, service, ports)
    if not counters:
        return TrafficExplained(
            f"Prometheus has no recent counter of a known gateway or mesh for Service {service}."
            f" {_UNSEEN}"
        )
    usable = (counter for counter in counters if counter.sharing is not Sharing.YES)
    summary = " ".join(_describe_counter(counter, service) for counter in counters)
    return TrafficExplained(summary, tuple(counter.source.metric for counter in usable))


def _describe_counter(counter: RequestCounter, service: str) -> str:
    """Name a counter, and say what its errors can do."""
    source = counter.source
    found = f"{source.name} counts the requests to Service {service} ({source.metric})."
    if counter.sharing is Sharing.NO:
        return f"{found} Errors there can fail a kill, but calm traffic can't pass one."
    if counter.sharing is Sharing.YES:
        return f"{found} That includes another Service's requests, so its kills are NOT MEASURED."
    return f"{found} That may include another Service's requests, so its errors can't fail a kill."
