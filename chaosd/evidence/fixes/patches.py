"""Writes the YAML of suggested fixes, so that an owner can paste it into a manifest.

A kill stores each fix as text, called its *remedy*. That is a patch of the workload's ``spec`` in
several lines of YAML or, if no patch is safe, a sentence. This module has three jobs:

- It writes patches for the code that finds a weakness: :func:`write_patch`, :func:`with_note`.
- It merges them for the report: :func:`common_remedy`. For example, 12 services need the same
  preStop sleep, each in a container of another name. The report then prints one patch, with
  ``CONTAINER`` in place of the name.
- It shortens them for tables: :func:`patch_settings`.

The last two work on the text, and expect the layout that the first one writes.
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping

from msgspec.structs import replace

from chaosd.k8s.patches import Settings, change_containers, change_pod
from chaosd.ledger.shown import Weakness
from chaosd.text import wrap

ANY_CONTAINER = "CONTAINER"
"""Stands for names that differ. No container can have it, so such a patch can't add one."""
_CONTAINER_NAME = re.compile(r"(?<=- name: ).*")
_SERVICE_HOST = re.compile(r'(?<=name: Host, value: ")[a-z0-9-]+\.[a-z0-9-]+\.svc(?=")')
"""Finds the Service's name in the Host header of a suggested probe."""
_ANY_SERVICE = "SERVICE.NAMESPACE.svc"
_NAME_SERVICE = "Replace SERVICE and NAMESPACE, or the server may refuse the probe."
"""This placeholder needs a warning, because the API server accepts it, unlike ``CONTAINER``."""
_PATH_WITH_PARAMETERS = re.compile(r'path: "(?:[^"\\]|\\.)*?[?#;]')
_MANIFEST_PATH = ("spec:", "template:")
_PLAIN_TEXT = re.compile(r"(?!(?i:y|n|yes|no|on|off|true|false|null)$)[A-Za-z][A-Za-z0-9-]*")
"""What YAML reads as text without quotes. A container can be named ``no`` or ``123``."""
_BLOCK_LEVELS = 5
"""Down to the fields of a container's probe or lifecycle, each key has its own line."""
_MAX_LEVELS = 10
"""How many levels of nested YAML are joined into one line, which bounds the recursion."""
_COMMENT_WIDTH = 70
_SETTING_WIDTH = 74
PATCHABLE_KINDS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet")
"""The workloads in which ``kubectl patch`` can change one container and keep the others."""


def write_patch(spec: Settings) -> str:
    """Write a patch of a workload's spec as YAML."""
    return "".join(f"{line}\n" for line in _write_block({"spec": spec}, _BLOCK_LEVELS))


def write_container_patch(name: str, settings: Settings) -> str:
    """Write a patch that changes only one container."""
    return write_patch(change_pod(change_containers([name], {name: settings})))


def _write_block(settings: Settings, levels: int) -> Iterator[str]:
    """Yield the lines of YAML for some settings. Below ``levels`` levels, they are inline."""
    for key, value in settings.items():
        if levels and isinstance(value, Mapping):
            yield f"{key}:"
            yield from (f"  {line}" for line in _write_block(value, levels - 1))
        elif levels and isinstance(value, list):
            yield f"{key}:"
            for entry in value:
                first, *rest = _write_block(entry, levels - 1)
                yield f"  - {first}"
                yield from (f"    {line}" for line in rest)
        else:
            yield f"{key}: {_write_inline(value)}"


def _write_inline(value: object) -> str:
    """Write a value as YAML on one line, such as ``{sleep: {seconds: 5}}``."""
    if isinstance(value, Mapping):
        fields = (f"{key}: {_write_inline(field)}" for key, field in value.items())
        return f"{{{', '.join(fields)}}}"
    if isinstance(value, list):
        return f"[{', '.join(map(_write_inline, value))}]"
    return value if isinstance(value, str) and _PLAIN_TEXT.fullmatch(value) else json.dumps(value)


def with_note(remedy: str, *sentences: str | None) -> str:
    """Add sentences to a fix. In a patch, they are comments."""
    notes = [sentence for sentence in sentences if sentence]
    if not is_patch(remedy):
        return " ".join((remedy, *notes))
    # A terminal would wrap one long comment, and its second line would be no YAML.
    return remedy + "".join(f"# {line}\n" for note in notes for line in wrap(note, _COMMENT_WIDTH))


def with_custom_resource_note(weakness: Weakness, workload: str) -> Weakness:
    """Add a note to a patch of the pod template, if ``workload`` is a custom resource."""
    kind = workload.partition("/")[2].partition("/")[0]
    if kind in PATCHABLE_KINDS or "  template:\n" not in weakness.remedy:
        return weakness
    # A custom resource takes only JSON merge patches, which would replace the list of containers.
    note = "Edit the pod template by hand: kubectl patch can't merge this."
    return replace(weakness, remedy=with_note(weakness.remedy, note))


def is_patch(remedy: str | None) -> bool:
    """Whether a fix is YAML for a manifest, which has several lines, and not a sentence."""
    return "\n" in (remedy or "")


def may_hold_secret(remedy: str) -> bool:
    """Whether a patch has a probe whose path has parameters, which results leave out."""
    return bool(_PATH_WITH_PARAMETERS.search(remedy))


def for_any_container(remedy: str | None) -> str:
    """Return a fix without the names of its containers, and of the Service in a probe's Host."""
    return _CONTAINER_NAME.sub(ANY_CONTAINER, _SERVICE_HOST.sub(_ANY_SERVICE, remedy or ""))


def common_remedy(remedies: Iterable[str | None]) -> str | None:
    """Merge the fixes of several workloads into one with placeholders; None if none fits all.

    They may differ only in their Service, and in the name of one container.
    """
    distinct = {remedy or "" for remedy in remedies}
    if len(set(map(for_any_container, distinct))) != 1:
        return None
    hosts = {host for remedy in distinct for host in _SERVICE_HOST.findall(remedy)}
    if len(hosts) > 1:
        general = (_SERVICE_HOST.sub(_ANY_SERVICE, remedy) for remedy in distinct)
        distinct = {with_note(remedy, _NAME_SERVICE) for remedy in general}
    # The fixes have the same shape, so compare their first container names, then their second...
    by_position = zip(*map(_CONTAINER_NAME.findall, distinct), strict=True)
    common_names = [names[0] if len(set(names)) == 1 else ANY_CONTAINER for names in by_position]
    # One placeholder can't stand for two containers.
    if common_names.count(ANY_CONTAINER) > 1:
        return None
    return _CONTAINER_NAME.sub(lambda _: common_names.pop(0), distinct.pop()) or None


def patch_settings(patch: str) -> list[str]:
    """Shorten a patch to a line of YAML for each key, and then its comments.

    The path to the pod is left out.
    """
    lines = [line for line in patch.split("\n") if line.strip() not in ("", *_MANIFEST_PATH)]
    comments = [line for line in lines if line.startswith("#")]
    return [*_join_blocks([line for line in lines if not line.startswith("#")]), *comments]


def fold_setting(setting: str) -> list[str]:
    """Break a long line of :func:`patch_settings` after its commas."""
    first, *parts = [setting] if setting.startswith("#") else re.split("(?<=,) ", setting)
    lines = [first]
    for part in parts:
        if len(lines[-1]) + len(part) < _SETTING_WIDTH:
            lines[-1] += f" {part}"
        else:
            lines.append(f"  {part}")
    return lines


def _join_blocks(lines: list[str], levels: int = _MAX_LEVELS) -> Iterator[str]:
    """Put each key or list entry on one line, with all that is nested in it."""
    # A block is a line with the more deeply indented lines that follow it.
    blocks: list[list[str]] = []
    for line in lines:
        if blocks and levels and _depth(line) > _depth(blocks[-1][0]):
            blocks[-1].append(line)
        else:
            blocks.append([line])
    for head, *nested in blocks:
        # Without its dash, the first field of a list entry lines up with the others.
        if levels and _is_list_entry(head):
            fields = _join_blocks([head.replace("-", " ", 1), *nested], levels - 1)
            yield f"{{{', '.join(fields)}}}"
        elif nested:
            opening, closing = "[]" if _is_list_entry(nested[0]) else "{}"
            inner = ", ".join(_join_blocks(nested, levels - 1))
            yield f"{head.strip()} {opening}{inner}{closing}"
        else:
            yield head.strip()


def _is_list_entry(line: str) -> bool:
    return line.lstrip().startswith("- ")


def _depth(line: str) -> int:
    """Return a line's indentation. A list's dash adds one: it may stand right below its key."""
    return len(line) - len(line.lstrip()) + _is_list_entry(line)
