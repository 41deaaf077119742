"""Where the requests of one check go, or why there are none."""

from contextlib import suppress
from typing import NamedTuple
from urllib.parse import urlsplit

from msgspec import Struct

from chaosd.k8s.owner_values import PATH_RULE, is_path
from chaosd.ledger.shown import DoorCause


class Port(NamedTuple):
    number: int
    tls: bool


HTTP = Port(80, tls=False)
HTTPS = Port(443, tls=True)


class NotChecked(Exception):
    """Why a front door is not checked, or no longer."""

    def __init__(self, why: str, cause: DoorCause | None = None) -> None:
        super().__init__(why)
        self.why = why
        self.cause = cause


class RoutesUnread(NotChecked):
    """The API server failed, and may answer the next time."""


class Door(Struct, frozen=True):
    """A request for ``host`` and ``path``, to an IP ``address`` or a DNS name.

    ``route`` is like "Ingress web". The first of the ``ports`` that answers is used.
    """

    route: str
    address: str
    ports: tuple[Port, ...]
    host: str
    path: str

    def authority(self, port: Port) -> str:
        """The value of the header ``Host``."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        return host if port in (HTTP, HTTPS) else f"{host}:{port.number}"

    @property
    def url(self) -> str:
        port = self.ports[0]
        return f"{'https' if port.tls else 'http'}://{self.authority(port)}{self.path}"


def _suggest_url(text: str) -> str:
    """The same text with a scheme, if that is all it lacks. Otherwise an example."""
    if text[:1] not in "/?#:@" and ":/" not in text:
        with suppress(ValueError):
            parse_url(f"http://{text}")
            return f"https://{text} or http://{text}"
    return "https://shop.example.com/products"


def parse_url(url: str) -> Door:
    """The door at a URL that a person gave. Raises ValueError."""
    parts = urlsplit(url.strip())
    if parts.scheme not in ("http", "https") or not parts.hostname:
        raise ValueError(f"write a full URL, such as {_suggest_url(url.strip())}")
    if parts.username is not None:
        raise ValueError("chaosd sends no credentials: use a URL that needs none")
    try:
        host = parts.hostname.encode("idna").decode()
        is_valid = is_path(f"/{host}") and parts.port != 0
    except ValueError:
        is_valid = False
    if not is_valid:
        raise ValueError("its host or port is not valid")
    path = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
    if not is_path(path):
        raise ValueError(f"its path must {PATH_RULE}")
    usual = HTTPS if parts.scheme == "https" else HTTP
    return Door(host, host, (Port(parts.port or usual.number, usual.tls),), host, path)
