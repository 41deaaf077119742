"""What is measured during one kill, and who has allowed it."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from msgspec import Struct

from chaosd.actions import facts_of
from chaosd.config.model import Action, BudgetMode, Policy, TargetKind
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.ledger.ledger import Victim

SHUTDOWN_PROBE = "chaosd.io/shutdown-probe"
"""On a workload: `"false"` turns the shutdown probe and the Service check off for it."""
CHECK_PATH = "chaosd.io/check-path"
"""On a workload: the path that the Service check may request, such as `/`."""
BASELINE = 5.0
"""Seconds of connections before a kill. Failures in that time are not caused by the kill."""
SHORTEST_BASELINE = 0.5
NOT_OPTED_IN = "not all of its pods have opted in"


class Consent(Struct, frozen=True):
    """A workload's ``pods`` as they are now, and the UIDs of those that may get no traffic.

    ``annotations`` is None if the workload is gone.
    """

    pods: tuple[Pod, ...] = ()
    refusing: frozenset[str] = frozenset()
    annotations: Mapping[str, str] | None = None


class Subject(Struct, frozen=True):
    """A workload that is about to lose some of its ``replicas``, including ``pod``.

    ``silent`` says why no traffic may be sent to it. ``path`` is its owner's annotation, not yet
    validated. With ``requests``, the policy asks for requests to the path of its HTTP probe.
    With ``freezes``, the pod will be frozen, which only requests can show.
    ``read_consent`` asks the cluster each time, and can raise CallFailed.
    """

    workload: WorkloadKey
    pod: str
    replicas: int = 1
    silent: str | None = None
    path: str | None = None
    requests: bool = False
    setup: str = ""
    freezes: bool = False
    read_consent: Callable[[], Consent] = Consent


class Plan(Struct, frozen=True):
    """What to measure if the intent ``intent_id`` kills ``victim``, a pod or a node.

    With ``shutdown``, the victim is the one pod that is evicted, and is followed until it has
    stopped and its successor serves.
    """

    intent_id: str
    victim: Victim
    subjects: tuple[Subject, ...]
    shutdown: bool = False


def is_measured(policy: Policy) -> bool:
    """Whether kills of a policy are measured: those that evict, crash or freeze pods."""
    if policy.dry_run or not policy.shutdown_probe:
        return False
    if policy.target is TargetKind.NODE:
        return policy.action is Action.DRAIN or policy.pdb is not BudgetMode.BYPASS
    return policy.target is TargetKind.POD


def follows_shutdown(policy: Policy) -> bool:
    """Whether a policy's victims are followed one by one.

    A budget drill and a ``take`` evict several pods, so their successors can't be told apart. The
    Service of a leader may rightly be empty until another pod leads.
    """
    is_one_pod = policy.pdb is not BudgetMode.EXERCISE and policy.take is None
    return facts_of(policy.action).removes_pod and is_one_pod and policy.member != "leader"


def allows_measuring(annotations: Mapping[str, str]) -> bool:
    """Whether a workload's annotations leave measuring turned on."""
    return annotations.get(SHUTDOWN_PROBE, "true") == "true"
