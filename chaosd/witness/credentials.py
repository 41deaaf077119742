"""Passwords: where they come from, and keeping them out of URLs and logs."""

import re
from contextlib import suppress
from pathlib import Path
from urllib.parse import unquote, urlsplit

from chaosd.witness.store import Unusable

_HAS_PASSWORD = re.compile(r"\w+://[^/?@:\[]*:(?!\d+[/?,])[^@]*@")
"""Unlike a URL parser, this also finds a password with an unescaped / or ? in it."""
_SECRET_OPTION = re.compile(r"(password|pwd|client_secret|scram_\w+_key)\s*=", re.IGNORECASE)
_TOLERATED_OPTION = re.compile(r"[?&](ssl_?password=[^&]*|password=(?=&|$))")
"""The passphrase of a TLS key, and an empty password. Releases took them in the drivers' URLs."""
_DRIVERS_SCHEMES = ("postgresql", "postgres", "redis", "rediss")
_VISIBLE = "anybody who can list pods would see its password: use a file"

_MAX_PASSWORD_LENGTH = 64 << 10


class Password:
    """A password in a file, or else a given one. Raises Unusable if the file can't be read."""

    def __init__(self, file: Path | None = None, default: str | None = None) -> None:
        self._file = file
        self._latest = default
        if file is not None:
            self._latest = _read_password(file)

    def read(self) -> str | None:
        """Return the password. The file is read each time, so that a Secret can be rotated."""
        if self._file is not None:
            with suppress(Unusable):  # a file that is being rewritten must not look like an outage
                self._latest = _read_password(self._file)
        return self._latest or None

    def hide(self, text: str) -> str:
        """Remove the password from a text. Some servers repeat a command that they reject."""
        return text.replace(self._latest, "[redacted]") if self._latest else text


def _read_password(file: Path) -> str:
    place = f"can't read the password file {file}"
    try:
        with file.open(encoding="utf-8-sig") as stream:
            text = stream.read(_MAX_PASSWORD_LENGTH + 1)
    except OSError as error:
        raise Unusable(f"{place}: {error.strerror}") from None
    except UnicodeError:
        raise Unusable(f"{place}: it isn't UTF-8 text") from None
    if "\0" in text:  # as in UTF-16 without a byte order mark
        raise Unusable(f"{place}: it isn't UTF-8 text")
    if len(text) > _MAX_PASSWORD_LENGTH:
        raise Unusable(f"{place}: it is larger than {_MAX_PASSWORD_LENGTH >> 10} KiB")
    lines = [line for line in text.split("\n") if line.strip()]
    if not lines:
        raise Unusable(f"{place}: it is empty")
    if len(lines) > 1:
        raise Unusable(f"{place}: it has more than one line")
    return lines[0]  # its spaces can be a part of it


def check_url(url: str, flag: str, schemes: tuple[str, ...]) -> None:
    """Raise Unusable for a URL of another kind or with a password. Errors never repeat the URL."""
    url = re.sub(r"[\t\r\n]", "", url)  # as the drivers' parser does
    try:
        parts = urlsplit(url.removeprefix("jdbc:"))
    except ValueError:
        raise Unusable(f"{flag}: not a URL") from None
    if not url.startswith(tuple(f"{scheme}://" for scheme in schemes)):
        raise Unusable(f"{flag}: must begin with {' or '.join(f'{s}://' for s in schemes)}")
    if parts.password:
        raise Unusable(f"{flag}: {_VISIBLE}")
    refuse_password(
        _TOLERATED_OPTION.sub("?", url) if url.startswith(_DRIVERS_SCHEMES) else url, flag
    )


def refuse_password(address: str, flag: str) -> None:
    """Raise Unusable if an address of any form has a password in it."""
    if _HAS_PASSWORD.search(address) or _SECRET_OPTION.search(unquote(address)):
        raise Unusable(f"{flag}: {_VISIBLE}")
