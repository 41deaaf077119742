"""Tracks each real client that stayed on a frozen pod, until a later freeze confirms its fix.

A *freeze* suspends one pod of a *backend*, as if it hung, and chaosd reads who sends to that pod. A
good caller *lets go*: it closes its connection within the freeze's limit. If ``checkout`` keeps its
gRPC channel to a frozen pod of ``payments``, that is a *stay*. If it lets go, but its next
connection waits at the frozen pod again, that is a *redial*. A *witness* (the owner's own test
client) can show that neither did harm.

The fix belongs in the caller, but only another freeze of the backend can confirm it, and that
*retest* may hurt the caller again. So the report, the choice of victims and the messages all ask
here whether a stay is open or fixed, and whether its retest is used up.

``past_freeze`` reduces a kill's record to a :class:`PastFreeze`. :class:`StuckCallers`
replays those, oldest first, to get each :class:`Stay`. Like any finding, each stands alone, so a
rollback of the caller or the backend brings it back. Nothing is stored for it.
"""

from collections.abc import Collection, Container, Iterable, Iterator, Mapping, Sequence
from copy import copy
from datetime import datetime
from zoneinfo import ZoneInfo

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.past_freeze import PastFreeze
from chaosd.evidence.wording.findings.stuck_caller import describe_stuck_caller
from chaosd.history.revision import has_new_release, has_new_setup
from chaosd.ledger.callers import Caller, Conduct
from chaosd.ledger.ledger import UNKNOWN, Revision

_MAX_STAYS = 10  # of one caller at one backend: as many releases as Kubernetes keeps for a rollback


class Stay(Struct, frozen=True):
    """A finding: one caller stayed on a frozen pod of one backend, or redialed it."""

    caller: str
    seen: Caller
    """What the caller did in ``freeze``, and which release it had then."""
    freeze: PastFreeze
    """The freeze in which the caller stayed."""
    redial: PastFreeze | None = None
    """The later freeze in which it redialed, if the finding is about that. ``seen`` then has the
    release that did so."""
    standing: Standing = Standing.OPEN
    """``UNCONFIRMED`` if a newer release let go of another backend's pod. That isn't a fix yet,
    because each channel has its own settings."""
    cleared_in: Revision = UNKNOWN
    """The caller's release that changed the ``standing``."""
    confirmed_by: PastFreeze | None = None
    """The freeze that confirmed the fix."""
    is_moot_in_new_setup: bool = False
    """Whether a new setup of the backend ends a hang in time, or has a proxy."""
    retested_at: datetime | None = None
    """The time of the last freeze that used up the caller's retest."""
    undecided_freezes: int = 0
    """How many later freezes of the backend decided nothing."""
    was_lucky: bool = False
    """Whether the last retest confirmed nothing because of :meth:`may_be_luck`."""

    @property
    def backend(self) -> str:
        return self.freeze.backend

    @property
    def backend_revision(self) -> Revision:
        """The revision of the backend's pod that the caller was on."""
        return (self.redial or self.freeze).revision

    @property
    def last_seen(self) -> datetime:
        """When the caller was on that pod beyond the limit."""
        return (self.redial or self.freeze).at

    @property
    def release(self) -> Revision:
        """The caller's release that stayed."""
        return _release_of(self.seen)

    @property
    def has_kept_sending(self) -> bool:
        """Whether the caller went on sending. Otherwise it only waited, which fails no backend."""
        return self.seen.conduct is Conduct.KEPT_SENDING

    def standing_in(self, present: Mapping[str, Revision]) -> Standing:
        """Return the standing with these workloads' revisions. A change counts while it lasts."""
        backend, caller = (present.get(name, UNKNOWN) for name in (self.backend, self.caller))
        is_backend_back = backend.setup and not has_new_setup(self.backend_revision, backend)
        if self.is_moot_in_new_setup and not (is_backend_back or self.confirmed_by):
            return Standing.ABSENT
        if has_new_release(self.release, self.cleared_in):
            is_undone = caller.release and not has_new_release(self.release, caller)
        else:  # the same release let go, perhaps thanks to the backend's new setup
            fixed_in = self.confirmed_by.revision if self.confirmed_by else UNKNOWN
            is_undone = is_backend_back and has_new_setup(self.backend_revision, fixed_in)
        return Standing.OPEN if is_undone else self.standing

    def is_other_release(self, release: Revision) -> bool:
        """Whether a release of the caller is known, and not known to be the one that stayed."""
        is_new = not self.seen.release or has_new_release(self.release, release)
        return bool(release.release) and is_new

    def after_redial(self, freeze: PastFreeze) -> Stay | None:
        """Return a new stay if the caller redialed in a later freeze, and is to blame for it."""
        seen = freeze.find(self.caller)
        if seen is None or seen not in freeze.redialed or self.standing is Standing.ABSENT:
            return None
        # Without a witness, a fix may have been confirmed by luck.
        if self.confirmed_by and (self.confirmed_by.is_witnessed or freeze.has_service_failed):
            return None
        released = replace(self.seen, release=seen.release, template_hash=seen.template_hash)
        return Stay(self.caller, released, self.freeze, redial=freeze)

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
        if self.redial and not has_new_release(self.release, _release_of(seen)):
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
        self._by_backend: dict[str, dict[str, list[Stay]]] = {}
        self._by_caller: dict[str, dict[str, list[Stay]]] = {}
        """Both share one list for each pair of caller and backend, oldest first."""
        self._present: Mapping[str, Revision] = {}
        self.retest_ids: set[str] = set()
        """The IDs of the freezes of a backend that was waiting for a caller's fix."""
        unique = {freeze.id: freeze for freeze in freezes}
        for freeze in sorted(unique.values(), key=lambda freeze: (freeze.at, freeze.id)):
            self._add(freeze)

    def in_revisions(self, present: Mapping[str, Revision]) -> StuckCallers:
        """Return the same stays, judged by the revisions that some workloads run now."""
        judged = copy(self)
        judged._present = present
        return judged

    @property
    def callers(self) -> Collection[str]:
        """The workloads that have stayed on a frozen pod, even if they are fixed."""
        return self._by_caller.keys()

    def list_all_at(self, backend: str) -> list[Stay]:
        """List every stay on a backend's pods. Those of one caller are oldest first."""
        return [stay for pair in self._by_backend.get(backend, {}).values() for stay in pair]

    def list_all_of(self, caller: str) -> list[Stay]:
        """List every stay of a caller."""
        return [stay for pair in self._by_caller.get(caller, {}).values() for stay in pair]

    def of_caller(self, caller: str, *standings: Standing) -> Sequence[Stay]:
        """Return a caller's worst stay at each backend, if it has one of these standings."""
        return self._list_worst(self._by_caller.get(caller, {}).values(), standings)

    def at_backend(self, backend: str, *standings: Standing) -> Sequence[Stay]:
        """Return each caller's worst stay at a backend, if it has one of these standings."""
        return self._list_worst(self._by_backend.get(backend, {}).values(), standings)

    def judge(self, stay: Stay) -> Standing:
        """Return what has become of one stay."""
        return stay.standing_in(self._present)

    def _list_worst(
        self, pairs: Iterable[list[Stay]], standings: Container[Standing]
    ) -> list[Stay]:
        worst = (min(reversed(pair), key=self.judge) for pair in pairs)
        return [replace(it, standing=self.judge(it)) for it in worst if self.judge(it) in standings]

    def _add(self, freeze: PastFreeze) -> None:
        """Retest the stays at a backend with its next freeze, and add that freeze's own."""
        new_stays = {stay.caller: stay for stay in find_stays(freeze)}
        for pair in self._by_backend.get(freeze.backend, {}).values():
            pair[:] = (_reopen_if_rolled_back(stay, freeze) for stay in pair)
        for stay in self.at_backend(freeze.backend, *Standing):
            if not stay.standing.is_settled:
                self.retest_ids.add(freeze.id)
            if again := new_stays.get(stay.caller) or stay.after_redial(freeze):
                # The new stay must remember whether the retest is used up.
                new_stays[stay.caller] = replace(again, retested_at=_find_last_retest(stay, freeze))
        for caller, pair in self._by_backend.get(freeze.backend, {}).items():
            pair[:] = (_retest(stay, freeze) for stay in pair)
            if pair[-1].confirmed_by is freeze:
                self._free_other_backends(caller, freeze.backend, pair[-1].cleared_in)
        for caller, stay in new_stays.items():
            pair = self._by_backend.setdefault(freeze.backend, {}).setdefault(caller, [])
            pair[:] = [*pair, stay][-_MAX_STAYS:]
            self._by_caller.setdefault(caller, {})[freeze.backend] = pair

    def _free_other_backends(self, caller: str, backend: str, release: Revision) -> None:
        """Allow freezes of the backends at which another release stayed than this fixed one."""

        def free(stay: Stay) -> Stay:
            is_open = stay.standing is Standing.OPEN and stay.backend != backend
            if not (is_open and stay.is_other_release(release)):
                return stay
            stay = replace(stay, retested_at=None, undecided_freezes=0)
            return replace(stay, standing=Standing.UNCONFIRMED, cleared_in=release)

        for pair in self._by_caller[caller].values():
            pair[:] = map(free, pair)


def _reopen_if_rolled_back(stay: Stay, freeze: PastFreeze) -> Stay:
    """Forget a stay's fix if a later freeze ran without it, so that this freeze is its retest."""
    then = {stay.backend: freeze.revision, stay.caller: _release_of(freeze.find(stay.caller))}
    if stay.standing is Standing.OPEN or stay.standing_in(then) is not Standing.OPEN:
        return stay
    return replace(stay, standing=Standing.OPEN, cleared_in=UNKNOWN, confirmed_by=None)


def _retest(stay: Stay, freeze: PastFreeze) -> Stay:
    """Return a stay after a later freeze of its backend."""
    if stay.standing is Standing.FIXED:
        return stay
    if (seen := freeze.find(stay.caller)) and stay.is_fixed_by(freeze):
        fixed = replace(stay, standing=Standing.FIXED, confirmed_by=freeze, retested_at=None)
        return replace(fixed, cleared_in=_release_of(seen))
    # The backend has changed, and ends a hang or has a proxy. That isn't the caller's fix.
    if freeze.were_freed and has_new_setup(stay.backend_revision, freeze.revision):
        return replace(stay, is_moot_in_new_setup=True)
    count, was_lucky = stay.undecided_freezes + 1, stay.may_be_luck(freeze)
    retested_at = _find_last_retest(stay, freeze)
    return replace(stay, undecided_freezes=count, was_lucky=was_lucky, retested_at=retested_at)


def _find_last_retest(stay: Stay, freeze: PastFreeze) -> datetime | None:
    """Return when the caller's one retest was used up. This freeze does if it may have hurt it."""
    seen = freeze.find(stay.caller)
    # To blame the same release again only renews the stay, and leaves the retest to the next one.
    is_renewed = seen in freeze.stuck and not stay.is_other_release(_release_of(seen))
    # A freeze under way isn't known to be harmless. It must count, or two backends could be
    # retested at once.
    was_harmless = freeze.has_missed(stay.caller) or stay.may_be_luck(freeze)
    is_used = stay.standing is Standing.OPEN and not (is_renewed or was_harmless)
    return freeze.at if is_used else stay.retested_at


def _release_of(seen: Caller | None) -> Revision:
    return Revision(seen.release, template_hash=seen.template_hash) if seen else UNKNOWN
