"""Withdraws earlier passes of a workload once a kill shows that they tested only its proxy.

For example, three evictions passed because ``/index.html`` always answered. Then a freeze shows
that nginx answers that path even while the application hangs. Those three count as RECOVERED from
then on. Like all evidence, this holds only until the workload's setup changes.

The request is also trusted again once a crash or freeze sees it fail, or after 90 days.
"""

import dataclasses
from collections.abc import Iterable

from msgspec.structs import replace

from chaosd.evidence.checks.service import ServingCheck
from chaosd.evidence.measurement import weigh
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.revision import has_same_setup
from chaosd.ledger.ledger import Revision
from chaosd.ledger.proxied import Proxied, Reach
from chaosd.ledger.shown import Method


class ProxyDoubts:
    """What the kills of one workload, oldest first and each with its setup, saw of its proxy."""

    def __init__(self, seen: Iterable[tuple[Revision, Proxied | None]]) -> None:
        self._fronts: dict[Revision, str] = {}
        self._reaches: dict[tuple[Revision, str], Reach] = {}  # by request, the newest last
        for revision, proxied in seen:
            if proxied is None:
                continue
            setup = replace(revision, release="")
            if proxied.container:
                self._fronts[setup] = proxied.container
            if proxied.request and proxied.reach in (Reach.REFUTED, Reach.SHOWN):
                self._reaches.pop((setup, proxied.request), None)
                self._reaches[setup, proxied.request] = proxied.reach

    def refuted_requests(self, setup: Revision) -> frozenset[str]:
        """The hashes of the requests that the proxy answers by itself."""
        newest = {
            request: reach
            for (then, request), reach in self._reaches.items()
            if has_same_setup(then, setup)
        }
        return frozenset(request for request, reach in newest.items() if reach is Reach.REFUTED)

    def correct(
        self, setup: Revision, method: Method | None, proxied: Proxied | None
    ) -> Proxied | None:
        """What a pass by ``method`` really reached; None if it stands."""
        if method is None:
            return None
        refuted = self.refuted_requests(setup)
        if proxied:
            return replace(proxied, reach=Reach.DISCREDITED) if proxied.request in refuted else None
        # This pass names neither a proxy nor its request, so it may have used the proxy's probe.
        fronts = (name for then, name in self._fronts.items() if has_same_setup(then, setup))
        front = next(fronts, None)
        if method is Method.PATH:
            return Proxied(Reach.DISCREDITED, front) if refuted else None
        return Proxied(Reach.NO_REQUEST, front) if front else None


def method_of_pass(assessed: WorkloadAssessment) -> Method | None:
    """The method of its Service check, if it has withstood that alone, maybe through a proxy."""
    main = assessed.checks.main
    is_alone = isinstance(main, ServingCheck) and assessed.witnessed is None
    if main.result.is_unproxied:
        return None
    return main.result.method if is_alone and assessed.has_withstood else None


def proxy_of(assessed: WorkloadAssessment) -> Proxied | None:
    """What its Service check saw of a proxy, even if that check was only reported."""
    return (assessed.shown.outage or assessed.checks.main.result).proxied


def without_false_passes(assessments: list[WorkloadAssessment]) -> list[WorkloadAssessment]:
    """Judge the kills of one workload again, each in the light of the others."""
    if not any(map(proxy_of, assessments)):
        return assessments
    in_order = sorted(assessments, key=lambda assessed: assessed.at)
    doubts = ProxyDoubts((assessed.revision, proxy_of(assessed)) for assessed in in_order)
    return [
        _corrected(each, doubts.correct(each.revision, method_of_pass(each), proxy_of(each)))
        for each in assessments
    ]


def _corrected(assessed: WorkloadAssessment, proxied: Proxied | None) -> WorkloadAssessment:
    if proxied is None:
        return assessed
    main = assessed.checks.main
    shown = replace(main.shown, checks={main.workload: replace(main.result, proxied=proxied)})
    measurement = weigh((dataclasses.replace(main, shown=shown), *assessed.measurement.reported))
    return replace(assessed, outcome=Outcome.RECOVERED, measurement=measurement)
