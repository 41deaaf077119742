"""``chaosd risks``: what a kill or a drain would take down. It needs nothing installed."""

import os
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from math import inf
from pathlib import Path
from typing import Annotated, Literal, NamedTuple

import typer
from msgspec.structs import replace

from chaosd.calls import CallFailed
from chaosd.cli import scans
from chaosd.cli.fitting import Fields, choose_fitting
from chaosd.cli.options import AllNamespaces, not_empty
from chaosd.cli.output import (
    EXIT_FAILURE,
    EXIT_USAGE,
    InvalidConfigError,
    UsageError,
    print_json,
    print_page,
    print_problems,
)
from chaosd.cli.session import Session, command
from chaosd.findings import Coverage, Finding
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.store import LedgerUnusable
from chaosd.risks import sarif
from chaosd.risks.baseline import Comparison, KnownFinding, compare, existing_file, parse_baseline
from chaosd.risks.files.documents import Unreadable
from chaosd.risks.files.file_scan import CannotScan, scan_sources
from chaosd.risks.files.files import read_file
from chaosd.risks.files.folders import InvalidFiles, Source, read_sources
from chaosd.risks.rules import RULES, is_beyond_limits
from chaosd.risks.scan import Reader, count_findings, format_remedy, scan_cluster
lazy from chaosd.cli.zones import forecast_zones
lazy from chaosd.risks.night_scan import add_proof, server_addresses

_MAX_DETAILED_FINDINGS = 3
"""How many findings of each rule are shown with their fix, unless --rule or --verbose is given."""
_MAX_DETAILED_NEW_FINDINGS = 20
"""The same with a baseline, where each finding has to be fixed."""
_MAX_BRIEF_GAPS = 5
"""How many objects that were not judged are named, where the findings need the lines."""

Zone = Annotated[
    str | None,
    typer.Option(
        "--zone", metavar="ZONE", callback=not_empty, help="What if this zone fails? Or: each."
    ),
]
Manifests = Annotated[
    list[str] | None,
    typer.Option(
        "--file",
        "-f",
        metavar="FILE",
        callback=not_empty,
        help="Manifests: a file, a folder, or -.",
    ),
]
Rule = Annotated[str | None, typer.Option(metavar="RULE", help="Show all findings of this rule.")]
Baseline = Annotated[
    Path | None,
    typer.Option(metavar="FILE", help="The JSON of an earlier run. Only new findings fail."),
]
Format = Annotated[
    Literal["text", "json", "yaml", "sarif"],
    typer.Option("--output", "-o", help="Text, JSON, YAML, or SARIF for code scanning."),
]


class _Selection(NamedTuple):
    """Which findings to keep. Those of a large cluster would take a lot of memory."""

    rule: str | None
    most: float
    """Of each rule."""

    def apply(self, findings: Iterable[Finding]) -> tuple[Mapping[str, int], list[Finding]]:
        """Return the number of findings by rule, and those to keep, worst first."""
        wanted = (finding for finding in findings if self.rule in (None, finding.rule))
        counts, kept, _ = count_findings(wanted, self.most)
        return counts, kept


class _Scan(NamedTuple):
    """The result of scanning a cluster or files."""

    source: str
    now: datetime
    counts: Mapping[str, int]
    findings: list[Finding]
    coverage: Coverage
    unread: list[str]
    environments: int = 1
    files: frozenset[str] | None = None
    """The absolute paths of the files that were judged; None for a cluster."""
    reader: Reader | None = None
    """What has read the cluster; None for files."""

    @property
    def is_empty(self) -> bool:
        return not self.coverage.workloads + self.coverage.other_objects

    @property
    def has_gaps(self) -> bool:
        return self.coverage.has_gaps or (self.is_empty and self.files is not None)


@command
def risks(  # noqa: PLR0913, PLR0917 - one for each option
    session: Session,
    file: Manifests = None,
    zone: Zone = None,
    rule: Rule = None,
    owner_label: scans.OwnerLabel = None,
    namespace: scans.OnlyNamespace = None,
    all_namespaces: AllNamespaces = False,
    baseline: Baseline = None,
    strict: scans.Strict = False,
    verbose: scans.Verbose = False,
    output: Format = "text",
) -> None:
    """Find workloads that a kill or a drain would take down, and suggest fixes.

    Needs permission to read the cluster, and nothing installed there. Exit codes: 0 nothing found,
    1 findings, 2 invalid input, or pods, workloads, Services or budgets can't be read.
    """
    namespace = None if all_namespaces else namespace
    if zone is not None:
        _reject_with_zone(file, baseline, output)
        forecast_zones(session, zone, rule, namespace, owner_label, strict=strict, verbose=verbose)
        return
    if rule is not None and rule not in RULES:
        raise UsageError(f"there is no rule {rule!r}: write one of {', '.join(RULES)}")
    if output == "sarif" and not file:
        raise UsageError("SARIF points at lines in files, so name the manifests with --file")
    known = _read_baseline(baseline) if baseline else None
    needs_all = file or rule or verbose or baseline or output != "text"
    selection = _Selection(rule, inf if needs_all else _MAX_DETAILED_FINDINGS)
    if file:
        scan = _scan_files(file, selection, namespace, owner_label, with_fields=output == "sarif")
    else:
        scan = _scan_cluster(session, selection, namespace, owner_label)
    findings = scan.findings
    comparison = None
    if known is not None:
        gaps = frozenset(scan.coverage.unjudged)
        comparison = compare(
            findings, known, lambda old: _was_checked(old, scan, gaps, rule, namespace)
        )
    if output == "sarif":
        print_json(sarif.build_log(findings, scan.coverage, comparison))
    elif session.json:
        _print_document(session, scan, comparison)
    else:
        _print_text(scan, comparison, show_all=verbose or rule is not None)
    scans.fail_if_unread(scan.coverage.unread_essentials)
    scans.fail_if_strict(strict=strict, has_gaps=scan.has_gaps)
    if comparison.new if comparison else findings:
        raise typer.Exit(EXIT_FAILURE)


def _reject_with_zone(file: list[str] | None, baseline: Path | None, output: str) -> None:
    """Raise UsageError for options that don't go with --zone."""
    if file:
        raise UsageError("--zone needs a cluster: manifests don't say where pods run. Omit --file.")
    if baseline or output == "sarif":
        raise UsageError("--zone has no baseline and no SARIF. Use --output text or json.")


def _scan_cluster(
    session: Session, selection: _Selection, namespace: str | None, owner_label: str | None
) -> _Scan:
    reader, source = scans.make_reader(session, namespace, owner_label)
    servers = {} if namespace else server_addresses(source, session.valid_configuration)
    counts, findings = selection.apply(scan_cluster(reader, servers))
    scans.require_read(reader, "deployments")  # without them, there is nothing worth printing
    coverage = reader.coverage()  # before the evidence, whose gaps skip no rule
    findings = _add_evidence(findings, session, reader)
    unread = reader.cluster.unread
    return _Scan(source, reader.now(), counts, findings, coverage, unread, reader=reader)


def _add_evidence(findings: list[Finding], session: Session, reader: Reader) -> list[Finding]:
    """Add what past kills showed to the findings, if chaosd runs in this cluster."""
    ledger = Ledger()
    try:
        with suppress(LedgerUnusable):
            ledger = session.store.read().ledger
        return add_proof(findings, reader, session.connection.history, ledger, session.zone)
    except CallFailed as error:
        reader.cluster.unread.append(f"chaosd's kills: {error}")
        return findings


def _scan_files(
    names: Sequence[str],
    selection: _Selection,
    namespace: str | None,
    owner_label: str | None,
    *,
    with_fields: bool,
) -> _Scan:
    """Judge files and folders. Raises UsageError."""
    now = datetime.now(UTC)
    source = os.fsencode(", ".join(names)).decode(errors="replace")
    try:
        sources = read_sources(names, sys.stdin.buffer if sys.stdin else None)
        findings, coverage, environments, unread = scan_sources(
            sources, namespace, owner_label, now, with_fields=with_fields
        )
    except InvalidFiles as error:
        for file, problems in error.problems.items():
            print_problems(InvalidConfigError(file, problems))
        raise typer.Exit(EXIT_USAGE) from None
    except CannotScan as error:
        raise UsageError(str(error)) from None
    places = {place for entry in sources for _, place in entry.contents.objects}
    files = frozenset(map(os.path.abspath, {place.rpartition(":")[0] for place in places}))
    scan = _Scan(source, now, *selection.apply(findings), coverage, unread, environments, files)
    if scan.is_empty:
        _reject_empty(scan, sources, namespace)
    return scan


def _reject_empty(scan: _Scan, sources: Sequence[Source], namespace: str | None) -> None:
    """Raise UsageError, unless the files were read and just have no workload."""
    if scan.unread:
        raise UsageError("\n".join([f"nothing in {scan.source} was judged.", *scan.unread]))
    namespaces = {item.namespace for source in sources for item, _ in source.contents.objects}
    if not namespaces and not scan.coverage.skipped_kinds and not scan.coverage.unjudged:
        # Helm's values, or a pipe from a command that failed
        raise UsageError(
            f"{scan.source}: there is no manifest in it, such as a Deployment. Nothing was judged."
        )
    if namespace and namespaces - {""} and namespace not in namespaces:
        raise UsageError(f"no workload in {scan.source} is in the namespace {namespace!r}")


def _read_baseline(file: Path) -> list[KnownFinding]:
    """Read the findings of an earlier run. Raises UsageError."""
    advice = "Save one with `chaosd risks --output json`."
    try:
        return parse_baseline(read_file(file))
    except (Unreadable, ValueError) as error:
        raise UsageError(f"can't read the baseline {file} ({error}). {advice}") from None


def _was_checked(
    known: KnownFinding, scan: _Scan, gaps: frozenset[str], rule: str | None, namespace: str | None
) -> bool:
    """Whether this scan would have found an earlier finding again. Only then is it fixed."""
    if rule not in (None, known.rule) or known.rule in scan.coverage.skipped_rules:
        return False
    if is_beyond_limits(known.rule, known.about, gaps):
        return False
    if namespace and not known.about.startswith(f"{namespace}/"):
        return False
    if scan.files is None:
        is_missed = scan.reader is not None and scan.reader.has_missed(known.about)
        return not (known.place or is_missed or scan.coverage.unread_essentials)
    file = existing_file(known)
    return file in scan.files if file else bool(known.place) and not scan.unread


def _print_document(session: Session, scan: _Scan, comparison: Comparison | None) -> None:
    """``findings`` has those of the baseline too, so that the output can be the next baseline."""
    session.print_document(
        {
            "source": scan.source,
            "findings": scan.findings,
            "unread": scan.unread,
            "coverage": scan.coverage,
            "baseline": comparison,
        }
    )


def _print_text(scan: _Scan, comparison: Comparison | None, *, show_all: bool) -> None:
    counts = scan.counts
    shown = scan.findings
    most = _MAX_DETAILED_NEW_FINDINGS if comparison else _MAX_DETAILED_FINDINGS
    if comparison:
        counts, shown, _ = count_findings(comparison.new, inf)
    copies: dict[str, list[Finding]] = {}
    for finding in shown:
        copies.setdefault(_without_place(finding), []).append(finding)
    shown = count_findings(map(_merge_places, copies.values()), inf if show_all else most)[1]
    skipped_rules: dict[str, list[str]] = {}
    for rule, why in scan.coverage.skipped_rules.items():
        skipped_rules.setdefault(why, []).append(rule)
    fields: Fields = {
        "scan": scan,
        "counts": {name: count for name, count in counts.items() if count},
        "findings": shown,
        "count_copies": lambda merged: sum(len(copies[_without_place(it)]) for it in merged),
        "comparison": comparison,
        "skipped_rules": skipped_rules,
        "unread": scan.unread if scan.files is None else [],
        "remedy": format_remedy,
    }
    # A pipeline that checks files or a baseline needs each finding that it fails on.
    if scan.files is None and not (comparison or show_all):
        fields = choose_fitting("risks.txt", scan.now, "UTC", _shorten(fields))
    print_page("risks.txt", scan.now, "UTC", fields)


def _merge_places(same: Sequence[Finding]) -> Finding:
    """Make one finding of those that several files share."""
    return replace(same[0], place=", ".join(finding.place for finding in same if finding.place))


def _without_place(finding: Finding) -> str:
    return repr(replace(finding, place=""))


def _shorten(fields: Fields) -> Iterator[Fields]:
    """Show fewer findings of each rule, and then only those of the worst rules."""
    yield fields
    fields = {**fields, "most_gaps": _MAX_BRIEF_GAPS}
    for most in range(_MAX_DETAILED_FINDINGS, 0, -1):
        fields = {**fields, "findings": count_findings(fields["findings"], most)[1]}
        yield fields
    for rules in range(len(fields["counts"]) - 1, 0, -1):
        yield {**fields, "most_rules": rules}
