"""Sample a freeze: the Service check, judged by the policy's tolerance."""

from typing import override

from chaosd.kill.measurement_plan import Subject
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Shown
from chaosd.measure.client.dial import Start
from chaosd.measure.freeze.samples import FreezeSamples
from chaosd.measure.results import with_check
from chaosd.measure.service.sampler import ServiceSampler


class FreezeSampler(ServiceSampler):
    """All samples of one freeze, which hits a single workload."""

    _samples: FreezeSamples | None = None  # stays None if its Service can't be read

    @override
    def _begin_service(self, subject: Subject, start: Start) -> FreezeSamples:
        self._samples = FreezeSamples(self._api, subject, start, self._sockets)
        return self._samples

    @override
    def _add_checks(self, shown: Shown, intent: Intent) -> Shown:
        if self._samples is None or (observed := self._samples.observed()) is None:
            return shown
        check, of_pod = self._samples.check_freeze(observed, intent.victim.container)
        return with_check(of_pod, intent.workload, check)
