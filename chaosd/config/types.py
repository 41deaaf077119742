"""The types of configuration values: how each is parsed, and its JSON schema.

A parser raises ValueError with a message that says what to write instead. This module doesn't
import pydantic.
"""

import re
import unicodedata
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date, timedelta
from functools import partial
from ipaddress import ip_address
from typing import Annotated, Any, ClassVar
from urllib.parse import urlsplit

from chaosd import duration as durations
from chaosd.config import kinds
from chaosd.k8s.owner_keys import ENABLED
from chaosd.k8s.selector import Selector, key_problem, value_problem
from chaosd.schedule.month import MonthDays, parse_month_days
from chaosd.schedule.period import BOUNDARY_PATTERN, parse_boundary
from chaosd.schedule.times import Cron, unwrap_weekdays
from chaosd.schedule.week import CLOCK_PATTERN, parse_clock, parse_days
from chaosd.schedule.windows import check_holidays
from chaosd.schedule.zones import parse_zone
from chaosd.text import OpenEnum, closest_match

type KeyPath = tuple[str | int, ...]
"""The path to a value: map keys and list indexes. ``()`` is the entire file."""
type Mistakes = Iterable[tuple[KeyPath, str]]
"""Errors, each as a key path and a message that says what to write instead."""
Schema = Any
"""A pydantic core schema or a JSON schema. Both are plain data."""

_MAX_QUOTED_LENGTH = 60
_MAX_CRON_LENGTH = 1000
"""Enough to list every value of every field."""
_MAX_REGEX_LENGTH = 50_000
"""Compiling one of this length takes about 0.2 s."""
_SEPARATOR = "[, ]+"


def camel(name: str) -> str:
    """A field's key in the file: ``min_age`` is ``minAge``, ``from_`` is ``from``."""
    first, *rest = name.rstrip("_").split("_")
    return first + "".join(word.capitalize() for word in rest)


class Keys:
    """Base of a dataclass that is a group of keys in the file.

    Keys are the fields in camelCase, and unknown keys are errors. A field's docstring is its
    documentation. Construction raises ValueError with the list of all :meth:`mistakes`.
    """

    __slots__ = ()
    __pydantic_config__: ClassVar[Mapping[str, Any]] = {
        "extra": "forbid",
        "alias_generator": camel,
        "json_schema_extra": {},
    }

    def __post_init__(self) -> None:
        if errors := [*self._check_one_of(), *self.mistakes()]:
            raise ValueError(errors)

    def mistakes(self) -> Mistakes:
        """Yield errors in how the keys of this group fit together."""
        yield from ()

    def _check_one_of(self) -> Mistakes:
        """Check that exactly one of the alternatives given to :func:`one_of` is used."""
        alternatives = self.__pydantic_config__["json_schema_extra"].get("oneOf")
        if not alternatives:
            return
        names: Iterable[str] = self.__slots__
        written = {camel(name) for name in names if getattr(self, name) not in (None, "", ())}
        key_sets = [alternative["required"] for alternative in alternatives]
        used = [keys for keys in key_sets if written.intersection(keys)]
        if len(used) != 1 or not written.issuperset(used[0]):
            *others, last = (" with ".join(keys) for keys in key_sets)
            yield (), f"write exactly one of {', '.join(others)} and {last}"


def schema(**extra: object) -> Mapping[str, Any]:
    """Return the pydantic config of a group of keys, with `extra` JSON schema keywords."""
    return {**Keys.__pydantic_config__, "json_schema_extra": extra}


def one_of(*alternatives: str) -> Mapping[str, Any]:
    """Return the pydantic config of a group that must use exactly one of the alternatives.

    Each alternative is one key, or several separated by spaces.
    """
    return schema(oneOf=[{"required": keys.split()} for keys in alternatives])


def _validator_schema(when: str, read: object, how: str = "no-info", **more: object) -> Schema:
    """Have pydantic call `read`: ``after`` a schema, around it (``wrap``), or alone (``plain``)."""
    return {"type": f"function-{when}", "function": {"type": how, "function": read}, **more}


@dataclass(frozen=True, slots=True, eq=False)
class WrittenAs:
    """Marks a value that is written as the group `keys`, whose ``value()`` builds it."""

    keys: Any

    def __get_pydantic_core_schema__(self, source: object, handler: Any) -> Schema:
        return _validator_schema(
            "after", self.keys.value, schema=handler.generate_schema(self.keys)
        )


@dataclass(frozen=True, slots=True, eq=False)
class OrWord:
    """Marks a list or a group that may be replaced by `word`, which means `value`."""

    word: str
    value: object

    def __get_pydantic_core_schema__(self, source: object, handler: Any) -> Schema:
        def read(value: object, in_full: Callable[[object], object]) -> object:
            return self.value if value == self.word else in_full(value)

        return _validator_schema("wrap", read, schema=handler(source))

    def __get_pydantic_json_schema__(self, core: object, handler: Any) -> Schema:
        in_full = handler(core)
        return {"anyOf": [{"const": self.word}, *in_full.get("anyOf", [in_full])]}


@dataclass(frozen=True, slots=True, eq=False)
class OrBare:
    """Marks a list whose brackets may be left out, as in ``evict, crash``.

    Only with `in_schema` does the JSON schema, and so Helm, allow that too. Leave it off for a
    list that the chart's templates loop over.
    """

    has_numbers: bool = False
    in_schema: bool = False

    def __get_pydantic_core_schema__(self, source: object, handler: Any) -> Schema:
        def read(value: object, as_list: Callable[[object], object]) -> object:
            if isinstance(value, str):
                return as_list([*map(self._read_word, re.split(_SEPARATOR, value))])
            return as_list([value] if self.has_numbers and isinstance(value, int) else value)

        return _validator_schema("wrap", read, schema=handler(source))

    def __get_pydantic_json_schema__(self, core: object, handler: Any) -> Schema:
        as_list = handler(core)
        if not self.in_schema:
            return as_list
        choices = [as_list, as_list["items"]]
        if word := as_list["items"].get("pattern", "").strip("^$"):
            choices.append({"type": "string", "pattern": f"^({word})({_SEPARATOR}({word}))*$"})
        return {"anyOf": choices}

    def _read_word(self, word: str) -> str | int:
        is_number = self.has_numbers and re.fullmatch("0|[1-9][0-9]{0,8}", word)
        return int(word) if is_number else word


@dataclass(frozen=True, slots=True, eq=False)
class Value:
    """Marks a single value, with its name in messages, its parser and its JSON schema."""

    title: str
    read: Callable[[Any], object]
    schema: Mapping[str, object]

    def __get_pydantic_core_schema__(self, source: object, handler: Any) -> Schema:
        return _validator_schema("plain", self.read)

    def __get_pydantic_json_schema__(self, core: object, handler: Any) -> Schema:
        return {"title": self.title, **self.schema}


@dataclass(frozen=True, slots=True, eq=False)
class Word:
    """Marks a word that is either `known`, or from a plug-in and matches the pattern `others`.

    If `beside` names another key, a plug-in's word is allowed only if that key has one too.
    """

    known: type[OpenEnum]
    others: str
    beside: str = ""

    def __get_pydantic_core_schema__(self, source: object, handler: Any) -> Schema:
        def read(value: object, info: Any) -> OpenEnum:
            allows_plugins = not self.beside or "/" in info.data.get(self.beside, "")
            if isinstance(value, str) and (
                value in [*self.known] or (allows_plugins and re.fullmatch(self.others, value))
            ):
                return self.known(value)
            raise ValueError(explain_wrong_word(value, [*self.known]))

        return _validator_schema("plain", read, how="with-info")

    def __get_pydantic_json_schema__(self, core: object, handler: Any) -> Schema:
        built_in = {"type": "string", "enum": [*self.known]}
        return {"anyOf": [built_in, {"type": "string", "pattern": self.others}]}


def quote(text: str) -> str:
    """Quote a text for a message, shortened and on one line."""
    return repr(text if len(text) <= _MAX_QUOTED_LENGTH else f"{text[:_MAX_QUOTED_LENGTH]}...")


def describe_value(value: object) -> str:
    """Describe a value, for "expected ..., found ..."."""
    match value:
        case None:
            return "found nothing"
        case bool():
            return f"found {str(value).lower()}"
        case int() | float():
            return f"found the number {value}"
        case str():
            return f"found the text {quote(value)}"
        case list():
            return "found a list"
        case dict():
            keys = ", ".join(quote(str(key)) for key in [*value][:3])
            return f"found a map ({keys})" if keys else "found an empty map"
        case _:
            return f"found {quote(str(value))}"


def explain_wrong_word(value: object, words: Iterable[str]) -> str:
    """Return the error message for a value that isn't one of `words`."""
    closest = closest_match(value, words) if isinstance(value, str) else None
    return f"expected {' or '.join(words)}, {describe_value(value)}" + (
        f": write {closest}" if closest else ""
    )


def text(
    title: str,
    example: str,
    pattern: str = "",
    read: Callable[[str], object] | None = None,
    write: str = "",
) -> Value:
    """Define a text value.

    Without `read` it must match `pattern`, which must mean the same in Python, JavaScript and Go.
    `write` is the advice for a text that doesn't match.
    """

    def parse(value: object) -> object:
        if not isinstance(value, str):
            such_as = f', such as "{example}"' if example else ""
            article = "an" if title[0] in "aeio" else "a"
            raise ValueError(
                f"expected {article} {title} in quotes{such_as}, {describe_value(value)}"
            )
        if read is None:
            if unprintable := next((char for char in value if not char.isprintable()), ""):
                raise ValueError(_explain_unprintable(unprintable))
            if pattern and not re.fullmatch(pattern, value):
                advice = write or f"one such as {example}"
                raise ValueError(f"{quote(value)} is not a valid {title}: write {advice}")
            return value
        try:
            return read(value)
        except ValueError as error:
            message = str(error)
            raise ValueError(
                message if quote(value) in message else f"{quote(value)}: {message}"
            ) from None

    examples = [example] if example else None
    return Value(title, parse, _drop_unset(type="string", pattern=pattern, examples=examples))


def _explain_unprintable(char: str) -> str:
    if unicodedata.category(char) == "Zs":
        return f"contains a {unicodedata.name(char).lower()} ({char!r}): type a plain space there"
    return f"contains the character {char!r}, which can't be shown: remove it"


def clean_pasted(written: str) -> str:
    """Return a text as it looks: with plain spaces, and without invisible formatting."""
    if written.isprintable():
        return written
    visible = "".join(char for char in written if unicodedata.category(char) != "Cf")
    return " ".join(visible.split())


def pasted(value: Value) -> Value:
    """Let a text be pasted from a web page. Not for identifiers, which others must match."""

    def read(written: object) -> object:
        return value.read(clean_pasted(written) if isinstance(written, str) else written)

    return replace(value, read=read)


def _drop_unset(**keywords: object) -> Mapping[str, object]:
    return {key: value for key, value in keywords.items() if value not in (None, "")}


def secret_text(title: str, example: str, pattern: str, read: Callable[[str], str] = str) -> Value:
    """Define a text that is never quoted in messages, because it may hold a secret."""

    def parse(value: object) -> str:
        with suppress(ValueError):
            if isinstance(value, str) and value.isprintable() and re.fullmatch(pattern, value):
                return read(value)
        note = "the value isn't shown, in case it is a secret"
        raise ValueError(f"not a valid {title}: write one such as {example}; {note}")

    return Value(title, parse, {"type": "string", "pattern": pattern, "examples": [example]})


def integer(*, minimum: int = 1, maximum: int | None = None, below: str = "") -> Value:
    """Define an integer. `below` is the advice for a value under `minimum`."""

    def read(value: object) -> int:
        if not isinstance(value, int) or isinstance(value, bool):
            raise ValueError(
                f"expected a whole number such as 3, without quotes, {describe_value(value)}"
            )
        if value < minimum:
            raise ValueError(f"expected at least {minimum}, {describe_value(value)}{below}")
        if maximum is not None and value > maximum:
            raise ValueError(f"expected at most {maximum}, {describe_value(value)}")
        return value

    keywords = _drop_unset(type="integer", minimum=minimum, maximum=maximum)
    return Value("whole number", read, keywords)


def duration(*, zero: bool = False, maximum: timedelta = timedelta.max) -> Value:
    """Define a duration up to `maximum`. If `zero` is allowed, a bare 0 works too."""

    def read(value: object) -> timedelta:
        if not isinstance(value, str | int) or isinstance(value, bool):
            raise ValueError(
                f"expected a duration such as 90s, 1h30m or 2d, {describe_value(value)}"
            )
        written = "0s" if value == 0 and zero else str(value)
        try:
            length = durations.parse(written, zero=zero)
        except ValueError as error:
            raise ValueError(f"{quote(written)}: {error}") from None
        if length > maximum:
            raise ValueError(f"{written} is too long: write {durations.render(maximum)} or less")
        return length

    pattern = f"^{durations.PATTERN}$"
    keywords = {"type": "string", "pattern": pattern, "minLength": 1, "examples": ["1h"]}
    return Value("duration", read, keywords)


def _parse_flag(value: object) -> bool:
    if isinstance(value, bool):
        return value
    raise ValueError(f"expected true or false, without quotes, {describe_value(value)}")


def _parse_grace(value: object) -> object:
    if isinstance(value, int) and value < 0:  # chaoskube's default
        advice = "to use the pod's own grace period, leave this key out"
        raise ValueError(f"expected at least 1, {describe_value(value)}: {advice}")
    return _GRACE.read(value)


def _parse_country(code: str) -> str:
    """Accept the code of a country whose holidays are known."""
    if len(code) <= 3:
        code = code.upper()
    check_holidays(code, None)
    return code


def _check_length(written: str, most: int) -> None:
    if len(written) > most:
        raise ValueError(f"longer than {most:,} characters: write a shorter one")


def _parse_cron(written: str) -> Cron:
    _check_length(written, _MAX_CRON_LENGTH)
    return Cron(_CRON_MACROS.get(written.strip().lower()) or unwrap_weekdays(written))


def _parse_days(value: object) -> object:
    """Parse days in one text, or in a list of texts."""
    if isinstance(value, list) and value and all(isinstance(day, str) for day in value):
        value = ",".join(value)
    return _DAYS_TEXT.read(value)


def _parse_month_days(value: object) -> object:
    """Parse days of the month in one text or number, or in a list of those."""
    days = value if isinstance(value, list) else [value]
    if days and all(type(day) in (str, int) for day in days):
        value = ",".join(map(str, days))
    return _MONTH_DAYS_TEXT.read(value)


def _parse_regex(written: str) -> str:
    _check_length(written, _MAX_REGEX_LENGTH)
    try:
        re.compile(written)
    except (re.error, OverflowError, RecursionError) as error:
        raise ValueError(f"not a regular expression: {error}; write one such as ^api-") from None
    return written


def _parse_query(written: str) -> str:
    """Parse PromQL. Line breaks are kept, because they end comments."""
    if not written.strip():
        raise ValueError("the query is empty: write one, or remove the key")
    if unprintable := [char for char in written if not char.isprintable() and char not in "\t\r\n"]:
        raise ValueError(_explain_unprintable(unprintable[0]))
    return written.strip()


def _parse_label_key(written: str) -> str:
    if problem := key_problem(written):
        raise ValueError(f"{problem}; write one such as chaosd.io/enabled")
    return written


def _parse_opt_in_value(written: str) -> str:
    if written == "false":
        raise ValueError('"false" always means a veto: write another value')
    if problem := value_problem(written) if written else "an empty value opts nothing in":
        raise ValueError(f'{problem}; write one such as "true"')
    return written


def _parse_url(written: str) -> str:
    parts = urlsplit(written)
    if not _parse_host(parts.hostname or "") or parts.port == 0:
        raise ValueError
    return written


def _parse_server_url(written: str) -> str:
    """Normalize a server's URL, so that duplicates can be found."""
    parts = urlsplit(_parse_url(written))
    return f"{parts.scheme}://{_parse_host(parts.hostname or '')}:{parts.port}"


def _parse_host(written: str) -> str:
    """Normalize a host name or IP address for a URL. Only digits and dots mean an address."""
    if ":" in written or re.fullmatch(r"[0-9.]+", written):
        address = ip_address(written)
        if "%" in written:
            raise ValueError("an address with a zone ID only works on one machine")
        return f"[{address.compressed}]" if address.version == 6 else str(address)
    if not re.fullmatch(r"[A-Za-z0-9]([-A-Za-z0-9._]{0,251}[A-Za-z0-9])?\.?", written):
        raise ValueError("not a valid host name: write one such as etcd.example.com")
    return written


KINDS = kinds.KINDS
kind = kinds.parse_kind

_CRON_MACROS = {
    "@hourly": "0 * * * *",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@weekly": "0 0 * * 0",
    "@monthly": "0 0 1 * *",
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
}
_DAYS_TEXT = pasted(text("list of days", "Mon-Fri", read=parse_days))
_DAYS_SCHEMA = {
    **_DAYS_TEXT.schema,
    "type": ["string", "array"],
    "items": {"type": "string"},
    "minItems": 1,
}
_MONTH_DAYS_TEXT = pasted(text("list of days of the month", "last 3 days", read=parse_month_days))
_MONTH_DAYS_SCHEMA = {
    **_MONTH_DAYS_TEXT.schema,
    "type": ["string", "integer", "array"],
    "items": {"type": ["string", "integer"]},
    "minItems": 1,
}
_DNS_LABEL = "^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$"
_GRACE = integer(
    below="; 0 would free the pod's name while its processes may still run, so write 1"
)
_END = f"^({CLOCK_PATTERN}|24:00(:00)?)$"
_MATCHER = r'[a-zA-Z_][a-zA-Z0-9_]*(=|!=|=~|!~)"([^"\\]|\\.)*"'
_NUMBER = r"-?[0-9]+(\.[0-9]+)?(e-?[0-9]+)?"
_DNS_LABEL_ADVICE = "1 to 63 lower case letters, digits and '-'"
MAX_KILLS_PER_DAY = 1000
"""The most kills per day that fit in the ledger."""
_HOW_TO_STOP = "; to stop all kills write halted: true, or dryRun: true in a policy"

Flag = Annotated[bool, Value("true or false", _parse_flag, {"type": "boolean"})]
MAP = Value("map", lambda value: value, {"type": "object"})
Kills = Annotated[int, integer(below=_HOW_TO_STOP)]
KillsADay = Annotated[int, integer(maximum=MAX_KILLS_PER_DAY, below=_HOW_TO_STOP)]
Count = Annotated[int, integer()]
CountOrZero = Annotated[int, integer(minimum=0)]
Port = Annotated[int, integer(maximum=65535)]
GraceSeconds = Annotated[int, replace(_GRACE, read=_parse_grace)]
Duration = Annotated[timedelta, duration()]
DurationOrZero = Annotated[timedelta, duration(zero=True)]
UpToADay = Annotated[timedelta, duration(maximum=timedelta(hours=24))]
Text = Annotated[str, text("text", "")]
PastedText = Annotated[str, pasted(text("text", ""))]
Filled = Annotated[
    str, text("text", "", r"^.*\S.*$", write="one that isn't empty, or remove the key")
]
Query = Annotated[str, text("text", "", r"\S", read=_parse_query)]
Name = Annotated[str, text("name", "web", _DNS_LABEL, write=_DNS_LABEL_ADVICE)]
FailureName = Annotated[str, text("failure", "evict", "^[a-z][a-zA-Z]*$")]
Namespace = Annotated[str, text("namespace", "shop", _DNS_LABEL, write=_DNS_LABEL_ADVICE)]
NamespaceGlob = Annotated[
    str, text("namespace glob", "team-*", "^!?[-a-z0-9*?]{1,63}$", write="one like team-* or !shop")
]
Container = Annotated[
    str, text("container", "web", f"{_DNS_LABEL}|^$", write=f"its name of {_DNS_LABEL_ADVICE}")
]
Kind = Annotated[str, text("kind", "Deployment", kinds.KIND_PATTERN, read=kind)]
Regex = Annotated[str, text("regular expression", "^api-", read=_parse_regex)]
Labels = Annotated[Selector, text("label selector", "app=web,tier in (a, b)", read=Selector.parse)]
LabelKey = Annotated[str, text("label key", ENABLED, read=_parse_label_key)]
PoolLabel = Annotated[
    str, text("label key", "example.com/pool", read=lambda key: key and _parse_label_key(key))
]
OptInValue = Annotated[str, text("label value", "true", read=_parse_opt_in_value)]
Image = Annotated[
    str, text("image", "registry.example.com/chaosd:1.0", "^[A-Za-z0-9][A-Za-z0-9._:/@-]*$")
]
Zone = Annotated[str, pasted(text("time zone", "Europe/Berlin", read=parse_zone))]
Days = Annotated[frozenset[int], Value(_DAYS_TEXT.title, _parse_days, _DAYS_SCHEMA)]
DaysOfMonth = Annotated[
    MonthDays, Value(_MONTH_DAYS_TEXT.title, _parse_month_days, _MONTH_DAYS_SCHEMA)
]
Start = Annotated[
    int, pasted(text("time of day", "09:00", f"^({CLOCK_PATTERN})$", read=parse_clock))
]
End = Annotated[
    int, pasted(text("time of day", "17:00", _END, read=partial(parse_clock, end=True)))
]
FirstDay = Annotated[
    date, pasted(text("date", "2026-12-24", BOUNDARY_PATTERN, read=parse_boundary))
]
LastDay = Annotated[
    date,
    pasted(text("date", "2026-12-24", BOUNDARY_PATTERN, read=partial(parse_boundary, end=True))),
]
Country = Annotated[str, pasted(text("country code", "DE", "^[A-Za-z]{2,3}$", read=_parse_country))]
CronTimes = Annotated[Cron, pasted(text("cron expression", "0 10 * * TUE", read=_parse_cron))]
Expectation = Annotated[
    str, text("expectation", "< 0.01", f"^(empty|(<|<=|>|>=|==|!=) *{_NUMBER})$")
]
AlertMatchers = Annotated[
    str, text("label matcher", 'severity="critical"', f"^(none|{_MATCHER}(, *{_MATCHER})*)$")
]
LabelMatchers = Annotated[
    str, text("label matcher", 'cluster="prod"', f"^({_MATCHER}(, *{_MATCHER})*)?$")
]
ServerUrl = Annotated[
    str,
    secret_text(
        "URL", "https://10.0.0.1:2379", "^https?://[^/?#@ ]+:[0-9]{1,5}/?$", _parse_server_url
    ),
]
Url = Annotated[
    str, secret_text("URL", "http://prometheus.shop:9090", "^https?://[^?#@ ]+$", _parse_url)
]
FilePath = Annotated[str, secret_text("absolute path", "/etc/chaosd/NAME/KEY", "^(/.*)?$")]
HostName = Annotated[
    str,
    text("host name", "etcd.example.com", read=lambda name: name and _parse_host(name) and name),
]
