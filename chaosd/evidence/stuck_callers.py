"""Tracks each caller that stayed on a frozen pod, until a later freeze confirms its fix.

For example, ``checkout`` keeps its gRPC channel to a frozen pod of ``payments``. That is a *stay*.
The fix belongs in the caller, but only another freeze of the backend can confirm it, and that may
hurt the caller again. So the report, the choice of victims and the messages all ask here whether a
stay is open or fixed, and whether its retest is used up.

All of it is derived from past freezes, oldest first. Nothing is stored for it.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from datetime import datetime
from enum import Enum, auto
from zoneinfo import ZoneInfo

from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.evidence.assessment import assess_workloads
from chaosd.evidence.caller_figures import describe_sending
from chaosd.history.records import Kill
from chaosd.history.revision import has_new_setup
from chaosd.ledger.callers import Caller, Conduct
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Served


class PastFreeze(Struct, frozen=True, gc=False):
    """What one freeze of a ``backend`` showed of its callers.

    ``stuck`` are those that stayed, and have opted in. ``is_clear``: it was a clean test, with a
    complete summary. ``has_unnamed``: a caller without a name may have stayed. ``were_freed``: it
    survived behind a proxy, or because the container ended in time. ``redialed`` let go, but had a
    new connection waiting at the limit, and no witness showed that to be harmless.
    ``has_ended_in_time``: the container ended by the limit, so nobody can have stayed.
    """

    id: str
    at: datetime
    backend: str
    kind: FailureKind
    revision: Revision
    seen: tuple[Caller, ...] = ()
    stuck: tuple[Caller, ...] = ()
    is_clear: bool = False
    has_unnamed: bool = False
    were_freed: bool = False
    redialed: tuple[Caller, ...] = ()
    has_ended_in_time: bool = False
    is_witnessed: bool = False
    """Whether the backend survived beside a witness."""
    left_service: float | None = None
    has_service_failed: bool = False
    """Whether chaosd's own new connections failed beyond the limit, so that anybody's would."""

    def find(self, caller: str) -> Caller | None:
        """Return what a workload did, if it was among the judged callers."""
        return next((each for each in self.seen if each.workload == caller), None)

    def confirms(self, caller: str) -> bool:
        """Whether this caller sent, and then let go for good."""
        seen = self.find(caller)
        return self.is_clear and seen is not None and seen.has_let_go and seen not in self.redialed

    def has_missed(self, caller: str) -> bool:
        """Whether it is certain that this caller was neither tested nor hurt."""
        is_absent = self.is_clear and not self.has_unnamed and self.find(caller) is None
        return is_absent or self.has_ended_in_time


def summarize_freeze(kill: Kill) -> PastFreeze | None:
    """Summarize a freeze, even one that is under way; None for other kills."""
    if not facts_of(kill.kind.action).hangs:
        return None
    freeze = PastFreeze(kill.id, kill.at, kill.workload, kill.kind, kill.revision)
    callers = kill.shown.callers
    if callers is None:
        return freeze
    assessed = assess_workloads(kill).get(kill.workload)
    if assessed is None or not assessed.outcome.is_conclusive:
        return freeze
    seen = tuple(caller for caller in callers.seen if caller.is_judged)
    has_withstood = assessed.has_withstood
    counted = () if has_withstood else seen  # a witness can overrule the sockets
    check = assessed.checks.main.result
    has_proxy = callers.is_judged is False and bool(check.in_mesh or check.proxied)
    return replace(
        freeze,
        seen=seen,
        stuck=tuple(caller for caller in counted if caller.is_stuck and caller.has_opted_in),
        is_clear=assessed.recovered and not (callers.why or assessed.has_failed_probe),
        has_unnamed=bool(callers.more) or any(caller.workload is None for caller in seen),
        were_freed=(callers.were_freed or has_proxy) and has_withstood,
        left_service=kill.shown.freeze.left_service if kill.shown.freeze else None,
        is_witnessed=has_withstood and assessed.witnessed is not None,
        has_service_failed=check.served is Served.NO,
        redialed=tuple(
            each for each in counted if each.has_let_go and each.has_redialed(callers.limit)
        ),
        has_ended_in_time=callers.were_freed
        and assessed.outcome.has_passed
        and not assessed.has_failed_probe,
    )


class StayState(Enum):
    """How far a caller's fix has come, for one backend."""

    OPEN = auto()
    FREED = auto()
    """A newer release let go of another backend's pod. Each channel has its own settings."""
    FIXED = auto()


class Stay(Struct, frozen=True):
    """The last ``freeze`` of one backend in which a ``caller`` stayed on the frozen pod.

    ``retested`` is the time of the last freeze that used up the caller's retest. ``tries`` counts
    the freezes since that decided nothing. ``redial`` is the last of them in which the caller let
    go, but then waited for the frozen pod again.
    """

    caller: str
    seen: Caller
    freeze: PastFreeze
    state: StayState = StayState.OPEN
    retested: datetime | None = None
    tries: int = 0
    confirmed_by: PastFreeze | None = None
    redial: PastFreeze | None = None
    redialing_releases: frozenset[str] = frozenset()
    was_lucky: bool = False
    """Whether the last retest confirmed nothing because of :meth:`may_be_luck`."""

    def is_fixed_by(self, freeze: PastFreeze) -> bool:
        """Whether a later freeze of the backend confirms the caller's fix."""
        seen = freeze.find(self.caller)
        if seen is None or not freeze.confirms(self.caller):
            return False
        is_same_client = seen.port == self.seen.port or seen.has_channel == self.seen.has_channel
        return is_same_client and not self.may_be_luck(freeze)

    def may_be_luck(self, freeze: PastFreeze) -> bool:
        """Whether the caller let go, but may only have happened to get a healthy pod next.

        A witness rules that out. So does a caller that gives up a redial in time, or lets go after
        the frozen pod has left its Service, unless the same release has waited there before.
        """
        seen = freeze.find(self.caller)
        if seen is None or freeze.is_witnessed or not freeze.confirms(self.caller):
            return False
        if seen.release in self.redialing_releases:
            return True
        closed = seen.closed or 0.0
        if (seen.queued_until or 0.0) >= closed or (seen.is_fix_presumed and not self.redial):
            return False
        if freeze.left_service is None:
            return freeze.has_service_failed or self.redial is not None
        return closed < freeze.left_service

    def after_redial(self, freeze: PastFreeze) -> Stay | None:
        """Return this stay after a freeze in which its caller redialed; None after any other.

        That may have been an outage, so the retest is left to the caller's next release.
        """
        seen = freeze.find(self.caller)
        if seen is None or seen not in freeze.redialed:
            return None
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
        """Otherwise it only waited, and the backend did not fail."""
        return self.seen.conduct is Conduct.KEPT_SENDING

    def describe(self, zone: str) -> str:
        """Say what was seen, in a phrase that follows the caller's name."""
        day = self.freeze.at.astimezone(ZoneInfo(zone))
        pod = f"a frozen pod of {self.backend} on {day.day} {day:%B}"
        text = f"kept waiting for {pod}, and may have been stuck"
        if self.has_kept_sending:
            text = f"kept sending to {pod}, {describe_sending(self.seen)}"
        if self.was_lucky:
            text += (
                ". In a retest it disconnected, but may have reached a healthy pod by luck."
                " To confirm the fix, repeat the freeze or run a witness"
            )
        elif self.redial:
            text += (
                ". In a retest it disconnected, but connected to the frozen pod again and waited"
                " there. Only a witness can show whether that is harmless"
            )
        return text


def find_stays(freeze: PastFreeze) -> Iterator[Stay]:
    """Yield a stay for each caller that one freeze blames."""
    return (Stay(seen.workload, seen, freeze) for seen in freeze.stuck if seen.workload)


class StuckCallers:
    """The stays that these freezes come to. Of two records of one freeze, the last counts."""

    def __init__(self, freezes: Iterable[PastFreeze] = ()) -> None:
        self._by_backend: dict[str, dict[str, Stay]] = {}
        self._by_caller: dict[str, dict[str, Stay]] = {}
        self.retest_ids: set[str] = set()
        """The freezes of a backend that was waiting for a caller's fix."""
        unique = {freeze.id: freeze for freeze in freezes}
        for freeze in sorted(unique.values(), key=lambda freeze: (freeze.at, freeze.id)):
            self._add(freeze)

    @property
    def callers(self) -> Collection[str]:
        return self._by_caller.keys()

    def of_caller(self, caller: str, *states: StayState) -> Sequence[Stay]:
        """Return a caller's stays in these states."""
        return [stay for stay in self._by_caller.get(caller, {}).values() if stay.state in states]

    def at_backend(self, backend: str, *states: StayState) -> Sequence[Stay]:
        """Return the stays on a backend's pods in these states."""
        return [stay for stay in self._by_backend.get(backend, {}).values() if stay.state in states]

    def _add(self, freeze: PastFreeze) -> None:
        new = {stay.caller: stay for stay in find_stays(freeze)}
        for stay in self.at_backend(freeze.backend, StayState.OPEN, StayState.FREED):
            self.retest_ids.add(freeze.id)
            retested = freeze.at if _uses_up_retest(stay, freeze) else stay.retested
            if stay.caller in new:
                new[stay.caller] = replace(new[stay.caller], retested=retested)
            elif stay.is_fixed_by(freeze):
                self._confirm(stay, freeze)
            elif redialing := stay.after_redial(freeze):
                self._put(redialing)
            elif freeze.were_freed and has_new_setup(stay.freeze.revision, freeze.revision):
                # The backend now ends a hang, or has a proxy. That isn't the caller's fix.
                del self._by_backend[stay.backend][stay.caller]
                del self._by_caller[stay.caller][stay.backend]
            else:
                self._put(
                    replace(
                        stay,
                        retested=retested,
                        tries=stay.tries + 1,
                        was_lucky=stay.may_be_luck(freeze),
                    )
                )
        for stay in self.at_backend(freeze.backend, StayState.FIXED):
            # Without a witness, the fix may have been confirmed by a lucky redial.
            is_proven = stay.confirmed_by is not None and stay.confirmed_by.is_witnessed
            seen = freeze.find(stay.caller)
            may_blame = seen is not None and seen.has_opted_in and not freeze.has_service_failed
            if may_blame and not is_proven and (redialing := stay.after_redial(freeze)):
                self._put(replace(redialing, retested=None))
        for stay in new.values():
            self._put(stay)

    def _confirm(self, stay: Stay, freeze: PastFreeze) -> None:
        self._put(replace(stay, state=StayState.FIXED, confirmed_by=freeze))
        release = seen.release if (seen := freeze.find(stay.caller)) else None
        for other in self.of_caller(stay.caller, StayState.OPEN):
            if release and release != other.seen.release:
                self._put(replace(other, state=StayState.FREED, retested=None, tries=0))

    def _put(self, stay: Stay) -> None:
        self._by_backend.setdefault(stay.backend, {})[stay.caller] = stay
        self._by_caller.setdefault(stay.caller, {})[stay.backend] = stay


def _uses_up_retest(stay: Stay, freeze: PastFreeze) -> bool:
    """Whether a freeze may have repeated the outage.

    So does one that is still under way, or two backends could be retested at once. One that blames
    the same release again only renews the stay, and leaves the retest to the next release.
    """
    seen = freeze.find(stay.caller)
    is_renewed = seen is not None and seen in freeze.stuck and seen.release == stay.seen.release
    was_harmless = freeze.has_missed(stay.caller) or stay.may_be_luck(freeze)
    return stay.state is StayState.OPEN and not (is_renewed or was_harmless)
