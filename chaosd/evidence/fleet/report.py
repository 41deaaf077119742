"""Build the report: for each workload that runs now, what the kills of 90 days have shown.

The history lists kills, but people ask about services: which need a fix, and which were never
tested? So :func:`judge_workloads` joins the kills with the workloads in the cluster (``Running``),
and returns the report (``Evidence``), worst first. ``chaosd report``, the pages and the metrics
show it. For example, web survived 10 evictions, cart failed one, and api was never killed. The
report lists cart as "needs a fix", api as "untested", and then web as "passed".

For each workload, ``progress`` decides the status and ``tally`` counts the kills. This module adds
what the kills of other workloads did to it, and the *risks* that the nightly scan saw in its
manifest. An *assessment* is what one kill proved of one workload. A workload's *setup* is the part
of its manifest that decides how it takes a failure, such as its probes: kills count only until that
changes. A *witness* is an owner's own test client, which runs as a workload too.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from zoneinfo import ZoneInfo

from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import ACTIONS
from chaosd.evidence.cascades import Cascades
from chaosd.evidence.checks.service import follows_pod, has_probed_pods
from chaosd.evidence.fleet.caller_fixes import with_caller_fixes
from chaosd.evidence.fleet.control_plane import (
    ControlPlaneFinding,
    describe_failures,
    is_of_control_plane,
)
from chaosd.evidence.fleet.failure_kind_status import Column, FailureKindStatus
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.overview import Overview, build_overview
from chaosd.evidence.fleet.progress import Progress, ServiceStatus, StatusChange, ToFix
from chaosd.evidence.fleet.recent_assessments import RecentAssessments
from chaosd.evidence.fleet.rounds import Round, describe_rounds
from chaosd.evidence.fleet.status_log import StatusLog
from chaosd.evidence.fleet.tally import Tally, count_by_kind, outdated_kinds, recovery_times
from chaosd.evidence.outcome import EVIDENCE_SPAN
from chaosd.evidence.past_freeze import PastFreeze, summarize_freeze
from chaosd.evidence.stuck_callers import StuckCallers
from chaosd.evidence.weakness_table import LOSES_DATA
from chaosd.evidence.witness import weakness_of_loss
from chaosd.evidence.wording.checks.table import what_counts
from chaosd.evidence.workload_assessment import since_last_change
from chaosd.findings import Finding
from chaosd.history.answer import Place
from chaosd.history.kinds import nouns
from chaosd.history.records import Kill, Sum
from chaosd.history.revision import releases_since
from chaosd.k8s.meta import LONG_AGO, WorkloadKey
from chaosd.k8s.owner_keys import WITNESS_FOR
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import UNKNOWN, Ledger, Revision
from chaosd.ledger.shown import Method, Weakness
from chaosd.ledger.witnessed import Loss
from chaosd.reasons import Spared
from chaosd.text import listed, several

COMMON_FAILURES = tuple(
    FailureKind.of(action) for action, facts in ACTIONS.items() if facts.is_common
)
"""Every service meets these failures sooner or later, so reports point out untested ones."""
_WORST_FIRST = (
    ServiceStatus.NEEDS_FIX,
    ServiceStatus.CHANGED,
    ServiceStatus.UNJUDGED,
    ServiceStatus.UNTESTED,
    ServiceStatus.RECOVERED,
    ServiceStatus.PASSED,
)
_MANY_SURVIVALS = 5
"""From so many survivals on, only the age of the last test decides a workload's place."""
_NOTHING_UNKNOWN: Mapping[str, str] = {}
"""Shared, because 30,000 empty dicts take 2 MiB."""


class KindSummary(Struct, frozen=True, rename="camel"):
    """The results of one kind of failure, such as evictions, as counts of services."""

    action: FailureKind
    survived: int
    failed: int
    """A service that failed once counts here, however often it survived."""
    unmeasured: int
    """The services that only became Ready again: they neither survived nor failed a kill."""
    untested: int
    only_recovered: int = 0
    """The ``unmeasured`` services that lack no measurement, but had no test that can pass."""
    without_drain: bool = False

    @property
    def column(self) -> Column:
        """The report's column for this kind of failure."""
        return Column(self.action, self.without_drain)

    @property
    def counts(self) -> dict[FailureKindStatus, int]:
        """How many services have each status. Those that have changed since are untested."""
        return {
            FailureKindStatus.SURVIVED: self.survived,
            FailureKindStatus.FAILED: self.failed,
            FailureKindStatus.RECOVERED: self.only_recovered,
            FailureKindStatus.UNMEASURED: self.unmeasured - self.only_recovered,
            FailureKindStatus.UNTESTED: self.untested,
        }

    @property
    def phrases(self) -> dict[FailureKindStatus, str]:
        """The survivals in words, and then the other counts that aren't zero."""
        words = {
            FailureKindStatus.FAILED: "did not",
            FailureKindStatus.UNMEASURED: f"recovered ({what_counts(self.action)} not measured)",
        }
        others = {
            status: f"{count:,} {words.get(status, status)}"
            for status, count in self.counts.items()
            if count and status is not FailureKindStatus.SURVIVED
        }
        survived = f"{several(self.survived, 'service')} survived"
        return {FailureKindStatus.SURVIVED: survived} | others

    @property
    def in_short(self) -> str:
        """The counts in one sentence, such as "Evictions: 8 services survived, 1 did not." """
        return f"{self.column.kind.capitalize()}: {', '.join(self.phrases.values())}."


class Evidence(Struct, frozen=True, rename="camel"):
    """The report: what is known of the workloads of a cluster, worst first. It is public JSON.

    ``services`` is the total of ``overview.counts``, and ``weak`` (needs a fix), ``survived``
    (passed), ``recovered`` and ``untested`` repeat four of those counts. ``workloads`` also has
    the witnesses, which no count includes.
    """

    now: datetime
    services: int
    survived: int
    weak: int
    untested: int
    workloads: tuple[Judgement, ...]
    placebos: str = ""
    """How often chaosd would blame a kill wrongly, as found by runs without a kill."""
    unread: tuple[str, ...] = ()
    """What could not be read, or was lost."""
    recovered: int = 0
    by_action: tuple[KindSummary, ...] = ()
    since: datetime | None = None
    """When the records begin, if that is less than 90 days ago: earlier kills may be missing."""
    owners_complete: bool = True
    """False if labels that name owners could not be read."""
    overview: Overview = Overview()
    """The services by status and by cause. Its weeks are in ``timezone``."""
    rounds: tuple[Round, ...] = ()
    """How often each policy tests a service. These are always of the whole cluster."""
    unchecked: tuple[str, ...] = ()
    """What the overview could not take into account."""
    timezone: str = "UTC"
    control_plane: tuple[ControlPlaneFinding, ...] = ()
    """Each etcd cluster or component that needs a fix or a retest."""

    def only(self, judged: Sequence[Judgement]) -> Evidence:
        """Return the report about these workloads alone, worst first and counted again."""
        judged = sorted(judged, key=_rank_worst_first)
        services = [judgement for judgement in judged if judgement.is_service]
        begins = self.since or self.now - EVIDENCE_SPAN
        overview = build_overview(services, begins, self.now, self.timezone)
        counts = overview.counts
        tallies = (tally for service in services for tally in service.by_action)
        return replace(
            self,
            workloads=tuple(judged),
            overview=overview,
            services=counts.total,
            survived=counts.passed,
            weak=counts.needs_fix,
            untested=counts.untested,
            recovered=counts.recovered,
            by_action=tuple(summarize_kinds(tallies, counts.total)),
        )

    def of_owner(self, owner: str) -> Evidence:
        """Return the report about one owner's workloads."""
        owned = [judgement for judgement in self.workloads if judgement.is_of(owner)]
        return replace(self.only(owned), control_plane=())

    @property
    def counted(self) -> list[Judgement]:
        """The workloads that count as services, worst first."""
        return [judgement for judgement in self.workloads if judgement.is_service]

    @property
    def not_counted(self) -> str | None:
        """A sentence that names the witnesses, since any owner can mark a workload as one."""
        names = [entry.workload for entry in self.workloads if not entry.is_service]
        return f"Not counted, as test clients ({WITNESS_FOR}): {listed(names)}." if names else None

    @property
    def in_short(self) -> str:
        """The report's first line, such as "300 services: 190 need a fix, 110 passed"."""
        if self.services:
            return self.overview.counts.in_short
        if self.workloads:
            return "No services: a witness isn't tested, because it is a test client."
        return "No services."

    @property
    def source(self) -> str | None:
        """Say what chaosd did to get these results; None if no kill counts."""
        if not self.by_action:
            return None
        *others, last = (kind.column.kind for kind in self.by_action)
        kinds = f"{', '.join(others)} and {last}" if others else last
        sentences = [f"These results are from {kinds} that chaosd caused on purpose."]
        counted = [tally for judgement in self.workloads for tally in judgement.by_action]
        # A check by endpoints only reads the EndpointSlices, and sends nothing.
        has_sent = [bool({*tally.methods} - {Method.ENDPOINTS}) for tally in counted]
        if any(has_sent):
            subject = "It" if all(has_sent) else "Where it could, it"
            sentences.append(f"{subject} measured with its own test requests.")
        if self.services == 1 and any(tally.witnessed for tally in counted):
            sentences.append(
                "Some figures, including any lost writes, are from your test client (the witness)."
            )
        return " ".join(sentences)

    @property
    def pace(self) -> list[str]:
        """Sentences on how often each service is tested."""
        return list(describe_rounds(self.rounds))

    @property
    def not_checked(self) -> str | None:
        """A sentence on what the overview could not take into account, if anything."""
        return f"Not checked: {', '.join(self.unchecked)}." if self.unchecked else None

    @property
    def not_recorded(self) -> str | None:
        """A sentence on when the history begins, if that is less than 90 days ago."""
        if self.since is None:
            return None
        since = f"{self.since.astimezone(ZoneInfo(self.timezone)):%Y-%m-%d %H:%M} {self.timezone}"
        return f"The history begins at {since}: earlier kills may be missing."

    @property
    def not_tried(self) -> str:
        """A sentence about the common failures that no service has met; "" if there are none."""
        tried = {kind.action for kind in self.by_action}
        missing = [nouns(action)[1] for action in COMMON_FAILURES if action not in tried]
        return f"Not tested at all: {', '.join(missing)}." if tried and missing else ""


class Profile(Struct, frozen=True, gc=False):
    """What a workload's manifest says, besides its revision."""

    created: datetime = LONG_AGO
    chart: str | None = None
    """The Helm chart that the workload was made from."""


class Running(Struct, frozen=True):
    """The workloads that run now, and all else that the report needs besides the kills.

    The mappings are by workload, such as ``shop/Deployment/web``.
    """

    workloads: Mapping[str, Revision]
    """The present release and setup of each workload. It is complete for ``kinds``."""
    kinds: Collection[str] = ()
    sums: Mapping[str, Sum] = {}
    """The totals of the kills that are too old to have a record."""
    nightly: Mapping[str, Sequence[Weakness]] = {}
    """The risks from the nightly scan of manifests."""
    place: Place = Place()
    """The part of the cluster that the report is about."""
    zone: str = "UTC"
    """The time zone for dates and weeks."""
    witnesses: Collection[str] = ()
    """The ``workloads`` that are test clients."""
    failing_checks: Mapping[str, str] = {}
    """The error of each workload whose test requests fail even without a kill."""
    profiles: Mapping[str, Profile] = {}
    """Also has the custom objects, which count only once they were killed."""
    statuses: StatusLog = StatusLog()
    """The statuses that were stored in past weeks."""
    withdrawals: Callable[[str], Sequence[int]] = Ledger().withdrawals
    """Gives the Unix times at which ``chaosd forgive`` withdrew a workload's failures."""
    system: Mapping[str, Revision] = {}
    """The workloads of kube-system, which are no services."""
    losses: Mapping[str, Loss] = {}
    """The lost data that nobody has forgiven."""
    findings: Sequence[Finding] = ()
    """The details of those ``nightly`` risks that have some: a few for each rule."""

    def may_have(self, workload: str) -> bool:
        """Whether a killed workload that isn't in ``workloads`` may still be running here."""
        if workload in self.profiles:
            return True
        key = WorkloadKey.parse(workload)
        # If its kind was listed, the workload is gone. Of other kinds, chaosd can't tell.
        return bool(key.namespace) and key.kind not in self.kinds and self.place.has(workload)


class Owners(Struct, frozen=True):
    """The owner of each workload that has one. ``is_complete``: all labels could be read."""

    by_workload: Mapping[str, str] = {}
    is_complete: bool = True


class _Kills:
    """The kills by workload, and what they did to workloads that they were not aimed at."""

    def __init__(self, kills: Iterable[Kill], now: datetime) -> None:
        self.begins = now - EVIDENCE_SPAN
        self.expired: dict[str, datetime] = {}
        """The time of the newest kill that is too old to count, and not yet among the totals."""
        cascades = Cascades()
        self._freezes: list[PastFreeze] = []
        self.assessments = RecentAssessments(self._note_side_effects(cascades, kills), now)
        self.stuck = StuckCallers(self._freezes)
        """The clients that stayed connected to another workload's frozen pod."""
        self.fallen = cascades.weaknesses()
        """The weaknesses of workloads that keep failing when another one is killed."""
        self.coincidences = cascades.coincidences()
        """The workloads that failed during others' kills, but too seldom to rule out chance."""

    def _note_side_effects(self, cascades: Cascades, kills: Iterable[Kill]) -> Iterator[Kill]:
        """Pass on the kills, which can be read only once, and note whom the recent ones hurt."""
        for kill in kills:
            if kill.at < self.begins:
                for workload in kill.workloads:
                    self.expired[workload] = max(kill.at, self.expired.get(workload, kill.at))
                continue
            cascades.note(kill)
            if kill.shown.callers and (freeze := summarize_freeze(kill)):
                self._freezes.append(freeze)
            yield kill


def judge_workloads(
    running: Running,
    kills: Iterable[Kill],
    now: datetime,
    *,
    since: datetime | None = None,
    find_owners: Callable[[Collection[str]], Owners] = lambda _: Owners(),
    find_revision: Callable[[str], Revision] = lambda _: UNKNOWN,
) -> Evidence:
    """Build the report from the running workloads and all recorded kills.

    ``since`` is when the records begin, if that is less than 90 days ago. ``find_owners`` gets the
    names of all workloads, including those that are known only from kills. ``find_revision`` reads
    the release and setup of a workload for which ``running`` has none.
    """
    past = _Kills(kills, now)
    # Of kube-system, only cluster DNS is listed, once a node has died with all its pods.
    for name, revision in running.system.items():
        if any(assessment.is_cluster_dns for assessment in past.assessments.of(name)):
            running = replace(running, workloads={**running.workloads, name: revision})
    affected = (*past.fallen, *past.coincidences, *past.stuck.callers)
    known = (*past.assessments, *affected, *running.failing_checks)
    names = sorted({*running.workloads, *filter(running.may_have, known)})
    owners = find_owners(names)
    revisions = {}
    for name in names:
        # The present setup is only worth a read if a kill has recorded one to compare it with.
        is_unknown = running.workloads.get(name, UNKNOWN) == UNKNOWN
        if is_unknown and any(
            assessment.revision.setup for assessment in past.assessments.of(name)
        ):
            revisions[name] = find_revision(name)
    if revisions:
        running = replace(running, workloads={**running.workloads, **revisions})
    judged = [_judge_workload(name, owners.by_workload.get(name), running, past) for name in names]
    # etcd and the control plane aren't services, so their failures are listed apart.
    control_plane: list[ControlPlaneFinding] = []
    for name in sorted(filter(is_of_control_plane, past.assessments)):
        if running.place.has(name):
            progress = Progress(past.assessments.of(name), withdrawals=running.withdrawals(name))
            control_plane += describe_failures(name, progress, running.zone)
    empty = Evidence(now, services=0, survived=0, weak=0, untested=0, workloads=(), since=since)
    empty = replace(empty, control_plane=tuple(control_plane))
    return replace(empty, timezone=running.zone, owners_complete=owners.is_complete).only(judged)


def summarize_kinds(tallies: Iterable[Tally], services: int) -> Iterator[KindSummary]:
    """Sum up the tallies of so many services by kind of failure, the most tested kind first."""
    by_column: dict[Column, Counter[FailureKindStatus]] = {}
    for tally in tallies:
        by_column.setdefault(tally.column, Counter())[tally.status] += 1
    for column in sorted(by_column, key=lambda column: (-by_column[column].total(), column)):
        tested = by_column[column]
        yield KindSummary(
            action=column.action,
            without_drain=column.without_drain,
            survived=tested[FailureKindStatus.SURVIVED],
            failed=tested[FailureKindStatus.FAILED],
            unmeasured=tested[FailureKindStatus.UNMEASURED] + tested[FailureKindStatus.RECOVERED],
            untested=services - tested.total(),
            only_recovered=tested[FailureKindStatus.RECOVERED],
        )


def _judge_workload(workload: str, owner: str | None, running: Running, past: _Kills) -> Judgement:
    """Build one workload's entry in the report."""
    risks = running.nightly.get(workload, ())
    profile = running.profiles.get(workload) or Profile()
    revision = running.workloads.get(workload, UNKNOWN)
    assessments = past.assessments.of(workload)
    older_kills = running.sums.get(workload)
    counted = since_last_change(assessments, revision)
    by_action = count_by_kind(counted, revision.release)
    conclusive = (assessment for assessment in assessments if assessment.outcome.is_conclusive)
    newest = max(conclusive, key=lambda assessment: assessment.at, default=None)
    typical, slowest = recovery_times(counted)
    last = datetime.fromtimestamp(older_kills.last, UTC) if older_kills else None
    progress = Progress(assessments, revision, running.withdrawals(workload))
    # Its own recent kills don't show these weaknesses, so `progress` doesn't know them.
    others = [*past.fallen.get(workload, ())]
    loss = running.losses.get(workload)
    # Lost data outlasts the record of its kill: it is listed for as long as it spares the workload.
    if loss and not any(assessment.has_lost_data for assessment in assessments):
        others.insert(0, weakness_of_loss(loss))
    other_fixes = [
        ToFix(other.code, has_failed=other.code == LOSES_DATA, remedy=other.remedy)
        for other in others
    ]
    # The newest kill that watched one of its pods stop says why chaosd couldn't connect, if so.
    blind = ""
    for assessment in counted:
        if has_probed_pods(assessment.shown) and follows_pod(assessment.kind):
            blind = assessment.shown.blind
            break
    expired = past.expired.get(workload, last)
    changes = _with_earlier_statuses(progress.changes, max(past.begins, profile.created), expired)
    judgement = Judgement(
        workload,
        survived=sum(tally.survived for tally in by_action),
        kills=sum(tally.kills for tally in by_action),
        last=newest.at if newest else last,
        releases=releases_since(newest.revision.release, revision.release) if newest else None,
        typical=typical,
        slowest=slowest,
        weaknesses=(*progress.weaknesses(running.zone), *others, *risks),
        blind=blind,
        recovered=sum(tally.recovered for tally in by_action),
        by_action=by_action,
        unknown=progress.unknown or _NOTHING_UNKNOWN,
        coincidences=tuple(past.coincidences.get(workload, ())),
        changed=outdated_kinds(assessments, by_action),
        owner=owner,
        is_witness=workload in running.witnesses,
        failing_check=running.failing_checks.get(workload),
        status=ServiceStatus.NEEDS_FIX if others else progress.status,
        chart=profile.chart,
        to_fix=(*progress.to_fix, *other_fixes),
        to_retest=progress.to_retest,
        fixed=progress.fixed,
        withdrawn=tuple(sorted(progress.withdrawn_kinds)),
        risks=len(risks),
        risk_findings=tuple(it for it in running.findings if it.about == workload) if risks else (),
        unjudged=None if others else progress.unjudged,
        spared=Spared.CHECK_FAILS if workload in running.failing_checks else None,
        status_changes=running.statuses.correct(workload, changes),
    )
    return with_caller_fixes(judgement, past.stuck.in_revisions(running.workloads), running.zone)


def _with_earlier_statuses(
    changes: Sequence[StatusChange], begins: datetime, expired: datetime | None
) -> tuple[StatusChange, ...]:
    """Extend a workload's past statuses back to ``begins``, for the plot of the weeks.

    ``expired`` is the time of its newest kill that is too old to count.
    """
    earlier = [StatusChange(begins, ServiceStatus.UNTESTED)]
    # That kill still counted at the start of the plot, but its result is no longer known.
    if expired and expired + EVIDENCE_SPAN > begins:
        earlier = [
            StatusChange(begins, ServiceStatus.FORGOTTEN),
            StatusChange(expired + EVIDENCE_SPAN, ServiceStatus.UNTESTED),
        ]
    if changes:
        earlier = [change for change in earlier if change.at < changes[0].at]
    return *earlier, *changes


def _rank_worst_first(judgement: Judgement) -> tuple[float | str, ...]:
    """The sort key: by status, and then lost data, failures, risks and the fewest survivals.

    Ties go to the workload that was tested longest ago.
    """
    # Thousands of workloads that never opted in must not push those that passed off a list.
    is_left_out = judgement.needs_test and bool(judgement.spared and judgement.spared.is_intended)
    has_loss = judgement.has_old_loss or any(fix.code == LOSES_DATA for fix in judgement.to_fix)
    survived = max((tally.survived for tally in judgement.by_action), default=0)
    return (
        not judgement.is_service,
        is_left_out,
        _WORST_FIRST.index(judgement.status),
        not has_loss,
        not any(to_fix.has_failed for to_fix in judgement.to_fix),
        not judgement.weaknesses,
        min(survived, _MANY_SURVIVALS),
        judgement.last.timestamp() if judgement.last else 0.0,
        judgement.workload,
    )
