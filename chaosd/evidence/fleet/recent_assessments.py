"""Sort the kills of the last 90 days by workload, in little memory.

The history comes as one stream of kills, but the report judges one workload at a time. For that it
needs the workload's *assessments*: what each kill proved of it. Keeping all of those until their
turn would take too much memory in a large cluster. So this keeps the kills as JSON, and assesses
those of one workload when it is looked up.

For example, ``RecentAssessments(kills, now)["shop/Deployment/web"]`` gives what each of web's kills
proved. It is no cache: it lasts for one report or scan, and each lookup does the work again.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from typing import override

import msgspec

from chaosd.evidence.assessment import assess_workloads
from chaosd.evidence.outcome import EVIDENCE_SPAN
from chaosd.evidence.proxy_doubts import without_false_passes
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.records import Kill
from chaosd.ledger.packing import to_json

# Created at import: msgspec may crash if two threads decode a type for the first time at once.
_DECODER = msgspec.json.Decoder(Kill)


class RecentAssessments(Mapping[str, list[WorkloadAssessment]]):
    """The assessments of each workload, in the order of the kills. It reads ``kills`` once."""

    def __init__(self, kills: Iterable[Kill], now: datetime) -> None:
        self._entries: dict[str, list[WorkloadAssessment | bytes]] = {}
        begins = now - EVIDENCE_SPAN
        for kill in kills:
            if kill.at < begins:
                continue
            # Two kinds are assessed at once. A kill that may not have happened (`unclear`) must add
            # no workload, and a drain would be assessed again for each of its workloads.
            if kill.unclear or len(kill.workloads) > 1:
                for workload, assessment in assess_workloads(kill).items():
                    self._entries.setdefault(workload, []).append(assessment)
            else:  # an assessment is several times as large as its kill's JSON
                self._entries.setdefault(kill.workload, []).append(to_json(kill))

    def of(self, workload: str) -> Sequence[WorkloadAssessment]:
        """Return what each recent kill proved of a workload, if it had any."""
        # A lookup assesses kills, and `get` would turn a bug's KeyError into "untested".
        return self[workload] if workload in self else ()

    @override
    def __getitem__(self, workload: str) -> list[WorkloadAssessment]:
        assessments = []
        for entry in self._entries[workload]:
            if isinstance(entry, WorkloadAssessment):
                assessments.append(entry)
            else:
                assessments += assess_workloads(_DECODER.decode(entry)).values()
        # If one kill showed that a proxy answers test requests by itself, the passes of other kills
        # with that request don't count.
        return without_false_passes(assessments)

    @override
    def __contains__(self, workload: object) -> bool:
        # Mapping's own version would look the workload up, and so assess all its kills.
        return workload in self._entries

    @override
    def __iter__(self) -> Iterator[str]:
        return iter(self._entries)

    @override
    def __len__(self) -> int:
        return len(self._entries)
