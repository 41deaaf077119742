"""Sends a message with Apprise, in a separate process.

Apprise needs 50 MiB, which the daemon can't spare for long, and a service may hang. Addresses
contain passwords, so they are passed on standard input and never appear in an error.
"""

import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from http.client import HTTP_PORT
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

lazy import apprise  # slow to import, and takes 50 MiB
lazy from apprise.manager_plugins import NotificationManager

from chaosd.cleartext import REFUSAL, is_private
from chaosd.notify.layout import Layout, Markup, mark_up, split

PLATFORM = "platform"
"""The team that runs chaosd. It also gets the messages for owners who have no address."""
TIMEOUT = 30.0
_SENT = 0
_UNREADABLE = 3  # Python's own failures are 1 and 2
_NOT_PRIVATE = 4
_NOT_SENT = 5
_TO_PROXY = re.compile(rb"[A-Z]+ (http://\S+) HTTP/")
_SCHEME = re.compile(r"([a-z][a-z0-9]*)://", re.IGNORECASE)
_STATUS = re.compile(r"error=([1-5]\d\d)\b")
_SERVICES = "https://appriseit.com/services/"
_TOO_LARGE = ("400", "413", "422")
"""How services refuse a message that is too long."""
_SMALL_LIMIT = 1000
"""The length to fall back to, for a service whose limit Apprise doesn't know."""
_CARD_LIMIT = 4000
"""Teams takes 28 KB, and JSON needs 6 bytes for a no-break space. Apprise's own limit of 1,000
characters would cut a patch in two."""
_MARKUP = {
    **dict.fromkeys(("Email", "JSON", "XML", "Form"), Markup.RAW),
    **dict.fromkeys(("Discord", "Guilded", "Mattermost", "Zulip"), Markup.FENCED),
    **dict.fromkeys(("Slack", "GoogleChat", "RocketChat", "WebexTeams"), Markup.FENCED),
    "Telegram": Markup.HTML,
    "Workflows": Markup.CARD,  # Teams
}
"""By the name of Apprise's class. All others are PLAIN."""


def read_addresses(folder: str) -> Mapping[str, Sequence[str]]:
    """Read the addresses in a folder, by file name; empty if the folder is unreadable.

    A file has one address per line. Lines that begin with # are comments. Bytes that aren't UTF-8
    are replaced, so that an accent in a comment stops no message.
    """
    by_name = {}
    try:
        for path in sorted(Path(folder).iterdir()):
            if not path.name.startswith(".") and path.is_file():
                lines = path.read_text(encoding="utf-8-sig", errors="replace").splitlines()
                by_name[path.name] = [
                    line for line in map(str.strip, lines) if line and line[0] != "#"
                ]
    except OSError:
        return {}
    return {name: addresses for name, addresses in by_name.items() if addresses}


def file_name(owner: str) -> str:
    """The name of an owner's file: a Secret's keys have letters, digits, ``-``, ``_`` and ``.``."""
    return re.sub(r"[^-._a-zA-Z0-9]+", "-", owner).strip("-")


def send(address: str, title: str, text: str, timeout: float = TIMEOUT) -> str:
    """Send a message, within ``timeout`` seconds; returns why it wasn't sent, "" if it was."""
    request = json.dumps((address, title, text)).encode()
    command = (sys.executable, "-m", "chaosd.notify.send")
    try:
        process = subprocess.run(
            command, input=request, capture_output=True, timeout=timeout, check=False
        )
    except subprocess.TimeoutExpired:
        return f"no answer within {timeout:.0f} s"
    except OSError as error:
        return f"can't start Python: {error.strerror}"
    if process.returncode == _SENT:
        return ""
    if process.returncode == _UNREADABLE:
        return "chaosd can't read the address: run chaosd check in its pod"
    if process.returncode == _NOT_PRIVATE:
        return f"{REFUSAL}, as in jsons://"
    if process.returncode != _NOT_SENT:  # its traceback may show the address
        return f"chaosd's sending process ended with {process.returncode}, perhaps out of memory"
    status = re.fullmatch(rb"[1-5]\d\d", process.stdout.strip())
    return (
        f"the service answered {status[0].decode()}"
        if status
        else "the service is unreachable or refused the message"
    )


def describe_invalid_addresses(addresses: Mapping[str, Sequence[str]]) -> Iterator[str]:
    """Describe each invalid address without revealing it. Sends nothing."""
    if not addresses:
        return
    services = NotificationManager()
    for name, owner_addresses in addresses.items():
        for number, address in enumerate(owner_addresses, 1):
            scheme = _SCHEME.match(address)
            place = f"address {number} of {name}"
            if "\N{REPLACEMENT CHARACTER}" in address:
                yield f"{place} is not UTF-8 text: save the file as UTF-8"
            elif _is_valid(address):
                continue
            elif scheme and scheme[1].lower() in services:
                yield f"{place} is not a valid {scheme[1].lower()}:// address: see {_SERVICES}"
            else:
                yield f"{place} names no service: write one such as slack:// or mailto://"


def _is_valid(address: str) -> bool:
    # Its log would show the address. `_post` reads that log, so it must work again afterwards.
    was_disabled = apprise.logger.disabled
    apprise.logger.disabled = True
    try:
        return apprise.Apprise.instantiate(address) is not None
    finally:
        apprise.logger.disabled = was_disabled


def deliver(service: Any, title: str, text: str) -> str | None:
    """Send a message to one of Apprise's services, in as many parts as that needs.

    Returns None if all were sent, or else the HTTP status of the refusal, which may be empty.
    """
    markup = _MARKUP.get(type(service).__name__.removeprefix("Notify"), Markup.PLAIN)
    if markup is Markup.CARD:
        service.body_maxlen = _CARD_LIMIT
    has_title = service.title_maxlen > 0
    layout = Layout(markup, service.body_maxlen, has_title)
    parts = split(title, text, layout)
    if service.overflow_mode == apprise.OverflowMode.TRUNCATE:  # ?overflow=truncate
        parts = parts[:1]
    else:  # escapes can still make a part too long
        service.overflow_mode = apprise.OverflowMode.SPLIT
    for part in parts:
        refusal = _post(service, layout, *part)
        if refusal in _TOO_LARGE and len("".join(part)) > _SMALL_LIMIT:
            smaller = split(*part, Layout(markup, _SMALL_LIMIT, has_title))
            refusals = (_post(service, layout, *piece) for piece in smaller)
            refusal = next((status for status in refusals if status is not None), None)
        if refusal is not None:
            return refusal
    return None


def _post(service: Any, layout: Layout, title: str, text: str) -> str | None:
    """Send one part. Returns the same as `deliver`."""
    formats = apprise.NotifyFormat
    body_format = formats.HTML if layout.markup is Markup.HTML else formats.TEXT
    # Apprise would escape a code block for a service to which it sends Markdown.
    if layout.markup is Markup.FENCED and service.resolve_format() == formats.MARKDOWN:
        body_format = formats.MARKDOWN
    title, text = mark_up(title, text, layout)
    with apprise.LogCapture(level=apprise.logging.WARNING) as log:
        if apprise.Apprise(service).notify(text, title, body_format=body_format):
            return None
        status = _STATUS.search(log.getvalue())
    return status[1] if status else ""


def _refuse_public_http(event: str, arguments: tuple[Any, ...]) -> None:
    """End this process before it sends a request over ``http`` to a public address.

    Any part of an address may be its token. Each of Apprise's services sends its own requests, and
    follows redirects, so only an audit hook sees them all.
    """
    if event != "http.client.send" or arguments[0].default_port != HTTP_PORT:
        return
    connection, data = arguments
    if proxied := isinstance(data, bytes) and _TO_PROXY.match(data):
        host = address = urlsplit(proxied[1].decode()).hostname or ""
    else:
        host, address = connection.host, connection.sock.getpeername()[0]
    if not is_private(host, address):
        os._exit(_NOT_PRIVATE)  # Apprise would catch an exception


def _main() -> int:
    """Send the message on standard input. Prints only the HTTP status of a refusal."""
    address, title, text = json.load(sys.stdin)
    sys.addaudithook(_refuse_public_http)
    sender = apprise.Apprise()
    if not sender.add(address):
        return _UNREADABLE
    refusals = [deliver(service, title, text) for service in sender]
    sys.stdout.write(next(filter(None, refusals), ""))
    return _SENT if all(refusal is None for refusal in refusals) else _NOT_SENT


if __name__ == "__main__":
    sys.exit(_main())
