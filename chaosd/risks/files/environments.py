"""Decides which files are applied to the same cluster.

Folders such as ``deployments`` and ``services`` are one cluster. Two things tell environments
apart: a name such as ``staging``, and two definitions of the same object.
"""

import os
import re
from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from chaosd.k8s.meta import Object
from chaosd.k8s.pods import Pod
from chaosd.risks.files.folders import Source
from chaosd.risks.objects import Job

_NAMES = {
    **dict.fromkeys(("prod", "production", "prd"), "production"),
    **dict.fromkeys(("staging", "stage", "stg"), "staging"),
    **dict.fromkeys(("dev", "development"), "development"),
    **dict.fromkeys(("test", "testing"), "test"),
    **{name: name for name in ("preprod", "qa", "uat", "sandbox")},
}
_PARENTS = frozenset({"clusters", "env", "envs", "environments", "overlays"})
"""Each folder in one of these is an environment, whatever its name."""
_WORD = re.compile(r"pre-?prod|[a-z]+")


class _Member(NamedTuple):
    """A source, its path below the folder that all sources share, and the objects it defines."""

    source: Source
    parts: tuple[str, ...]
    identities: frozenset[Hashable]


class Environment(NamedTuple):
    """The sources of one cluster, and the name that their paths give it."""

    name: str | None
    sources: list[Source]


def group(sources: Sequence[Source]) -> Iterator[Environment]:
    """Yield each environment. A source that they share is in all of them."""
    relevant = [source for source in sources if source.contents.objects or source.contents.unread]
    paths = [Path(os.path.abspath(source.path)) for source in relevant]
    shared = len(Path(os.path.commonpath(paths)).parts) if paths else 0
    by_name: dict[str | None, list[_Member]] = {}
    for source, path in zip(relevant, paths, strict=True):
        parts = path.parts
        identities = frozenset(_identities(source) if len(paths) > 1 else ())
        name = _name_of(parts[shared:], parts[shared - 1], source.is_kustomization)
        if _is_one_off(source):
            name = None
        by_name.setdefault(name, []).append(_Member(source, parts[shared:], identities))
    common = by_name.pop(None, [])
    for name, members in by_name.items() or [(None, [])]:
        yield from (Environment(name, variant) for variant in _separate(common + members, 0))


def _name_of(parts: Sequence[str], parent: str, is_folder: bool) -> str | None:
    """The environment that a path names, if any."""
    for number, part in enumerate(parts, 1):
        if parent in _PARENTS and (is_folder or number < len(parts)):
            return None if part in ("base", "common", "shared") else _NAMES.get(part, part)
        for word in _WORD.findall(part.lower()):
            if name := _NAMES.get(word.replace("-", "")):
                return name
        parent = part
    return None


def _is_one_off(source: Source) -> bool:
    """Whether a source has only pods and Jobs. A file such as smoke-test.yaml is no environment."""
    objects = source.contents.objects
    return bool(objects) and all(isinstance(item, Pod | Job) for item, _ in objects)


def _identities(source: Source) -> Iterator[Hashable]:
    for item, place in source.contents.objects:
        if type(item) is not Object:  # each part of one cluster may repeat its Namespace
            yield type(item), item.namespace, item.name
            if source.is_kustomization:  # two overlays of one base, whatever they rename
                yield place


def _separate(members: Sequence[_Member], depth: int) -> Iterator[list[Source]]:
    """Split members, whose paths agree up to ``depth``, so that nothing is defined twice."""
    if len(members) < 2 or all(len(member.parts) <= depth for member in members):
        yield [member.source for member in members]
        return
    children: dict[tuple[str, ...], list[_Member]] = {}
    for member in members:
        children.setdefault(member.parts[depth : depth + 1], []).append(member)
    defined = [
        frozenset().union(*(member.identities for member in child)) for child in children.values()
    ]
    definitions = Counter(identity for identities in defined for identity in identities)
    common: list[list[list[Source]]] = []
    rivals: dict[int, list[list[list[Source]]]] = {}
    next_free: dict[Hashable, int] = {}
    for child, identities in zip(children.values(), defined, strict=True):
        variants = list(_separate(child, depth + 1))
        contested = [identity for identity in identities if definitions[identity] > 1]
        if contested:
            number = max(next_free.get(identity, 0) for identity in contested)
            next_free.update(dict.fromkeys(contested, number + 1))
            rivals.setdefault(number, []).append(variants)
        else:
            common.append(variants)
    for rival in rivals.values() or [[]]:
        yield from _combine(common + rival)


def _combine(children: Sequence[list[list[Source]]]) -> Iterator[list[Source]]:
    """Join the first variants of all folders, then the second ones, and so on."""
    for number in range(max(map(len, children))):
        yield [source for variants in children for source in variants[number % len(variants)]]
