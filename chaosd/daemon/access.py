"""The API server and chaosd's own documents in it, without any kind of victim.

That is all that `chaosd status` needs, and it loads much faster than :mod:`chaosd.daemon.wiring`.
"""

import os
import socket
from collections.abc import Mapping
from contextlib import suppress

from msgspec.structs import replace

from chaosd.api_client.api import Api, Observe, Transport
from chaosd.api_client.clock import ServerClock
from chaosd.api_client.config_map import NAME_VARIABLE
from chaosd.api_client.documents import LeaseDocument, LedgerDocument
from chaosd.api_client.retries import RetryPolicy
from chaosd.api_client.transport import ApiServer, ClusterAddress
from chaosd.calls import Forbidden

DEFAULT_NAMESPACE = "chaosd"


class Access:
    """``namespace`` is chaosd's own. ``pod`` is this process's pod, or empty outside of one.

    ``config_map`` is the name that the environment gives to the ConfigMap with the configuration.
    """

    def __init__(
        self, api: Api, server: ApiServer, namespace: str, pod: str, config_map: str | None = None
    ) -> None:
        self.config_map = config_map
        self.api = api
        self.server = server
        self.clock = api.clock
        self.namespace = namespace
        self.pod = pod
        self.ledger = LedgerDocument(api, namespace)
        self.lease = LeaseDocument(api, namespace)

    @property
    def in_cluster(self) -> bool:
        return self.server.in_cluster

    @property
    def account(self) -> str:
        """chaosd's service account, as ``NAMESPACE:NAME``; outside a pod the chart's usual one."""
        return self.server.account() or f"{self.namespace}:chaosd"

    def in_default_namespace(self) -> Access:
        """The same access, as if no namespace had been given."""
        return Access(self.api, self.server, _default_namespace(self.server, os.environ), self.pod)

    def has_started(self) -> bool | None:
        """Whether chaosd has run in this namespace; None without permission. Raises CallFailed."""
        with suppress(Forbidden):  # permission to read ConfigMaps is enough
            if self.lease.read() is not None:
                return True
        with suppress(Forbidden):
            return self.ledger.read() is not None
        return None

    def where(self) -> ClusterAddress:
        """Sign in, and say to which cluster. Raises SignInFailed."""
        self.server.login()
        return self.server.where()


def open_access(
    kubeconfig: str | None,
    context: str | None,
    namespace: str | None,
    clock: ServerClock | None = None,
    observe: Observe = lambda *_: None,
    environ: Mapping[str, str] = os.environ,
    retry: RetryPolicy = RetryPolicy(),  # noqa: B008 - frozen
    transport: Transport | None = None,
) -> Access:
    """Set up the access to a cluster. Nothing is sent yet.

    chaosd's namespace is the one given, else ``POD_NAMESPACE``, else that of the service account,
    else ``chaosd``.
    """
    clock = clock or ServerClock()
    server = ApiServer(kubeconfig, context, environ)
    in_cluster = server.in_cluster
    pod = environ.get("POD_NAME") or (socket.gethostname() if in_cluster else "")
    api = Api(transport or server, clock, observe, replace(retry, pace=clock.real(1)))
    namespace = namespace or _default_namespace(server, environ)
    return Access(api, server, namespace, pod, environ.get(NAME_VARIABLE))


def _default_namespace(server: ApiServer, environ: Mapping[str, str]) -> str:
    own = environ.get("POD_NAMESPACE") or (server.namespace() if server.in_cluster else None)
    return own or DEFAULT_NAMESPACE
