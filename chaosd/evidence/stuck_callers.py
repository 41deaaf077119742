"""Tracks each real client that stayed on a frozen pod, until a later freeze confirms its fix.

A *freeze* suspends one pod of a *backend*, as if it hung, and chaosd reads who sends to that pod. A
good caller *lets go*: it closes its connection within the freeze's limit. If ``checkout`` keeps its
gRPC channel to a frozen pod of ``payments``, that is a *stay*. If it lets go, but its next
connection waits at the frozen pod again, that is a *redial*. A *witness* (the owner's own test
client) can show that neither did harm.

The fix belongs in the caller, but only another freeze of the backend can confirm it, and that
*retest* may hurt the caller again. So the report, the choice of victims and the messages all ask
here whether a stay is open or fixed, and whether its retest is used up.

:func:`summarize_freeze` reduces a kill's record to a :class:`PastFreeze`. :class:`StuckCallers`
replays those, oldest first, to get each :class:`Stay`. Nothing is stored for it.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from datetime import datetime
from enum import Enum, auto
from zoneinfo import ZoneInfo

from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.evidence.assessment import assess_workloads
from chaosd.evidence.wording.findings.stuck_caller import describe_stuck_caller
from chaosd.history.records import Kill
from chaosd.history.revision import has_new_setup
from chaosd.ledger.callers import Caller, Conduct
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Served


class PastFreeze(Struct, frozen=True, gc=False):
    """What one freeze of a ``backend`` showed of its callers."""

    id: str
    at: datetime
    backend: str
    kind: FailureKind
    revision: Revision
    """The backend's release, and its *setup*: a hash of its probes, hooks and the like."""
    seen: tuple[Caller, ...] = ()
    """The callers that are judged: other workloads whose calls share an HTTP or gRPC connection."""
    stuck: tuple[Caller, ...] = ()
    """The callers that stayed, whether or not they have opted in to chaosd's tests."""
    is_clear: bool = False
    """Whether it was a clean test, with a complete summary of the callers."""
    has_unnamed_caller: bool = False
    """Whether a caller that chaosd can't name may have stayed."""
    were_freed: bool = False
    """Whether the backend saw no harm behind a proxy, or because the container ended in time."""
    redialed: tuple[Caller, ...] = ()
    """The callers that let go, but had a new connection waiting at the limit."""
    has_ended_in_time: bool = False
    """Whether the container ended by the limit, so that nobody can have stayed."""
    is_witnessed: bool = False
    """Whether the backend saw no harm, and a witness confirmed that."""
    left_service_seconds: float | None = None
    """How long after it froze the pod left its Service; None if it was not seen to."""
    has_service_failed: bool = False
    """Whether chaosd's own new connections failed beyond the limit, so that anybody's would."""

    def find(self, caller: str) -> Caller | None:
        """Return what a workload did in this freeze, if it was among the judged callers."""
        return next((seen for seen in self.seen if seen.workload == caller), None)

    def confirms(self, caller: str) -> bool:
        """Whether this caller sent to the frozen pod, and then let go for good."""
        seen = self.find(caller)
        return self.is_clear and seen is not None and seen.has_let_go and seen not in self.redialed

    def has_missed(self, caller: str) -> bool:
        """Whether it is certain that this caller was neither tested nor hurt."""
        is_absent = self.is_clear and not self.has_unnamed_caller and self.find(caller) is None
        return is_absent or self.has_ended_in_time


def summarize_freeze(kill: Kill) -> PastFreeze | None:
    """Summarize a freeze, even one that is under way; None for other kills."""
    if not facts_of(kill.kind.action).hangs:
        return None
    # A freeze without a result blames and clears nobody, but it can still use up a retest.
    freeze = PastFreeze(kill.id, kill.at, kill.workload, kill.kind, kill.revision)
    callers = kill.shown.callers
    if callers is None:
        return freeze
    assessed = assess_workloads(kill).get(kill.workload)
    if assessed is None or not assessed.outcome.is_conclusive:
        return freeze
    seen = tuple(caller for caller in callers.seen if caller.is_judged)
    # If the backend's test saw no harm, no redial is blamed: a witness can overrule the sockets.
    has_withstood = assessed.has_withstood
    suspects = () if has_withstood else seen
    # Any witness lets a backend pass beside a caller that hasn't opted in. But that caller hung all
    # the same. Only a database's witness speaks for its callers.
    is_excused = has_withstood and assessed.keeps_data
    let_go = (caller for caller in suspects if caller.has_let_go)
    check = assessed.checks.main.result
    has_proxy = callers.is_judged is False and bool(check.in_mesh or check.proxied)
    is_clean_pass = assessed.outcome.has_passed and not assessed.has_failed_probe
    return replace(
        freeze,
        seen=seen,
        stuck=tuple(caller for caller in seen if caller.is_stuck and not is_excused),
        is_clear=assessed.recovered and not (callers.why or assessed.has_failed_probe),
        has_unnamed_caller=bool(callers.more) or any(caller.workload is None for caller in seen),
        were_freed=(callers.were_freed or has_proxy) and has_withstood,
        left_service_seconds=kill.shown.freeze.left_service if kill.shown.freeze else None,
        is_witnessed=has_withstood and assessed.witnessed is not None,
        has_service_failed=check.served is Served.NO,
        redialed=tuple(caller for caller in let_go if caller.has_redialed(callers.limit)),
        has_ended_in_time=callers.were_freed and is_clean_pass,
    )


class StayState(Enum):
    """How far a caller's fix has come, for one backend."""

    OPEN = auto()
    FREED = auto()
    """A newer release of the caller let go of another backend's pod, so this backend may be frozen
    again. That isn't a fix yet, because each channel has its own settings."""
    FIXED = auto()


class Stay(Struct, frozen=True):
    """One caller that stayed on a frozen pod of one backend, and what later freezes showed."""

    caller: str
    seen: Caller
    """What the caller did in ``freeze``, and which release it had then."""
    freeze: PastFreeze
    """The last freeze in which the caller stayed."""
    state: StayState = StayState.OPEN
    retested_at: datetime | None = None
    """The time of the last freeze that used up the caller's retest."""
    undecided_freezes: int = 0
    """How many later freezes of the backend decided nothing."""
    confirmed_by: PastFreeze | None = None
    """The freeze that confirmed the fix."""
    redial: PastFreeze | None = None
    """The last later freeze in which the caller redialed."""
    redialing_releases: frozenset[str] = frozenset()
    """The caller's releases that were seen to redial."""
    was_lucky: bool = False
    """Whether the last retest confirmed nothing because of :meth:`may_be_luck`."""

    def is_fixed_by(self, freeze: PastFreeze) -> bool:
        """Whether a later freeze of the backend confirms the caller's fix."""
        seen = freeze.find(self.caller)
        if seen is None or not freeze.confirms(self.caller):
            return False
        # On another port with another kind of connection, a different client may have let go.
        is_same_client = seen.port == self.seen.port or seen.has_channel == self.seen.has_channel
        return is_same_client and not self.may_be_luck(freeze)

    def may_be_luck(self, freeze: PastFreeze) -> bool:
        """Whether the caller let go, but may only have happened to get a healthy pod next."""
        seen = freeze.find(self.caller)
        # A witness rules out luck.
        if seen is None or freeze.is_witnessed or not freeze.confirms(self.caller):
            return False
        # The same release has waited at a frozen pod before, so it could again.
        if seen.release in self.redialing_releases:
            return True
        closed = seen.closed or 0.0
        # The caller did reach the frozen pod again, and gave that up in time.
        has_given_up = (seen.queued_until or 0.0) >= closed
        # A fix that an earlier release of chaosd has confirmed (``is_fix_presumed``) stands too.
        if has_given_up or (seen.is_fix_presumed and not self.redial):
            return False
        # It isn't known when the pod left its Service, so look for signs that it stayed.
        if freeze.left_service_seconds is None:
            return freeze.has_service_failed or self.redial is not None
        # Until the pod left its Service, a new connection could have gone to it again.
        return closed < freeze.left_service_seconds

    def after_redial(self, freeze: PastFreeze) -> Stay | None:
        """Return this stay after a freeze in which its caller redialed; None after any other."""
        seen = freeze.find(self.caller)
        if seen is None or seen not in freeze.redialed:
            return None
        # That may have been an outage, so the retest is left to the caller's next release.
        releases = self.redialing_releases | {seen.release}
        return replace(
            self,
            state=StayState.OPEN,
            confirmed_by=None,
            redial=freeze,
            was_lucky=False,
            redialing_releases=releases,
        )

    @property
    def backend(self) -> str:
        return self.freeze.backend

    @property
    def last_seen(self) -> datetime:
        """When the caller was last on a frozen pod of this backend beyond the limit."""
        return (self.redial or self.freeze).at

    @property
    def has_kept_sending(self) -> bool:
        """Whether the caller went on sending. Otherwise it only waited, which fails no backend."""
        return self.seen.conduct is Conduct.KEPT_SENDING

    def describe(self, zone: str) -> str:
        """Say what was seen, in a phrase that follows the caller's name. ``zone`` dates it."""
        day = self.freeze.at.astimezone(ZoneInfo(zone))
        return describe_stuck_caller(
            self.seen, self.backend, day, was_lucky=self.was_lucky, has_redialed=bool(self.redial)
        )


def find_stays(freeze: PastFreeze) -> Iterator[Stay]:
    """Yield a stay for each caller that one freeze blames."""
    return (Stay(seen.workload, seen, freeze) for seen in freeze.stuck if seen.workload)


class StuckCallers:
    """The stays that some freezes add up to. Of two records of one freeze, the last counts."""

    def __init__(self, freezes: Iterable[PastFreeze] = ()) -> None:
        self._by_backend: dict[str, dict[str, Stay]] = {}
        self._by_caller: dict[str, dict[str, Stay]] = {}
        self.retest_ids: set[str] = set()
        """The IDs of the freezes of a backend that was waiting for a caller's fix."""
        unique = {freeze.id: freeze for freeze in freezes}
        for freeze in sorted(unique.values(), key=lambda freeze: (freeze.at, freeze.id)):
            self._add(freeze)

    @property
    def callers(self) -> Collection[str]:
        """The workloads that have stayed on a frozen pod, even if they are fixed."""
        return self._by_caller.keys()

    def of_caller(self, caller: str, *states: StayState) -> Sequence[Stay]:
        """Return a caller's stays in these states."""
        return [stay for stay in self._by_caller.get(caller, {}).values() if stay.state in states]

    def at_backend(self, backend: str, *states: StayState) -> Sequence[Stay]:
        """Return the stays on a backend's pods in these states."""
        return [stay for stay in self._by_backend.get(backend, {}).values() if stay.state in states]

    def _add(self, freeze: PastFreeze) -> None:
        """Update the stays at a backend with its next freeze."""
        new_stays = {stay.caller: stay for stay in find_stays(freeze)}
        for stay in self.at_backend(freeze.backend, StayState.OPEN, StayState.FREED):
            self.retest_ids.add(freeze.id)
            retested_at = freeze.at if _uses_up_retest(stay, freeze) else stay.retested_at
            # The caller stayed again. Its new stay must remember whether the retest is used up.
            if stay.caller in new_stays:
                new_stays[stay.caller] = replace(new_stays[stay.caller], retested_at=retested_at)
            elif stay.is_fixed_by(freeze):
                self._confirm(stay, freeze)
            elif redialing := stay.after_redial(freeze):
                self._put(redialing)
            # The backend has changed, and ends a hang or has a proxy. So drop the stay, but don't
            # call that the caller's fix.
            elif freeze.were_freed and has_new_setup(stay.freeze.revision, freeze.revision):
                del self._by_backend[stay.backend][stay.caller]
                del self._by_caller[stay.caller][stay.backend]
            else:
                count, was_lucky = stay.undecided_freezes + 1, stay.may_be_luck(freeze)
                undecided = replace(stay, undecided_freezes=count, was_lucky=was_lucky)
                self._put(replace(undecided, retested_at=retested_at))
        # Without a witness, a fix may have been confirmed by luck, so a redial reopens the stay.
        for stay in self.at_backend(freeze.backend, StayState.FIXED):
            is_proven = stay.confirmed_by is not None and stay.confirmed_by.is_witnessed
            may_blame = not freeze.has_service_failed
            if may_blame and not is_proven and (redialing := stay.after_redial(freeze)):
                self._put(replace(redialing, retested_at=None))
        for stay in new_stays.values():
            self._put(stay)

    def _confirm(self, stay: Stay, freeze: PastFreeze) -> None:
        """Mark a stay as fixed, and free the other backends at which another release stayed."""
        self._put(replace(stay, state=StayState.FIXED, confirmed_by=freeze))
        seen = freeze.find(stay.caller)
        for other in self.of_caller(stay.caller, StayState.OPEN):
            if seen and seen.release and seen.release != other.seen.release:
                freed = replace(other, state=StayState.FREED, retested_at=None, undecided_freezes=0)
                self._put(freed)

    def _put(self, stay: Stay) -> None:
        self._by_backend.setdefault(stay.backend, {})[stay.caller] = stay
        self._by_caller.setdefault(stay.caller, {})[stay.backend] = stay


def _uses_up_retest(stay: Stay, freeze: PastFreeze) -> bool:
    """Whether a freeze counts as the caller's one retest, because it may have hurt it again."""
    seen = freeze.find(stay.caller)
    # To blame the same release again only renews the stay, and leaves the retest to the next one.
    is_renewed = seen is not None and seen in freeze.stuck and seen.release == stay.seen.release
    # A freeze under way isn't known to be harmless. It must count, or two backends could be
    # retested at once.
    was_harmless = freeze.has_missed(stay.caller) or stay.may_be_luck(freeze)
    return stay.state is StayState.OPEN and not (is_renewed or was_harmless)
