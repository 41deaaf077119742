"""One workload's entry in the report: its counts, its status and what to fix.

``chaosd report``, the pages, the metrics and the JSON all show this one structure, so that they
agree. For example, web's entry says that it survived 10 of 10 evictions, failed its only crash, and
therefore needs a fix. :mod:`chaosd.evidence.fleet.report` builds the entries from the recorded
kills. The methods here only read an entry, or put parts of it into words.

A *weakness* is a problem that a kill showed, and a *risk* one that the manifest suggests. A
*release* is a rollout, such as a new image. The *setup* is the workload's probes, lifecycle,
replicas, spread, resources, volumes and sidecars: when that changes, earlier kills stop counting. A
*witness* is an owner's own test client.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime

from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.evidence.coverage import HUNG_STREAMS, OPEN_CONNECTIONS, BlindSpot
from chaosd.evidence.fixes.patches import is_patch
from chaosd.evidence.fleet.failure_kind_status import FailureKindStatus, Outdated
from chaosd.evidence.fleet.next_test import NextTest
from chaosd.evidence.fleet.obstacles import Unjudged
from chaosd.evidence.fleet.progress import Fixed, ServiceStatus, StatusChange, ToFix
from chaosd.evidence.fleet.tally import Tally
from chaosd.evidence.weakness_table import CALLER_STAYS, LOSES_DATA, NOT_SERVED, facts_of_weakness
from chaosd.evidence.wording.untested import describe_how_to_test, spell_out
from chaosd.findings import Finding
from chaosd.history.kinds import nouns
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.shown import Weakness
from chaosd.reasons import Spared
from chaosd.text import as_sentence, several

NO_OWNER = "-"
"""Selects the workloads without an owner. No label can have this value."""


class Judgement(Struct, frozen=True, rename="camel"):
    """How a workload came through the kills of the last 90 days. The fields are public JSON.

    It answers an owner's questions: how does it stand (``status``), what should I fix (``to_fix``
    and ``weaknesses``), and will chaosd test it again (``next_test``)?
    ``survived``, ``recovered`` and ``kills`` are the sums of ``by_action``, for programs.
    """

    workload: str
    """Its name, as in ``shop/Deployment/web``."""
    survived: int = 0
    """How many kills it survived."""
    kills: int = 0
    """How many kills count."""
    last: datetime | None = None
    """When the workload was last tested."""
    releases: int | None = None
    """How many releases came since then; None if unknown."""
    typical: int | None = None
    """The median recovery, in seconds."""
    slowest: int | None = None
    """The longest recovery, in seconds."""
    weaknesses: tuple[Weakness, ...] = ()
    """All open problems in words: failures, weaknesses and risks."""
    blind: str = ""
    """Why connections to its pods couldn't be measured on the last try."""
    recovered: int = 0
    """After how many kills all its pods were Ready again."""
    by_action: tuple[Tally, ...] = ()
    """The counts for each kind of failure. People are shown only these, never the sums."""
    unknown: Mapping[str, str] = {}
    """Why a weakness could not be ruled out, by its code."""
    coincidences: tuple[str, ...] = ()
    """Kills of other workloads during which it was hurt, but too seldom for a weakness."""
    changed: tuple[Outdated, ...] = ()
    """The kinds of failure that it met only before its setup changed."""
    owner: str | None = None
    """From its label or that of its namespace; None if neither has one."""
    is_witness: bool = False
    """Whether its pods name a workload in ``chaosd.io/witness-for``."""
    failing_check: str | None = None
    """The error for which a policy lately skipped it: test requests failed without a kill."""
    status: ServiceStatus = ServiceStatus.UNTESTED
    """How it stands."""
    chart: str | None = None
    """The Helm chart that it was made from."""
    to_fix: tuple[ToFix, ...] = ()
    """The causes of ``weaknesses``, without the risks."""
    to_retest: tuple[ToFix, ...] = ()
    """The causes that await a retest: after a change or ``chaosd forgive``, or maybe chance."""
    fixed: tuple[Fixed, ...] = ()
    """The fixes that a later kill has confirmed."""
    risks: int = 0
    """How many of the ``weaknesses`` are risks from the nightly scan."""
    unjudged: Unjudged | None = None
    """Why the workload has no clear result, if that is its status."""
    spared: Spared | None = None
    """Its group in the report, if no policy kills it as it is. ``next_test`` has the details."""
    status_changes: tuple[StatusChange, ...] = ()
    """The workload's past statuses, oldest first."""
    stuck_callers: tuple[str, ...] = ()
    """The workloads that stay connected to its frozen pods. That fix is theirs."""
    withdrawn: tuple[FailureKind, ...] = ()
    """The kinds whose last failure a person has forgiven. Their counts stay."""
    risk_findings: tuple[Finding, ...] = ()
    """Those ``risks`` for which the nightly scan has kept the details, with their patches."""
    next_test: NextTest = NextTest()
    """Whether chaosd will test it again, and if not, why and what ends that."""

    @property
    def is_service(self) -> bool:
        """Whether the workload counts as a service. A witness doesn't, unless it was killed."""
        return bool(self.kills or self.to_retest) or not self.is_witness

    @property
    def needs_test(self) -> bool:
        """Whether the workload counts as untested. A witness doesn't: chaosd spares it."""
        return self.is_service and self.status is ServiceStatus.UNTESTED

    @property
    def suspected_of(self) -> list[str]:
        """Sentences on the errors of other Services that came with its evictions, if any did."""
        suspicions = filter(None, (tally.suspicion for tally in self.by_action))
        return [sentence for suspicion in suspicions for sentence in suspicion.sentences]

    @property
    def has_old_loss(self) -> bool:
        """Whether the workload lost data before a change, and no kill has confirmed a fix."""
        return any(cause.code == LOSES_DATA for cause in self.to_retest)

    @property
    def is_held_back(self) -> bool:
        """Whether a policy refuses it for good, although nobody chose to leave it out."""
        return self.next_test.is_refused and not (self.spared and self.spared.is_intended)

    @property
    def loss_in_short(self) -> str | None:
        """A sentence on lost data, which must stay in sight until a retest confirms a fix."""
        return "It lost data, and no retest has confirmed a fix." if self.has_old_loss else None

    @property
    def count_in_words(self) -> str:
        """The text of a link to the workload's problems, such as "2 weaknesses, 1 risk"."""
        # A failure that a weakness explains is no second cause.
        causes = len({to_fix.cause for to_fix in self.to_fix})
        counts = ((causes, "weakness", "weaknesses"), (self.risks, "risk", "risks"))
        return ", ".join(several(*count) for count in counts if count[0]) or "what to fix"

    @property
    def fixes(self) -> list[tuple[list[Weakness], str]]:
        """The ``weaknesses``, grouped by their suggested fix, with that fix. It may be empty."""
        groups: dict[str | int, list[Weakness]] = {}
        for index, weakness in enumerate(self.weaknesses):
            finding = replace(weakness, said=as_sentence(weakness.said))
            # A weakness without a suggested fix stands alone.
            groups.setdefault(weakness.remedy or index, []).append(finding)
        return [(findings, findings[0].remedy) for findings in groups.values()]

    @property
    def has_findings_of_several_kinds(self) -> bool:
        """Whether the open problems come from more than one kind of failure."""
        return len({to_fix.action for to_fix in self.to_fix}) > 1

    def finding_of(self, risk: Weakness) -> Finding | None:
        """Return the nightly scan's details on a weakness of :attr:`fixes`, if it has them."""
        same_rule = (finding for finding in self.risk_findings if finding.rule == risk.code)
        return next((same for same in same_rule if as_sentence(same.what) == risk.said), None)

    def caption_of(self, findings: Sequence[Weakness]) -> str | None:
        """Write the line that introduces the fix of one group of :attr:`fixes`.

        If the group has no fix, say what to do next; None if there is nothing to say.
        """
        code, remedy = findings[0].code, findings[0].remedy
        causes = {to_fix.code for to_fix in self.to_fix}
        facts = facts_of_weakness(code)
        advice = facts.advice or facts.fix
        if not remedy:
            # Failed requests need no step of their own if another cause may explain them.
            may_be_explained = code == NOT_SERVED and len(causes) > 1
            return f"Next: {advice}." if code in causes and not may_be_explained else None
        kinds = dict.fromkeys(to_fix.action for to_fix in self.to_fix if to_fix.remedy == remedy)
        names = [nouns(kind)[0] for kind in kinds if kind]
        caption = "Suggested fix:"
        # The fix mustn't seem to cover what other kinds of failure have shown.
        if names and any(to_fix.action not in kinds for to_fix in self.to_fix):
            caption = f"Fix for what the {' and the '.join(names)} showed:"
        # A patch is YAML, so the caption says what it does.
        return f"{caption} {advice}." if code in causes and is_patch(remedy) else caption

    @property
    def owner_or_namespace(self) -> str:
        """The workload's owner, or else its namespace, as risks and messages name it."""
        return self.owner or self.workload.partition("/")[0]

    @property
    def owner_as_typed(self) -> str:
        """The owner as a form or a command names it: an annotation may have line breaks."""
        return " ".join((self.owner or "").split()) or NO_OWNER

    def is_of(self, owner: str) -> bool:
        """Whether the workload has this owner. A namespace owns its workloads that name none."""
        return owner in (self.owner_as_typed, self.owner_or_namespace)

    def is_failed_by_caller(self, kind: FailureKind) -> bool:
        """Whether the failures of this kind are a stuck caller's, who has to fix them."""
        return self.unjudged is Unjudged.STUCK_CALLER and facts_of(kind.action).hangs

    def is_fixed_since(self, kind: FailureKind) -> bool:
        """Whether a kill has confirmed a fix for this kind of failure, and none of it is open."""
        # A freeze can also fail through a caller, whose fix must be confirmed too.
        awaits_caller = any(to_retest.code == CALLER_STAYS for to_retest in self.to_retest)
        if facts_of(kind.action).hangs and (self.stuck_callers or awaits_caller):
            return False
        return not _list_failures(self.to_fix, kind) and any(
            fix.action == kind for fix in self.fixed
        )

    def note_on_failures(self, kind: FailureKind) -> str | None:
        """Say what has become of the failures of this kind, in a few words beside their count."""
        if failures := _list_failures(self.to_fix, kind):
            return (
                "fails sometimes" if all(failure.fails_sometimes for failure in failures) else None
            )
        if any(cause.is_withdrawn and cause.action == kind for cause in self.to_retest):
            return "forgiven, awaits a retest"
        if self.is_fixed_since(kind):
            return "fixed since"
        return "forgiven" if kind in self.withdrawn else None

    def has_passed(self, kind: FailureKind, *, accepts_recovery: bool = False) -> bool:
        """Whether the workload has survived this kind, and no failure of it is still pending.

        With ``accepts_recovery``, a kill that failed no test is enough, even without a survival.
        """
        # Forgiving a failure isn't a pass.
        withdrawn = [cause for cause in self.to_retest if cause.is_withdrawn]
        if _list_failures((*self.to_fix, *withdrawn), kind):
            return False
        tallies = [tally for tally in self.by_action if tally.action == kind]
        return any(
            tally.survived or (accepts_recovery and tally.only_recovered) for tally in tallies
        )

    def tally(self, kind: FailureKind, without_drain: bool = False) -> Tally | None:
        """Return the counts for a kind of failure; None if no kill of that kind counts."""
        column = kind, without_drain
        return next((tally for tally in self.by_action if tally.column == column), None)

    def outdated(self, kind: FailureKind, without_drain: bool = False) -> Outdated | None:
        """Return the last kill of a kind, if the workload met it only with an older setup."""
        return next((old for old in self.changed if old.column == (kind, without_drain)), None)

    def status_for(self, kind: FailureKind, without_drain: bool = False) -> FailureKindStatus:
        """Return the workload's status for a kind of failure: one cell of the page's matrix."""
        if tally := self.tally(kind, without_drain):
            return tally.status
        has_changed = self.outdated(kind, without_drain) is not None
        return FailureKindStatus.CHANGED if has_changed else FailureKindStatus.UNTESTED

    def released(self, releases: int | None) -> str:
        """Format a number of the workload's releases; "" if it is unknown."""
        # A StatefulSet's releases have no numbers, so the count is a minimum.
        more = "+" if releases and "StatefulSet/" in self.workload else ""
        return "" if releases is None else f"{releases}{more}"

    @property
    def open_questions(self) -> list[str]:
        """Sentences on what the workload's kills could not measure, with the reasons."""
        lines = []
        if self.failing_check:
            lines.append(
                f"not killed: test requests failed even without a kill ({self.failing_check})"
            )
        lines += (f"{tally.not_measured}: {tally.why}" for tally in self.by_action if tally.missing)
        # Kinds of failure that got a weaker check for the same reason share one sentence.
        kinds: dict[str, list[str]] = {}
        for tally in self.by_action:
            if tally.why_method:
                kinds.setdefault(f"{tally.how_checked}: {tally.why_method}", []).append(tally.kind)
        lines += (f"{', '.join(names)} only {method}" for method, names in kinds.items())
        if self.blind:
            lines.append(f"connections to its pods not measured: {self.blind}")
        for key, why in self.unknown.items():
            # A key is a weakness's code, with the dependency in brackets if a cut was tested.
            code, bracket, dependency = key.partition("(")
            weakness = f'"{facts_of_weakness(code).problem}" {bracket}{dependency}'.rstrip()
            lines.append(f"chaosd couldn't rule out {weakness}: {why}")
        for tally in self.by_action:
            if tally.with_failed_probe:
                kills = several(tally.with_failed_probe, *tally.nouns)
                lines.append(f"chaosd doesn't know why a probe failed during {kills}")
        return [as_sentence(line) for line in lines]

    @property
    def unchecked(self) -> list[str]:
        """Sentences on what the tests can't see, each once for all kinds that share it."""
        kinds: dict[BlindSpot, list[str]] = {}
        for tally in self.by_action:
            for spot in tally.blind_spots:
                kinds.setdefault(spot, []).append(tally.kind)
        lines = []
        for spot, names in kinds.items():
            untested = f"Not tested: {spell_out(spot)} (in {', '.join(names)})."
            lines.append(" ".join((untested, *describe_how_to_test(spot))))
        # No step can test long-lived connections, so they are no blind spot of a kill. A pass must
        # still not seem to cover them.
        passed = [tally for tally in self.by_action if tally.survived and tally.methods]
        if stops := [tally.kind for tally in passed if facts_of(tally.action.action).is_graceful]:
            lines.append(f"Not tested: {OPEN_CONNECTIONS} (in {', '.join(stops)}).")
        if any(facts_of(tally.action.action).hangs for tally in passed):
            lines.append(f"Not tested: {HUNG_STREAMS}.")
        return lines


def _list_failures(causes: Sequence[ToFix], kind: FailureKind) -> list[ToFix]:
    """List the causes for which a workload did not survive this kind of failure."""
    return [cause for cause in causes if cause.has_failed and cause.action == kind]
