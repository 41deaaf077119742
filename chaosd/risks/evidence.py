"""Reads the evidence about workloads: the workloads, their kills and the nightly findings."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from functools import partial

from msgspec import structs

from chaosd.api_client.api import Api
from chaosd.api_client.documents import RISKS_NAME, HistoryDocument
from chaosd.config.model import Configuration
from chaosd.evidence.assessment import assess
from chaosd.evidence.completeness import kills_being_measured
from chaosd.evidence.fixes.patches import with_note
from chaosd.evidence.fleet.report import Evidence, Running, judge_workloads
from chaosd.evidence.outcome import EVIDENCE_SPAN
from chaosd.evidence.placebo import describe_placebos
from chaosd.evidence.result import KillResult, result_of_kill
from chaosd.findings import Risks
from chaosd.history.answer import KnownKills, Place, read_known
from chaosd.history.records import Kill
from chaosd.history.related import read_related
from chaosd.history.store import HistoryStore
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.workloads import Workload
from chaosd.ledger.failing_checks import recent_errors
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.shown import Weakness
from chaosd.risks.next_tests import Inquiry, prepare_previews
from chaosd.risks.night import Night
from chaosd.risks.rules import RULES
from chaosd.risks.scan import format_remedy
from chaosd.risks.services import KINDS, Services, read_services

_PATIENT = Inquiry()


def read_evidence(
    api: Api,
    namespace: str,
    history: HistoryStore,
    ledger: Ledger,
    configuration: Configuration | None,
    place: Place,
    inquiry: Inquiry = _PATIENT,
    *,
    on_service: Callable[[Workload], None] = lambda _: None,
) -> Evidence:
    """Judge all workloads in a place, and find out whether each will be tested again.

    ``namespace`` is chaosd's own. ``on_service`` is called with each service. Raises CallFailed.
    """
    night = _read_night(api, namespace)
    zone = configuration.windows.zone if configuration else "UTC"
    about = [WorkloadKey(place.namespace, place.kind, place.name)] if place.name else []
    preview_of = (
        prepare_previews(api, history, ledger, configuration, about, inquiry)
        if configuration
        else lambda _: None
    )
    # Nothing is read twice, and the manifests of thousands of workloads are too much to keep.
    api = api.for_one_question(inquiry.seconds, most=0)
    services = read_services(api, configuration, place, on_service, preview_of)
    now = api.clock.now()
    if place.name:
        known = read_related(history, ledger, now, zone, place.name)
    else:
        known = read_known(history, ledger, now, zone)
    running = Running(
        workloads=services.revisions,
        kinds=services.complete_kinds,
        sums=known.sums.workloads if known.sums else {},
        nightly=weaknesses(night.found, services.revisions),
        place=place,
        zone=zone,
        witnesses=services.witnesses,
        failing_checks=recent_errors(ledger.failing_checks, now),
        profiles=services.profiles,
        statuses=night.statuses,
        withdrawals=ledger.withdrawals,
        system=services.system,
        losses=ledger.losses,
        findings=night.found.worst,
    )
    del night  # it names most workloads once for each rule
    evidence = judge_workloads(
        running,
        _without_pending(known.all(), ledger, now),  # this also finds the gaps
        now,
        since=known.begins if known.begins and known.begins > now - EVIDENCE_SPAN else None,
        find_owners=partial(services.owners.find, noted_kinds=KINDS),
        find_revision=services.find_revision,
    )
    if services.selection and inquiry.has_next_tests:
        answered = services.selection.with_next_tests(evidence.workloads, is_named=bool(about))
        evidence = evidence.only(answered)
    return _with_limits(evidence, services, known, ledger)


def _without_pending(kills: Iterable[Kill], ledger: Ledger, now: datetime) -> Iterator[Kill]:
    """Leave out the kills whose result is still to come, which would count as not measured."""
    measuring = kills_being_measured(ledger, now)
    for kill in kills:
        is_awaited = kill.verdict and kill.id in measuring
        result = result_of_kill(kill, assess(kill), is_measuring=True) if is_awaited else None
        if result is not KillResult.PENDING:
            yield kill


def _with_limits(
    evidence: Evidence, services: Services, known: KnownKills, ledger: Ledger
) -> Evidence:
    """Add what limits the evidence: false positives, unread records and the pace of the tests."""
    now = evidence.now
    return structs.replace(
        evidence,
        placebos=describe_placebos(ledger.placebos),
        unread=(*services.unread, *known.describe_gaps(now - EVIDENCE_SPAN, now)),
        rounds=services.rounds(evidence.workloads),
        unchecked=tuple(services.name_unchecked()),
    )


def _read_night(api: Api, namespace: str) -> Night:
    document = HistoryDocument(api, namespace, RISKS_NAME).read()
    return Night.read(document.text) if document else Night()


def weaknesses(risks: Risks, among: Iterable[str]) -> Mapping[str, Sequence[Weakness]]:
    """The nightly findings about these workloads, with their suggested fixes."""
    by_workload: dict[str, list[Weakness]] = {name: [] for name in among}
    for finding in risks.worst:
        lines = "\n".join(format_remedy(finding.change, finding.create, finding.run))
        if finding.check:  # it says what a patch costs
            lines = with_note(f"{lines}\n", finding.check) if lines else finding.check
        by_workload.get(finding.about, []).append(Weakness(finding.rule, finding.what, lines))
    for rule, names in risks.more.items():
        if rule in RULES:
            weakness = Weakness(rule, RULES[rule].why, f"see chaosd risks --rule {rule}")
        else:  # after a rollback, or with an older command line
            weakness = Weakness(rule, "a newer chaosd found this risk", "upgrade chaosd to see it")
        for name in names:
            by_workload.get(name, []).append(weakness)
    return {name: entries for name, entries in by_workload.items() if entries}
