"""Lists what chaosd reads from a cluster's objects, by inspecting its decoders and its source."""

import importlib
import pkgutil
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import msgspec
from msgspec import inspect

import chaosd
from chaosd.history.revision import FullSpec, FullTemplate
from chaosd.k8s.meta import Record

_NOT_READERS = ("chaosd.sandbox", "chaosd.helper")
"""The simulated cluster, and a program that reads no object."""
_KEY = re.compile(r'"((?:[a-z0-9-]+\.)+(?:io|sh|com|dev)/[a-zA-Z][-.\w]*|kube-monkey/[-\w]+)"')
_API_VERSION = re.compile(r"/v\d\w*$")


def name_of(decoder: type) -> str:
    return f"{decoder.__module__}.{decoder.__name__}"


def _subclasses(base: type) -> Iterator[type]:
    subclasses: list[type] = base.__subclasses__()
    for subclass in subclasses:
        yield subclass
        yield from _subclasses(subclass)


@cache
def whole_object_decoders() -> list[type]:
    """Every Record that is no part of another, and every other Struct that has ``metadata``."""
    for module in pkgutil.walk_packages(chaosd.__path__, "chaosd."):
        if not module.name.startswith(_NOT_READERS):
            importlib.import_module(module.name)
    decoders = {
        struct
        for struct in _subclasses(msgspec.Struct)
        if struct.__module__.startswith("chaosd.")
        and not struct.__module__.startswith(_NOT_READERS)
        and (issubclass(struct, Record) or "metadata" in getattr(struct, "__struct_fields__", ()))
    }
    parts = {
        base
        for decoder in decoders
        for _, info in _walk(inspect.type_info(decoder), "", ())
        if isinstance(info, inspect.StructType)
        for base in info.cls.__mro__
    }
    return sorted(decoders - parts, key=name_of)


def fields_of(decoder: type) -> set[str]:
    """The JSON path of each value and list that it decodes, such as ``spec.containers.image``."""
    return {
        path
        for path, info in _walk(inspect.type_info(decoder), "", ())
        if not (isinstance(info, inspect.StructType) and info.fields)
    }


def _walk(
    info: inspect.Type, path: str, above: tuple[type, ...]
) -> Iterator[tuple[str, inspect.Type]]:
    if isinstance(info, inspect.UnionType):
        for option in info.types:
            if not isinstance(option, inspect.NoneType):
                yield from _walk(option, path, above)
        return
    if path:
        yield path, info
    if isinstance(info, inspect.CollectionType):
        yield from _walk(info.item_type, path, above)
    # A CronJob's spec has a Job's, which is decoded by the same class.
    elif isinstance(info, inspect.StructType) and above.count(info.cls) < 2:
        for field in info.fields:
            below = f"{path}.{field.encode_name}".lstrip(".")
            # This one is hashed as plain JSON first, and then decoded.
            is_template = (info.cls, field.name) == (FullSpec, "template")
            kind = inspect.type_info(FullTemplate) if is_template else field.type
            yield from _walk(kind, below, (*above, info.cls))


@cache
def keys_in_source() -> list[str]:
    """Every text in chaosd's source that looks like the key of a label or an annotation."""
    root = Path(chaosd.__file__).parent
    files = (path for path in root.rglob("*.py") if path.parent.name != "sandbox")
    keys = {key for path in files for key in _KEY.findall(path.read_text(encoding="utf-8"))}
    keys = {f"{key}web" if key.endswith(".") else key for key in keys}  # a name follows a prefix
    return sorted(key for key in keys if not _API_VERSION.search(key))
