"""Parse YAML into plain values, with the line of each key, and report YAML errors.

Scalars are read as in YAML 1.2: ``09:00``, ``no`` and ``2026-12-18`` stay text.
"""

import re
from dataclasses import dataclass, field
from typing import cast, override

import yaml
from yaml.composer import ComposerError
from yaml.error import Mark
from yaml.nodes import MappingNode, Node, ScalarNode, SequenceNode
from yaml.reader import ReaderError

from chaosd.config.types import KeyPath, quote
from chaosd.k8s.meta import without_null
from chaosd.loading.size import (
    LARGER_THAN_CONFIG_MAP,
    MAX_FILE_BYTES,
    TOO_DEEP,
    TooLarge,
    check_size,
)

_PLAIN_KEY = re.compile(r"[A-Za-z_][A-Za-z0-9_-]{0,252}")

_TAG = "tag:yaml.org,2002:"
_MERGE = f"{_TAG}merge"

# PyYAML's errors differ only in their text. These patterns choose advice, and nothing else.
_HINTS = {
    r"which YAML forbids": "remove it, and save the file as UTF-8",
    r"character '`'": "remove the lines with Markdown's ```, or quote text that begins with `",
    r"'\\t'": "indent with spaces, YAML forbids tabs",
    r"mapping values are not allowed": (
        "check the indentation, and quote text that contains a colon and a space"
    ),
    r"could not find expected ':'": "write a colon and a space after the key",
    r"cannot start any token|scanning an? (alias|anchor)|undefined alias": (
        "quote text that begins with one of * & ! % @ `"
    ),
    r"unknown escape": "write the text in single quotes, in which a backslash is a backslash",
    r"unexpected end of stream|scanning a quoted scalar": "close the quotes",
    r"expected ',' or '[]}]'": "close the bracket, and put commas between its items",
    r"expected <block end>|did not find expected": "indent keys of the same level equally",
    r"expected a single document": (
        "keep one document, and remove the line with ---. To check rendered manifests, run"
        " `chaosd check - < FILE`"
    ),
    r"duplicate anchor": "give each anchor a unique name",
    r"unhashable key": "a key must be a string: write `key: value`",
    r"tag": "remove the tag, and quote text that begins with !",
}


class _Loader(yaml.SafeLoader):
    """PyYAML's parser with the scalars of YAML 1.2."""

    yaml_implicit_resolvers = {}  # noqa: RUF012

    @override
    def check_printable(self, data: str) -> None:
        """Refuse a character that YAML forbids, with its line. PyYAML would give an offset."""
        if found := self.NON_PRINTABLE.search(data):
            mark = Mark("", found.start(), data.count("\n", 0, found.start()), 0, None, 0)
            problem = f"contains the character {found[0]!r}, which YAML forbids"
            raise yaml.MarkedYAMLError(problem=problem, problem_mark=mark)

    @override
    def scan_to_next_token(self) -> None:
        """Skip tabs too, unless they indent YAML. JSON has them, and PyYAML would refuse all."""
        super().scan_to_next_token()
        while self.peek() == "\t" and not self._is_at_indentation():
            self.forward()
            super().scan_to_next_token()

    @override
    def construct_scalar(self, node: ScalarNode | MappingNode) -> str:
        """Join the two escapes that JSON has for one character, such as an emoji."""
        text = super().construct_scalar(node)
        return text.encode("utf-16", "surrogatepass").decode("utf-16", "surrogatepass")

    def _is_at_indentation(self) -> bool:
        is_in_block = self.indent >= 0 or self.peek(1).isalpha()  # or before its first key
        return is_in_block and self.allow_simple_key and not self.flow_level


for _name, _pattern, _first in (
    ("bool", r"true|True|TRUE|false|False|FALSE", "tTfF"),
    ("null", r"~|null|Null|NULL|", "~nN\0"),
    ("int", r"[-+]?(?:0|[1-9][0-9]{0,17})", "-+0123456789"),
    ("float", r"[-+]?(?:0|[1-9][0-9]{0,17})\.[0-9]{1,17}", "-+0123456789"),
    ("merge", r"<<", "<"),
):
    _Loader.add_implicit_resolver(
        f"{_TAG}{_name}",
        re.compile(rf"^(?:{_pattern})$"),
        ["" if first == "\0" else first for first in _first],
    )


@dataclass(frozen=True, slots=True)
class Problem:
    """One error, with its line and its key path, such as ``policies[0].schedule.every``.

    If an environment variable set the key, the path begins with the variable's name.
    """

    path: str
    line: int | None
    message: str

    @override
    def __str__(self) -> str:
        where = f"line {self.line}" if self.line is not None else ""
        return ": ".join(filter(None, (where, self.path, self.message)))


@dataclass(slots=True)
class Document:
    """A parsed YAML text. ``value`` is None if the text is empty or can't be parsed."""

    value: object = None
    lines: dict[KeyPath, int] = field(default_factory=dict)
    problems: list[Problem] = field(default_factory=list)


def render_path(path: KeyPath, start: str = "") -> str:
    """Write a key path as people read it: ``policies[0].select.labels``; `start` comes first."""
    text = start
    for part in path:
        if isinstance(part, int):
            text += f"[{part}]"
        elif _PLAIN_KEY.fullmatch(part):
            text += f".{part}" if text else part
        else:
            text += f"[{quote(part)}]"
    return text


def read(content: str | bytes) -> Document:
    """Parse YAML or JSON. Errors go to the document's ``problems`` and are never raised.

    PyYAML decodes bytes: UTF-8, or UTF-16 with a byte order mark, as PowerShell writes it.
    """
    document = Document()
    line = None
    try:
        if len(content) > MAX_FILE_BYTES:
            raise TooLarge(f"{LARGER_THAN_CONFIG_MAP}: write less")
        _check_size(content)
        loader = _Loader(content)
        root = _read_root(loader)
        if root is not None:
            document.lines[()] = root.start_mark.line + 1
            _record_lines(document, root, ())
            document.value = without_null(loader.construct_document(root))
        return document
    except ReaderError as error:
        decoded = cast("bytes", content)[: error.position].decode(error.encoding)
        line = decoded.count("\n") + 1
        message = f"not {error.encoding.upper()} text: save the file as UTF-8"
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        line = mark.line + 1 if mark else None
        yaml_error = ", ".join(part for part in (error.context, error.problem) if part)
        hints = [f"; {hint}" for pattern, hint in _HINTS.items() if re.search(pattern, yaml_error)]
        text = (mark and mark.buffer) or ""
        if (at := text.find("\N{NO-BREAK SPACE}")) >= 0:  # pasted from a web page
            number = text.count("\n", 0, at) + 1
            hints.insert(0, f"; line {number} has a no-break space, so type a plain one there")
        message = f"not YAML: {yaml_error}{''.join(hints[:1])}"
    except TooLarge as error:
        line, message = error.line, str(error)
    except RecursionError:  # through aliases
        message = TOO_DEEP
    except AttributeError, LookupError, OverflowError, ValueError:
        message = "a tag such as !!int doesn't fit its value: remove the tag"
    document.problems.append(Problem("", line, message))
    return document


def _check_size(content: str | bytes) -> None:
    """Check the limits with libyaml, which is much faster. Raises TooLarge, or PyYAML's errors."""
    try:
        check_size(yaml.parse(content, getattr(yaml, "CBaseLoader", _Loader)))
    except yaml.YAMLError, UnicodeError:  # libyaml refuses some JSON, and explains less
        check_size(yaml.parse(content, _Loader))


def _read_root(loader: _Loader) -> Node | None:
    """Return the only document that isn't empty. Templates often leave a last ``---``."""
    root = None
    while loader.check_node():
        start = loader.peek_event().start_mark  # type: ignore[no-untyped-call]
        node = loader.get_node()
        if node is None or (node.tag == f"{_TAG}null" and not node.value):
            continue
        if root is not None:
            raise ComposerError(None, None, "expected a single document, but found another", start)
        root = node
    return root


def _record_lines(document: Document, node: Node, path: KeyPath) -> None:
    """Record the line of each key and item under a node, and report duplicate keys."""
    if isinstance(node, SequenceNode):
        for number, item in enumerate(node.value):
            document.lines[*path, number] = item.start_mark.line + 1
            _record_lines(document, item, (*path, number))
    elif isinstance(node, MappingNode):
        first_lines: dict[str, int] = {}
        # Merge keys go first, so that a key that overrides a merged one keeps its own line.
        for key, value in sorted(node.value, key=lambda pair: pair[0].tag != _MERGE):
            if key.tag == _MERGE:
                for merged in value.value if isinstance(value, SequenceNode) else [value]:
                    _record_lines(document, merged, path)
            elif isinstance(key, ScalarNode):
                key.tag = f"{_TAG}str"  # even if the key looks like a number
                key_path = (*path, key.value)
                line = key.start_mark.line + 1
                if key.value in first_lines:
                    message = (
                        f"duplicate key, first on line {first_lines[key.value]}: keep one of them"
                    )
                    document.problems.append(Problem(render_path(key_path), line, message))
                else:
                    first_lines[key.value] = document.lines[key_path] = line
                    _record_lines(document, value, key_path)
