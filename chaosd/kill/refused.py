"""What the last attempts found against candidates that a survey counts as eligible.

A survey reads no pods. So it can't see, for example, that each node runs some workload's only pod.
This corrects what chaosd reports. It decides nothing: each attempt examines its candidates again.
So does the surveyor every few minutes, because the next attempt may come weeks after a fix.
"""

from collections import Counter
from collections.abc import Container, Mapping, Sequence

from chaosd.config.model import Policy
from chaosd.kill.survey import ELIGIBLE
from chaosd.reasons import Code
from chaosd.schedule.times import Rate

_MAX_PER_POLICY = 500


class Refused:
    """The candidates that were refused for a lasting reason.

    If an attempt and the surveyor write at once, one change is lost until that check is repeated.
    """

    def __init__(self) -> None:
        self._by_name: dict[str, tuple[Policy, Mapping[str, Code]]] = {}

    def note(self, policy: Policy, named: str | None, codes: Mapping[str, Code]) -> None:
        """Store what an attempt found. One for a ``named`` candidate says nothing of the others."""
        kept = [pair for pair in self.of(policy).items() if named not in (None, pair[0])]
        self._by_name[policy.name] = policy, dict([*kept, *codes.items()][-_MAX_PER_POLICY:])

    def forget(self, policy: Policy, workloads: Container[str]) -> None:
        """Count these as a survey does again."""
        kept = {name: code for name, code in self.of(policy).items() if name not in workloads}
        self._by_name[policy.name] = policy, kept

    def correct_counts(
        self, policy: Policy, counts: Mapping[str, int], rates: Sequence[Rate] | None
    ) -> Mapping[str, int]:
        """Count the refused ones under their reasons. ``rates`` show which of them still exist."""
        refused = self.of(policy)
        if refused and rates:
            refused = {it.workload: refused[it.workload] for it in rates if it.workload in refused}
        corrected = Counter(counts)
        for code in [*refused.values()][: corrected[ELIGIBLE]]:
            corrected.update({ELIGIBLE: -1, str(code): 1})
        return dict(+corrected)

    def correct_rates(self, policy: Policy, rates: Sequence[Rate]) -> Sequence[Rate]:
        """Leave out the refused workloads."""
        refused = self.of(policy)
        return [rate for rate in rates if rate.workload not in refused] if refused else rates

    def of(self, policy: Policy) -> Mapping[str, Code]:
        """A policy's refused workloads, the newest last."""
        then, codes = self._by_name.get(policy.name, (None, {}))
        return codes if then == policy else {}  # a change may have been the fix
