"""Leader election: the Lease proposes a leader, and the ledger decides.

A process leads once it holds the Lease and has written its term to the ledger. From then on the
ledger refuses the changes of every earlier leader, even of one that was frozen.

As in client-go's leaderelection, changes of the Lease are timed by the local clock alone, so the
clocks of different machines are never compared. Unlike there, the Lease is valid from before its
renewal was *sent*, so a late answer or a freeze can't extend it.

This is not ``kubernetes.leaderelection``, for three reasons:

- It blocks in a loop of its own, which can't be stopped, or run in virtual time.
- It can't release the lock, so every rollout would wait for the Lease to expire.
- It uses the wall clock, which can jump. Here, validity is measured on the boot clock.
"""

from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from heapq import nlargest, nsmallest

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from chaosd.calls import CallFailed, Conflict
from chaosd.kill.context import Context
from chaosd.kill.own_obstacles import find_obstacles
from chaosd.kill.state import LastAttempt, Obstacles
from chaosd.ledger.rules import Refusal
from chaosd.ledger.rules import lead as begin_term
from chaosd.ledger.store import LEDGER_UID, Document, LedgerLost, LedgerUnusable
from chaosd.probes.judge import Answer
from chaosd.reasons import Code, Reason

ACTIVITY = "chaosd.io/activity"
"""An annotation of the Lease: what its holder did and will do, for standbys and commands."""
DURATION = 15.0
"""Seconds that a standby waits for an unchanged Lease before it takes over."""
VALID_FOR = 13.0
"""Seconds for which the holder acts after a renewal. It stops before a standby may take over."""
RENEW_EVERY = 4.0
RETRY_EVERY = 2.0
UNKNOWN = "unknown"
_LONG_OUTAGE_SECONDS = 3600.0
"""After this long without a leader, a starting process suspects that the ledger is from a
backup."""
_OTHER_CONFIGURATION = (
    "the leader has a different configuration, so this one is not in effect: one of them is out of"
    " date, or there is a second release in this namespace"
)


class Lead:
    """The actor that takes and renews the Lease, and begins terms in the ledger.

    If the ledger is lost, it starts a new one, which is halted until somebody resumes.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._seen_version = ""  # the Lease's resourceVersion
        self._seen_since = 0.0  # the boot time at which that version was first seen
        self._written: Document | None = None  # the Lease, as this process last wrote it
        self._saw_leader = False  # whether there was a leader since this process started
        # An outage that the next term has to record: see Resumed in the ledger.
        self._away = 0.0
        self._unsure = False

    def step(self) -> datetime:
        """Take, renew or watch the Lease once. Returns when to run again."""
        context = self._context
        try:
            if held := self._propose():
                lease, valid_until = held
                self._decide(lease, valid_until)
                return context.after(RENEW_EVERY)
        except Conflict:
            pass
        except LedgerUnusable as error:
            # Step aside: a process of a newer version may be able to use it.
            context.report.failed("lead", error)
            self.release()
        except CallFailed as error:
            context.report.failed("lead", error)
        return context.after(RETRY_EVERY)

    def release(self) -> None:
        """Give the Lease back, so that another process can lead at once."""
        context = self._context
        if context.leader.entry is None:
            return
        context.leader.entry = None
        try:
            document = context.lease.read()
            if document is None:
                return
            spec = read_spec(document.text)
            if spec.holder_identity == context.holder:
                given_back = release_spec(spec, context.clock.now())
                context.lease.swap(document, write_spec(given_back))
                context.report.noted("released the lease")
        except CallFailed as error:
            context.report.failed("release the lease", error)

    def _propose(self) -> tuple[Document, float] | None:
        """Take or renew the Lease. Returns it and the boot time it is valid until, or None."""
        context = self._context
        # The leader reuses its cached Lease. If that is stale, the API server refuses the swap.
        document = self._written or context.lease.read()
        self._written = None
        if document is not None:
            self._read_annotations(document)
        spec = read_spec(document.text) if document else None
        sent = context.clock.boot()
        now = context.clock.now()
        version = document.version if document else ""
        if self._seen_version != version:
            self._seen_version = version
            self._seen_since = sent
        claim = claim_lease(context.holder, spec, sent - self._seen_since, now)
        self._note_gap(seconds_unrenewed(spec, now) if spec else 0.0, spec)
        if claim is None:
            self._away = 0.0
            self._unsure = False
            self._stop_leading(f"{spec.holder_identity if spec else 'nobody'} holds the lease")
            return None
        if context.leader.entry is None and context.store.uid is not None:
            with suppress(LedgerLost):
                # Raises for a newer ledger, which leaves the Lease to a process that can use it.
                context.store.read()
        text = write_spec(claim)
        annotations = {ACTIVITY: self._encode_activity()}
        if document is None:
            self._written = context.lease.create(text, annotations)
        else:
            self._written = context.lease.swap(document, text, annotations)
        return self._written, sent + VALID_FOR

    def _note_gap(self, away: float, spec: LeaseSpec | None) -> None:
        """Remember a gap in the Lease's renewals until it is recorded in the ledger.

        A released Lease means that chaosd was shut down, perhaps as it is every night. One that
        still has a holder may come from a snapshot of etcd, and then so may the ledger.
        """
        if away <= DURATION:
            self._saw_leader = True
            return
        in_use = bool(spec and spec.holder_identity)
        self._away = max(self._away, away)
        self._unsure = self._unsure or (
            in_use and away > _LONG_OUTAGE_SECONDS and not self._saw_leader
        )

    def _encode_activity(self) -> str:
        context = self._context
        fingerprint = context.loaded.fingerprint
        configuration = context.loaded.configuration
        names = tuple(policy.name for policy in configuration.policies) if configuration else None
        # Before its term, a process may not have finished its first checks. But a denied permission
        # is certain, and may be why it has no ledger.
        missing = context.preflight.missing_permissions
        is_checked = context.leader.entry or any(it.code is Code.FORBIDDEN for it in missing)
        activity = Activity(
            context.work.attempts,
            context.plan.next_slots,
            context.probes.answers,
            fingerprint,
            names,
            context.lag,
            find_obstacles(context) if is_checked else Obstacles(),
        )
        return activity.text()

    def _read_annotations(self, document: Document) -> None:
        """Learn which ledger is trusted and, in a standby, what the leader did."""
        context = self._context
        context.store.uid = document.annotations.get(LEDGER_UID) or context.store.uid
        if context.leader.entry is None:
            activity = Activity.read(document.annotations.get(ACTIVITY))
            context.work.attempts = activity.attempts
            context.plan.next_slots = activity.next_slots
            context.leader.obstacles = activity.obstacles
            differs = activity.configuration not in ("", context.loaded.fingerprint)
            context.leader.other_configuration = _OTHER_CONFIGURATION if differs else ""

    def _decide(self, lease: Document, valid_until: float) -> None:
        """Lead in the ledger that the Lease names.

        On the first start that is the existing ledger, or a new one. If the Lease was deleted, a
        process that knew a ledger names the same one again: a lost Lease makes no other ledger
        trustworthy.
        """
        context = self._context
        try:
            if not lease.annotations.get(LEDGER_UID):
                lease = self._trust_ledger(lease, context.store.uid or self._first_ledger())
            self._begin_term(valid_until)
        except LedgerLost as lost:
            context.report.noted("the ledger is lost: beginning a new one", problems=[str(lost)])
            self._trust_ledger(lease, context.store.start_over(lost, context.clock.now()))

    def _first_ledger(self) -> str:
        """Return the UID of the existing ledger, or create one on the first start.

        Raises LedgerLost if there is none although chaosd has run here before.
        """
        store = self._context.store
        if uid := store.find():
            return uid
        if self._has_history():
            raise LedgerLost("the ledger and the Lease are gone, but chaosd has run here before")
        uid = store.make()
        self._context.report.noted("made the ledger", uid=uid)
        return uid

    def _has_history(self) -> bool:
        """Whether a history exists, readable or not. Raises CallFailed if that is unknown."""
        history = self._context.history
        damage: list[str] = []
        has_records = history.sums(damage.append) or any(history.kills(damage.append))
        return bool(has_records or damage)

    def _trust_ledger(self, lease: Document, uid: str) -> Document:
        """Write the UID of the trusted ledger to the Lease."""
        self._written = self._context.lease.swap(lease, lease.text, {LEDGER_UID: uid})
        self._context.store.uid = uid
        return self._written

    def _begin_term(self, valid_until: float) -> None:
        """Continue the current term, or begin a new one."""
        context = self._context
        # The cached ledger will do, since the observer reads it every few seconds.
        leader = (context.current or context.store.read()).ledger.leader
        if leader is None or leader != context.leader.entry or self._away:
            now = context.clock.now()
            away = self._away
            unsure = self._unsure
            context.leader.entry = None
            changed = context.store.change(
                lambda ledger: begin_term(ledger, context.holder, now, away, unsure=unsure)
            )
            if isinstance(changed, Refusal) or changed.leader is None:
                return
            if away:
                self._away = 0.0
                self._unsure = False
                context.report.noted(
                    "back after an outage", seconds=round(away), limitsUsedUp=unsure
                )
            leader = changed.leader
            context.report.noted("leading", term=leader.term)
        context.leader.entry = leader
        context.leader.valid_until = valid_until

    def _stop_leading(self, why: str) -> None:
        if self._context.leader.entry is not None:
            self._context.leader.entry = None
            self._context.report.noted("not leading any more", why=why)


class LeaseSpec(Struct, frozen=True, rename="camel"):
    """The spec of a coordination.k8s.io/v1 Lease; times are RFC 3339 with six decimals."""

    holder_identity: str | None = None
    lease_duration_seconds: int | None = None
    acquire_time: str | None = None
    renew_time: str | None = None
    lease_transitions: int | None = None


def claim_lease(
    holder: str, spec: LeaseSpec | None, unchanged: float, now: datetime
) -> LeaseSpec | None:
    """Return the Lease as ``holder`` takes or renews it, or None if another process holds it.

    ``spec`` is None if there is no Lease. ``unchanged`` is for how many seconds this process has
    seen it unchanged. A holder that states a shorter duration than ours still gets ours.
    """
    spec = spec or LeaseSpec()
    is_ours = spec.holder_identity == holder
    duration = max(float(spec.lease_duration_seconds or 0), DURATION)
    if spec.holder_identity and not is_ours and unchanged <= duration:
        return None
    is_takeover = spec.lease_transitions is not None and not is_ours
    return LeaseSpec(
        holder_identity=holder,
        lease_duration_seconds=int(DURATION),
        acquire_time=spec.acquire_time if is_ours else _format_micro_time(now),
        renew_time=_format_micro_time(now),
        lease_transitions=(spec.lease_transitions or 0) + is_takeover,
    )


def release_spec(spec: LeaseSpec, now: datetime) -> LeaseSpec:
    """Return the Lease without a holder, so that another process can take it at once."""
    return replace(spec, holder_identity="", renew_time=_format_micro_time(now))


def seconds_unrenewed(spec: LeaseSpec, now: datetime) -> float:
    """Seconds since somebody last renewed or released the Lease; 0 when it doesn't say."""
    try:
        return (now - datetime.fromisoformat(spec.renew_time or "")).total_seconds()
    except ValueError, TypeError:
        return 0.0


def read_spec(text: str) -> LeaseSpec:
    """Parse a spec from JSON. One that can't be parsed counts as held by an unknown process."""
    try:
        return _SPECS.decode(text)
    except ValueError, RecursionError:
        return LeaseSpec(holder_identity=UNKNOWN)


def write_spec(spec: LeaseSpec) -> str:
    """The spec as JSON."""
    return msgspec.json.encode(spec).decode()


def _format_micro_time(at: datetime) -> str:
    return at.strftime("%Y-%m-%dT%H:%M:%S.%fZ")


_MAX_POLICIES_IN_LEASE = 20
_MAX_POLICY_NAMES = 100
_MAX_ANSWER_LENGTH = 1000
"""Of a probe's detail. Enough for the whole matcher that leaves out a standing alert."""
_MAX_REASONS_IN_LEASE = 2


class Activity(Struct, frozen=True, rename="camel"):
    """What the leader did and will do, which the ledger doesn't record.

    It is an annotation of the Lease, for standbys and ``chaosd status``.
    """

    attempts: Mapping[str, LastAttempt] = {}
    """The newest attempt of each policy."""
    next_slots: Mapping[str, datetime] = {}
    """The next scheduled time of each policy."""
    probes: Mapping[str, Answer] | None = None
    """The newest answer of each probe."""
    configuration: str = ""
    """The fingerprint of the leader's configuration."""
    policies: tuple[str, ...] | None = None
    """The names of all its policies; None if they are unknown or too many."""
    lag: Reason | None = None
    """Why its configuration may lag behind the ConfigMap."""
    obstacles: Obstacles = Obstacles()
    """What else stops its kills, and only it can know."""

    def text(self) -> str:
        """Encode as JSON of a few KiB: the newest attempts, with their reasons cut short."""
        newest = nlargest(
            _MAX_POLICIES_IN_LEASE, self.attempts.items(), key=lambda item: item[1].at
        )
        attempts = {
            name: replace(last, reasons=tuple(map(_truncate, last.reasons[:_MAX_REASONS_IN_LEASE])))
            for name, last in newest
        }
        soonest = nsmallest(
            _MAX_POLICIES_IN_LEASE, self.next_slots.items(), key=lambda item: item[1]
        )
        probes = self.probes and {
            name: replace(_truncate(answer, _MAX_ANSWER_LENGTH), alerts=())
            for name, answer in self.probes.items()
        }
        shortened = replace(self, attempts=attempts, next_slots=dict(soonest), probes=probes)
        if len(self.policies or ()) > _MAX_POLICY_NAMES:
            shortened = replace(shortened, policies=None)
        return msgspec.json.encode(shortened).decode()

    @classmethod
    def read(cls, text: str | None) -> Activity:
        """Parse the annotation. A missing or malformed one gives an empty activity."""
        try:
            return _ACTIVITY.decode(text or "{}")
        except ValueError, RecursionError:
            return cls()


def _truncate[WithDetail: (Reason, Answer)](value: WithDetail, length: int = 200) -> WithDetail:
    return replace(value, detail=value.detail[:length])


# Created on import: msgspec may crash if two threads decode a type for the first time at once.
_SPECS = msgspec.json.Decoder(LeaseSpec)
_ACTIVITY = msgspec.json.Decoder(Activity)
