"""Collect what the policies spare until a fix or a consent, for ``chaosd check --cluster``."""

from collections.abc import Iterator
from datetime import datetime

from msgspec import Struct

from chaosd.config.model import Configuration, Policy
from chaosd.daemon.wiring import Connection
from chaosd.k8s.seen import Seen
from chaosd.outputs.pages.outlook import Outlook, outlook
from chaosd.reasons import Reason, has_permanent
from chaosd.review.preview import Previewed
from chaosd.text import several
from chaosd.victims.consent import CONSENT_CODES, may_need_consent
from chaosd.victims.target import Candidate, Examined, Scope, Target

_MAX_LINES = 10


class Unconsented(Struct, frozen=True):
    """A workload, pod, node or component that a policy spares, with the consent that it lacks."""

    policy: str
    workload: str
    reason: Reason


class MissingConsent(Struct):
    """What is ``spared``. ``unchecked`` counts the candidates that were too many, or blocked."""

    spared: list[Unconsented] = []
    unchecked: int = 0

    def note(self, policy: Policy, candidate: Candidate) -> None:
        """Add one of a policy's candidates."""
        if has_permanent(tuple(it for it in candidate.reasons if not _is_listed(it))):
            return
        examined = candidate.examined if isinstance(candidate, Previewed) else Examined()
        missing = [
            Unconsented(policy.name, name, reason)
            for name, reasons in {candidate.key: candidate.reasons, **examined.staying}.items()
            for reason in reasons
            if _is_listed(reason)
        ]
        self.spared += missing
        # Consent is examined last, so any reason that may pass can hide the want of it.
        if not (missing or examined.victim) and may_need_consent(policy):
            self.unchecked += 1

    def describe(self) -> Iterator[str]:
        """Yield a few lines, however many are spared."""
        if self.spared:
            yield f"Spared until a fix or a consent: {len(self.spared):,}"
        for each in self.spared[:_MAX_LINES]:
            yield f"  {each.policy}: {each.workload}: {each.reason.text}"
        if more := len(self.spared[_MAX_LINES:]):
            yield f"  and {more:,} more. To see all, add: --output json"
        if self.unchecked:
            yield (
                f"Consent wasn't checked for {several(self.unchecked, 'candidate')}."
                " To check one: chaosd explain NAME"
            )


def _is_listed(reason: Reason) -> bool:
    """To repeat a known failure needs consent too: ``chaosd forgive``."""
    return reason.code in CONSENT_CODES or reason.facts.awaits_fix


def read_outlook(
    configuration: Configuration, connection: Connection, now: datetime, most: int | None = None
) -> tuple[Outlook, MissingConsent]:
    """Examine the candidates once, for both answers. Raises CallFailed."""
    previews, consent = connection.previews(), MissingConsent()

    def read_and_note(scope: Scope, target: Target) -> Iterator[Candidate]:
        seen = Seen()
        for candidate in previews.read(scope, target):
            if seen.add(candidate.key):  # a list may have to be started again
                consent.note(scope.policy, candidate)
            yield candidate

    return outlook(configuration, connection.targets, now, read_and_note, most), consent
