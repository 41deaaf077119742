"""From outside a cluster, nothing is sent to its IPs."""

from chaosd.daemon.wiring import connect
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.measurement_plan import MeasurementPlan, Subject
from chaosd.ledger.ledger import Victim
from chaosd.measure.service.destination import Destination
from chaosd.measure.service.pod_as_written import read_pod_as_written
from chaosd.tryout.meter import from_outside
from tests.tryout.laptop import Laptop


def test_no_sampler_gets_an_address_or_a_permit(laptop: Laptop) -> None:
    api = connect(laptop.kubeconfig).api
    pod = read_pod_as_written(api, *min(laptop.cluster.keys("pods")))
    subject = Subject(WorkloadKey("shop", "Deployment", "web"), pod.name)
    plan = MeasurementPlan("intent", Victim("shop", pod.name, pod.uid, "1"), (subject,))
    assert Destination(api, subject, pod, connects=True).is_permitted
    destination = Destination(api, from_outside(plan, None).subjects[0], pod, connects=True)
    assert destination.read_endpoints(60)
    assert not destination.is_permitted
    assert not destination.route.address
