"""The signs that a load balancer sends requests to a pod. An Ingress may leave none.

A balancer can go on using a pod long after it has left its Service.
"""

from __future__ import annotations

from chaosd.k8s.pods import Pod
from chaosd.measure.service.services import Service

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


def balances(service: Service, pod: Pod, *, lists_pod: bool) -> bool:
    """Whether a Service has a load balancer, and leads to the pod."""
    is_annotated = any(key in service.annotations for key in _ANNOTATIONS)
    if service.spec.type != "LoadBalancer" and not is_annotated:
        return False
    selector = service.spec.selector
    return lists_pod or bool(selector and selector.items() <= pod.labels.items())
