"""Which kills a failing probe is put on, and for which its ``onFailure`` applies. Pure."""

import math
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime

from msgspec import Struct
from msgspec.structs import replace

from chaosd.config.model import ALERTS, Configuration, Probe, ProbeTime, TargetKind
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import PROBED, Intent, Ledger, Result, StepState
from chaosd.ledger.other_alert import MAX_NAME_LENGTH, OtherAlert
from chaosd.ledger.rules import put_intent
from chaosd.probes.judge import Alert, Answer, failures, probes_of_policy


def probe_phase(intent: Intent, now: datetime) -> ProbeTime | None:
    """Return which probes must hold now because of this intent's kill, or None.

    ``during`` probes apply until its deadline, and ``after`` probes for the next two minutes.
    Metrics arrive late: most workloads have recovered before anything shows in them.
    """
    killed = any(step.state is StepState.KILLED for step in intent.steps)
    if not killed and intent.result is not Result.KILLED:
        return None
    if now < intent.recover_by:
        return "during"
    return "after" if now < intent.recover_by + PROBED else None


class ProbeFailure(Struct, frozen=True):
    """A probe that fails while it must hold because of ``intent``.

    Only a kill that ``is_blamed`` loses its pass. For the others, ``onFailure`` is a precaution.
    """

    intent: Intent
    probe: Probe
    detail: str
    is_blamed: bool


def new_probe_failures(
    configuration: Configuration, ledger: Ledger, answers: Mapping[str, Answer], now: datetime
) -> list[ProbeFailure]:
    """List the failures to record or act on. Blamed kills come first, so that a halt names one."""
    watched = [
        (intent, phase) for intent in ledger.all_intents() if (phase := probe_phase(intent, now))
    ]
    failing: dict[str, list[ProbeFailure]] = {}
    for intent, phase in watched:
        for probe, detail in failures(configuration, intent.policy, answers, now, phase):
            if probe.name not in intent.probes:
                failure = ProbeFailure(intent, probe, detail, is_blamed=False)
                failing.setdefault(probe.name, []).append(failure)
    new = []
    for name, of_probe in failing.items():
        probe, since = of_probe[0].probe, answers[name].since
        intents = [
            intent
            for intent in ledger.all_intents()
            if probe in probes_of_policy(configuration, intent.policy)
        ]
        blamed = _blame(answers[name], intents, probe, now)
        for failure in of_probe:
            if failure.intent.id in blamed:
                new.append(replace(failure, detail=blamed[failure.intent.id], is_blamed=True))
            elif _needs_precaution(failure, intents, since, now):
                new.append(failure)
    return sorted(new, key=lambda failure: not failure.is_blamed)


def _blame(
    answer: Answer, intents: Sequence[Intent], probe: Probe, now: datetime
) -> dict[str, str]:
    """Return what each blamed kill is blamed for, by its id."""
    if not answer.alerts:
        return {it.id: answer.detail for it in _blamed_kills(intents, probe, answer.since, now)}
    blamed: dict[str, str] = {}
    # Each alert has its own suspects: it may have begun after another, or in another namespace.
    for alert in answer.alerts:
        concerned = [intent for intent in intents if _concerns(alert, intent)]
        # It began when it became pending. A later kill may have been what made it fire.
        for at in (alert.began, max(alert.began, answer.since)):
            for intent in _blamed_kills(concerned, probe, at, now):
                blamed.setdefault(intent.id, alert.detail)
    return blamed


def _concerns(alert: Alert, intent: Intent) -> bool:
    """Whether an alert is about a kill's victim. All rely on etcd and the control plane."""
    # Their own alerts often have the namespace of an exporter.
    is_shared = intent.target in (TargetKind.ETCD, TargetKind.CONTROL_PLANE)
    return is_shared or alert.concerns(intent.victim.namespace)


def new_other_alerts(
    configuration: Configuration, ledger: Ledger, answers: Mapping[str, Answer], now: datetime
) -> Iterator[tuple[Intent, OtherAlert]]:
    """Yield the kills whose record lacks something of other namespaces' alerts, with the update."""
    for intent in ledger.all_intents():
        phase = probe_phase(intent, now)
        if phase is None or intent.is_abridged:
            continue
        failing = failures(configuration, intent.policy, answers, now, phase)
        if not any(probe.name == ALERTS for probe, _ in failing):
            continue
        others = [it for it in answers[ALERTS].alerts if not _concerns(it, intent)]
        if others and (noted := _add_alerts(intent, others)) != intent.other_alert:
            yield intent, noted


def _add_alerts(intent: Intent, oldest_first: Sequence[Alert]) -> OtherAlert:
    """Keep the alert that began first, because it decides whether the kill can pass."""
    alert, known = oldest_first[0], intent.other_alert
    began = math.floor((alert.began - intent.reserved_at).total_seconds())
    first = OtherAlert(began, alert.name[:MAX_NAME_LENGTH], alert.namespaces[0][:MAX_NAME_LENGTH])
    if known and known.began <= began:
        first = known
    lost_pods = {WorkloadKey.parse(workload).namespace for workload in intent.taken}
    hit = lost_pods & {namespace for each in oldest_first for namespace in each.namespaces}
    return replace(first, hit=tuple(sorted(hit.union(known.hit if known else ()))))


def note_other_alert(ledger: Ledger, intent_id: str, alert: OtherAlert) -> Ledger:
    """Store what :func:`new_other_alerts` has found."""
    intent = ledger.find(intent_id)
    if intent is None or intent.is_abridged:
        return ledger
    return put_intent(ledger, replace(intent, other_alert=alert))


def _blamed_kills(
    intents: Sequence[Intent], probe: Probe, since: datetime, now: datetime
) -> list[Intent]:
    """Choose the kills that were under way when the failure began, or else the last one."""
    suspects = [intent for intent in intents if _is_suspect(intent, probe, since, now)]
    begun = [intent for intent in suspects if intent.reserved_at <= since]
    if not begun:  # a probe is dated when it is asked, and a kill can begin before its answer
        return suspects
    under_way = [intent for intent in begun if (intent.closed_at or since) >= since]
    return under_way or [max(begun, key=lambda intent: (intent.closed_at, intent.reserved_at))]


def _is_suspect(intent: Intent, probe: Probe, since: datetime, now: datetime) -> bool:
    """Whether the failure is on this kill's record, or still can be."""
    if intent.unsettled and not intent.dry_run:
        return True  # a helper may have struck, and not yet reported
    # A kill keeps its blame when its time is up, or an older one would inherit it.
    phase = probe_phase(intent, since if probe.name in intent.probes else now)
    return phase is not None and (phase in probe.when or "after" in probe.when)


def _needs_precaution(
    failure: ProbeFailure, intents: Sequence[Intent], since: datetime, now: datetime
) -> bool:
    """Whether ``onFailure`` applies without blame: until the deadline, or for the newest kill."""
    intent, probe = failure.intent, failure.probe
    if probe.on_failure == "record" or probe.name in intent.stopped_by_probes:
        return False
    later = (other for other in intents if intent.reserved_at < other.reserved_at <= since)
    return now < intent.recover_by or not any(probe_phase(other, now) for other in later)
