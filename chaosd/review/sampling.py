"""Records whether a kill is sampled, so that a missing result has its reason."""

from collections.abc import Mapping

from chaosd.actions import facts_of_policy
from chaosd.config.model import Policy, TargetKind
from chaosd.evidence.selection.dead_ends import hash_check_settings
from chaosd.history.records import Kill
from chaosd.kill.context import Context
from chaosd.kill.measurement_plan import allows_measuring, why_turned_off
from chaosd.ledger.ledger import Intent, Ledger
from chaosd.ledger.rules import note_shown
from chaosd.ledger.sampling import Sampling
from chaosd.ledger.shown import CheckCause, ServiceCheck, Shown


def describe_sampling(
    policy: Policy, workload: str, annotations: Mapping[str, str], *, has_started: bool
) -> Shown:
    """Build what a new intent says about its check. ``annotations`` are the workload's."""
    if has_started:
        settings = hash_check_settings(policy, annotations)
        return Shown(sampling=Sampling.STARTED, check_settings=settings)
    if policy.dry_run or policy.target not in (TargetKind.POD, TargetKind.NODE):
        return Shown()
    if facts_of_policy(policy).isolates and (switch := why_turned_off(policy, annotations)):
        # Without requests an idle pod sends no packets, and would seem not to use the dependency.
        why = f"{switch}, so chaosd sent no requests and did not watch the pod"
        return Shown(checks={workload: ServiceCheck(why=why, cause=CheckCause.TURNED_OFF)})
    if not policy.shutdown_probe:
        return Shown(sampling=Sampling.OFF_IN_POLICY)
    if policy.target is TargetKind.NODE:
        return Shown(sampling=Sampling.NO_SUBJECT)
    return Shown(sampling=None if allows_measuring(annotations) else Sampling.OFF_BY_OWNER)


def note_lost_samples(context: Context, ledger: Ledger) -> None:
    """Mark the kills whose sampler is gone, so that nobody waits for their results."""
    meter = context.instruments.kill_meter
    if meter is None:
        return
    lost = [
        intent.id
        for intent in ledger.all_intents()
        if _awaits_sampler(intent) and not meter.is_sampling(intent)
    ]

    def note(ledger: Ledger) -> Ledger:
        for key in lost:
            if (intent := ledger.find(key)) and _awaits_sampler(intent):  # it may have just ended
                ledger = note_shown(ledger, key, Shown(sampling=Sampling.LOST))
        return ledger

    if lost:
        context.try_change("write down lost measurements", note)


def _awaits_sampler(intent: Intent) -> bool:
    return intent.shown.awaits_sampler and intent.result is not None and Kill.of(intent) is not None
