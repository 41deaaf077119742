"""Judges what was read from files, one environment at a time."""

from collections import Counter
from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import NamedTuple

from msgspec import structs

from chaosd.findings import Coverage, Finding
from chaosd.risks.files.environments import Environment, group
from chaosd.risks.files.files import show_path
from chaosd.risks.files.folders import Source
from chaosd.risks.files.manifests import LocatedObject, judge_manifests
from chaosd.risks.files.reach import Reach
from chaosd.risks.kinds import CLUSTER_WIDE, KINDS
from chaosd.risks.objects import Workload
from chaosd.text import listed

MAX_REPEATS = 1_000_000
"""How often objects that environments share may be judged again."""

_CLUSTER_WIDE_TYPES = frozenset(type_ for (_, kind), type_ in KINDS.items() if kind in CLUSTER_WIDE)


class CannotScan(Exception):
    """The files, taken together, can't be judged. The text says what to do."""


class FileScan(NamedTuple):
    """The findings in files, and what was judged."""

    findings: list[Finding]
    coverage: Coverage
    environments: int
    unread: list[str]
    """Sentences about the parts that were not rendered. They are in ``coverage`` too."""


def scan_sources(
    sources: Sequence[Source],
    namespace: str | None,
    owner_label: str | None,
    now: datetime,
    *,
    with_fields: bool = False,
) -> FileScan:
    """Judge each environment. ``namespace`` is that of ``--namespace``. Raises CannotScan."""
    unread = [part.explanation for source in sources for part in source.contents.unread]
    coverages = [_coverage_of(sources, unread)]
    findings: dict[tuple[str, str, str, str], tuple[Finding, list[str]]] = {}
    times_judged: Counter[str] = Counter()
    counted: set[tuple[str, str]] = set()
    objects_left = MAX_REPEATS + sum(len(source.contents.objects) for source in sources)
    for environment in group(sources):
        objects = _in_namespace(environment, namespace)
        objects_left -= len(objects) + len(environment.sources) - 1
        if objects_left < 0:
            raise CannotScan("the environments share too many objects, so check one at a time")
        new_findings, coverage = judge_manifests(
            objects, owner_label, now, _unread(environment), with_fields=with_fields
        )
        workloads = _identify_workloads(objects)
        repeated = Coverage(workloads=-min(len(workloads & counted), coverage.workloads))
        counted |= workloads
        coverages.append(coverage + repeated + Coverage(unjudged=tuple(_check_namespaces(objects))))
        names = _environment_names(environment)
        times_judged.update(names.keys())
        for finding in new_findings:
            key = (finding.rule, _without_default(finding.about), finding.place, finding.what)
            _, found_in = findings.setdefault(key, (finding, []))
            found_in += filter(None, [names.get(finding.place)])
    return FileScan(
        [
            _with_environments(finding, found_in, times_judged[finding.place])
            for finding, found_in in findings.values()
        ],
        _add_up(coverages),
        len(coverages) - 1,
        unread,
    )


def _coverage_of(sources: Sequence[Source], unread: list[str]) -> Coverage:
    """What the files hold that the rules never see."""
    skipped_kinds: Counter[str] = Counter()
    for source in sources:
        skipped_kinds.update(source.contents.skipped_kinds)
    unjudged = [sentence for source in sources for sentence in source.contents.unjudged]
    return Coverage(
        skipped_kinds=dict(skipped_kinds), unjudged=tuple(dict.fromkeys(unread + unjudged))
    )


def _identify_workloads(objects: Sequence[LocatedObject]) -> set[tuple[str, str]]:
    """A workload that environments share is counted once."""
    workloads = ((item, place) for item, place in objects if isinstance(item, Workload))
    return {(_without_default(str(item.key)), place) for item, place in workloads if item.is_active}


def _without_default(name: str) -> str:
    """An object that names no namespace may join ``default`` in only some environments."""
    return name.removeprefix("default/")


def _add_up(coverages: Sequence[Coverage]) -> Coverage:
    """Add in halves, because each addition copies all sentences."""
    middle = len(coverages) // 2
    return _add_up(coverages[:middle]) + _add_up(coverages[middle:]) if middle else coverages[0]


def _in_namespace(environment: Environment, namespace: str | None) -> list[LocatedObject]:
    """The objects as ``kubectl apply --namespace`` places them, without other namespaces' ones.

    Without ``namespace``, an object that names none joins those that name ``default``.
    """
    objects = [entry for source in environment.sources for entry in source.contents.objects]
    has_default = any(item.namespace == "default" for item, _ in objects)
    fallback = namespace or ("default" if has_default else None)
    placed = []
    for item, place in objects:
        is_cluster_wide = type(item) in _CLUSTER_WIDE_TYPES
        if fallback and not item.namespace and not is_cluster_wide:
            metadata = structs.replace(item.metadata, namespace=fallback)
            placed.append(LocatedObject(structs.replace(item, metadata=metadata), place))
        elif is_cluster_wide or namespace in (None, item.namespace):
            placed.append(LocatedObject(item, place))
    return placed


def _check_namespaces(objects: Sequence[LocatedObject]) -> Iterator[str]:
    """Point out Services and budgets that only ``--namespace`` could join with their workloads."""
    of_workloads = {bool(item.namespace) for item, _ in objects if isinstance(item, Workload)}
    for item, place in objects if of_workloads else ():
        if type(item) not in _CLUSTER_WIDE_TYPES and bool(item.namespace) not in of_workloads:
            yield (
                f"Only some objects name a namespace (see {place}). If the others are applied to"
                " the same one, name it with --namespace."
            )
            return


def _unread(environment: Environment) -> dict[tuple[str, Reach], str]:
    """Why budgets or autoscalers may be missing, by their plural and the workloads concerned."""
    reasons = {}
    for part in (part for source in environment.sources for part in source.contents.unread):
        reason = f"may be in {part.name}, which was not rendered"
        if part.budgets:
            reasons["poddisruptionbudgets", part.budgets] = f"a budget {reason}"
        if part.autoscalers:
            reasons["horizontalpodautoscalers", part.autoscalers] = f"an autoscaler {reason}"
    return reasons


def _environment_names(environment: Environment) -> dict[str, str | None]:
    """For the place of each object, the overlay or environment in which it is judged."""
    names: dict[str, str | None] = {}
    for source in environment.sources:
        name = show_path(source.path) if source.is_kustomization else environment.name
        names.update((place, name) for _, place in source.contents.objects)
    return names


def _with_environments(finding: Finding, names: list[str], times_judged: int) -> Finding:
    """Say where a finding applies, if that is not in all environments that share its file."""
    if not names or len(names) >= times_judged:
        return finding
    return structs.replace(finding, what=f"{finding.what} (in {listed(sorted(set(names)))})")
