"""Turns the addresses that libpq and JDBC take into a URL for asyncpg.

asyncpg knows only some of their options, and sends the others to the server as settings. Here they
are translated or dropped. One that protects the connection is never dropped, but refused.
Errors name an option, and never its value.
"""

import configparser
import os
import re
import ssl
from collections.abc import Mapping
from urllib.parse import parse_qsl, urlencode

from chaosd.witness.credentials import check_url, refuse_password
from chaosd.witness.store import Unusable

_SCHEMES = ("postgresql", "postgres", "jdbc:postgresql")
_KEYWORD = re.compile(r"(\w+)\s*=\s*+(?:'((?:\\.|[^\\'])*)'|(?!')((?:\\.|[^\\\s])*))\s*", re.DOTALL)
_DROPPED = re.compile(
    r"connect_timeout|tcp_user_timeout|keepalives(_idle|_interval|_count)?|load_balance_hosts"
    r"|fallback_application_name|client_encoding|(min|max)_protocol_version"
    r"|sslcompression|sslkeylogfile|gssdelegation"
)
"""Options of libpq that protect nothing. The witness has its own timeouts."""
_PROTECTIONS = {
    "channel_binding": ("PGCHANNELBINDING", ("disable", "prefer")),
    "gssencmode": ("PGGSSENCMODE", ("disable", "allow", "prefer")),
    "require_auth": ("PGREQUIREAUTH", ()),
    "requirepeer": ("PGREQUIREPEER", ()),
    "sslcertmode": ("PGSSLCERTMODE", ("allow",)),
    "sslcrldir": ("PGSSLCRLDIR", ()),
    "sslsni": ("PGSSLSNI", ("1",)),
}
"""What asyncpg can't enforce: each option's variable, and its values that demand nothing."""
_FROM_JDBC = {
    **{name: name for name in ("user", "host", "port", "dbname", "service", "options")},
    **{name: name for name in ("sslmode", "sslcert", "sslkey", "sslrootcert", *_PROTECTIONS)},
    "channelBinding": "channel_binding",
    "gssEncMode": "gssencmode",
    "kerberosServerName": "krbsrvname",
    "requireAuth": "require_auth",
    "sslNegotiation": "sslnegotiation",
}
_JDBC_PROTECTION = re.compile(r"ssl|tls|gss|auth|binding|scram|socketFactory", re.IGNORECASE)
"""JDBC has about a hundred options. All but these only tune the Java driver."""


def to_driver_url(address: str | None, environ: Mapping[str, str]) -> str:
    """Translate a URL, a JDBC URL or ``host=... dbname=...``. Raises Unusable."""
    base, options = _parse("postgresql://" if address is None else address.strip())
    options = {
        key: value for key, value in options.items() if value and not _DROPPED.fullmatch(key)
    }
    if service := environ.get("PGSERVICE"):  # asyncpg reads the variable too late to use it
        options.setdefault("service", service)
    _remove_protections(options, environ)
    _translate_tls(options, environ)
    if "hostaddr" in options:
        if "host" in options or re.match(r"\w+://([^/@]*@)?+[^/]", base):
            raise Unusable("--url: give either a host or hostaddr")
        options["host"] = options.pop("hostaddr")
    if "host" in options:
        options["host"] = ",".join(map(_to_driver_host, options["host"].split(",")))
    return f"{base}?{urlencode(options)}"


def _parse(address: str) -> tuple[str, dict[str, str]]:
    """Return a URL without its query, and the options by libpq's names."""
    if re.match(r"[a-z_]+\s*=", address):
        refuse_password(address, "--url")
        return "postgresql://", _parse_keywords(address)
    check_url(address, "--url", _SCHEMES)
    base, _, query = address.partition("?")
    if "#" in base:  # asyncpg would ignore all that follows, also sslmode
        raise Unusable("--url: write # as %23")
    is_jdbc = base.startswith("jdbc:")
    try:
        options = dict(parse_qsl(query, keep_blank_values=True, strict_parsing=not is_jdbc))
    except ValueError:
        raise Unusable("--url: write its options as NAME=VALUE, with & between them") from None
    return base.removeprefix("jdbc:"), _from_jdbc(options) if is_jdbc else options


def _parse_keywords(text: str) -> dict[str, str]:
    options = {}
    position = 0
    while position < len(text):
        match = _KEYWORD.match(text, position)
        if match is None:
            raise Unusable("--url: write NAME=VALUE or NAME='A VALUE', with spaces between them")
        options[match[1]] = re.sub(r"\\(.)", r"\1", match[2] or match[3] or "")
        position = match.end()
    return options


def _from_jdbc(written: Mapping[str, str]) -> dict[str, str]:
    options = {}
    for name, value in written.items():
        if name in _FROM_JDBC:
            options[_FROM_JDBC[name]] = value
        elif name == "targetServerType" and value in ("primary", "master", "preferPrimary"):
            options["target_session_attrs"] = "primary"
        elif name != "ssl" and _JDBC_PROTECTION.search(name) and not name.endswith("Timeout"):
            raise _unsupported(f"--url: {name}")
    if written.get("ssl", "false").lower() != "false" and not options.get("sslmode"):
        options["sslmode"] = "verify-full"  # unlike libpq's ssl=true
    return options


def _remove_protections(options: dict[str, str], environ: Mapping[str, str]) -> None:
    """Remove those that demand nothing, and refuse the others, wherever libpq would find them."""
    service = _read_service(options["service"], environ) if "service" in options else {}
    for name, (variable, harmless) in _PROTECTIONS.items():
        if name in options:
            place, value = f"--url: {name}", options.pop(name)
        elif name in service:
            place, value = f"the service file: {name}", service[name]
        else:
            place, value = variable, environ.get(variable, "")
        if value and value not in harmless:
            raise _unsupported(place)


def _read_service(name: str, environ: Mapping[str, str]) -> Mapping[str, str]:
    services = configparser.ConfigParser(interpolation=None)
    # Path.expanduser raises for a user without a home, as in the image.
    default = os.path.expanduser("~/.pg_service.conf")
    try:
        services.read(environ.get("PGSERVICEFILE", default))
    except configparser.Error, UnicodeError:
        raise Unusable("can't read the service file: check its syntax") from None
    return services[name] if services.has_section(name) else {}


def _translate_tls(options: dict[str, str], environ: Mapping[str, str]) -> None:
    if options.get("sslrootcert") == "system":
        if options.setdefault("sslmode", "verify-full") != "verify-full":
            raise Unusable("--url: sslrootcert=system needs sslmode=verify-full")
        authorities = ssl.get_default_verify_paths().cafile
        if not authorities:
            raise Unusable("--url: this system has no file of CAs: name one in sslrootcert")
        options["sslrootcert"] = authorities
    for name, off in (("ssl", "false"), ("requiressl", "0")):
        if options.pop(name, off) != off:
            mode = options.get("sslmode") or environ.get("PGSSLMODE") or "prefer"
            options["sslmode"] = "require" if mode in ("disable", "allow", "prefer") else mode


def _to_driver_host(host: str) -> str:
    if host.startswith("/"):
        return host
    if not re.fullmatch(r"[\w.:%\[\]-]+", host):
        raise Unusable("--url: host must be a name or an address")
    return f"[{host}]" if host.count(":") > 1 and not host.startswith("[") else host


def _unsupported(place: str) -> Unusable:
    return Unusable(
        f"{place}: the witness's driver can't enforce it. "
        "Remove it, and verify the server with sslmode=verify-full and sslrootcert"
    )
