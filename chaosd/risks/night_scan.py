"""What the nightly scan reads, and how it bounds its findings for a ConfigMap."""

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec
from msgspec.structs import asdict, replace

from chaosd.api_client.api import Api
from chaosd.config.model import Configuration
from chaosd.evidence.fleet.recent_assessments import RecentAssessments
from chaosd.evidence.outcome import EVIDENCE_SPAN
from chaosd.findings import Finding, Risks, ZoneForecast
from chaosd.history.answer import read_known
from chaosd.history.revision import FULL_WORKLOAD_TYPES
from chaosd.history.store import HistoryStore
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.context import Context
from chaosd.ledger.bounds import clip
from chaosd.ledger.ledger import Ledger, Revision
from chaosd.risks.blockers.record import Blocker
from chaosd.risks.blockers.survey import lasting_blockers
from chaosd.risks.proof import with_proof
from chaosd.risks.revisions import read_custom_revision, read_revisions
from chaosd.risks.scan import MAX_FINDINGS_PER_RULE, Reader, count_findings, scan_cluster
from chaosd.risks.zone_scan import EACH, NoForecast, scan_zones
from chaosd.victims.custom_revisions import CustomRevisions

_MAX_FIX_BYTES = 4000
_FIX_TOO_LONG = "The suggested fix is too long to store: run chaosd risks or chaosd blockers."


def find_risks(api: Api, configuration: Configuration, server: str, context: Context) -> Risks:
    """Scan the workloads. ``server`` is the address of the API server. Raises CallFailed."""
    reader = Reader(api, configuration.namespaces, configuration.owner_label)
    reader.read_namespaces()
    counts, worst, more = count_findings(
        scan_cluster(reader, server_addresses(server, configuration))
    )
    coverage = reader.coverage()
    unread = reader.cluster.unread
    ledger = context.current.ledger if context.current else Ledger()
    worst = add_proof(worst, reader, context.history, ledger, configuration.windows.zone)
    return Risks(
        at=reader.now(),
        # A rule that was skipped has no count, since 0 would be an all-clear.
        counts={
            rule: count
            for rule, count in counts.items()
            if count or rule not in coverage.skipped_rules
        },
        worst=tuple(map(bounded, worst)),
        more=more,
        unread=_first_sentences(unread),
        coverage=replace(coverage, unjudged=_first_sentences(coverage.unjudged)),
    )


def find_blockers(api: Api, configuration: Configuration) -> tuple[Blocker, ...]:
    """What will block the next node upgrade. Raises CallFailed."""
    blockers = lasting_blockers(api, configuration.namespaces, configuration.owner_label)
    return tuple(map(bounded, blockers))


def server_addresses(
    server: str, configuration: Configuration | None
) -> Mapping[str, Sequence[str]]:
    """The addresses of the API server, and of the etcd clusters that are declared."""
    declared = configuration.etcd if configuration else ()
    addresses = {etcd.key: etcd.endpoints for etcd in declared if etcd.endpoints}
    return {**addresses, "API server": (server,)}


def add_proof(
    findings: Sequence[Finding], reader: Reader, history: HistoryStore, ledger: Ledger, zone: str
) -> list[Finding]:
    """Add to each finding what kills have shown about its workload.

    What can't be read is noted in the reader's cluster. Raises CallFailed.
    """
    now = reader.now()
    known = read_known(history, ledger, now, zone)
    about = {finding.about for finding in findings}
    relevant = (kill for kill in known.all() if not about.isdisjoint(kill.workloads))
    assessments = RecentAssessments(relevant, now)
    reader.cluster.unread.extend(known.describe_gaps(now - EVIDENCE_SPAN, now))
    kinds = {WorkloadKey.parse(workload).kind for workload in about & assessments.keys()}
    revisions: dict[str, Revision] = {}
    for kind in sorted(kinds & FULL_WORKLOAD_TYPES.keys()):
        revisions |= read_revisions(reader, kind, lambda workload: str(workload.key) in assessments)
    customs = CustomRevisions(reader.client())
    for name in sorted((about & assessments.keys()) - revisions.keys()):
        if (revision := read_custom_revision(customs, reader.cluster.unread, name)).setup:
            revisions[name] = revision
    return with_proof(findings, assessments, revisions, zone)


def forecast_zones(api: Api, configuration: Configuration) -> ZoneForecast:
    """The worst findings for each zone, or why there is no forecast. Raises CallFailed."""
    if configuration.namespaces:
        reason = "it needs the nodes, and chaosd reads only the configured namespaces."
    else:
        try:
            forecast = scan_zones(
                api,
                EACH,
                owner_label=configuration.owner_label,
                declared=configuration.etcd,
                most=MAX_FINDINGS_PER_RULE,
            )
        except NoForecast as error:
            reason = str(error)
        else:
            return _bounded_forecast(forecast)
    return _bounded_forecast(ZoneForecast(unjudged=(f"There is no forecast: {reason}",)))


def bounded[Entry: Finding | Blocker](entry: Entry) -> Entry:
    """Clip what a finding or a blocker quotes of a manifest, so that there is room for all."""
    fields = asdict(entry)
    fix = {name: fields[name] for name in ("change", "create", "run") if fields.get(name)}
    changes: dict[str, Any] = {
        name: clip(fields[name]) for name in ("what", "why", "check") if fields.get(name)
    }
    if len(msgspec.json.encode(fix)) > _MAX_FIX_BYTES:  # half of a patch would do harm
        changes |= {name: part[:0] for name, part in fix.items()} | {"check": _FIX_TOO_LONG}
    return replace(entry, **changes)


def _bounded_forecast(forecast: ZoneForecast) -> ZoneForecast:
    zones = (replace(zone, findings=tuple(map(bounded, zone.findings))) for zone in forecast.zones)
    return replace(forecast, zones=tuple(zones), unjudged=_first_sentences(forecast.unjudged))


def _first_sentences(sentences: Sequence[str]) -> tuple[str, ...]:
    return tuple(map(clip, sentences[:MAX_FINDINGS_PER_RULE]))
