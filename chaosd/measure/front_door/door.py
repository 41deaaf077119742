"""The address of a front door: the load balancer or ingress through which users reach a workload.

During an eviction, chaosd sends test requests through the front door. A :class:`Door` says where
they go. It comes from a route in the cluster, or from a URL that a person gave to ``chaosd try``,
which is validated here. Any step of the test can raise :class:`NotChecked`, whose reason is then
reported in place of a result.
"""

from contextlib import suppress
from typing import NamedTuple
from urllib.parse import urlsplit

from msgspec import Struct

from chaosd.k8s.owner_values import PATH_RULE, is_path
from chaosd.ledger.shown import DoorCause


class Port(NamedTuple):
    """A TCP port of a load balancer, and whether it speaks TLS."""

    number: int
    tls: bool


HTTP = Port(80, tls=False)
HTTPS = Port(443, tls=True)


class NotChecked(Exception):
    """The test of a front door can't begin, or can't go on.

    ``why`` is the reason for people. ``cause`` is its code, which chooses the suggested next step.
    """

    def __init__(self, why: str, cause: DoorCause | None = None) -> None:
        super().__init__(why)
        self.why = why
        self.cause = cause


class RoutesUnread(NotChecked):
    """The routes could not be read from the API server. A later read may succeed."""


class Door(Struct, frozen=True):
    """Where test requests connect to, and what they ask for."""

    route: str
    """The name of the door in results, such as "Ingress web"."""
    address: str
    """The balancer's IP address or DNS name."""
    ports: tuple[Port, ...]
    """The first port that answers is used."""
    host: str
    """The name for TLS and for the ``Host`` header. It needn't resolve to ``address``."""
    path: str

    def host_header(self, port: Port) -> str:
        """Return the value of the ``Host`` header for a request to ``port``."""
        host = f"[{self.host}]" if ":" in self.host else self.host  # IPv6 needs brackets
        return host if port in (HTTP, HTTPS) else f"{host}:{port.number}"

    @property
    def url(self) -> str:
        """The request to the first port, as a URL to show to people."""
        port = self.ports[0]
        return f"{'https' if port.tls else 'http'}://{self.host_header(port)}{self.path}"


def _suggest_url(text: str) -> str:
    """Return a URL to suggest in place of ``text``, which isn't a full URL."""
    # Text that begins with a host may only lack its scheme. Any other text gets an example.
    if text[:1] not in "/?#:@" and ":/" not in text:
        with suppress(ValueError):
            parse_url(f"http://{text}")
            return f"https://{text} or http://{text}"
    return "https://shop.example.com/products"


def parse_url(url: str) -> Door:
    """Turn a URL that a person gave into a door. Raises ValueError, with a message for them."""
    parts = urlsplit(url.strip())
    if parts.scheme not in ("http", "https") or not parts.hostname:
        raise ValueError(f"write a full URL, such as {_suggest_url(url.strip())}")
    if parts.username is not None:
        raise ValueError("chaosd sends no credentials: use a URL that needs none")
    try:
        host = parts.hostname.encode("idna").decode()
        # The host goes into the request too, so it may only have the characters of a path.
        is_valid = is_path(f"/{host}") and parts.port != 0
    except ValueError:
        is_valid = False
    if not is_valid:
        raise ValueError("its host or port is not valid")
    path = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
    if not is_path(path):
        raise ValueError(f"its path must {PATH_RULE}")
    default_port = HTTPS if parts.scheme == "https" else HTTP
    return Door(
        host, host, (Port(parts.port or default_port.number, default_port.tls),), host, path
    )
