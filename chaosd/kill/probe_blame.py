"""Which kills a failing probe is put on, and for which its ``onFailure`` applies. Pure."""

from collections.abc import Mapping, Sequence
from datetime import datetime

from msgspec import Struct
from msgspec.structs import replace

from chaosd.config.model import Configuration, Probe, ProbeTime
from chaosd.ledger.ledger import PROBED, Intent, Ledger, Result, StepState
from chaosd.probes.judge import Answer, failures, probes_of_policy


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
        blamed = {intent.id for intent in _blamed_kills(intents, probe, since, now)}
        for failure in of_probe:
            if failure.intent.id in blamed:
                new.append(replace(failure, is_blamed=True))
            elif _needs_precaution(failure, intents, since, now):
                new.append(failure)
    return sorted(new, key=lambda failure: not failure.is_blamed)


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
