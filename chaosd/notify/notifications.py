"""Decides what people are notified of, and bundles notifications into messages.

Each notification is sent once, identified by its key. The keys are stored, so their wording must
never change: an upgrade would send everything again.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import datetime, time, timedelta
from zoneinfo import ZoneInfo

import msgspec
from msgspec import Struct, field
from msgspec.structs import replace

from chaosd.api_client.api import decoder_of
from chaosd.evidence.assessment import Assessment, assess, assess_intent
from chaosd.evidence.checks.base import Check
from chaosd.evidence.checks.frozen_pod_callers import suggest_caller_fix
from chaosd.evidence.checks.service import has_probed_pods
from chaosd.evidence.checks.table import check_types, checks_of_intent
from chaosd.evidence.completeness import (
    has_deciding_measurement,
    is_counting_traffic,
    may_outcome_change,
)
from chaosd.evidence.fixes.patches import may_hold_secret
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.other_services import has_failing_services
from chaosd.evidence.past_freeze import summarize_freeze
from chaosd.evidence.result import FAILURES, result_of
from chaosd.evidence.stuck_callers import Stay, StuckCallers, find_stays
from chaosd.evidence.traffic_findings import with_traffic_findings
from chaosd.evidence.weakness_table import (
    CALLER_STAYS,
    FAILS_CALLERS,
    NOT_SERVED,
    WEAKNESSES,
    Retest,
)
from chaosd.evidence.witness import witness_weaknesses
from chaosd.evidence.wording.account import Account, tell, tell_intent, tell_loss
from chaosd.evidence.wording.checks.table import wording_of
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.kinds import describe_victims, kind_of_failure
from chaosd.history.links import kill_url, port_forward
from chaosd.history.old_records import read_shown
from chaosd.history.records import MAX_DOCUMENT_BYTES, Kill, pack, unpack, whole_record
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Halt, Intent, Ledger, Result, Verdict
from chaosd.ledger.shown import Shown, Weakness
from chaosd.ledger.unrecovered import all_stuck, blocking_everything, stuck_in
from chaosd.ledger.verbs import from_dependency, verb
from chaosd.notify.send import PLATFORM
from chaosd.outputs.status import KillView
from chaosd.risks.blockers.record import Blocker
from chaosd.risks.scan import format_remedy
from chaosd.text import as_sentence, listed, one_line, several
from chaosd.victims.witness.roll import Roll

MIN_INTERVAL = timedelta(minutes=15)
"""The time between two messages to one recipient. What happens meanwhile is bundled.

A failure waits only for a message about another failure."""
RESEND_AFTER = timedelta(days=90)
"""A problem that still exists after this long is reported again."""
_RECOVERED_PREFIX = "recovered "
"""Starts the keys of kills that went well. There may be 1,000 a day, so they expire early."""
HALTED = "halted: true"
"""The reason of a halt by the configuration."""
_HALT_REMINDER_AFTER = timedelta(days=3)
_UNREADABLE_AFTER = timedelta(days=1)
_MAX_RECOVERY_AGE = timedelta(hours=1)
_MEASUREMENT_TIME = timedelta(minutes=5)
"""This long after a kill, all that it showed is known and can go into one message."""
_WITNESS = "its witness (a client that writes and reads back)"
_MORNING = time(9)
_MAX_BLOCKERS_LISTED = 10
_MAX_KEY_LENGTH = 1000
"""Longer than the key of any real workload."""
_MAX_BUNDLE_LENGTH = 8000
"""Characters in one message. Without a bound, each failed delivery would make the next longer."""
_ENDS_OF_WEAKNESS = {
    Standing.FIXED: ("your fix works", "Your fix works. This time, {seen}."),
    Standing.ABSENT: (
        "weakness not seen again",
        "This time, {seen}. That doesn't prove a fix, so the earlier weakness may come back.",
    ),
}
"""The note for the title, and the text."""


class Notification(Struct, frozen=True):
    """One thing to report, once per ``key``.

    It goes to the owner of ``workload``, or to ``owner`` if that has an address. If both are empty,
    it goes to the platform team. Sending it forgets the key ``ends``, so that can be sent again.
    """

    key: str
    title: str
    text: str
    workload: str = ""
    owner: str = ""
    ends: str = ""
    kill: str | None = None
    """The id of the kill that it is about."""
    addition: str | None = None
    """What ``text`` says beyond the account of that kill; None if it doesn't begin with one."""
    note: str | None = None
    """Its news, to follow a title that doesn't tell it."""
    is_failure: bool = False
    """Whether it says that a workload failed, or lost data. All others are routine."""


class SentLog(Struct, frozen=True, omit_defaults=True):
    """When each notification was sent (by key), and the last message to each recipient."""

    # The stored names are those of the first release.
    notifications: Mapping[str, datetime] = field(default_factory=dict, name="news")
    last_message: Mapping[str, datetime] = field(default_factory=dict, name="letters")
    last_failure: Mapping[str, datetime] = field(default_factory=dict, name="failures")
    """The last message to each recipient that reported a failure."""

    def is_due(self, message: Message, now: datetime) -> bool:
        """Whether the last message that this one has to wait for is old enough."""
        last = (self.last_failure if message.has_failure else self.last_message).get(message.to)
        return last is None or now - last >= MIN_INTERVAL

    def plus(self, message: Message, now: datetime) -> SentLog:
        """Add a message that was just sent, and drop expired keys."""
        ended = {notification.ends for notification in message.notifications}
        just_sent = {notification.key: now for notification in message.notifications}
        kept = {
            key: at
            for key, at in {**self.notifications, **just_sent}.items()
            if key not in ended
            and now - at
            < (2 * _MAX_RECOVERY_AGE if key.startswith(_RECOVERED_PREFIX) else RESEND_AFTER)
        }
        failure = {message.to: now} if message.has_failure else {}
        return SentLog(
            kept, {**self.last_message, message.to: now}, {**self.last_failure, **failure}
        )

    def encode(self) -> str:
        """Encode the log for a ConfigMap. To make it fit, forget huge keys, then the oldest.

        A repeated message does less harm than a log that can't be stored, which stops them all.
        """
        log = self
        while len(text := pack(msgspec.json.encode(log).decode())) * 3 // 4 > MAX_DOCUMENT_BYTES:
            sent = log.notifications
            kept = [key for key in sent if len(key) <= _MAX_KEY_LENGTH]
            if len(kept) == len(sent):
                kept = sorted(sent, key=sent.__getitem__)[len(sent) // 4 + 1 :]
            log = (
                replace(log, notifications={key: sent[key] for key in kept}) if sent else SentLog()
            )
        return text

    @classmethod
    def read(cls, text: str) -> SentLog:
        """Decode what :meth:`encode` wrote. Anything else gives an empty log."""
        try:
            return _SENT_LOG_DECODER.decode(unpack(text))
        except ValueError, RecursionError:
            return cls()


class Message(Struct, frozen=True):
    """What one recipient gets: one or more notifications."""

    to: str
    title: str
    text: str
    notifications: tuple[Notification, ...]

    @property
    def has_failure(self) -> bool:
        """Whether any of its notifications is about a failure."""
        return any(notification.is_failure for notification in self.notifications)


_SENT_LOG_DECODER: msgspec.json.Decoder[SentLog] = decoder_of(SentLog)


class Situation(Struct, frozen=True):
    """Everything that notifications are derived from.

    ``halts`` has the halt (key "") and the paused policies (by name). ``kills`` says whether to
    report kills that went well. At ``max_unrecovered`` unrecovered workloads, all kills stop.
    ``cascades`` has the weaknesses of workloads that keep falling over with others. Without a
    ``page_url``, links to kills need a port forwarded from chaosd's ``namespace``.
    ``witnesses`` has the workloads whose witness was asked, with None if it answered.
    ``earlier_kills`` is :meth:`chaosd.notify.earlier_kills.EarlierKills.read` for this ledger.
    """

    now: datetime
    ledger: Ledger
    halts: Mapping[str, Halt] = {}
    blockers: Sequence[Blocker] = ()
    zone: str = "UTC"
    kills: bool = False
    max_unrecovered: int | None = None
    cascades: Mapping[str, Sequence[Weakness]] = {}
    page_url: str | None = None
    namespace: str = "chaosd"
    witnesses: Roll = {}
    earlier_kills: Callable[[str, str], Sequence[Kill] | None] = lambda *_: ()

    def list_kills(self, intent: Intent, workload: str) -> Sequence[Kill] | None:
        """List all kills of a workload that the intent hit; None if that has to wait."""
        earlier = self.earlier_kills(intent.id, workload)
        if earlier is None:
            return None
        intents = (
            each for each in self.ledger.all_intents() if workload in (each.workload, *each.struck)
        )
        kills = {kill.id: kill for kill in (*earlier, *map(Kill.of, intents)) if kill}
        return list(kills.values())

    def judge(self, intent: Intent, workload: str) -> Progress | None:
        """Judge a workload that the intent hit, as the report does; None if that has to wait."""
        if (kills := self.list_kills(intent, workload)) is None:
            return None
        withdrawals = self.ledger.withdrawals(workload)
        return Progress.of_kills(workload, kills, self.now, withdrawals=withdrawals)


def pending_notifications(situation: Situation, sent: SentLog) -> Iterator[Notification]:
    """Yield the notifications that haven't been sent yet."""
    notifications = (
        *_notify_losses(situation),
        *_notify_verdicts(situation, sent),
        *_notify_unblamed_losses(situation),
        *_notify_serving(situation, sent),
        *_notify_weaknesses(situation, sent),
        *_notify_suspects(situation, sent),
        *_notify_callers(situation, sent),
        *_notify_cascades(situation),
        *_notify_unreadable(situation, sent),
        *_notify_halts(situation),
        *_notify_upgrade_blockers(situation),
    )
    for notification in notifications:
        if notification.key not in sent.notifications:
            yield _with_link(notification, situation)


def _with_link(notification: Notification, situation: Situation) -> Notification:
    """End a notification about a kill with the address of that kill's page."""
    if notification.kill is None:
        return notification
    link = f"Timeline: {kill_url(situation.page_url, notification.kill)}"
    if situation.page_url is None:
        link += f"\nTo open it, first run: {port_forward(situation.namespace)}"
    return replace(notification, text=f"{notification.text.rstrip()}\n\n{link}")


def compose_messages(
    pending: Iterable[tuple[Notification, str]],
    sent: SentLog,
    addresses: Iterable[str],
    now: datetime,
) -> Iterator[Message]:
    """Bundle notifications, each given with its owner, into the messages to send now.

    Each recipient in ``addresses`` gets at most one. Failures come first, among the messages and
    within each.
    """
    recipients = frozenset(addresses)
    by_recipient: dict[str, list[Notification]] = {}
    for notification, owner in sorted(pending, key=lambda pair: not pair[0].is_failure):
        if owner in recipients:
            by_recipient.setdefault(owner, []).append(notification)
        elif not notification.owner:
            by_recipient.setdefault(PLATFORM, []).append(notification)
    for recipient, waiting in by_recipient.items():
        if recipient not in recipients:
            continue
        notifications = _fill_bundle(waiting)
        sections = _sections(notifications)
        title, text = sections[0]
        more = len(sections) - 1
        if more:
            title = f"{title}, and {several(more, 'more message')}"
            text = "\n\n\n".join("\n\n".join(section) for section in sections)
        message = Message(recipient, title, text, tuple(notifications))
        if sent.is_due(message, now):
            yield message


def _sections(notifications: Iterable[Notification]) -> list[tuple[str, str]]:
    """The titles and texts of a bundle. It has the account of a kill once, and no text twice."""
    groups: dict[tuple[str, str | None], list[Notification]] = {}
    for item in notifications:
        key = (item.title, item.text if item.addition is None else item.kill)
        groups.setdefault(key, []).append(item)
    sections = []
    for first, *others in groups.values():
        more = dict.fromkeys(item.addition for item in others if item.addition != first.addition)
        text, _, link = first.text.rpartition("\n\n")
        notes = ", ".join(dict.fromkeys(item.note for item in (first, *others) if item.note))
        title = f"{first.title} ({notes})" if notes else first.title
        sections.append((title, "\n\n".join(filter(None, (text, *more, link)))))
    return sections


def _fill_bundle(waiting: Sequence[Notification]) -> list[Notification]:
    """Choose what fits into one message, and at least the first. The others wait for the next."""
    sections: set[tuple[str, str]] = set()
    length = 0
    # Problems go before kills that went well, which may be many.
    for item in sorted(waiting, key=_has_gone_well):
        if (item.title, item.text) not in sections:
            length += len(item.title) + len(item.text)
            if sections and length > _MAX_BUNDLE_LENGTH:
                break
            sections.add((item.title, item.text))
    return [item for item in waiting if (item.title, item.text) in sections]


def _has_gone_well(notification: Notification) -> bool:
    return notification.key.startswith(_RECOVERED_PREFIX) and not notification.is_failure


def _about_kill(
    key: str,
    intent: Intent,
    zone: str,
    addition: str = "",
    other: tuple[str, Account] | None = None,
) -> Notification:
    """A notification that begins with the account of a kill, or of an ``other`` workload in it."""
    workload, account = other or (intent.workload, tell_intent(intent))
    addition = addition.rstrip()
    text = "\n\n".join(
        filter(None, ("\n".join(account.body), _describe_kill(intent, zone), addition))
    )
    assessment = assess_intent(intent)
    if workload != intent.workload:
        assessment = assessment.of_workload(workload)
    is_failure = result_of(assessment) in FAILURES
    return Notification(
        key,
        account.headline,
        text,
        workload,
        kill=intent.id,
        addition=addition,
        is_failure=is_failure,
    )


def _notify_losses(situation: Situation) -> Iterator[Notification]:
    """Tell the owner at once, whatever the verdict is. It comes first, so it titles a bundle."""
    intents = sorted(situation.ledger.all_intents(), key=lambda intent: intent.reserved_at)
    causes = {
        workload: (intent, witnessed)
        for intent in intents
        for workload, witnessed in intent.shown.witnesses.items()
        if witnessed.lost
    }
    for workload, loss in situation.ledger.losses.items():
        key = f"dataLost {workload} {loss.at.timestamp():.0f}"
        spared = (
            "The witness's test writes are a sample, so real writes may be lost too. chaosd"
            f" won't test this workload again until you run: chaosd forgive {workload}"
        )
        if workload not in causes:
            name = _short_name(workload)
            writes = several(loss.writes, "test write")
            text = f"In a kill by chaosd, {name} lost {writes} of {_WITNESS}.\n\n{spared}"
            yield Notification(key, f"{name} lost data in a kill", text, workload, is_failure=True)
            continue
        intent, witnessed = causes[workload]
        weakness = next(witness_weaknesses(witnessed, kind_of_failure(intent)))
        account = tell_loss(intent, workload, witnessed)
        texts = []
        if weakness.remedy and weakness.remedy.lower() not in account.next_step.lower():
            texts.append(f"Suggested fix: {weakness.remedy}")
        if witnessed.revised_at:
            texts.append("The loss was found late. This replaces any earlier result of the kill.")
        text = "\n\n".join((*texts, spared))
        loss_notification = _about_kill(key, intent, situation.zone, text, (workload, account))
        yield replace(loss_notification, is_failure=True)  # even if the kill was inconclusive


def _notify_unblamed_losses(situation: Situation) -> Iterator[Notification]:
    for workload, loss in situation.ledger.unblamed_losses.items():
        name = _short_name(workload)
        text = (
            f"{name} lost {several(loss.writes, 'test write')} of {_WITNESS}. chaosd found this"
            " outside the deadline of any kill, so it doesn't know the cause. Restoring a backup"
            " can do this. The witness's log has the time of each lost write."
            f"\n\nchaosd won't test this workload again until you run: chaosd forgive {workload}"
        )
        key = f"dataLostUnblamed {workload} {loss.at.timestamp():.0f}"
        title = f"{name} lost test writes, cause unknown"
        yield Notification(key, title, text, workload, is_failure=True)


def _notify_unreadable(situation: Situation, sent: SentLog) -> Iterator[Notification]:
    """A workload whose witness can't be read is never killed, and nothing else says so."""
    for workload, unreadable in situation.witnesses.items():
        name = _short_name(workload)
        broken_key = f"witnessUnreadable {workload}"
        fixed_key = f"witnessReadable {workload}"
        if unreadable is None and broken_key in sent.notifications:
            title = f"the witness of {name} answers again"
            text = f"chaosd can read the witness of {workload} again."
            yield Notification(fixed_key, title, text, workload, ends=broken_key)
        elif unreadable and (age := situation.now - unreadable.since) >= _UNREADABLE_AFTER:
            title = f"the witness of {name} has been unreadable for {several(age.days, 'day')}"
            text = (
                f"{as_sentence(one_line(unreadable.why))} The witness is the test client that"
                " shows chaosd whether this workload works. Until it can be read, chaosd kills none"
                " of the workload's pods, and leaves their nodes alone."
                f" To check, run: chaosd explain {workload}"
            )
            yield Notification(broken_key, title, text, workload, ends=fixed_key)


def _notify_verdicts(situation: Situation, sent: SentLog) -> Iterator[Notification]:
    for intent in sorted(situation.ledger.all_intents(), key=lambda intent: intent.reserved_at):
        if intent.dry_run or intent.result is not Result.KILLED or intent.verdict_at is None:
            continue
        if intent.verdict is Verdict.NOT_RECOVERED:
            yield from _notify_not_recovered(intent, situation)
        elif (
            situation.kills
            and _RECOVERED_PREFIX + intent.id not in sent.notifications
            and intent.verdict is Verdict.RECOVERED
            and not intent.is_abridged
            and not assess_intent(intent).losses  # which have their own message
            and situation.now - intent.verdict_at < _MAX_RECOVERY_AGE
            and _is_ready_to_report(intent, intent.verdict_at, situation.now)
        ):
            probes = as_sentence(one_line(intent.probes_failed)) if intent.probes else ""
            yield _about_kill(_RECOVERED_PREFIX + intent.id, intent, situation.zone, probes)


def _is_ready_to_report(intent: Intent, verdict_at: datetime, now: datetime) -> bool:
    """Wait for the outcome, but not until the recovery is too old for a message."""
    return not may_outcome_change(intent, now) or now - verdict_at >= _MAX_RECOVERY_AGE / 2


def _notify_serving(situation: Situation, sent: SentLog) -> Iterator[Notification]:
    """Report once per kind of failure that a workload stopped serving, and when that is fixed."""
    newest: dict[tuple[str, FailureKind, str], tuple[Intent, Kill, Assessment]] = {}
    for intent in sorted(situation.ledger.all_intents(), key=lambda intent: intent.reserved_at):
        is_due = situation.now - intent.reserved_at >= _MEASUREMENT_TIME
        if not (is_due and has_deciding_measurement(intent) and (kill := whole_record(intent))):
            continue
        assessment = assess(kill)
        for workload, assessed in assessment.workloads.items():
            has_other_message = assessed.stayed_down or assessed.is_callers_fault
            may_yet_fail = not assessed.failed and is_counting_traffic(intent, situation.now)
            if assessed.is_decided and not (has_other_message or may_yet_fail):
                source = from_dependency(assessed.dependency)
                newest[workload, assessed.kind, source] = intent, kill, assessment

    for (workload, *_), (intent, kill, assessment) in newest.items():
        assessed = assessment.workloads[workload]
        if assessed.failed:
            change = _find_new_failure(situation, sent, kill, assessed)
        else:
            change = _find_pass_after_failure(situation, sent, intent, assessed)
        if change and change.key not in sent.notifications:
            headline = workload, tell(kill, workload, assessment=assessment)
            notification = _about_kill(change.key, intent, situation.zone, change.text, headline)
            yield replace(notification, ends=change.ends, note=change.note)


class _Change(Struct, frozen=True):
    """How a workload's result differs from what its owner was told. See :class:`Notification`."""

    key: str
    text: str
    ends: str = ""
    note: str | None = None


def _serving_keys(assessed: WorkloadAssessment) -> tuple[str, str]:
    """Return the keys for a failure, and for its end. "mended" is part of a stored key."""
    test = f"{assessed.workload} {NOT_SERVED} {assessed.kind}{from_dependency(assessed.dependency)}"
    return f"weakness {test}", f"mended {test}"


def _find_new_failure(
    situation: Situation, sent: SentLog, kill: Kill, assessed: WorkloadAssessment
) -> _Change | None:
    """Report a failure once, and once more each time that it comes back after ``forgive``."""
    key, fixed_key = _serving_keys(assessed)
    withdrawn = max(situation.ledger.withdrawals(assessed.workload), default=0)
    if assessed.has_lost_data or assessed.at.timestamp() < withdrawn:  # a loss has its own message
        return None
    if key in sent.notifications and sent.notifications[key].timestamp() < withdrawn:
        key += f" after {withdrawn}"
    return _Change(
        key, wording_of(assessed.checks.main).first_aid(kill.victim) or "", ends=fixed_key
    )


def _find_pass_after_failure(
    situation: Situation, sent: SentLog, intent: Intent, assessed: WorkloadAssessment
) -> _Change | None:
    """Say what a pass means for a failure that the owner was told about."""
    failed_key, fixed_key = _serving_keys(assessed)
    told_at = sent.notifications.get(failed_key)
    if told_at is None or not (progress := situation.judge(intent, assessed.workload)):
        return None
    standing = progress.standing_of_failure(assessed.kind, assessed.dependency)
    test = assessed.nouns[0] + from_dependency(assessed.dependency)
    text = f"It had not survived an earlier {test}."
    if standing is Standing.INTERMITTENT:
        text += (
            " chaosd saw no fix in between, so it fails sometimes, and still needs a fix. If"
            f" something else caused that failure, run: chaosd forgive {assessed.workload}"
        )
        return _Change(
            f"sometimes {failed_key} {told_at.timestamp():.0f}", text, note="fails sometimes"
        )
    is_over = standing in (Standing.FIXED, Standing.ABSENT)
    return _Change(fixed_key, text, ends=failed_key) if is_over else None


def _notify_not_recovered(intent: Intent, situation: Situation) -> Iterator[Notification]:
    """Notify the owner, and the platform team, because further kills are now blocked."""
    deadline = round(intent.deadline)
    if intent.is_budget_drill:
        failure = "It failed the test of its disruption budget"
    elif deadline >= 120:
        failure = f"It had not recovered after {several(round(deadline / 60), 'minute')}"
    else:
        failure = f"It had not recovered after {several(deadline, 'second')}"

    def explain(stuck: Sequence[str], command: str) -> str:
        if not stuck:
            return f"{failure}."
        blocked = _describe_blocked_kills(intent, stuck, situation)
        return f"{failure}.\n\n{blocked} To continue testing without waiting, run: {command}"

    key = f"notRecovered {intent.id}"
    stuck = stuck_in(intent)
    to_owner = _about_kill(key, intent, situation.zone, explain(stuck, KillView.of(intent).command))
    yield to_owner
    yield replace(to_owner, key=f"{key} {PLATFORM}", workload="")
    for name, assessed in assess_intent(intent).workloads.items() if intent.node_pods else ():
        if assessed.stayed_down and name != intent.workload:
            text = explain([name] if name in stuck else [], f"chaosd forgive {name}")
            headline = name, tell_intent(intent, name)
            yield _about_kill(f"{key} {name}", intent, situation.zone, text, headline)


def _describe_blocked_kills(intent: Intent, names: Sequence[str], situation: Situation) -> str:
    """Say which kills wait for these unrecovered workloads of an intent."""
    if not set(names).isdisjoint(blocking_everything(intent)):
        return "chaosd kills nothing more in this cluster until it recovers."
    namespaces = sorted({WorkloadKey.parse(name).namespace for name in names})
    place = f"namespace{'s' if len(namespaces) > 1 else ''} {listed(namespaces)}"
    nodes = ", and no nodes," if intent.node_pods else ""
    text = f"chaosd kills nothing more in {place}{nodes} until it recovers."
    stuck = all_stuck(situation.ledger)
    if situation.max_unrecovered is not None and len(stuck) >= situation.max_unrecovered:
        count = several(len(stuck), "workload")
        text += f" With {count} not recovered, it kills nothing in the rest of the cluster either."
    return text


def _notify_weaknesses(situation: Situation, sent: SentLog) -> Iterator[Notification]:
    """Report the weaknesses that each workload's newest kill showed, and those now fixed.

    This waits for the verdict, because an inconclusive kill blames no workload.
    """
    measured = [
        intent
        for intent in situation.ledger.all_intents()
        if intent.verdict not in (None, Verdict.INCONCLUSIVE)
        if situation.now - intent.reserved_at >= _MEASUREMENT_TIME
        if has_probed_pods(with_traffic_findings(intent.shown, intent.workload))
        if not may_outcome_change(intent, situation.now)
    ]
    measured.sort(key=lambda intent: intent.reserved_at)
    # A freeze, an eviction and each cut show different weaknesses, so none hides another.
    newest = {_weakness_source(intent): intent for intent in measured}
    for (workload, *_), intent in newest.items():
        weakness_prefix = f"weakness {workload} "
        fixed_prefix = f"mended {workload} "
        assessed = assess_intent(intent).workloads.get(workload)
        withdrawn = max(situation.ledger.withdrawals(workload), default=0)
        is_withdrawn = assessed and assessed.has_own_failure and assessed.at.timestamp() < withdrawn
        weaknesses = assessed.stored_weaknesses if assessed else _findings_of(intent).weaknesses
        for weakness in weaknesses:
            if is_withdrawn or weakness_prefix + weakness.key in sent.notifications:
                continue
            text = f"The test showed that {weakness.said}."
            note = None if assessed and assessed.failed else "weakness found"
            if assessed and assessed.may_be_chance(weakness.code):
                note = "awaits a retest"
            elif may_hold_secret(weakness.remedy):
                text += (
                    "\n\nThe suggested patch has a path's query, which may be a secret."
                    f" Get it with: chaosd report {workload}"
                )
            elif weakness.remedy:
                text += f"\n\nSuggested fix:\n\n{weakness.remedy}"
            found = _about_kill(weakness_prefix + weakness.key, intent, situation.zone, text)
            yield replace(found, ends=fixed_prefix + weakness.key, note=note)
        for key, seen in _list_retested(intent, assessed).items():
            if weakness_prefix + key not in sent.notifications:
                continue
            progress = situation.judge(intent, workload)
            if progress and (end := _ENDS_OF_WEAKNESS.get(progress.standing_of_weakness(key))):
                note, text = end
                gone = _about_kill(
                    fixed_prefix + key, intent, situation.zone, text.format(seen=seen)
                )
                yield replace(gone, ends=weakness_prefix + key, note=note)


def _findings_of(intent: Intent) -> Shown:
    return with_traffic_findings(read_shown(intent), intent.workload)


def _list_retested(intent: Intent, assessed: WorkloadAssessment | None) -> Mapping[str, str]:
    """List the keys of the weaknesses that a kill may have cleared, each with what it saw."""
    retested = dict((assessed.shown if assessed else _findings_of(intent)).passed)
    for row in WEAKNESSES.values():
        if row.ruled_out_with and row.ruled_out_with in retested:
            retested[row.code] = retested[row.ruled_out_with]
        elif row.retest is Retest.PASSES and assessed and assessed.has_withstood:
            retested.setdefault(row.code, "the same test didn't show it")
    return retested


def _weakness_source(intent: Intent) -> tuple[str, type[Check], str | None]:
    check = checks_of_intent(intent, intent.workload)[-1]
    return intent.workload, check_types(check.kind)[-1], check.subject


def _notify_suspects(situation: Situation, sent: SentLog) -> Iterator[Notification]:
    """Tell an owner that other Services had errors in its workload's eviction.

    Services that flap would cause a message for most evictions, so each setup gets only one.
    """
    intents = sorted(situation.ledger.all_intents(), key=lambda intent: intent.reserved_at)
    newest = {intent.workload: intent for intent in intents if has_failing_services(intent.shown)}
    for workload, intent in newest.items():
        key = f"suspect {workload} {intent.revision.setup}"
        if key in sent.notifications or may_outcome_change(intent, situation.now):
            continue
        assessed = assess_intent(intent).workloads.get(workload)
        # A failure has its own message, and so have errors that are a finding already.
        if assessed is None or assessed.failed or not assessed.outcome.is_conclusive:
            continue
        if all(weakness.code != FAILS_CALLERS for weakness in assessed.stored_weaknesses):
            yield replace(_about_kill(key, intent, situation.zone), note="others had errors")


def _notify_callers(situation: Situation, sent: SentLog) -> Iterator[Notification]:
    """Tell a caller's owner once for each backend that it stays on, and when it lets go."""
    newest: dict[tuple[str, str], tuple[Intent, Stay | None]] = {}
    for intent in sorted(situation.ledger.all_intents(), key=lambda intent: intent.reserved_at):
        is_due = intent.shown.callers and not may_outcome_change(intent, situation.now)
        if not (is_due and (kill := Kill.of(intent)) and (freeze := summarize_freeze(kill))):
            continue
        stays = {stay.caller: stay for stay in find_stays(freeze)}
        for caller in filter(None, (seen.workload for seen in freeze.seen)):
            if caller in stays or freeze.confirms(caller):
                newest[caller, freeze.backend] = intent, stays.get(caller)

    for (caller, backend), (intent, stay) in newest.items():
        stuck_key = f"weakness {caller} {CALLER_STAYS} {backend}"
        fixed_key = f"mended {caller} {CALLER_STAYS} {backend}"
        name, pod = _short_name(caller), f"a frozen pod of {_short_name(backend)}"
        kill_text = _describe_kill(intent, situation.zone)
        if stay:
            text = (
                f"{caller} {stay.describe(situation.zone)}.\n\n{kill_text}\n\n"
                f"Suggested fix: {suggest_caller_fix(stay.seen)}\n\nDetails: chaosd report {caller}"
            )
            title = f"{name} stayed connected to {pod}"
            yield Notification(
                stuck_key, title, text, caller, ends=fixed_key, kill=intent.id, is_failure=True
            )
        elif stuck_key in sent.notifications and _is_caller_cleared(situation, intent, caller):
            text = f"This time, {caller} closed its connection in time.\n\n{kill_text}"
            title = f"{name} disconnected from {pod} (your fix works)"
            yield Notification(fixed_key, title, text, caller, ends=stuck_key, kill=intent.id)


def _is_caller_cleared(situation: Situation, intent: Intent, caller: str) -> bool:
    """Whether the report no longer lists a caller as stuck on the intent's workload."""
    if (kills := situation.list_kills(intent, intent.workload)) is None:
        return False
    stuck = StuckCallers(filter(None, map(summarize_freeze, kills)))
    return not stuck.of_caller(caller, Standing.OPEN)


def _notify_cascades(situation: Situation) -> Iterator[Notification]:
    """Tell the owner of the workload that fell over, not the owner of the one that was killed."""
    for workload, weaknesses in situation.cascades.items():
        weakness = weaknesses[0]  # the most certain one
        name = _short_name(workload)
        yield Notification(
            f"weakness {workload} {weakness.code}",
            f"{name} keeps failing while chaosd kills something else",
            f"chaosd watched {name} during other kills, and {weakness.said}.\n\n{weakness.remedy}",
            workload,
            is_failure=True,
        )


def _short_name(workload: str) -> str:
    key = WorkloadKey.parse(workload)
    return f"{key.namespace}/{key.name}" if key.namespace else workload


def _describe_kill(intent: Intent, zone: str) -> str:
    at = intent.reserved_at.astimezone(ZoneInfo(zone))
    did = verb(intent.performed).past
    kill = f"chaosd {did} {describe_victims(intent)} at {at:%H:%M %Z} (policy {intent.policy})"
    return f"This was a resilience test: {kill}."


def _notify_halts(situation: Situation) -> Iterator[Notification]:
    """Remind the platform team of a halt that is never lifted, which is how most chaos testing
    ends.
    """
    for policy, halt in situation.halts.items():
        age = situation.now - halt.at
        if halt.until is not None or age < _HALT_REMINDER_AFTER:
            continue
        day = halt.at.astimezone(ZoneInfo(situation.zone))
        by = f" by policy {policy}" if policy else ""
        resume = "chaosd resume" + (f" --policy {policy}" if policy else "")
        remedy_text = f"remove {HALTED}" if halt.why == HALTED else f"run: {resume}"
        state = "Paused" if policy else "Halted"
        yield Notification(
            f"halt {policy} {halt.who} {one_line(halt.why)[:100]}",
            f"nothing has been killed{by} for {several(age.days, 'day')}",
            f"{state} by {one_line(halt.who)} on {day.day} {day:%B}: {one_line(halt.why)}\n\n"
            f"If the reason no longer applies, {remedy_text}",
        )


def _notify_upgrade_blockers(situation: Situation) -> Iterator[Notification]:
    """On Mondays, send each owner their upgrade blockers, and the platform team all of them."""
    local = situation.now.astimezone(ZoneInfo(situation.zone))
    if local.weekday() != 0 or local.time() < _MORNING:
        return
    permanent = [blocker for blocker in situation.blockers if blocker.always]
    by_owner: dict[str, list[Blocker]] = {"": permanent}
    for blocker in permanent:
        by_owner.setdefault(blocker.owner, []).append(blocker)
    for owner, blockers in by_owner.items():
        if not blockers:
            continue
        count = several(len(blockers), "workload")
        lines: list[str] = []
        for blocker in blockers[:_MAX_BLOCKERS_LISTED]:
            lines += _describe_blocker(blocker, with_owner=not owner)
        if len(blockers) > _MAX_BLOCKERS_LISTED:
            lines.append(f"{len(blockers) - _MAX_BLOCKERS_LISTED} more: run chaosd blockers")
        title = f"{count} will block the next node upgrade"
        yield Notification(
            f"upgrade {local:%Y-%m-%d} {owner}", title, "\n".join(lines), owner=owner
        )


def _describe_blocker(blocker: Blocker, *, with_owner: bool) -> Iterator[str]:
    owner = f" ({blocker.owner})" if with_owner else ""
    yield f"{blocker.workload}{owner}: {blocker.why}"
    yield from (f"  {line}" for line in format_remedy(blocker.change, (), blocker.run))
