"""Set up logging: JSON for machines, colours on a terminal, and secrets redacted.

A line that keeps repeating is written once, and then once a minute with a count.
"""

import json
import logging
import re
import sys
from collections.abc import Callable, Hashable
from datetime import UTC, datetime, timedelta
from threading import Lock
from typing import Any, TextIO, override

import structlog
from structlog.types import EventDict, FilteringBoundLogger, Processor

from chaosd.text import escape_controls

LOGGER = "chaosd"
REDACTED = "[redacted]"
_REPEAT_INTERVAL = timedelta(minutes=1)
_MAX_TRACKED_LINES = 500
_VARYING = re.compile(r"0x[0-9a-f]+|[0-9a-f]{8}-[0-9a-f-]{27}|\d+", re.IGNORECASE)
_CONTROL = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]")
_SECRETS = (
    # What an Authorization header says (RFC 6750, RFC 7617).
    (re.compile(r"(bearer|basic)\s+[\w.~+/=-]{8,}", re.IGNORECASE), rf"\1 {REDACTED}"),
    # A JSON Web Token anywhere: service account tokens are ones.
    (re.compile(r"eyJ(?:(?!eyJ)[\w-])*+\.[\w-]+\.[\w-]*"), REDACTED),
    (
        re.compile(
            r'-----BEGIN ([A-Z ]*PRIVATE KEY)-----.*?(-----END \1-----|(?<!\\)(?=\\*")|\Z)',
            re.DOTALL,
        ),
        REDACTED,
    ),
    # https://user:password@host
    (re.compile(r'(://[^/\s:@"]*:)[^/\s@"]+@'), rf"\1{REDACTED}@"),
    # token=..., "password": "...", also quoted once more
    (
        re.compile(
            r"""((?:token|passw(?:or)?d|passphrase|secret|credential|cookie|authorization|key[-_]?data"""
            r"""|(?:api|private|client|access|signing)[-_]?key)[\w-]{0,64}\\*["']?"""
            r"""(?:=|:\s*\[?(?=\\*["']))(?:\\*["'])?)((?<=["'])[^"'\\]+|[^\s"'\\,;&}]+)""",
            re.IGNORECASE,
        ),
        rf"\1{REDACTED}",
    ),
)


def configure(
    now: Callable[[], datetime],
    *,
    stream: TextIO | None = None,
    terminal: bool | None = None,
    level: int = logging.INFO,
    root: logging.Logger | None = None,
) -> FilteringBoundLogger:
    """Set up all logging of the process and return chaosd's logger.

    ``stream`` defaults to standard error. ``terminal`` turns colours on, and defaults to whether
    the stream is a terminal. Other libraries log to ``root``, from WARNING up.
    """
    out = sys.stderr if stream is None else stream
    handler = logging.StreamHandler(out)
    handler.setFormatter(
        structlog.stdlib.ProcessorFormatter(
            foreign_pre_chain=[_add_third_party_fields, structlog.stdlib.add_log_level],
            processors=_processors(now, out.isatty() if terminal is None else terminal),
        )
    )
    handler.addFilter(_ThirdPartyRepeatFilter(now))
    root = logging.getLogger() if root is None else root
    root.handlers = [handler]
    root.setLevel(logging.WARNING)
    # Not from getLogger: it must not inherit the root's level, which is for third parties, or be
    # shared with other code by its name.
    chaosd_logger = logging.Logger(LOGGER, level)  # noqa: LOG001
    chaosd_logger.addHandler(handler)
    logger: FilteringBoundLogger = structlog.wrap_logger(
        chaosd_logger,
        processors=[
            structlog.stdlib.add_log_level,
            structlog.stdlib.ProcessorFormatter.wrap_for_formatter,
        ],
        wrapper_class=structlog.make_filtering_bound_logger(level),
        cache_logger_on_first_use=True,
    )
    return logger


def _processors(now: Callable[[], datetime], terminal: bool) -> list[Processor]:
    def put_basics_first(_logger: object, _method: str, event: EventDict) -> EventDict:
        """Add the time, and put time, level and event first: people read JSON lines too."""
        at = now().astimezone(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        first = {"timestamp": at, "level": event["level"], "event": event["event"]}
        return {**first, **event}

    renderers: list[Processor] = [
        structlog.processors.JSONRenderer(json.dumps, ensure_ascii=False, default=_to_json_string),
        lambda _logger, _method, line: escape_controls(str(line)),
    ]
    if terminal:
        # Exceptions are already text here, which only the plain formatter accepts silently.
        plain = structlog.dev.plain_traceback
        renderers = [
            lambda _logger, _method, event: {
                key: _for_terminal(value) for key, value in event.items()
            },
            structlog.dev.ConsoleRenderer(sort_keys=False, exception_formatter=plain),
        ]
    return [
        structlog.stdlib.ProcessorFormatter.remove_processors_meta,
        put_basics_first,
        structlog.processors.format_exc_info,
        *renderers,
        lambda _logger, _method, line: without_secrets(str(line)),
    ]


def _to_json_string(value: object) -> str:
    return value.isoformat().replace("+00:00", "Z") if isinstance(value, datetime) else str(value)


def _for_terminal(value: Any) -> Any:
    """Flatten a value into short text, without control characters."""
    if isinstance(value, list):
        return "; ".join(str(_for_terminal(item)) for item in value)
    if isinstance(value, dict) and value.keys() == {"code", "detail"}:
        return _for_terminal(": ".join(filter(None, value.values())))
    if isinstance(value, dict):
        return ", ".join(f"{key} {_for_terminal(item)}" for key, item in value.items())
    return _CONTROL.sub("?", value) if isinstance(value, str) else value


def without_secrets(text: str) -> str:
    """Redact everything in a text that looks like a secret."""
    for pattern, replacement in _SECRETS:
        text = pattern.sub(replacement, text)
    return text


class Repeats:
    """Limits identical log lines to one a minute. Thread-safe."""

    def __init__(self, now: Callable[[], datetime]) -> None:
        self._now = now
        self._lock = Lock()
        self._written: dict[Hashable, tuple[datetime, int]] = {}

    def due(self, key: Hashable) -> dict[str, int] | None:
        """Return None to suppress the line, or else the extra fields to log it with.

        The field ``repeated`` counts the lines with this key that were suppressed.
        """
        with self._lock:
            now = self._now()
            written_at, suppressed = self._written.pop(key, (now - _REPEAT_INTERVAL, 0))
            # A clock that was set back must not silence anything for long.
            if timedelta(0) <= now - written_at < _REPEAT_INTERVAL:
                self._written[key] = written_at, suppressed + 1
                return None
            self._written[key] = now, 0
            if len(self._written) > _MAX_TRACKED_LINES:
                del self._written[next(iter(self._written))]  # the least recently seen
            return {"repeated": suppressed} if suppressed else {}


def mask_varying(text: str) -> str:
    """Mask the parts of a text that vary between repeats: numbers, UIDs and memory addresses."""
    return _VARYING.sub("#", text)


class _ThirdPartyRepeatFilter(logging.Filter):
    """Limits repeated lines of other libraries. The Reporter limits chaosd's own."""

    def __init__(self, now: Callable[[], datetime]) -> None:
        super().__init__()
        self._repeats = Repeats(now)

    @override
    def filter(self, record: logging.LogRecord) -> bool:
        if record.name == LOGGER:
            return True
        repeated = self._repeats.due(
            (record.name, record.levelno, mask_varying(record.getMessage()))
        )
        record.repeated = repeated
        return repeated is not None


def _add_third_party_fields(_logger: object, _method: str, event: EventDict) -> EventDict:
    record: logging.LogRecord = event["_record"]
    return {**event, "logger": record.name, **getattr(record, "repeated", {})}
