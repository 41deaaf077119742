"""Finds the manifests, charts and kustomizations in files and folders, and reads them."""

import os
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO, NamedTuple

from chaosd.k8s.meta import Object
from chaosd.k8s.selector import from_label_selector
from chaosd.loading.document import Problem
from chaosd.risks.files import kustomization, overlays, reach, templates
from chaosd.risks.files.documents import Unreadable, read_text
from chaosd.risks.files.files import Contents, read_contents, read_file, show_path
from chaosd.risks.objects import Budget, DaemonSet, Deployment, Service, StatefulSet, Workload
from chaosd.text import listed

STDIN = "stdin"
"""The name of standard input in the place of a finding."""

_SUFFIXES = (".yaml", ".yml", ".json")
_TEMPLATE_SUFFIXES = (".tpl", ".tmpl", ".gotmpl", ".template", ".j2", ".jinja", ".jinja2", ".erb")
_SKIPPED_FOLDERS = frozenset({".git", ".terraform", ".venv", "node_modules"})


class Source(NamedTuple):
    """A file, a chart or a kustomization, with what is in it."""

    path: Path
    contents: Contents
    is_kustomization: bool = False


class InvalidFiles(Exception):
    """Files can't be read, or have errors. ``problems`` has those by file."""

    def __init__(self, errors: Iterable[tuple[str, Problem]]) -> None:
        super().__init__()
        self.problems: dict[str, list[Problem]] = {}
        for file, problem in dict.fromkeys(errors):  # overlays share their base's errors
            self.problems.setdefault(file, []).append(problem)


def read_sources(names: Sequence[str], stdin: IO[bytes] | None) -> list[Source]:
    """Read the named files and folders, where ``-`` is ``stdin``. Raises InvalidFiles."""
    sources = []
    paths: dict[str, Path] = {}
    for name in dict.fromkeys(names):
        path = Path(name)
        if name == "-":
            sources.append(_read_named(Path(STDIN), _read_stdin(stdin)))
        elif os.path.isdir(name):
            paths.update((os.path.abspath(file), file) for file in _walk(path))
        elif path.name in kustomization.FILE_NAMES and os.path.isfile(name):
            paths[os.path.abspath(path)] = path
        else:
            sources.append(_read_named(path, _read(path)))
    for source in sources:
        paths.pop(os.path.abspath(source.path), None)
    sources += _read_found(list(paths.values()))
    if errors := [error for source in sources for error in source.contents.invalid]:
        raise InvalidFiles(errors)
    return sources


def _cannot_read(name: str, reason: object) -> InvalidFiles:
    return InvalidFiles([(name, Problem("", None, f"can't read {name}: {reason}"))])


def _invalid(path: Path, problems: Iterable[Problem]) -> Source:
    return Source(path, Contents(invalid=[(show_path(path), problem) for problem in problems]))


def _read(path: Path) -> bytes:
    try:
        return read_file(path)
    except Unreadable as error:
        raise _cannot_read(show_path(path), error) from None


def _read_stdin(stdin: IO[bytes] | None) -> bytes:
    try:
        return read_text(stdin) if stdin else b""
    except (Unreadable, OSError) as error:
        raise _cannot_read(STDIN, error) from None


def _read_named(path: Path, text: bytes) -> Source:
    """Read a file that the user named, which therefore has to be a manifest."""
    contents = read_contents(show_path(path), text)
    if contents.problems:
        return _invalid(path, contents.problems)
    return Source(path, _without_patches(contents))


def _walk(root: Path) -> Iterator[Path]:
    """Yield the files that may matter. As with kubectl, links to folders are not followed."""

    def fail(error: OSError) -> None:
        raise _cannot_read(show_path(Path(error.filename)), error.strerror)

    for folder, subfolders, names in os.walk(root, onerror=fail):
        subfolders[:] = sorted(set(subfolders) - _SKIPPED_FOLDERS)
        for name in sorted(names):
            path = kustomization.join(Path(folder), name)
            is_wanted = name.lower().endswith(_SUFFIXES + _TEMPLATE_SUFFIXES)
            if (is_wanted or name in kustomization.FILE_NAMES) and os.path.isfile(path):
                yield path


def _read_found(paths: Sequence[Path]) -> list[Source]:
    """Read the files of folders, which may be anything."""
    charts = {path.parent for path in paths if path.name == templates.CHART_FILE}
    chart_files: dict[Path, list[Path]] = {}
    others = []
    for path in paths:
        if chart := _chart_of(path, charts):
            chart_files.setdefault(chart, []).append(path)
        else:
            others.append(path)
    folders = dict.fromkeys(path.parent for path in others if path.name in kustomization.FILE_NAMES)
    roots, used = _find_roots(list(folders))
    sources = [Source(root, overlays.render(root), is_kustomization=True) for root in roots]
    for chart, files in chart_files.items():
        sources += _read_chart(chart, files)
    for path in others:
        if path.name not in kustomization.FILE_NAMES and os.path.abspath(path) not in used:
            source = _read_loose(path)
            is_left_out = not folders.keys().isdisjoint(path.parents)
            sources.append(_leave_out(source) if is_left_out else source)
    return sources


def _chart_of(path: Path, charts: set[Path]) -> Path | None:
    """The outermost chart that a file belongs to. Other manifests may lie next to a chart."""
    for folder in reversed(path.parents) if charts else ():
        parts = (templates.CHART_FILE, "templates", "charts")
        if folder in charts and path.parts[len(folder.parts)] in parts:
            return folder
    return None


def _read_chart(chart: Path, files: Sequence[Path]) -> Iterator[Source]:
    """Yield the plain manifests among a chart's templates, and the chart for the rest."""
    unread = []
    plain = []
    for path in files:
        text = _read(path)
        is_subchart = path.parts[len(chart.parts)] == "charts"
        if b"{{" in text or is_subchart or path.name == templates.CHART_FILE:
            unread.append(text)
        else:
            plain.append((_read_loose(path), text))
    items = (item for source, _ in plain for item, _ in source.contents.objects)
    workloads = [item for item in items if isinstance(item, Workload)]
    has_unread_pods = any(map(reach.has_workload, unread))
    for source, text in plain:
        if has_unread_pods and _is_for_other_pods(source, workloads):
            unread.append(text)
        else:
            yield source
    part = templates.unread_chart(chart, unread)
    if len(unread) > 1 or part.budgets:
        yield Source(chart / "templates", Contents(unread=[part]))


def _is_for_other_pods(source: Source, workloads: Sequence[Workload]) -> bool:
    """Whether a file has only Services and budgets that select none of these workloads.

    Judged without their own pods, they would seem to have only a canary from outside the chart.
    """
    for item, _ in source.contents.objects:
        if not isinstance(item, Service | Budget):
            return False
        if isinstance(item, Budget) and (
            item.spec.max_unavailable in (0, "0%") or item.spec.min_available == "100%"
        ):
            return False  # it blocks, however many pods it has
        written = item.spec.selector
        selector = from_label_selector(
            {"matchLabels": written} if isinstance(item, Service) else written
        )
        if selector is None or any(selector.matches(other.pod_labels) for other in workloads):
            return False
    return bool(source.contents.objects)


def _read_loose(path: Path) -> Source:
    """Read a file in a folder. Its errors only count if it was meant as a manifest."""
    text = _read(path)
    is_template = path.suffix in _TEMPLATE_SUFFIXES
    contents = Contents() if is_template else read_contents(show_path(path), text)
    if not contents.problems and not is_template:
        return Source(path, _without_patches(contents))
    if not templates.mentions_known_kind(text):
        return Source(path, Contents(skipped_kinds=contents.skipped_kinds))
    if is_template or templates.is_template(text):
        return Source(path, Contents(unread=[templates.unread_template(path, text)]))
    if not contents.objects and _is_patch_list(text):
        return Source(path, Contents())
    return _invalid(path, contents.problems)


def _without_patches(contents: Contents) -> Contents:
    """Set aside the patches among the objects: on their own they would hide the real object."""
    workloads = (item for item, _ in contents.objects if isinstance(item, Workload))
    has_workload = not all(map(_is_patch, workloads))
    # Next to a complete workload, a budget without a selector is real, and its name is taken.
    is_patch = _is_incomplete_workload if has_workload else _is_patch
    patches = [place for item, place in contents.objects if is_patch(item)]
    if patches:
        contents.objects = [entry for entry in contents.objects if not is_patch(entry.item)]
        contents.unjudged.append(
            f"The manifest at {listed(patches)} was not judged, because it is incomplete, like a"
            " patch. No kustomization here applies it."
        )
    return contents


def _is_patch(item: Object) -> bool:
    return item.spec.selector is None if isinstance(item, Budget) else _is_incomplete_workload(item)


def _is_incomplete_workload(item: Object) -> bool:
    if not isinstance(item, Deployment | StatefulSet | DaemonSet):
        return False
    has_labels = item.spec.selector or item.pod_labels
    return not (has_labels and item.spec.template.spec.containers)


def _is_patch_list(text: bytes) -> bool:
    """Whether a text is a list, such as a JSON patch or a playbook, which only mentions a kind."""
    try:
        return all(isinstance(value, list) for value in kustomization.read_values(text))
    except Unreadable:
        return False


def _leave_out(source: Source) -> Source:
    """Drop a file that lies in the folder of a kustomization, but is not part of it."""
    if not source.contents.objects:
        return source
    name = show_path(source.path)
    sentence = f"{name} was not judged, because no kustomization uses it. Name it with --file."
    return Source(source.path, Contents(unjudged=[sentence]))


def _find_roots(folders: Sequence[Path]) -> tuple[list[Path], set[str]]:
    """Return the kustomizations that no other one uses, and all paths that any of them uses.

    A base is only judged as a part of its overlays, which may add what it lacks.
    """
    used = _find_used(folders)
    roots = [folder for folder in folders if os.path.abspath(folder) not in used]
    reached = _find_used(roots) | {os.path.abspath(root) for root in roots}
    circular = [folder for folder in folders if os.path.abspath(folder) not in reached]
    return roots + circular, used


def _find_used(folders: Iterable[Path]) -> set[str]:
    used = set()
    pending = list(folders)
    while pending:
        folder = pending.pop()
        file = kustomization.find_file(folder)
        with suppress(Unreadable):  # reported when it is rendered
            for path in kustomization.load(file).references(folder) if file else ():
                if os.path.abspath(path) not in used:
                    used.add(os.path.abspath(path))
                    pending.append(path)
    return used
