"""Finds the settings of a pod's Services under which a plain Service's pass would mislead.

For example, with ``internalTrafficPolicy: Local``, callers reach only the pods on their own node.
A second Service without that setting (a *plain* one) answers every test request while those callers
get nothing. So when chaosd chooses the Service to test, it looks at all that lead to the pod.

``lists_pod`` says whether the Service's EndpointSlices name the pod. Such a Service leads to the
pod even without a matching selector.
"""

from chaosd.k8s.balancers import has_balancer
from chaosd.k8s.pods import Pod
from chaosd.measure.service.services import Service


def leads_callers_to(service: Service, pod: Pod, *, lists_pod: bool) -> bool:
    """Whether kube-proxy takes callers to the pod through this Service. Scrapers don't count."""
    spec = service.spec
    is_selected = lists_pod or bool(spec.selector and spec.selector.items() <= pod.labels.items())
    is_for_callers = any("metrics" not in port.name for port in spec.ports or ())
    return is_selected and is_for_callers and spec.cluster_ip != "None"


def is_node_local(service: Service) -> bool:
    """Whether callers reach only the pods on their own node."""
    return service.spec.internal_traffic_policy == "Local"


def has_sessions(service: Service) -> bool:
    """Whether each caller stays with one pod."""
    return service.spec.session_affinity != "None"


def balances(service: Service, pod: Pod, *, lists_pod: bool) -> bool:
    """Whether a Service has a load balancer, and leads to the pod."""
    # Besides the type LoadBalancer, some annotations of AWS and GKE show a balancer.
    if not has_balancer(service, service.spec.type):
        return False
    selector = service.spec.selector
    return lists_pod or bool(selector and selector.items() <= pod.labels.items())
