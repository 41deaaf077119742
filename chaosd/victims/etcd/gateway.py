"""One etcd member, asked through the JSON gateway of its client port.

https://etcd.io/docs/v3.6/dev-guide/api_grpc_gateway/
"""

import msgspec
from msgspec import Struct

from chaosd.calls import CallFailed, Unanswered
from chaosd.config.model import EtcdCluster
from chaosd.http import (
    UNREADABLE,
    Client,
    Deadline,
    Reply,
    Sink,
    got_no_http,
    printable_line,
    url_origin,
)
from chaosd.victims.etcd.auth import Tokens
from chaosd.victims.etcd.errors import error_of
from chaosd.victims.etcd.health import Alarm, Header, Listed, MemberReply, Status

# Passes if the member knows a leader and serves a linearizable read, and needs no user. Alarms are
# read separately, so that neither hides the other. (etcd: server/etcdserver/api/etcdhttp/health.go)
_HEALTH_PATH = "/health?exclude=NOSPACE&exclude=CORRUPT"
_GRPC_ONLY = (
    "If this lasts, the port may serve only gRPC, as 2379 does on k3s and RKE2. Declare the port of"
    " etcd's --listen-client-http-urls instead (docs/etcd.md)"
)


class HttpGateway:
    """Calls etcd members. Timeouts are in seconds, errors are CallFailed. Threads may share it."""

    def __init__(self, client: Client | None = None) -> None:
        self._client = client or Client()
        self._tokens = Tokens(self._client)

    def close(self) -> None:
        """Close idle connections."""
        self._client.close()

    def read_member(self, cluster: EtcdCluster, endpoint: str, timeout: float) -> MemberReply:
        """Read a member's status, member list and alarms, and try a linearizable read.

        The member list is not linearizable, so that disagreement between members shows.
        """
        deadline = Deadline(timeout)
        try:
            status = self.status(cluster, endpoint, deadline.left)
        except CallFailed as failed:
            if not got_no_http(failed):
                raise
            raise Unanswered(f"{failed}. {_GRPC_ONLY}") from failed.__cause__
        error = ""
        member_list = _MemberList(status.header)
        alarm_list = _Alarms()
        if not status.is_learner:
            member_list = self._ask(cluster, endpoint, "cluster/member/list", _MemberList, deadline)
            if member_list.header != status.header:
                raise Unanswered(f"{url_origin(endpoint)}: two members answer there in turn")
        try:
            self.read(cluster, endpoint, deadline.left)
            if not status.is_learner:
                path = "maintenance/alarm"
                alarm_list = self._ask(cluster, endpoint, path, _Alarms, deadline, action="GET")
        except CallFailed as failed:
            error = str(failed)
        return MemberReply(status, error, member_list.members, alarm_list.alarms)

    def status(self, cluster: EtcdCluster, endpoint: str, timeout: float) -> Status:
        """Read a member's own status, which names its leader."""
        return self._ask(cluster, endpoint, "maintenance/status", Status, Deadline(timeout))

    def snapshot(self, cluster: EtcdCluster, endpoint: str, timeout: float, sink: Sink) -> None:
        """Stream the member's snapshot into ``sink``, as the gateway sends it."""
        self._post(cluster, endpoint, "maintenance/snapshot", b"{}", Deadline(timeout), sink)

    def read(self, cluster: EtcdCluster, endpoint: str, timeout: float) -> None:
        """One linearizable read."""
        where = url_origin(endpoint)
        reply = self._client.send(cluster.tls, where + _HEALTH_PATH, None, Deadline(timeout))
        if reply.status not in (200, 503):
            raise error_of(reply, where)
        answer = _decode(reply, dict[str, str], where)
        if answer.get("health") != "true" or reply.status != 200:
            reason = printable_line(answer.get("reason", "")) or "it says that it is not healthy"
            raise Unanswered(f"{where}: no linearizable read: {reason}")

    def move_leader(self, cluster: EtcdCluster, endpoint: str, to: str, timeout: float) -> None:
        """Tell the leader at ``endpoint`` to hand its role to the member ``to``; sent once.
        Answered (not Unanswered or ServerFault) means that nothing happened."""
        path = "maintenance/transfer-leadership"
        target = str(int(to, 16))
        self._ask(cluster, endpoint, path, dict[str, object], Deadline(timeout), targetID=target)

    def _ask[T](
        self,
        cluster: EtcdCluster,
        endpoint: str,
        path: str,
        kind: type[T],
        deadline: Deadline,
        **body: str,
    ) -> T:
        reply = self._post(cluster, endpoint, path, msgspec.json.encode(body), deadline)
        return _decode(reply, kind, url_origin(endpoint))

    def _post(
        self,
        cluster: EtcdCluster,
        endpoint: str,
        path: str,
        body: bytes,
        deadline: Deadline,
        sink: Sink | None = None,
    ) -> Reply:
        """Send a request, signed in if the member asks for that. Raises unless it answers 200."""
        where = url_origin(endpoint)

        def send(token: str) -> Reply:
            reply = self._client.send(
                cluster.tls, f"{where}/v3/{path}", body, deadline, token, sink
            )
            if reply.status != 200:
                raise error_of(reply, where, token)
            return reply

        return self._tokens.call(cluster, endpoint, deadline, send)


class _MemberList(Struct):
    header: Header
    members: tuple[Listed, ...] = ()


class _Alarms(Struct):
    alarms: tuple[Alarm, ...] = ()


def _decode[T](reply: Reply, kind: type[T], where: str) -> T:
    try:
        return msgspec.json.decode(reply.body, type=kind, strict=False)  # numbers come as strings
    except UNREADABLE as error:
        detail = f"its answer is not from etcd: {printable_line(str(error))}"
        raise Unanswered(f"{where}: {detail}") from None
