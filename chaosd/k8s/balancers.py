"""The signs that a load balancer sends requests to a pod. An Ingress may leave none.

A balancer can go on using a pod long after it has left its Service.
"""

from chaosd.k8s.meta import Object
from chaosd.k8s.pods import Pod

_GATES = ("target-health.elbv2.k8s.aws/", "cloud.google.com/load-balancer-neg-ready")
"""How the readiness gates of AWS and GKE begin. A Ready pod has a condition for each gate."""
_ANNOTATIONS = (
    "alb.ingress.kubernetes.io/target-type",
    "service.beta.kubernetes.io/aws-load-balancer-nlb-target-type",
    # cloud.google.com/neg only asks for endpoint groups in case an Ingress uses the Service.
    "cloud.google.com/neg-status",
)


def has_balancer_gate(pod: Pod) -> bool:
    """Whether a pod's readiness waits for a load balancer."""
    return any(condition.type.startswith(_GATES) for condition in pod.status.conditions or ())


def has_balancer(service: Object, service_type: str) -> bool:
    """Whether a Service of this ``spec.type`` has a load balancer."""
    return service_type == "LoadBalancer" or any(key in service.annotations for key in _ANNOTATIONS)
