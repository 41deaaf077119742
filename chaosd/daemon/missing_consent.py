"""Find what the policies spare for want of consent, for ``chaosd check --cluster``.

It asks the targets as an attempt does, and needs no ledger. So it works before an upgrade.
"""

from collections.abc import Iterator, Mapping
from datetime import datetime

from msgspec import Struct

from chaosd.config.model import Configuration, TargetKind
from chaosd.k8s.data import is_stateful_set
from chaosd.reasons import Reason, Reasons, has_permanent, is_only_unchecked
from chaosd.text import several
from chaosd.victims.consent import CONSENT_CODES, may_stop_abruptly
from chaosd.victims.target import Candidate, Examined, Scope, Target

_MAX_EXAMINED = 300
"""Each candidate costs several requests."""
_MAX_LINES = 10


class Unconsented(Struct, frozen=True):
    """A workload, pod, node or component that a policy spares, with the consent that it lacks."""

    policy: str
    workload: str
    reason: Reason


class MissingConsent(Struct, frozen=True):
    """What is ``spared``. ``unchecked`` counts the candidates that were too many, or blocked."""

    spared: tuple[Unconsented, ...] = ()
    unchecked: int = 0

    def describe(self) -> Iterator[str]:
        """Yield a few lines, however many are spared."""
        if self.spared:
            yield f"Spared until somebody consents: {len(self.spared):,}"
        for each in self.spared[:_MAX_LINES]:
            yield f"  {each.policy}: {each.workload}: {each.reason.text}"
        if more := len(self.spared[_MAX_LINES:]):
            yield f"  and {more:,} more. To see all, add: --output json"
        if self.unchecked:
            yield (
                f"Consent wasn't checked for {several(self.unchecked, 'candidate')}."
                " To check one: chaosd explain NAME"
            )


def find_missing_consent(
    configuration: Configuration, targets: Mapping[TargetKind, Target], now: datetime
) -> MissingConsent:
    """Examine the candidates of the policies that may need consent. Raises CallFailed."""
    spared: list[Unconsented] = []
    examined = unchecked = 0
    for policy in configuration.policies:
        if policy.target not in (TargetKind.POD, TargetKind.NODE, TargetKind.CONTROL_PLANE):
            continue
        # A graceful eviction can only erase the data of a StatefulSet.
        is_graceful = policy.target is TargetKind.POD and not may_stop_abruptly(policy)
        scope = Scope(configuration, policy, now)
        target = targets[policy.target]
        for candidate in {each.key: each for each in target.candidates(scope, None)}.values():
            if is_graceful and not is_stateful_set(candidate.workload):
                continue
            if has_permanent(_split(candidate.reasons)[1]):
                continue
            findings = Examined(candidate.reasons)
            if not _split(candidate.reasons)[0]:
                if examined == _MAX_EXAMINED:
                    unchecked += 1
                    continue
                examined += 1
                findings = _examine(target, scope, candidate)
            missing, others = _split(findings.reasons)
            # Consent is examined last, so any reason that may pass can hide the want of it.
            if others and not (missing or has_permanent(others) or is_only_unchecked(others)):
                unchecked += 1
            spared += (Unconsented(policy.name, candidate.key, reason) for reason in missing)
            spared += (
                Unconsented(policy.name, pod, reason)
                for pod, reasons in findings.staying.items()
                for reason in _split(reasons)[0]
            )
    return MissingConsent(tuple(spared), unchecked)


def _split(reasons: Reasons) -> tuple[Reasons, Reasons]:
    """Return the reasons that ask for consent, and the others."""
    missing = tuple(reason for reason in reasons if reason.code in CONSENT_CODES)
    return missing, tuple(reason for reason in reasons if reason not in missing)


def _examine(target: Target, scope: Scope, candidate: Candidate) -> Examined:
    """Examine its first victim that isn't ruled out already."""
    victims = target.victims(scope, candidate)
    if victim := next((each for each in victims if not each.reasons), None):
        return target.examine(scope, victim)
    return Examined(victims[0].reasons)
