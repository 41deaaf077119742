"""Writes the YAML of suggested fixes, so that an owner can paste it into a manifest.

It also compares and shortens them for the report. For example, 12 services need the same preStop
sleep, each in a container of another name. The report then prints one patch, with ``CONTAINER`` in
place of the name. A fix that has no safe patch is a sentence.
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from textwrap import dedent

from msgspec.structs import replace

from chaosd.k8s.patches import Settings, change_containers, change_pod
from chaosd.ledger.shown import Weakness
from chaosd.text import wrap

ANY_CONTAINER = "CONTAINER"
"""Stands for names that differ. No container can have it, so such a patch can't add one."""
_CONTAINER = re.compile(r"(?<=- name: ).*")
_SERVICE_HOST = re.compile(r'(?<=name: Host, value: ")[a-z0-9-]+\.[a-z0-9-]+\.svc(?=")')
_ANY_SERVICE = "SERVICE.NAMESPACE.svc"
_NAME_SERVICE = "Replace SERVICE and NAMESPACE, or the server may refuse the probe."
"""Unlike ``CONTAINER``, the API server accepts this placeholder."""
_MANIFEST_PATH = ("spec:", "template:")
_PLAIN_TEXT = re.compile(r"(?!(?i:y|n|yes|no|on|off|true|false|null)$)[A-Za-z][A-Za-z0-9-]*")
"""What YAML reads as text without quotes. A container can be named ``no`` or ``123``."""
_BLOCK_LEVELS = 5
"""Down to the fields of a container's probe or lifecycle, each key has its own line."""
_MAX_LEVELS = 10
_COMMENT_WIDTH = 70
_SETTING_WIDTH = 74
PATCHABLE_KINDS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet")


def write_patch(spec: Settings) -> str:
    """Write a patch of a workload's spec as YAML."""
    return "".join(f"{line}\n" for line in _write_block({"spec": spec}, _BLOCK_LEVELS))


def write_container_patch(name: str, settings: Settings) -> str:
    """Write a patch that changes only one container."""
    return write_patch(change_pod(change_containers([name], {name: settings})))


def _write_block(settings: Settings, levels: int) -> Iterator[str]:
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


def for_kind_of(weakness: Weakness, workload: str) -> Weakness:
    """Say how to apply a patch of the pod template, if ``workload`` is a custom resource.

    Those take only JSON merge patches, which would replace the list of containers.
    """
    kind = workload.partition("/")[2].partition("/")[0]
    if kind in PATCHABLE_KINDS or "  template:\n" not in weakness.remedy:
        return weakness
    note = "Edit the pod template by hand: kubectl patch can't merge this."
    return replace(weakness, remedy=with_note(weakness.remedy, note))


def is_patch(remedy: str | None) -> bool:
    """Whether a fix is lines for a manifest. A sentence has only one."""
    return "\n" in (remedy or "")


def for_any_container(remedy: str | None) -> str:
    """Return a fix without the names of its containers, and of the Service in a probe's Host."""
    return _CONTAINER.sub(ANY_CONTAINER, _SERVICE_HOST.sub(_ANY_SERVICE, remedy or ""))


def common_remedy(remedies: Iterable[str | None]) -> str | None:
    """The fix that all have, if they differ only in their Service and one container's name."""
    distinct = {remedy or "" for remedy in remedies}
    if len(set(map(for_any_container, distinct))) != 1:
        return None
    if len({host for remedy in distinct for host in _SERVICE_HOST.findall(remedy)}) > 1:
        general = (_SERVICE_HOST.sub(_ANY_SERVICE, remedy) for remedy in distinct)
        distinct = {with_note(remedy, _NAME_SERVICE) for remedy in general}
    by_position = zip(*map(_CONTAINER.findall, distinct), strict=True)
    common = [names[0] if len(set(names)) == 1 else ANY_CONTAINER for names in by_position]
    if common.count(ANY_CONTAINER) > 1:
        return None
    return _CONTAINER.sub(lambda _: common.pop(0), distinct.pop()) or None


def without_path(patch: str) -> list[str]:
    """Return the lines of a patch without the path to the pod, and then its comments."""
    lines = [line for line in patch.split("\n") if line.strip() not in ("", *_MANIFEST_PATH)]
    keys = dedent("\n".join(line for line in lines if not line.startswith("#")))
    return [*filter(None, keys.split("\n")), *(line for line in lines if line.startswith("#"))]


def patch_settings(patch: str) -> list[str]:
    """Shorten a patch to a line of YAML for each key, and then its comments.

    The path to the pod is left out.
    """
    lines = without_path(patch)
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


def join_settings(settings: Iterable[str]) -> str:
    """Put the result of :func:`patch_settings` on one line."""
    keys, *comments = "\n".join(settings).split("\n#")
    note = " ".join(map(str.strip, comments))
    return keys.replace("\n", ", ") + (f" # {note}" if note else "")


def _join_blocks(lines: list[str], levels: int = _MAX_LEVELS) -> Iterator[str]:
    """Put each key or list entry on one line, with all that is nested in it."""
    blocks: list[list[str]] = []
    for line in lines:
        if blocks and levels and _depth(line) > _depth(blocks[-1][0]):
            blocks[-1].append(line)
        else:
            blocks.append([line])
    for head, *nested in blocks:
        if levels and _is_entry(head):
            fields = _join_blocks([head.replace("-", " ", 1), *nested], levels - 1)
            yield f"{{{', '.join(fields)}}}"
        elif nested:
            opening, closing = "[]" if _is_entry(nested[0]) else "{}"
            yield f"{head.strip()} {opening}{', '.join(_join_blocks(nested, levels - 1))}{closing}"
        else:
            yield head.strip()


def _is_entry(line: str) -> bool:
    return line.lstrip().startswith("- ")


def _depth(line: str) -> int:
    """Return a line's indentation. A list's dash adds one: it may stand right below its key."""
    return len(line) - len(line.lstrip()) + _is_entry(line)
