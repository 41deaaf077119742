"""Turns the text of a file into the objects that the rules know."""

import os
import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from chaosd.k8s.meta import API_GROUPS, Object
from chaosd.loading.document import Problem
from chaosd.risks.files.documents import (
    MAX_DEPTH,
    Document,
    Part,
    Unreadable,
    name_bad_character,
    read_documents,
    read_text,
    split,
)
from chaosd.risks.files.manifests import LocatedObject
from chaosd.risks.files.reach import Reach
from chaosd.risks.kinds import (
    KINDS,
    RUN_PODS,
    find_invalid_field,
    intended_kind,
    resembled_kind,
    type_of,
)
from chaosd.text import clipped

MAX_PROBLEMS = 50
"""How many errors of one file are reported."""
KNOWN_KINDS = frozenset(kind for _, kind in KINDS)

_TOP_LEVEL_KIND = re.compile(rb"""kind(?<![^\n]kind) *:[ \t]*(?:["']?(\w+))?""")
_ERROR_PATH = re.compile(r" - at `\$\.?(.*)`$")
"""msgspec gives the path of an invalid value only in the text of its error."""
_NO_MANIFEST = "expected a manifest with apiVersion and kind"
_DEFAULT_METADATA = {"creationTimestamp": "1970-01-01T00:00:00Z", "name": ""}
_UNUSED_KEYS = frozenset({"managedFields", "kubectl.kubernetes.io/last-applied-configuration"})
"""They are half of a dump, and no rule reads them."""
_QUANTITIES = frozenset({"cpu", "memory", "pods", "storage", "sizeLimit"})
_MAX_INTEGER = 2**63


class Manifest(NamedTuple):
    """A manifest of a kind that the rules know, before it is decoded."""

    value: dict[str, Any]
    file: str
    document: Document

    @property
    def place(self) -> str:
        return f"{self.file}:{self.document.line}"


class InvalidManifest(Exception):
    """The API server would reject a manifest."""

    def __init__(self, file: str, problem: Problem) -> None:
        super().__init__(problem.message)
        self.file = file
        self.problem = problem


class UnreadPart(NamedTuple):
    """A chart, a template or a kustomization that was not rendered."""

    name: str
    explanation: str
    """Sentences that say why, and how to check it."""
    budgets: Reach | None
    """The workloads for which it may hold a budget."""
    autoscalers: Reach | None = None


@dataclass
class Contents:
    """What is in one file, or in what one kustomization renders."""

    objects: list[LocatedObject] = field(default_factory=list)
    skipped_kinds: Counter[str] = field(default_factory=Counter)
    """The number of objects of each kind that no rule knows."""
    unjudged: list[str] = field(default_factory=list)
    """Sentences about objects that were read, but that the rules don't get to see."""
    unread: list[UnreadPart] = field(default_factory=list)
    problems: list[Problem] = field(default_factory=list)
    """What is wrong with the text, which may not be meant as a manifest."""
    invalid: list[tuple[str, Problem]] = field(default_factory=list)
    """The errors that fail the scan, each with its file."""


def show_path(path: Path) -> str:
    """A path as printable text, whatever the locale and the bytes in its name."""
    return os.fsencode(path).decode(errors="replace")


def read_file(path: Path) -> bytes:
    """Read a file as UTF-8. Raises Unreadable."""
    try:
        with path.open("rb") as stream:
            return read_text(stream)
    except OSError as error:
        raise Unreadable(error.strerror or str(error)) from None


def parse(file: str, text: str) -> tuple[list[LocatedObject], list[Problem]]:
    """Return the objects in a text that the rules know, and its errors."""
    contents = read_contents(file, text.encode())
    return contents.objects, contents.problems


def read_contents(file: str, text: bytes) -> Contents:
    """Decode all manifests in the text of a file."""
    contents = Contents()
    for manifest in read_manifests(file, text, contents):
        try:
            contents.objects.append(decode(manifest))
        except InvalidManifest as error:
            contents.problems.append(error.problem)
    return contents


def read_manifests(
    file: str, text: bytes, contents: Contents, *, notes_lines: bool = False
) -> Iterator[Manifest]:
    """Yield the manifests of known kinds. Other kinds and errors are noted in ``contents``."""
    for part in split(text):
        kinds = _find_kinds(part)
        if len(kinds) > 1 and not KNOWN_KINDS.isdisjoint(kinds[:-1]):
            contents.unjudged.append(
                f"The document at {file}:{part.line} has several kinds, and only the last counts."
                " Is a --- missing?"
            )
        if _can_skip(part, kinds):
            contents.skipped_kinds[kinds[0]] += 1
            continue
        try:
            for document in _flatten(read_documents(part, notes_lines=notes_lines)):
                if len(contents.problems) >= MAX_PROBLEMS:
                    return
                if _is_known(file, document, contents):
                    yield Manifest(document.value, file, document)
        except Unreadable as error:
            contents.problems.append(Problem("", error.line, f"{error}{_hint(error, part)}"))
            if len(contents.problems) >= MAX_PROBLEMS:
                return


def _hint(error: Unreadable, part: Part) -> str:
    """The likely cause of a syntax error."""
    if b"{{" in part.text:
        return "; render a Helm chart with `helm template` first"
    is_json = part.text[:100].lstrip().startswith(b"{")  # which may have tabs
    return "" if is_json else name_bad_character(error, part)


def _find_kinds(part: Part) -> list[str]:
    """The values of ``kind`` at the start of a line. In JSON that position means nothing."""
    if part.text[:100].lstrip().startswith(b"{"):
        return []
    return [kind.decode() for kind in _TOP_LEVEL_KIND.findall(part.text)]


def _can_skip(part: Part, kinds: list[str]) -> bool:
    """Whether a document needn't be parsed. ConfigMaps and CRDs are most of many projects."""
    if len(kinds) != 1 or not kinds[0] or resembled_kind(kinds[0]) or kinds[0].endswith("List"):
        return False
    if (group := RUN_PODS.get(kinds[0])) and group.encode() in part.text:
        return False
    return kinds[0] in ("ConfigMap", "CustomResourceDefinition") or b"containers" not in part.text


def _flatten(documents: Iterator[Document]) -> Iterator[Document]:
    """Replace each List by its items. Those of a typed list, as the API sends it, have no kind."""
    waiting: list[Document] = []
    for document in documents:
        value = document.value
        head = document.list_head
        if head is None:  # the kind of a List may follow its items
            yield from (_with_kind_of_list(item) for item in waiting if _is_list(value))
            waiting = []
        if _is_list(value):
            yield from _flatten_nested(document)
        elif head is None or (isinstance(value, dict) and "kind" in value):
            yield document
        elif _is_list(head | {"items": []}) and "apiVersion" in head:
            yield _with_kind_of_list(document)
        else:
            waiting.append(document)


def _flatten_nested(outer: Document) -> Iterator[Document]:
    pending = [outer]
    while pending:
        document = pending.pop()
        if _is_list(document.value):
            head = document.value
            items = head["items"] if isinstance(head.get("items"), list) else ()
            pending += (document._replace(value=item, list_head=head) for item in reversed(items))
        else:
            yield _with_kind_of_list(document)


def _is_list(value: Any) -> bool:
    if not isinstance(value, dict) or not isinstance(kind := value.get("kind"), str):
        return False
    return kind == "List" or (kind.endswith("List") and "items" in value)


def _with_kind_of_list(item: Document) -> Document:
    head = item.list_head
    if head and isinstance(item.value, dict) and "kind" not in item.value:
        item.value["kind"] = str(head["kind"]).removesuffix("List")
        item.value["apiVersion"] = head.get("apiVersion")
    return item


def _is_known(file: str, document: Document, contents: Contents) -> bool:
    """Whether a document is a manifest of a known kind. If not, notes what it is."""
    value = document.value
    if value is None or (isinstance(value, dict) and not {"apiVersion", "kind"} & value.keys()):
        return False  # such as Helm's values
    kind = value.get("kind") if isinstance(value, dict) else None
    if not kind or not isinstance(kind, str) or not isinstance(value.get("apiVersion") or "", str):
        contents.problems.append(Problem("", document.line, _NO_MANIFEST))
        return False
    if _type_of(value) is not None:
        return True
    api_version = value.get("apiVersion") or ""
    group = api_version.rpartition("/")[0]
    name = clipped(f"{kind}.{group}" if kind in KNOWN_KINDS and group else kind, 253)
    contents.skipped_kinds[name] += 1
    if RUN_PODS.get(kind) == group or dig(value, "spec", "template", "spec", "containers"):
        contents.unjudged.append(
            f"No rule knows the kind {name} in {file}, which runs pods. To check those, run"
            " `chaosd risks` on the cluster, without --file."
        )
    elif intended := intended_kind(api_version, kind):
        contents.unjudged.append(
            f"The manifest at {file}:{document.line} was not judged, because its apiVersion has no"
            f" such kind. Did you mean {intended[1]}, in the {intended[0] or 'core'} API group?"
        )
    return False


def _type_of(value: dict[str, Any]) -> type[Object] | None:
    kind = value["kind"]
    default = f"{API_GROUPS[kind]}/v1" if kind in API_GROUPS else ""
    return type_of(value.get("apiVersion") or default, kind)


def dig(value: Any, *keys: str) -> Any:
    """Look up nested keys. Returns None if one is missing, or something on the way is no map."""
    for key in keys:
        value = value.get(key) if isinstance(value, dict) else None
    return value


def decode(manifest: Manifest) -> LocatedObject:
    """Decode and check a manifest. Raises InvalidManifest."""
    try:
        value = _normalize(manifest.value, 0)
        metadata = value.get("metadata", {})
        if isinstance(metadata, dict):
            name = {"name": metadata["generateName"]} if "generateName" in metadata else {}
            value["metadata"] = _DEFAULT_METADATA | name | metadata
        item = msgspec.convert(value, _type_of(value) or Object)
    except msgspec.ValidationError as error:
        path = _ERROR_PATH.search(str(error))
        text = _ERROR_PATH.sub("", str(error)).replace("`", "").replace(" | null", "")
        if text.endswith(("str, got bool", "str, got int", "str, got float")):
            text += "; put it in quotes"
        raise _invalid(manifest, path[1] if path else "", text[:1].lower() + text[1:]) from None
    if invalid := find_invalid_field(item):
        raise _invalid(manifest, invalid.path, invalid.message)
    return LocatedObject(item, manifest.place)


def _normalize(value: Any, depth: int, name: str = "") -> Any:
    """Copy a value as the API server takes it: null is absent, 2.0 is 2, a quantity is a text."""
    kind = type(value)
    if depth > MAX_DEPTH + 1:
        raise msgspec.ValidationError(f"nested more than {MAX_DEPTH} levels deep")
    if kind is dict:
        return {
            key: item if type(item) is str else _normalize(item, depth + 1, key)
            for key, item in value.items()
            if item is not None and key not in _UNUSED_KEYS
        }
    if kind is list:
        return [_normalize(item, depth + 1) for item in value if item is not None]
    if kind is float or kind is int:
        if name in _QUANTITIES:
            return str(value)
        if abs(value) >= _MAX_INTEGER:
            return float(_MAX_INTEGER)  # invalid wherever a rule expects a number
        return int(value) if value == int(value) else value
    return value


def _invalid(manifest: Manifest, path: str, message: str) -> InvalidManifest:
    """Build an error that names the object, and the line of the nearest key."""
    name = dig(manifest.value, "metadata", "name")
    about = manifest.value["kind"] + (f" {clipped(name)}" if isinstance(name, str) else "")
    line = manifest.document.line_of(re.findall(r"[^.\[\]]+", path))
    problem = Problem(path.removesuffix("[...]"), line, f"{clipped(message, 300)} (in {about})")
    return InvalidManifest(manifest.file, problem)
