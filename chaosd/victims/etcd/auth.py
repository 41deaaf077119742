"""Signing in to etcd members that have authentication on.

A member gives a token for a user name and a password, and the token goes with each later request.
https://etcd.io/docs/v3.6/dev-guide/api_grpc_gateway/#authentication
"""

from collections.abc import Callable

import msgspec
from msgspec import Struct

from chaosd.calls import CallFailed, Forbidden, NotSent
from chaosd.config.model import EtcdAuth, EtcdCluster
from chaosd.http import UNREADABLE, Client, Deadline, Reply, read_password, url_origin
from chaosd.victims.etcd.errors import NotSignedIn

_MAX_TOKENS = 1_000


class _Token(Struct):
    token: str


class Tokens:
    """The token of each member, kept in memory. Threads may share it: at worst, two sign in."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._tokens: dict[tuple[str, EtcdAuth | None], str] = {}

    def call[T](
        self, cluster: EtcdCluster, endpoint: str, deadline: Deadline, send: Callable[[str], T]
    ) -> T:
        """Return ``send(token)``. The token is the ``Authorization`` header, and may be empty.

        If ``send`` raises NotSignedIn, the member did nothing, so this signs in and calls it once
        more. Tokens expire, and end when a member restarts or users change. The password is only
        sent to a member that asks for a user. Raises NotSent if signing in fails.
        """
        where = url_origin(endpoint)
        key = (where, cluster.auth)
        token = self._tokens.get(key, "")
        try:
            return send(token)
        except NotSignedIn as refusal:
            if cluster.auth is None:
                advice = "authentication is on: set auth.username and auth.passwordFile"
                raise Forbidden(refusal.status, "", f"{where}: {advice}") from None
        try:
            password = read_password(cluster.auth.password_file)
            body = msgspec.json.encode({"name": cluster.auth.username, "password": password})
            reply = self._client.send(
                cluster.tls, f"{where}/v3/auth/authenticate", body, deadline, has_secret=True
            )
            token = _read_token(reply, cluster.auth)
        except CallFailed as error:
            why = _describe(error, where)
            raise NotSent(f"{where}: can't sign in as {cluster.auth.username}: {why}") from None
        if len(self._tokens) >= _MAX_TOKENS:  # most are of pods that are gone
            self._tokens.clear()
        self._tokens[key] = token
        return send(token)


def _describe(error: CallFailed, where: str) -> str:
    """Why signing in failed. An answer that isn't HTTP would be quoted, with any echo in it."""
    if isinstance(error, NotSent):
        return str(error).removeprefix(f"{where}: ")
    return "no complete answer in time"


def _read_token(reply: Reply, auth: EtcdAuth) -> str:
    """Nothing of the reply is quoted in an error: its sender has seen the password."""
    if b"authentication failed" in reply.body and reply.status != 200:
        raise NotSent(f"the name, or the password in {auth.password_file}, is wrong")
    if reply.status != 200:
        hint = ", perhaps because it has no leader" if reply.status >= 500 else ""
        raise NotSent(f"it answers {reply.status}{hint}")
    try:
        token = msgspec.json.decode(reply.body, type=_Token).token
    except UNREADABLE:
        token = ""
    if not token or any(not "!" <= char <= "~" for char in token):  # RFC 9110, section 5.5
        raise NotSent("its answer has no usable token")
    return token
