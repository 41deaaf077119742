"""A crash at 0, which Kubernetes may report late."""

from msgspec.structs import replace

from chaosd.k8s.pods import ContainerStatus
from chaosd.ledger.shown import CheckCause, Method, Served
from chaosd.measure.service.kept_serving import KillTimes, Observed, check_service
from chaosd.measure.service.late_kubelet import ExitReport, allow_for_late_kubelet
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Route
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot, Sample
from tests.support.tables import named_rows
from tests.victims.subjects import pod

NEVER = 99
POD = pod()
_STATUSES = (ContainerStatus("web", restart_count=1),)
RESTARTED = replace(POD, status=replace(POD.status, container_statuses=_STATUSES))


@named_rows(
    ("left", "restarted", "failed_until", "served"),
    {
        "a prompt kubelet": (1, 9, 1.5, Served.YES),
        "a late one": (5, 9, 5.5, Served.NOT_MEASURED),
        "late, and failures long after": (5, 9, 9, Served.NO),
        "prompt, and failures long after": (1, 9, 4, Served.NO),
        "Ready again at once, without serving": (NEVER, 1, 8, Served.NO),
        "the same, until it crashes again": (8, 1, 8, Served.NO),
        "late, and restarted by then": (NEVER, 5, 5, Served.NOT_MEASURED),
    },
)
def test_only_the_kubelets_delay_is_excused(
    left: float, restarted: float, failed_until: float, served: Served
) -> None:
    times = [step / 10 for step in range(-50, 200)]
    observed = Observed(
        [KillTimes(-1, 0.1)],
        [Sample(at, "refused" if 0 <= at <= failed_until else "") for at in times],
        snapshots=[EndpointSnapshot(at, is_victim_ready=at < left) for at in times[::5]],
        recovered_at=15,
        is_crash=True,
    )
    report = ExitReport(POD)
    for at in times[::10]:
        report.note(RESTARTED if at >= restarted else pod(ready=at < left), at)
    check = check_service(Serving("web", 8080, "web"), Route(Method.CONNECTIONS), observed, 3)
    check = allow_for_late_kubelet(check, observed, report.unreported_until(observed))
    assert check.served is served
    assert (check.cause is CheckCause.LATE_KUBELET) is (served is Served.NOT_MEASURED)
