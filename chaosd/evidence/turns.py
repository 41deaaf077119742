"""Which workload a policy with ``draw: evidence`` tests next."""

from __future__ import annotations

from chaosd.config.model import Policy
from chaosd.history.kinds import intended_kind, kind_of_failure
from chaosd.history.store import HistoryStore
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Ledger

_TESTED_RELEASE_PENALTY = 1 << 40
"""Added to a Unix time, so that a tested release sorts after every untested one."""
_NEVER = (0, "")
_LastTries = dict[str, tuple[int, str]]
"""By workload, when it was last tried (in Unix seconds), and in which release."""


class Turns:
    """When each workload last met each kind of failure."""

    def __init__(self) -> None:
        self._by_kind: dict[FailureKind, _LastTries] = {}
        self._by_policy: dict[str, _LastTries] = {}
        self._long_ago: _LastTries = {}

    def note(self, workload: str, at: float, release: str, kind: FailureKind, policy: str) -> None:
        """Record that a policy tried the workload at that time."""
        by_kind = self._by_kind.setdefault(kind, {})
        by_policy = self._by_policy.setdefault(policy, {})
        for tries in (by_kind, by_policy):
            if at > tries.get(workload, _NEVER)[0]:
                tries[workload] = int(at), release

    def note_long_ago(self, workload: str, at: int) -> None:
        """Record a kill that is known only from the totals, which don't have its kind."""
        self._long_ago[workload] = at, ""

    def note_all(self, ledger: Ledger, *, dry_run: bool) -> None:
        """Record the attempts in the ledger, which covers at least the last day."""
        for intent in ledger.all_intents():
            if intent.dry_run != dry_run:
                continue
            at = intent.reserved_at.timestamp()
            kind = kind_of_failure(intent)
            if intent.action != intent.performed:
                kind = FailureKind(intent.action)
            self.note(intent.workload, at, intent.revision.release, kind, intent.policy)

    def turn(self, policy: Policy, workload: str, release: str) -> int:
        """The sort key of a workload for a policy: the lowest is tested first.

        Workloads that haven't met its kind of failure since their newest release come first. Within
        each group, the one that met it longest ago comes first.
        """
        last = self._by_kind.get(intended_kind(policy), {}).get(workload, _NEVER)
        if policy.take:  # its own kills count, however many pods they came to
            last = max(last, self._by_policy.get(policy.name, {}).get(workload, _NEVER))
        if last == _NEVER:
            return self._long_ago.get(workload, _NEVER)[0]
        at, tested_release = last
        return at + (_TESTED_RELEASE_PENALTY if tested_release == release else 0)


def read_turns(history: HistoryStore) -> Turns:
    """Read from the history when each workload was last tried; raises CallFailed.

    Every kill counts, whatever its result. Otherwise a workload that can't be judged or evicted
    would be picked again and again.
    """
    turns = Turns()
    sums = history.sums(lambda _: None)
    for workload, total in sums.workloads.items() if sums else ():
        turns.note_long_ago(workload, total.last)
    for kill in history.kills(lambda _: None):
        kind = FailureKind(kill.planned or kill.action)
        turns.note(kill.workload, kill.at.timestamp(), kill.revision.release, kind, kill.policy)
    return turns
