"""Lists what to fix after one kill, worst first, so that a failure never comes without a next step.

For example, a drain lost data in ``db`` and dropped connections in ``web``. The list has a fix for
each, with that of ``db`` first. A failure with no known cause gets an entry too.
"""

from collections.abc import Iterator

from msgspec import Struct

from chaosd.evidence.assessment import Assessment
from chaosd.evidence.codes import LOSES_DATA, NOT_SERVED, PROBE_FAILED, facts_of_weakness
from chaosd.evidence.fixes.patches import is_patch
from chaosd.evidence.wording.measurement import describe_measurement
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.kinds import nouns
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import CAUSE_UNKNOWN
from chaosd.ledger.shown import Weakness
from chaosd.text import as_sentence


def name_problem(code: str, kind: FailureKind | None = None) -> str:
    """Say what is wrong. Failed callers have no known cause, so the ``kind`` is added."""
    problem = facts_of_weakness(code).problem
    return f"{problem} in {nouns(kind)[1]}" if kind and code == NOT_SERVED else problem


class Fix(Struct, frozen=True):
    """A weakness of ``workload``. ``remedy`` is YAML or a sentence; None if no fix is known."""

    workload: str
    code: str
    title: str
    seen: str
    remedy: str | None = None
    caller: str | None = None
    """The workload to change, if that is a caller of ``workload``."""

    @property
    def is_yaml(self) -> bool:
        """Whether the remedy is lines for a manifest."""
        return is_patch(self.remedy)


def fixes_of(workload: str, assessed: WorkloadAssessment) -> Iterator[Fix]:
    """Yield a fix for each weakness, and name a failure that no weakness explains."""
    weaknesses = list(assessed.weaknesses)
    if assessed.stayed_down:
        down = Weakness(assessed.recovery_code, assessed.why or CAUSE_UNKNOWN)
        weaknesses.insert(1 if assessed.has_lost_data else 0, down)
    elif assessed.failed and not weaknesses:
        weaknesses.append(
            Weakness(assessed.failure_code, f"it {describe_measurement(assessed.measurement)}")
        )
    if (
        assessed.has_failed_probe and assessed.recovered and assessed.why
    ):  # which then names only probes
        weaknesses.append(Weakness(PROBE_FAILED, assessed.why))
    return (_fix_of(workload, weakness) for weakness in weaknesses)


def fixes_after(assessment: Assessment) -> tuple[Fix, ...]:
    """The fixes for all workloads of a kill. Lost data comes first, then the worst failure."""
    assessments = sorted(
        assessment.workloads.values(),
        key=lambda each: (
            not each.failed,
            not each.is_cluster_dns,
            not each.stayed_down,
            -each.failed_seconds,
        ),
    )
    fixes = (fix for assessed in assessments for fix in fixes_of(assessed.workload, assessed))
    return tuple(sorted(fixes, key=lambda fix: fix.code != LOSES_DATA))


def _fix_of(workload: str, weakness: Weakness) -> Fix:
    title = facts_of_weakness(weakness.code).fix
    seen = as_sentence(weakness.said)
    return Fix(workload, weakness.code, title, seen, weakness.remedy or None, weakness.caller)
