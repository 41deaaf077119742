"""What each action against pods has to provide. :mod:`chaosd.victims.pod.actions` lists them."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Container, Sequence
from datetime import datetime

from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import facts_of_step
from chaosd.api_client.cluster import ClusterClient
from chaosd.history.revision import revision_of
from chaosd.k8s.budgets import Budget
from chaosd.k8s.data import keeps_data
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.ledger.action_state import Freeze
from chaosd.ledger.ledger import Intent, Step, StepAction
from chaosd.reasons import Reasons
from chaosd.victims.eligibility import job_reasons
from chaosd.victims.hit import Hit
from chaosd.victims.pod.drawn import DrawnWorkload
from chaosd.victims.target import Examined, Impact, Next, Struck, Undone, pod_victim
from chaosd.victims.witness.search import WitnessSearch
from chaosd.victims.workloads import WorkloadPods


class Chosen(Struct, frozen=True):
    """A pod that has passed the checks that all actions share."""

    drawn: DrawnWorkload
    key: WorkloadKey
    pod: Pod
    container: str
    """Empty if the action removes the pod."""
    budgets: Sequence[Budget]
    """Those of its namespace; none under ``pdb: bypass``."""
    siblings: Sequence[WorkloadPods]
    witnesses: WitnessSearch
    read_harms: Callable[[Sequence[Hit], Container[str]], Reasons]
    """Given the keys of the workloads that have a witness, says which consent is missing."""


class PodAction(ABC):
    """One way to take a pod down.

    ``PodTarget`` checks opt-in, vetoes and budgets for all of them, also right before ``strike``.
    """

    def __init__(self, reads: ClusterClient) -> None:
        self._reads = reads

    @abstractmethod
    def plan(self, chosen: Chosen) -> Examined:
        """Return the reasons that only this action has, or else what :func:`plan_kill` returns."""

    def recheck(self, intent: Intent, current: WorkloadPods | None) -> Reasons:
        """Return its own reasons not to begin, or to end a fault that lasts.

        ``current`` is its workload, or None if that is gone.
        """
        del intent, current
        return ()

    @abstractmethod
    def strike(self, intent: Intent, step: Step, timeout: float) -> Struck:
        """Send the step's single request, as ``Target.strike`` describes."""

    @abstractmethod
    def fence(self, intent: Intent, step: Step, now: datetime) -> Struck:
        """Make sure that a late request for ``step`` fails, then report what happened."""


class LastingAction(PodAction):
    """An action whose fault goes on for ``hold``.

    From its reservation on, its intent has a ``fault`` record and owes an end. Until ``end`` has
    proven that, it keeps its locks and its share of budgets, and halts and vetoes end it early.
    """

    @abstractmethod
    def end(self, intent: Intent, fault: Freeze, now: datetime, *, early: bool) -> Undone:
        """End the fault if that is due, or now if ``early``, as ``Target.undo`` describes."""

    @abstractmethod
    def last_resort(self, intent: Intent, drawn: DrawnWorkload) -> Next:
        """The step to take after ``end`` has said that it is stuck, or why there is none."""


def plan_kill(chosen: Chosen, first: StepAction, pods: Sequence[Pod] = ()) -> Examined:
    """Describe the kill of the chosen pod, or of eligible ``pods`` in their order."""
    pods = pods or (chosen.pod,)
    drawn = chosen.drawn
    workload = drawn.workload
    keeps_pod = facts_of_step(first).keeps_pod
    if would_fail := job_reasons(workload, len(pods), evicted=not keeps_pod):
        return Examined(would_fail)
    hit = Hit.of(facts_of_step(first), drawn.rules.policy, workload, pods)
    hit = replace(hit, pods=drawn.pods, container=chosen.container or None)
    claims, unguarded = chosen.witnesses.claims([hit])
    witnessed = {claim.workload for claim in claims}
    if reasons := unguarded or chosen.read_harms([hit], witnessed):
        return Examined(reasons)
    paths = tuple(map(str, pods))
    keys = (str(chosen.key),)
    held = (*keys, *(str(sibling.workload.key) for sibling in chosen.siblings))
    # A failover involves them all. Otherwise they only have to be left alone meanwhile.
    affected = held if drawn.roles.role else keys
    # One lock for the family, because a relative that is being made again isn't listed.
    locks = (*held, str(drawn.family.controller)) if drawn.family else held
    relatives = drawn.family.keys if drawn.family else ()
    removed, crashed = ((), paths) if keeps_pod else (paths, ())
    return Examined(
        victim=pod_victim(pods[0], chosen.container, pods[0].running_id(chosen.container)),
        first=first,
        impact=Impact(
            pods=removed, crashed=crashed, workloads=affected, locks=locks, relatives=relatives
        ),
        desired=drawn.desired,
        uids={str(chosen.key): workload.uid},
        generation=workload.generation,
        revision=revision_of(workload),
        role=drawn.roles.role,
        claims=claims,
        with_data=keys if keeps_data(chosen.key, drawn.pods) else (),
    )
