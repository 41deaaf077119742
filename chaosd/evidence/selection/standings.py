"""Ask the report whether a workload's failure is fixed, and cache the answer.

A policy's ``after`` allows a harsher kill, such as a crash, only after a pass of a gentler one. But
that pass may have been luck. For example, web failed an eviction on Monday, and passed one on
Tuesday without any change. The report's *standing* for that failure is then "fails sometimes", so
web must not earn a crash.

To be sure that both agree, ``after`` has no rule of its own for this. It calls
:meth:`Standings.judge`, which unpacks the workload's stored kills and runs the report's
``Progress`` on them.
"""

from collections.abc import Container, Sequence
from hashlib import sha256
from typing import NamedTuple

from chaosd.evidence.fleet.progress import Progress, Standing
from chaosd.evidence.selection.past_kills import PastKill, unpack_records
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision


class FailureStanding(NamedTuple):
    """What has become of a workload's failures of one kind."""

    standing: Standing
    """Whether they are open, fixed, intermittent and so on."""
    has_failure_to_withdraw: bool
    """Whether ``chaosd forgive`` would withdraw a failure."""
    awaits_repeat: bool
    """Whether real traffic showed harm that no later kill has confirmed or ruled out."""


class Standings:
    """Keeps the last judgement for each workload and kind of failure.

    A judgement takes milliseconds. Each draw needs one for every workload that once failed, though
    only one workload was killed since the last draw.
    """

    def __init__(self) -> None:
        self._known: dict[tuple[str, FailureKind], tuple[object, FailureStanding]] = {}
        """By workload and kind, the inputs of the last judgement, and that judgement."""

    def judge(
        self,
        kind: FailureKind,
        kills: Sequence[PastKill],
        revision: Revision,
        withdrawals: Sequence[int],
    ) -> FailureStanding:
        """Return what has become of one workload's failures of one ``kind``.

        ``kills`` are its kills that still count, oldest first, and ``revision`` is its present
        release and setup. ``withdrawals`` are the times at which it was forgiven, in Unix seconds.
        """
        # ``Progress`` drops the kills that have expired by a given time. As of the oldest kill,
        # none has. The newest wouldn't do, because a wrong clock may have dated it.
        workload, as_of = kills[0].workload, kills[0].at
        digest = sha256(b"".join(kill.record or b"" for kill in kills)).digest()
        inputs = (digest, revision, tuple(withdrawals))
        known = self._known.get((workload, kind))
        if known and known[0] == inputs:
            return known[1]
        progress = Progress.of_kills(workload, unpack_records(kills), as_of, revision, withdrawals)
        judgement = FailureStanding(
            progress.standing_of_failure(kind),
            progress.has_failure_to_withdraw,
            progress.awaits_repeat(kind),
        )
        self._known[workload, kind] = inputs, judgement
        return judgement

    def keep_only(self, workloads: Container[str]) -> None:
        """Drop the cached judgements of all workloads except these."""
        self._known = {key: known for key, known in self._known.items() if key[0] in workloads}
