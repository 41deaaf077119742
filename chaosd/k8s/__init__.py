"""Kubernetes objects as the API server sends them, with the questions that chaosd asks of them.

msgspec builds only the fields that are named here. A default is what the API server means when
it omits a field. A list or map may also be null, which the properties hide.

Read ``meta`` first. Requests belong in ``chaosd.api_client``.
"""

from chaosd.k8s.meta import WorkloadKey

__all__ = ["WorkloadKey"]
