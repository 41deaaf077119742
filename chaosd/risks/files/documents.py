"""Splits a file into YAML or JSON documents, by the rules of kubectl.

The items of a List are handed out one by one, so a long List needs no more memory than its text.
The sources are k8s.io/apimachinery/pkg/util/yaml and go.yaml.in/yaml/v2.
"""

import io
import json
import os
import re
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from typing import IO, Any, NamedTuple

import msgspec
import yaml
from yaml import AliasEvent, MappingEndEvent, MappingStartEvent, ScalarEvent, SequenceEndEvent

from chaosd.risks.files.scalars import NUMBER_STARTS, WORDS, read_scalar

MAX_BYTES = 1024**3
"""The largest file."""
CHUNK = 1024**2
"""How much of a file is read at once."""
MAX_DEPTH = 200
"""How deeply maps and lists may be nested."""
MAX_ALIAS_GROWTH = 10
"""How many values the aliases of a document may add for each byte of it."""
_MAX_ALIAS_VALUES = 1_200_000
"""Beyond these, they may add one for ten bytes. kubectl allows no more (allowedAliasRatio)."""

TOO_LARGE = f"it is larger than {MAX_BYTES // 1024**3} GiB, so split it"
_TOO_DEEP = f"maps and lists are nested more than {MAX_DEPTH} levels deep"
_USUAL_KEYS = frozenset({"apiVersion", "kind", "metadata", "spec"})
_SEPARATOR = re.compile(rb"---(?<![^\n]---)(?![^\s#])[ \t]*")
"""It looks behind for the start of the line, because a pattern that begins with ^ is slow."""
_JSON_START = re.compile(rb'\s*\{\s*"')
_SPACES = re.compile(r"\s*")
_SURROGATE = re.compile(rb"\\u[dD][89a-fA-F]")
_ESCAPE = re.compile(rb"\\\\|\\ud[89ab]\w\w\\ud[c-f]\w\w|(\\ud[89a-f]\w\w)", re.IGNORECASE)
_HINTS = {
    rb"^ *\t": "has a tab, so indent with spaces",
    rb"^```": "has Markdown's ```, so remove it",
    rb"\xc2\xa0": "has a no-break space, so type a plain one there",
}
_Parser: Any = getattr(yaml, "CBaseLoader", yaml.BaseLoader)
"""libyaml, unless PyYAML was built without it."""

type KeyLines = dict[int, dict[str, int]]
"""The line of each key, counted from 0, by the ``id`` of its map."""


class Unreadable(Exception):
    """A text is not YAML or JSON, or exceeds a limit."""

    def __init__(self, message: str, line: int | None = None) -> None:
        super().__init__(message)
        self.line = line


class Part(NamedTuple):
    """The text between two ``---``, and the line on which it begins."""

    text: bytes
    line: int


class Document(NamedTuple):
    """A document without its ``items``, or one of these items."""

    value: Any
    line: int
    list_head: dict[str, Any] | None
    """For an item, the other keys of its List. They are complete after the last item."""
    part: Part
    key_lines: KeyLines | None
    """Only for the items of a YAML List. Other documents are read again if a line is needed."""

    def line_of(self, path: list[str]) -> int:
        """The line of the key at ``path``, or of the nearest key above it."""
        if self.key_lines is None:
            try:
                *_, as_yaml = _YamlReader(self.part, notes_lines=True).read()
            except Unreadable:
                return self.line
            return as_yaml.line_of(path)
        line = self.line
        value = self.value
        for step in path:
            if isinstance(value, list) and step.isdecimal() and int(step) < len(value):
                value = value[int(step)]
            elif step in self.key_lines.get(id(value), ()) and isinstance(value, dict):
                line = self.part.line + self.key_lines[id(value)][step]
                value = value.get(step)
        return line


def refuse_large_file(stream: IO[bytes]) -> None:
    """Raise Unreadable if a stream is a file past the limit. A pipe's size is unknown."""
    with suppress(io.UnsupportedOperation):
        if os.fstat(stream.fileno()).st_size > MAX_BYTES:
            raise Unreadable(TOO_LARGE)


def read_text(stream: IO[bytes]) -> bytes:
    """Read UTF-8 or UTF-16 and close the stream. Returns UTF-8 with Unix line ends.

    Invalid bytes are replaced, as by kubectl: they are usually accents in a comment. A byte order
    mark that begins a line is dropped, because files that were concatenated have several.
    Raises Unreadable or OSError.
    """
    refuse_large_file(stream)
    source = io.BufferedReader(stream)  # type: ignore[type-var]
    text = io.BytesIO()
    with io.TextIOWrapper(source, json.detect_encoding(source.peek()), "replace") as decoded:
        while chunk := decoded.read(CHUNK):
            text.write(chunk.encode())
            if text.tell() > MAX_BYTES:
                raise Unreadable(TOO_LARGE)
    return text.getvalue().replace("\n\ufeff".encode(), b"\n")


def split(text: bytes) -> Iterator[Part]:
    """Split a text at its ``---``, so that an error in one document doesn't hide the others."""
    start = 0
    line = 1
    for separator in _SEPARATOR.finditer(text):
        part = text[start : separator.start()]
        if not part.startswith(b"%YAML"):
            yield Part(part, line)
        line += part.count(b"\n")
        start = separator.end()
    yield Part(text[start:], line)


def read_documents(part: Part, *, notes_lines: bool = False) -> Iterator[Document]:
    """Yield the documents of a part, each after its ``items``. Raises Unreadable."""
    if not _JSON_START.match(part.text):
        yield from _YamlReader(part, notes_lines=notes_lines).read()
        return
    try:
        values = _split_json(_replace_lone_surrogates(part))
    except Unreadable as json_error:
        try:  # YAML allows more, such as comments and trailing commas
            yield from _YamlReader(part).read()
        except Unreadable:
            raise json_error from None
    else:
        for value in values:
            yield from _read_json(value)


def name_bad_character(error: Unreadable, part: Part) -> str:
    """A clause on the character that the parser doesn't name; empty if there is none.

    The parser may notice it only on the next line.
    """
    last = max((error.line or 0) - part.line + 1, 0)
    for number, line in islice(enumerate(io.BytesIO(part.text), part.line), max(last - 2, 0), last):
        for pattern, hint in _HINTS.items():
            if re.search(pattern, line):
                return f"; line {number} {hint}"
    return ""


def _replace_lone_surrogates(part: Part) -> Part:
    """Replace the escape of half an emoji, which can't be printed."""
    if not _SURROGATE.search(part.text):
        return part
    text = _ESCAPE.sub(lambda escape: rb"\ufffd" if escape[1] else escape[0], part.text)
    return Part(text, part.line)


def _split_json(part: Part) -> list[Part]:
    """Split a stream of JSON values, as ``jq`` prints it. Raises Unreadable."""
    try:
        msgspec.json.decode(part.text, type=msgspec.Raw)
    except msgspec.DecodeError, RecursionError:
        pass
    else:
        return [part]
    text = part.text.decode("latin-1")  # one character for each byte, so positions agree
    decoder = json.JSONDecoder(object_pairs_hook=len, parse_int=len)  # only the ends are needed
    values = []
    line = part.line
    start = 0
    while (first := _skip_spaces(text, start)) < len(text):
        try:
            _, end = decoder.raw_decode(text, first)
        except json.JSONDecodeError as error:
            message = f"not JSON: {error.msg.removesuffix(' at').lower()}"
            raise Unreadable(message, part.line + error.lineno - 1) from None
        except RecursionError:
            raise Unreadable(_TOO_DEEP, line) from None
        values.append(Part(part.text[start:end], line))
        line += text.count("\n", start, end)
        start = end
    return values


def _skip_spaces(text: str, position: int) -> int:
    spaces = _SPACES.match(text, position)
    return spaces.end() if spaces else position


def _read_json(part: Part) -> Iterator[Document]:
    """Yield the items of a JSON object, and then the object. Raises Unreadable."""
    text = part.text
    position = max(text.find(b"{"), 0)
    first_line = part.line + text.count(b"\n", 0, position)
    line = first_line
    try:
        fields = msgspec.json.decode(text, type=dict[str, msgspec.Raw])
        has_items = "items" in fields and memoryview(fields["items"])[0] == ord("[")
        items = fields.pop("items") if has_items else b"[]"
        head = {key: msgspec.json.decode(raw) for key, raw in fields.items()}
        position += 1
        for item in map(bytes, msgspec.json.decode(items, type=list[msgspec.Raw])):
            start = text.index(item, position)
            line += text.count(b"\n", position, start)
            yield Document(msgspec.json.decode(item), line, head, Part(item, line), None)
            line += item.count(b"\n")
            position = start + len(item)
    except msgspec.DecodeError as error:
        raise Unreadable(f"not a JSON object: {error}", line) from None
    except RecursionError:
        raise Unreadable(_TOO_DEEP, line) from None
    yield Document(head | {"items": []} if has_items else head, first_line, None, part, None)


class _YamlReader:
    """Builds values from the events of libyaml.

    PyYAML's own loaders are four times slower, hold a whole List in memory, and differ from kubectl
    in scalars and merge keys.
    """

    def __init__(self, part: Part, *, notes_lines: bool = False) -> None:
        self._notes_lines = notes_lines
        self._part = part
        self._next_event = _Parser(part.text).get_event
        self._anchors: dict[str, Any] = {}
        size = len(part.text)
        self._max_alias_values = min(MAX_ALIAS_GROWTH * size, _MAX_ALIAS_VALUES + size // 10)
        self._alias_values_left = self._max_alias_values
        self._key_lines: KeyLines = {}

    def read(self) -> Iterator[Document]:
        """Yield the documents, each after its ``items``. Raises Unreadable."""
        try:
            while event := self._next_event():
                if type(event) is MappingStartEvent:
                    yield from self._read_top_level(event)
                elif isinstance(event, yaml.NodeEvent):
                    yield self._to_document(self._read_value(event, 0), event, None)
        except yaml.MarkedYAMLError as error:
            mark = error.problem_mark or error.context_mark
            reason = ", ".join(filter(None, (error.context, error.problem)))
            line = self._part.line + (mark.line if mark else 0)
            raise Unreadable(f"not YAML: {reason}", line) from None
        except yaml.reader.ReaderError as error:
            line = self._part.line + self._part.text.count(b"\n", 0, error.position)
            raise Unreadable(f"not YAML: {error.reason}", line) from None
        except UnicodeDecodeError:
            raise Unreadable("not YAML: a tag has an invalid escape", self._part.line) from None

    def _read_top_level(self, start: Any) -> Iterator[Document]:
        head: dict[str, Any] = {}
        lines: dict[str, int] = {}
        while type(event := self._next_event()) is not MappingEndEvent:
            key = self._read_key(event)
            lines[key] = event.start_mark.line
            event = self._next_event()
            if key == "items" and type(event) is yaml.SequenceStartEvent:
                head[key] = []
                self._notes_lines = True
                while type(event := self._next_event()) is not SequenceEndEvent:
                    yield self._to_document(self._read_value(event, 1), event, head)
            elif key == "<<":
                self._merge(head, event, 1)
            else:
                head[key] = self._read_value(event, 1)
        self._key_lines[id(head)] = lines
        yield self._to_document(head, start, None)

    def _to_document(self, value: Any, start: Any, list_head: dict[str, Any] | None) -> Document:
        line = self._part.line + start.start_mark.line
        key_lines = self._key_lines if self._notes_lines else None
        document = Document(value, line, list_head, self._part, key_lines)
        self._key_lines = {}
        return document

    def _read_value(self, event: Any, depth: int) -> Any:
        value: Any
        if type(event) is ScalarEvent:
            value = read_scalar(event)
        elif depth > MAX_DEPTH:
            raise self._error(_TOO_DEEP, event)
        elif type(event) is MappingStartEvent:
            value = self._read_map(depth + 1)
        elif type(event) is AliasEvent:
            if event.anchor not in self._anchors:
                raise self._error(f"not YAML: there is no anchor &{event.anchor} above", event)
            return self._copy(self._anchors[event.anchor], event, depth)
        else:
            value = []
            while type(item := self._next_event()) is not SequenceEndEvent:
                value.append(self._read_value(item, depth + 1))
        if event.anchor:
            self._anchors[event.anchor] = value
        return value

    def _read_map(self, depth: int) -> dict[str, Any]:
        """Of two equal keys the later one wins, even if it comes from a merge."""
        values: dict[str, Any] = {}
        lines: dict[str, int] = {}
        next_event = self._next_event
        notes_lines = self._notes_lines
        while type(event := next_event()) is not MappingEndEvent:
            # Most keys and values are plain words, which are not worth more calls.
            is_scalar = type(event) is ScalarEvent and not event.anchor
            if not is_scalar or (key := event.value) in WORDS or key[0] in NUMBER_STARTS:
                key = self._read_key(event)
            if notes_lines:
                lines[key] = event.start_mark.line
            event = next_event()
            if key == "<<":
                self._merge(values, event, depth)
            elif type(event) is ScalarEvent and not event.anchor:
                text = event.value
                is_word = text not in WORDS and text[0] not in NUMBER_STARTS
                values[key] = text if is_word else read_scalar(event)
            elif type(event) is MappingStartEvent and not event.anchor and depth <= MAX_DEPTH:
                values[key] = self._read_map(depth + 1)
            else:
                values[key] = self._read_value(event, depth)
        if notes_lines:
            self._key_lines[id(values)] = lines
        return values

    def _read_key(self, event: Any) -> str:
        if type(event) is ScalarEvent and event.value in _USUAL_KEYS and not event.anchor:
            return str(event.value)
        if type(event) is ScalarEvent or type(event) is AliasEvent:
            key = self._read_value(event, 0)
            if type(key) is str:
                return key
            if not isinstance(key, dict | list):
                return json.dumps(key)  # kubectl turns the key `on` into "true"
        raise self._error("not YAML: a key must be a string", event)

    def _merge(self, values: dict[str, Any], event: Any, depth: int) -> None:
        merged = self._read_value(event, depth)
        for source in reversed(merged) if isinstance(merged, list) else [merged]:
            if not isinstance(source, dict):
                raise self._error("not YAML: << takes a map, or a list of maps", event)
            values.update(source)

    def _copy(self, value: Any, alias: Any, depth: int) -> Any:
        """Expand an alias, within the limits."""
        self._alias_values_left -= 1
        if self._alias_values_left < 0:
            message = f"aliases expand to more than {self._max_alias_values:,} values"
            raise self._error(message, alias)
        if isinstance(value, dict | list) and depth > MAX_DEPTH:
            raise self._error(_TOO_DEEP, alias)
        if isinstance(value, dict):
            return {key: self._copy(item, alias, depth + 1) for key, item in value.items()}
        if isinstance(value, list):
            return [self._copy(item, alias, depth + 1) for item in value]
        return value

    def _error(self, message: str, event: Any) -> Unreadable:
        return Unreadable(message, self._part.line + event.start_mark.line)
