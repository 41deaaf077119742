"""Find the results that the leader has yet to count, by comparing the ledgers that it reads."""

from datetime import datetime

from chaosd.evidence.assessment import assess
from chaosd.evidence.completeness import is_complete
from chaosd.evidence.result import FAILURES, KillResult, result_of
from chaosd.ledger.ledger import Intent, Ledger
from chaosd.outputs.metrics.kill_series import real_kill


class NewResults:
    """The results of one term as leader, which began at ``since`` with this ``ledger``.

    What had a result by then was the last leader's to count.
    """

    def __init__(self, ledger: Ledger, since: datetime) -> None:
        self.since = since
        self._counted: dict[str, tuple[Intent, frozenset[KillResult]]] = {}
        self.take(ledger, since)

    def take(self, ledger: Ledger, now: datetime) -> list[tuple[Intent, KillResult]]:
        """Return each kill that has become complete since the last call, with its result.

        A kill is returned again only if it turns into a new failure, which an alert must not miss.
        """
        before, self._counted = self._counted, {}
        new = []
        for intent in ledger.all_intents():
            judged, results = before.get(intent.id, (None, frozenset()))
            if intent != judged and is_complete(intent, now):
                judged = intent
                result = _result(intent)
                if result and result not in results and (not results or result in FAILURES):
                    new.append((intent, result))
                    results |= {result}
            if judged:
                self._counted[intent.id] = judged, results
        return new


def _result(intent: Intent) -> KillResult | None:
    kill = real_kill(intent)
    return result_of(assess(kill)) if kill else None
