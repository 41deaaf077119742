"""The spellings of the values that several of the owners' keys share."""

import re

from msgspec import Struct

_MAX_PATH_LENGTH = 200
PATH_RULE = f"start with /, and have at most {_MAX_PATH_LENGTH} ASCII characters and no space"
_SWITCH = {
    **dict.fromkeys(("true", "yes", "on", "1", "enabled"), True),
    **dict.fromkeys(("false", "no", "off", "0", "disabled"), False),
}
_SEPARATORS = re.compile(r"[\s,;]+")
_NAME = "[a-z0-9][a-z0-9-]{0,62}"
_SHORT_FORM = re.compile(rf"(?:(?P<namespace>{_NAME})/)?(?P<service>{_NAME}):(?P<port>{_NAME})")
# Without ".svc", or with another domain, the name may be of a host or of another cluster.
_DNS_FORM = re.compile(
    rf"(?P<service>{_NAME})\.(?P<namespace>{_NAME})\.svc(?:\.cluster\.local\.?)?:(?P<port>{_NAME})"
)


class ServicePort(Struct, frozen=True):
    """A Service's port, by name or number. Without a ``namespace``, it is in the workload's."""

    namespace: str | None
    service: str
    port: str


def parse_service_port(text: str) -> ServicePort | None:
    """Parse ``svc:port``, ``ns/svc:port`` or ``svc.ns.svc[.cluster.local]:port``, in any case."""
    text = text.strip().lower()
    parts = _SHORT_FORM.fullmatch(text) or _DNS_FORM.fullmatch(text)
    return ServicePort(**parts.groupdict()) if parts else None


def parse_local_service_port(text: str, namespace: str) -> ServicePort | None:
    """Like :func:`parse_service_port`, but None for a Service outside of ``namespace``."""
    named = parse_service_port(text)
    return named if named and named.namespace in (None, namespace) else None


def parse_list(text: str) -> list[str]:
    """Split at commas, semicolons and white space. A JSON or YAML list gives its entries too.

    No YAML parser would do: it takes ``*:443`` for an alias, and ``[fd00::1]:53`` for a list.
    """
    text = text.strip().lower()
    if text.startswith("[") and text.endswith("]"):
        text = text[1:-1]
    words = (word.strip("\"'") for word in _SEPARATORS.split(text))
    return list(dict.fromkeys(word for word in words if word not in ("", "-")))


def parse_switch(text: str) -> bool | None:
    """Parse ``true``, ``Off`` and the like. Never use it for a value that permits a kill."""
    return _SWITCH.get(text.lower())


def is_path(text: str) -> bool:
    """Whether the text is safe to use as the path in an HTTP request line."""
    is_short = len(text) <= _MAX_PATH_LENGTH
    return is_short and text.startswith("/") and all("!" <= char <= "~" for char in text)


def accepts_risk(ignored: list[str], rule: str) -> bool:
    """Whether the entries of ``chaosd.io/ignore-risks`` accept the risk of a rule."""
    return not {rule, "all"}.isdisjoint(ignored)
