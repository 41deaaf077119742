"""One workload's entry in the report: its counts, its status and what to fix.

The command, the pages, the metrics and the JSON all show this one structure, so that they agree.
For example, web's entry says that it survived 10 of 10 evictions, failed its only crash, and
therefore needs a fix. Its fields are public JSON.

:mod:`chaosd.evidence.fleet.judgement` builds the entries. The methods here only read one, or put
parts of it into words.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime

from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.evidence.codes import CALLER_STAYS, NOT_SERVED, facts_of_weakness
from chaosd.evidence.coverage import HUNG_STREAMS, OPEN_CONNECTIONS, BlindSpot
from chaosd.evidence.fixes.patches import is_patch
from chaosd.evidence.fleet.failure_kind_status import FailureKindStatus, Outdated
from chaosd.evidence.fleet.obstacles import Unjudged
from chaosd.evidence.fleet.progress import Fixed, ServiceStatus, StatusChange, ToFix
from chaosd.evidence.fleet.tally import Tally
from chaosd.evidence.wording.untested import describe_how_to_test, spell_out
from chaosd.history.kinds import nouns
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.shown import Weakness
from chaosd.reasons import Spared
from chaosd.text import as_sentence, several

NO_OWNER = "-"
"""Selects the workloads without an owner. No label can have this value."""


class Judgement(Struct, frozen=True, rename="camel"):
    """How a workload came through the kills of the last 90 days.

    A kill stops counting when the workload's probes, lifecycle, replicas, spread, resources,
    volumes or sidecars change.

    ``by_action`` has the counts for each kind of failure, and only these are shown to people.
    ``survived``, ``recovered`` and ``kills`` are their sums, for programs.

    ``last`` is when it was last tested, and ``releases`` how many came since (None if unknown).
    ``typical`` and ``slowest`` are the median and the longest recovery in seconds. ``blind`` says
    why its connections couldn't be measured on the last try. ``unknown`` says, by code, why a
    weakness could not be ruled out. ``coincidences`` are kills of other workloads during which it
    was hurt, but not often enough to be a weakness.

    ``changed`` has the kinds of failure that it met only before such a change. ``owner`` is from
    its label or that of its namespace, and None if neither has one. ``is_witness`` says that its
    pods name a workload in ``chaosd.io/witness-for``. ``failing_check`` is the error for which a
    policy has lately passed it over, because its check failed without a kill.

    ``to_fix`` has the causes of ``weaknesses``, without the ``risks`` from the nightly scan.
    ``to_retest`` has those from before a change. ``status_changes`` is its past, oldest first.
    ``stuck_callers`` are the workloads that stay on its frozen pods. That fix is theirs.
    ``withdrawn`` has the kinds whose last failure a person has forgiven. Their counts stay.
    """

    workload: str
    survived: int = 0
    kills: int = 0
    last: datetime | None = None
    releases: int | None = None
    typical: int | None = None
    slowest: int | None = None
    weaknesses: tuple[Weakness, ...] = ()
    blind: str = ""
    recovered: int = 0
    by_action: tuple[Tally, ...] = ()
    unknown: Mapping[str, str] = {}
    coincidences: tuple[str, ...] = ()
    changed: tuple[Outdated, ...] = ()
    owner: str | None = None
    is_witness: bool = False
    failing_check: str | None = None
    status: ServiceStatus = ServiceStatus.UNTESTED
    chart: str | None = None
    to_fix: tuple[ToFix, ...] = ()
    to_retest: tuple[ToFix, ...] = ()
    fixed: tuple[Fixed, ...] = ()
    risks: int = 0
    unjudged: Unjudged | None = None
    spared: Spared | None = None
    status_changes: tuple[StatusChange, ...] = ()
    stuck_callers: tuple[str, ...] = ()
    withdrawn: tuple[FailureKind, ...] = ()

    @property
    def is_service(self) -> bool:
        """Whether it counts as a service. A witness doesn't, unless it was killed itself."""
        return bool(self.kills or self.to_retest) or not self.is_witness

    @property
    def needs_test(self) -> bool:
        """Whether no kill of it counts. A witness needs none: chaosd spares it."""
        return not (self.kills or self.is_witness)

    @property
    def count_in_words(self) -> str:
        """Count its causes and its risks. A failure that a weakness explains is no second cause."""
        causes = len({to_fix.cause for to_fix in self.to_fix})
        counts = ((causes, "weakness", "weaknesses"), (self.risks, "risk", "risks"))
        return ", ".join(several(*count) for count in counts if count[0]) or "what to fix"

    @property
    def fixes(self) -> list[tuple[list[Weakness], str]]:
        """Each suggested fix once, after all that it would fix. A fix may be empty."""
        groups: dict[str | int, list[Weakness]] = {}
        for index, weakness in enumerate(self.weaknesses):
            finding = replace(weakness, said=as_sentence(weakness.said))
            groups.setdefault(weakness.remedy or index, []).append(finding)
        return [(findings, findings[0].remedy) for findings in groups.values()]

    @property
    def has_findings_of_several_kinds(self) -> bool:
        """Whether its open findings come from more than one kind of failure."""
        return len({to_fix.action for to_fix in self.to_fix}) > 1

    def caption_of(self, findings: Sequence[Weakness]) -> str | None:
        """Introduce the fix that some findings share, or else say what to do about them.

        It names their kind of failure if the workload has findings of other kinds.
        """
        code, remedy = findings[0].code, findings[0].remedy
        causes = {each.code for each in self.to_fix}
        facts = facts_of_weakness(code)
        fix = facts.advice or facts.fix
        if not remedy:
            may_be_explained = code == NOT_SERVED and len(causes) > 1
            return f"Next: {fix}." if code in causes and not may_be_explained else None
        own = dict.fromkeys(each.action for each in self.to_fix if each.remedy == remedy)
        names = [nouns(kind)[0] for kind in own if kind]
        caption = "Suggested fix:"
        if names and any(each.action not in own for each in self.to_fix):
            caption = f"Fix for what the {' and the '.join(names)} showed:"
        return f"{caption} {fix}." if code in causes and is_patch(remedy) else caption

    @property
    def owner_or_namespace(self) -> str:
        """Its owner, or else its namespace. Risks and messages name this as the owner."""
        return self.owner or self.workload.partition("/")[0]

    @property
    def owner_as_typed(self) -> str:
        """Its owner as a form or a command names it: an annotation may have line breaks."""
        return " ".join((self.owner or "").split()) or NO_OWNER

    def is_of(self, owner: str) -> bool:
        """Whether it has this owner. A namespace owns those of its workloads that name none."""
        return owner in (self.owner_as_typed, self.owner_or_namespace)

    def is_fixed_since(self, kind: FailureKind) -> bool:
        """Whether a newer release has fixed all that it failed of this kind."""
        is_open = any(each.has_failed and each.action == kind for each in self.to_fix)
        awaited = (each.code for each in self.to_retest)
        if facts_of(kind.action).hangs and (self.stuck_callers or CALLER_STAYS in awaited):
            return False
        return not is_open and any(fix.action == kind for fix in self.fixed)

    def note_on_failures(self, kind: FailureKind) -> str | None:
        """Say briefly what has become of its failures of this kind, beside their count."""
        if failures := [each for each in self.to_fix if each.has_failed and each.action == kind]:
            return "fails sometimes" if all(each.fails_sometimes for each in failures) else None
        if any(each.is_withdrawn and each.action == kind for each in self.to_retest):
            return "forgiven, awaits a retest"
        if self.is_fixed_since(kind):
            return "fixed since"
        return "forgiven" if kind in self.withdrawn else None

    def has_passed(self, kind: FailureKind, *, accepts_recovery: bool = False) -> bool:
        """Whether it has survived this kind, and no failure of it awaits a fix or a retest."""
        of_kind = (tally for tally in self.by_action if tally.action == kind)
        has_survived = any(
            it.survived or (accepts_recovery and it.only_recovered) for it in of_kind
        )
        pending = (*self.to_fix, *(each for each in self.to_retest if each.is_withdrawn))
        has_failure = any(each.has_failed and each.action == kind for each in pending)
        return has_survived and not has_failure

    def tally(self, kind: FailureKind, without_drain: bool = False) -> Tally | None:
        """Its counts for a kind of failure, if any kill of that kind counts."""
        return next((each for each in self.by_action if each.column == (kind, without_drain)), None)

    def outdated(self, kind: FailureKind, without_drain: bool = False) -> Outdated | None:
        """Its last kill of a kind, if it has changed since."""
        return next((each for each in self.changed if each.column == (kind, without_drain)), None)

    def status_for(self, kind: FailureKind, without_drain: bool = False) -> FailureKindStatus:
        """Return its status for a kind of failure."""
        if tally := self.tally(kind, without_drain):
            return tally.status
        has_changed = self.outdated(kind, without_drain) is not None
        return FailureKindStatus.CHANGED if has_changed else FailureKindStatus.UNTESTED

    def released(self, releases: int | None) -> str:
        """Format a number of releases.

        For a StatefulSet it is a minimum: its releases have no numbers.
        """
        more = "+" if releases and "StatefulSet/" in self.workload else ""
        return "" if releases is None else f"{releases}{more}"

    @property
    def open_questions(self) -> list[str]:
        """What its kills could not measure, with the reasons."""
        serving = [
            f"{tally.not_measured}: {tally.why}" for tally in self.by_action if tally.missing
        ]
        kinds: dict[str, list[str]] = {}
        for tally in self.by_action:
            if tally.why_method:
                kinds.setdefault(f"{tally.how_checked}: {tally.why_method}", []).append(tally.kind)
        serving += [f"{', '.join(names)} only {method}" for method, names in kinds.items()]
        blind = [f"connections to its pods not measured: {self.blind}"] if self.blind else []
        unknown = [
            f"chaosd couldn't rule out {_name_weakness(key)}: {why}"
            for key, why in self.unknown.items()
        ]
        probes = [
            "chaosd doesn't know why a probe failed during"
            f" {several(tally.with_failed_probe, *tally.nouns)}"
            for tally in self.by_action
            if tally.with_failed_probe
        ]
        if self.failing_check:
            serving.insert(
                0, f"not killed: test requests fail even without a kill ({self.failing_check})"
            )
        return [as_sentence(line) for line in (*serving, *blind, *unknown, *probes)]

    @property
    def unchecked(self) -> list[str]:
        """The blind spots, once for all the kinds of failure that share them."""
        kinds: dict[BlindSpot, list[str]] = {}
        for tally in self.by_action:
            for spot in tally.blind_spots:
                kinds.setdefault(spot, []).append(tally.kind)
        lines = []
        for spot, names in kinds.items():
            untested = f"Not tested: {spell_out(spot)} (in {', '.join(names)})."
            lines.append(" ".join((untested, *describe_how_to_test(spot))))
        passed = [tally for tally in self.by_action if tally.survived and tally.methods]
        if stops := [tally.kind for tally in passed if facts_of(tally.action.action).is_graceful]:
            lines.append(f"Not tested: {OPEN_CONNECTIONS} (in {', '.join(stops)}).")
        if any(facts_of(tally.action.action).hangs for tally in passed):
            lines.append(f"Not tested: {HUNG_STREAMS}.")
        return lines


def _name_weakness(key: str) -> str:
    """Name a ``Weakness.key`` as the report's headings do, with its dependency if it has one."""
    code, bracket, dependency = key.partition("(")
    return f'"{facts_of_weakness(code).problem}" {bracket}{dependency}'.rstrip()
