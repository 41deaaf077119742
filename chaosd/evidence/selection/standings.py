"""Let ``after`` ask the report whether a failure is fixed, and remember the answer.

A workload's last pass may have been luck. For example, web failed an eviction on Monday, and passed
one on Tuesday without any change. The report says that it fails sometimes, so it must not earn a
crash. To be sure that both agree, ``after`` has no rule of its own for that: it unpacks the
workload's kills, and runs the report's ``Progress`` on them.
"""

from collections.abc import Container, Sequence
from hashlib import sha256
from typing import NamedTuple

from chaosd.evidence.fleet.progress import Progress, Standing
from chaosd.evidence.selection.past_kills import PastKill, records_of
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision


class FailureStanding(NamedTuple):
    """What has become of a workload's failures of one kind."""

    standing: Standing
    has_failure_to_withdraw: bool


class Standings:
    """Keeps the last judgement for each workload and kind of failure.

    A judgement takes milliseconds. Each draw needs one for every workload that once failed, though
    only one workload was killed since the last draw.
    """

    def __init__(self) -> None:
        self._known: dict[tuple[str, FailureKind], tuple[object, FailureStanding]] = {}

    def judge(
        self,
        kind: FailureKind,
        kills: Sequence[PastKill],
        revision: Revision,
        withdrawals: Sequence[int],
    ) -> FailureStanding:
        """Judge a workload by those of its ``kills`` that still count, oldest first."""
        # As of the oldest kill, none has expired. A wrong clock may have dated the newest.
        workload, as_of = kills[0].workload, kills[0].at
        digest = sha256(b"".join(kill.record or b"" for kill in kills)).digest()
        inputs = (digest, revision, tuple(withdrawals))
        known = self._known.get((workload, kind))
        if known and known[0] == inputs:
            return known[1]
        progress = Progress.of_kills(workload, records_of(kills), as_of, revision, withdrawals)
        judgement = FailureStanding(
            progress.standing_of_failure(kind), progress.has_failure_to_withdraw
        )
        self._known[workload, kind] = inputs, judgement
        return judgement

    def keep_only(self, workloads: Container[str]) -> None:
        """Forget all other workloads."""
        self._known = {key: known for key, known in self._known.items() if key[0] in workloads}
