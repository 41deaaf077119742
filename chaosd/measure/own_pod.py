"""Whether the connections that chaosd opens end at a mesh's proxy on its own side.

Such a proxy accepts every connection, even while the workload is down. So chaosd reads its own pod
before each kill, for which the chart lets it ``get`` pods in its namespace. ``chaosd explain``
considers that pod only when it runs there.
"""

from chaosd.api_client.api import Api
from chaosd.api_client.resources import NAMESPACES, PODS
from chaosd.calls import CallFailed, Forbidden, NotFound
from chaosd.config.model import Configuration
from chaosd.k8s.mesh import mesh_proxy, namespace_proxy
from chaosd.k8s.meta import Object
from chaosd.k8s.pods import Pod
from chaosd.measure.service.destination import describe_read_failure


def read_why_blind(api: Api, own_pod: str, configuration: Configuration | None) -> str | None:
    """Say why connections from ``own_pod`` (``namespace/name``, or "" for none) prove nothing."""
    if not own_pod:
        return None
    namespace, _, name = own_pod.partition("/")
    try:
        proxy = mesh_proxy(api.get(PODS, namespace, name, Pod))
        readable = configuration.namespaces if configuration else None
        if readable is None or namespace in readable:
            proxy = proxy or _read_namespace_proxy(api, namespace)
    except NotFound:
        return f"chaosd could not find its own pod {own_pod}, which may have a mesh proxy"
    except CallFailed as error:
        return describe_read_failure("check its own pod for a mesh proxy", error)
    return f"{proxy} in front of chaosd accepts them all" if proxy else None


def _read_namespace_proxy(api: Api, name: str) -> str | None:
    try:
        return namespace_proxy(api.get(NAMESPACES, None, name, Object).labels)
    except Forbidden, NotFound:
        return None
