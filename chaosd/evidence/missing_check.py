"""Explains why a kill has no test requests on record, so that NOT MEASURED always has a reason.

During a kill, a background *sampler* normally sends test requests to the workload's Service (the
*Service check*). The kill's record says what became of that sampler. If the check is missing,
results and timelines ask here for the reason and the owner's next step. For example: "the policy
has shutdownProbe: false", and "remove that setting, and repeat the test".
"""

from typing import NamedTuple

from chaosd.actions import ACTIONS
from chaosd.k8s.owner_keys import SHUTDOWN_PROBE
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.sampling import Sampling
from chaosd.ledger.shown import Shown


class MissingCheck(NamedTuple):
    """The reason for a missing check, and the next step, as clauses."""

    why: str
    step: str


_LEFT_OUT = MissingCheck(
    f"a node's kill checks at most 20 workloads, and none that has turned off {SHUTDOWN_PROBE}",
    "test this workload with an eviction",
)
_BY_SAMPLING: dict[Sampling | None, MissingCheck] = {
    Sampling.STARTED: MissingCheck("chaosd hasn't finished measuring", "wait for the result"),
    Sampling.LOST: MissingCheck(
        "chaosd lost its measurements in a restart, a change of leader or an error",
        "repeat the test, and read chaosd's log if this happens again",
    ),
    Sampling.OFF_IN_POLICY: MissingCheck(
        "the policy has shutdownProbe: false", "remove that setting, and repeat the test"
    ),
    Sampling.OFF_BY_OWNER: MissingCheck(
        f"its annotation {SHUTDOWN_PROBE} turns the check off",
        "remove that annotation, and repeat the test",
    ),
    Sampling.NO_SUBJECT: _LEFT_OUT,
}
_PLUG_IN = MissingCheck(
    "chaosd doesn't measure a plug-in's action", "check your own monitoring for that time"
)
_NO_RECORD = MissingCheck("chaosd stored no result of a Service check", "repeat the test")


def explain_missing_check(kind: FailureKind, shown: Shown) -> MissingCheck:
    """Explain why a kill's stored figures (``shown``) lack the Service check of a workload."""
    if kind.action not in ACTIONS:
        return _PLUG_IN
    # The sampler stored the checks of other workloads, so it must have left this one out.
    if shown.sampling and shown.checks:
        return _LEFT_OUT
    return _BY_SAMPLING.get(shown.sampling, _NO_RECORD)
