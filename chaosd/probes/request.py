"""Send a GET with the token and the headers that the configuration names."""

from msgspec import Struct

from chaosd.calls import NotSent
from chaosd.config.headers import Header
from chaosd.config.model import Alertmanager, Probe, Prometheus
from chaosd.http import Client, Deadline, Reply, Sink, read_password, read_token

type Server = Prometheus | Alertmanager | Probe
_NO_TENANT = b"no org id"  # the answer of Mimir and Cortex (grafana/dskit, user/id.go)


class Answer(Struct, frozen=True):
    """A reply, and the secrets that were sent. Redact them from all that is quoted of it."""

    reply: Reply
    secrets: tuple[str, ...]


def get(
    client: Client, server: Server, url: str, deadline: Deadline, sink: Sink | None = None
) -> Answer:
    """GET ``url``. Files are read each time, because Secrets are rotated. Raises CallFailed.

    With status 200, a ``sink`` gets the body.
    """
    token = read_token(server.bearer_token_file)
    headers = {header.name: header.value or _read_value(header) for header in server.headers}
    from_files = [headers[header.name] for header in server.headers if not header.value]
    # A server may echo "Basic abc" without its first word.
    secrets = (token, *from_files, *(value.rpartition(" ")[2] for value in from_files))
    reply = client.send(
        server.tls,
        url,
        None,
        deadline,
        token and f"Bearer {token}",
        sink,
        extra=headers,
        has_secret=bool(from_files),
    )
    return Answer(reply, secrets)


def explain_refusal(server: Server, reply: Reply) -> str:
    """Say what to change after the status 401 or 403."""
    if _NO_TENANT in reply.body:
        return "it needs a tenant, so add headers: [{name: X-Scope-OrgID, value: TENANT}]"
    if server.bearer_token_file:
        return f"it refuses the token in {server.bearer_token_file}"
    return "check headers, or set bearerTokenFile" if server.headers else "set bearerTokenFile"


def _read_value(header: Header) -> str:
    value = read_password(header.value_file or "").strip()
    if not (value and value.isascii() and value.isprintable()):
        raise NotSent(f"{header.value_file} must hold the value of {header.name} as one ASCII line")
    return value
