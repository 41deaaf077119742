"""Lists what to fix after one kill, worst first, so that a failure never comes without a next step.

The input is the kill's assessment, which has the outcome of each workload and its *weaknesses*: the
known problems that the kill showed. Each weakness becomes a :class:`Fix`, which results, pages and
``chaosd try`` print. A failure that no weakness explains gets one too.

For example, a drain lost data in ``db`` and dropped connections in ``web``. The list has a fix for
each, with that of ``db`` first.
"""

from collections.abc import Iterator

from msgspec import Struct

from chaosd.evidence.assessment import Assessment
from chaosd.evidence.fixes.patches import is_patch
from chaosd.evidence.weakness_table import LOSES_DATA, NOT_SERVED, PROBE_FAILED, facts_of_weakness
from chaosd.evidence.wording.long_form import describe_measurement
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.kinds import nouns
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import CAUSE_UNKNOWN
from chaosd.ledger.shown import Weakness
from chaosd.text import as_sentence


def name_problem(code: str, kind: FailureKind | None = None) -> str:
    """Return the heading for a weakness code, such as "Drops requests at each deploy"."""
    problem = facts_of_weakness(code).problem
    # "Stops serving" names no cause, so at least say in which kind of kill.
    return f"{problem} in {nouns(kind)[1]}" if kind and code == NOT_SERVED else problem


class Fix(Struct, frozen=True):
    """One weakness of a ``workload``, and what to do about it."""

    workload: str
    code: str
    """The weakness's code, such as ``dropsConnections``."""
    title: str
    """What to do, in a few words."""
    seen: str
    """What the kill showed, as a sentence."""
    remedy: str | None = None
    """The fix in full, as YAML or a sentence; None if there is only the ``title``."""
    caller: str | None = None
    """The workload to change, if that is a caller of ``workload``."""

    @property
    def is_yaml(self) -> bool:
        """Whether the remedy is lines for a manifest."""
        return is_patch(self.remedy)


def fixes_of(workload: str, assessed: WorkloadAssessment) -> Iterator[Fix]:
    """Yield a fix for each weakness of one workload, and for a failure that none explains."""
    weaknesses = list(assessed.weaknesses)
    # Only lost data is worse than pods that didn't come back.
    if assessed.stayed_down:
        down = Weakness(assessed.recovery_code, assessed.why or CAUSE_UNKNOWN)
        weaknesses.insert(1 if assessed.has_lost_data else 0, down)
    elif assessed.failed and not weaknesses:
        figures = describe_measurement(assessed.measurement)
        weaknesses.append(Weakness(assessed.failure_code, f"it {figures}"))
    # A probe is a query or URL in chaosd's configuration. After a recovery, ``why`` names only the
    # probes that failed. Another namespace's alert isn't among them, and is no weakness.
    if assessed.has_failed_probe and assessed.recovered and assessed.why:
        weaknesses.append(Weakness(PROBE_FAILED, assessed.why))
    for weakness in weaknesses:
        title = facts_of_weakness(weakness.code).fix
        seen = as_sentence(weakness.said)
        yield Fix(workload, weakness.code, title, seen, weakness.remedy or None, weakness.caller)


def fixes_after(assessment: Assessment) -> tuple[Fix, ...]:
    """List the fixes for all workloads of a kill. Lost data comes first, then the worst failure."""
    # False sorts first. Among the failed workloads, cluster DNS is the worst, then one that didn't
    # come back, then the longest outage.
    worst_first = sorted(
        assessment.workloads.values(),
        key=lambda assessed: (
            not assessed.failed,
            not assessed.is_cluster_dns,
            not assessed.stayed_down,
            -assessed.failed_seconds,
        ),
    )
    fixes = [fix for assessed in worst_first for fix in fixes_of(assessed.workload, assessed)]
    return tuple(sorted(fixes, key=lambda fix: fix.code != LOSES_DATA))
