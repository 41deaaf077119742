"""Finds out whether chaosd's own pod is in a service mesh, which makes its connections useless.

A mesh's proxy on chaosd's side accepts every connection, even while the workload is down. chaosd is
then *blind*: that a connection succeeds proves nothing. So it reads its own pod before each kill,
for which the chart lets it ``get`` pods in its namespace. The samplers get the reason, and don't
count bare connections as proof. ``chaosd explain`` considers that pod only when it runs there.
"""

from contextlib import suppress

from chaosd.api_client.api import Api
from chaosd.api_client.resources import NAMESPACES, PODS
from chaosd.calls import CallFailed, Forbidden, NotFound
from chaosd.config.model import Configuration
from chaosd.k8s.mesh import mesh_proxy, namespace_proxy
from chaosd.k8s.meta import Object
from chaosd.k8s.pods import Pod
from chaosd.measure.service.destination import describe_read_failure


def read_why_blind(api: Api, own_pod: str, configuration: Configuration | None) -> str | None:
    """Say why connections from chaosd's pod prove nothing; None if no proxy is in their way.

    ``own_pod`` is ``namespace/name``, or "" if this process has no pod.
    """
    if not own_pod:
        return None
    namespace, _, name = own_pod.partition("/")
    try:
        proxy = mesh_proxy(api.get(PODS, namespace, name, Pod))
        readable = configuration.namespaces if configuration else None
        # Some meshes show only in the labels of the namespace, which chaosd may be unable to read.
        if not proxy and (readable is None or namespace in readable):
            with suppress(Forbidden, NotFound):
                proxy = namespace_proxy(api.get(NAMESPACES, None, namespace, Object).labels)
    # A pod that can't be read may have a proxy, so that is a reason too.
    except NotFound:
        return f"chaosd could not find its own pod {own_pod}, which may have a mesh proxy"
    except CallFailed as error:
        return describe_read_failure("check its own pod for a mesh proxy", error)
    return f"{proxy} in front of chaosd accepts them all" if proxy else None
