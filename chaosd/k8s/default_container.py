"""Which container of a pod people mean if they name none."""

from chaosd.k8s.mesh import mesh_sidecars
from chaosd.k8s.pods import Pod

DEFAULT_CONTAINER = "kubectl.kubernetes.io/default-container"
"""https://kubernetes.io/docs/reference/labels-annotations-taints/#kubectl-kubernetes-io-default-container"""


def name_default_container(pod: Pod) -> str:
    """The name in the pod's annotation, which may be wrong, or else the first. Never a mesh's."""
    proxies = mesh_sidecars(pod.containers)
    names = (pod.annotations.get(DEFAULT_CONTAINER), *(each.name for each in pod.containers))
    return next((name for name in names if name and name not in proxies), "")
