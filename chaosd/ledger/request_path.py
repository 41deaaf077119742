"""Reduces the path of a test request to what a record may store, and a result may quote."""

import re
from hashlib import sha256

MAX_PATH_LENGTH = 50
_PARAMETERS = re.compile(r"[?#;]")
_PLAIN_PATH = re.compile(r"/[\w./~%-]*", re.ASCII)
_ELLIPSIS = "..."


def quotable_path(path: str | None) -> str | None:
    """Return a path without its parameters, which may be a secret, and cut it if it is long.

    A tenant wrote it. None if it has other characters than a plain path, because those could forge
    a sentence, or a link or mention in a chat message.
    """
    path = _PARAMETERS.split(path or "", maxsplit=1)[0]
    if not _PLAIN_PATH.fullmatch(path):
        return None
    if len(path) <= MAX_PATH_LENGTH:
        return path
    return path[: MAX_PATH_LENGTH - len(_ELLIPSIS)] + _ELLIPSIS


def hash_path(path: str | None) -> str:
    """Return a short hash of a whole path, to notice when it changes; empty without a path."""
    return sha256(ascii(path).encode()).hexdigest()[:8] if path else ""


def whole_plain_path(path: str | None) -> str | None:
    """Return a path only if all of it can be quoted, as a command needs."""
    return path if path == quotable_path(path) else None
