"""Sends one test read to one API server, and says whether a failure is that server's fault.

While chaosd kills an API server or a member of the cluster's etcd, these reads show whether each
server keeps answering. ``planned`` lists the servers, by ``IP:PORT``. A read is a GET of chaosd's
own Lease, or of its Namespace if Leases are stored in another etcd.

A GET without a ``resourceVersion`` is answered from etcd, with a quorum, and never from a cache:
https://kubernetes.io/docs/reference/using-api/api-concepts/#semantics-for-get-and-list

Reads bypass chaosd's usual client, :class:`chaosd.api_client.api.Api`. So they don't set chaosd's
clock, and their expected failures raise no alert about chaosd's own requests.
"""

from collections.abc import Callable, Iterable
from functools import partial
from http import HTTPStatus

from msgspec.structs import replace

from chaosd.api_client.api import JSON, Transport
from chaosd.api_client.documents import LEASE_NAME
from chaosd.api_client.errors import error_of
from chaosd.api_client.resources import LEASES, NAMESPACES
from chaosd.calls import CallFailed, ServerFault, Unanswered
from chaosd.ledger.api_reads import ApiReads, ServerReads
from chaosd.measure.kubernetes_api.stalls import Answer
from chaosd.text import clipped

TIMEOUT = 5.0
"""Seconds for one read. A controller gives each request for its Lease as long."""
_MAX_ERROR_LENGTH = 200


class ApiReader:
    """Sends test reads for chaosd in ``namespace``.

    ``connect`` returns the transport to one ``IP:PORT``.
    ``ask_all`` is a ``map`` that may run in parallel, so that silent servers cost only one timeout.
    """

    def __init__(
        self,
        connect: Callable[[str], Transport],
        namespace: str,
        ask_all: Callable[..., Iterable[ServerReads]] = map,
    ) -> None:
        self._ask_all = ask_all
        self._connect = connect
        self._namespace = namespace
        self._transports: dict[str, Transport] = {}

    def try_servers(self, planned: ApiReads, *, must_work: bool = False) -> ApiReads:
        """Read once from each server before a kill, and return the plan with each one's error.

        With ``must_work``, an error that is a server's own fault raises CallFailed instead.
        """
        try_server = partial(self._try_server, planned, must_work=must_work)
        return replace(planned, servers=tuple(self._ask_all(try_server, planned.servers)))

    def _try_server(
        self, planned: ApiReads, server: ServerReads, *, must_work: bool
    ) -> ServerReads:
        try:
            self._send(planned, server.address)
        except CallFailed as error:
            # The error is stored beside the server's address, so it needn't repeat that.
            text = str(error).removeprefix(f"the API server at https://{server.address}: ")
            text = clipped(text, _MAX_ERROR_LENGTH)
            if must_work and _is_servers_fault(error):
                raise CallFailed(f"{server} failed a test read ({text})") from error
            return replace(server, error=text)
        return server

    def read(self, planned: ApiReads, address: str) -> Answer:
        """Send one read during a kill, without a retry. Return what it says about the server."""
        try:
            self._send(planned, address)
        except CallFailed as error:
            return Answer.FAILED if _is_servers_fault(error) else Answer.UNKNOWN
        return Answer.OK

    def _send(self, planned: ApiReads, address: str) -> None:
        """Send the GET. Raises CallFailed unless the answer is 200."""
        if planned.reads_namespace:
            path = NAMESPACES.path(name=self._namespace)
        else:
            path = LEASES.path(self._namespace, LEASE_NAME)
        if address not in self._transports:
            self._transports[address] = self._connect(address)
        transport = self._transports[address]
        reply = transport.send("GET", path, (), {"Accept": JSON}, None, TIMEOUT)
        if reply.status != HTTPStatus.OK:
            raise error_of(reply)


def _is_servers_fault(error: CallFailed) -> bool:
    """Whether a read failed because of the server: a refusal, no answer, or a server error."""
    # A refusal comes from the server's machine, while a silent connect may be chaosd's own network.
    # A 429 is about chaosd's priority level, which it shares with tenants but not with controllers.
    is_refused = isinstance(error.__cause__, ConnectionRefusedError)
    return is_refused or isinstance(error, Unanswered | ServerFault)
