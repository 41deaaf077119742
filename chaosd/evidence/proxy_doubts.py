"""Withdraws earlier passes of a workload once a kill shows that they tested only its proxy.

For example, three evictions passed because ``/index.html`` always answered. Then a freeze shows
that nginx in the same pod answers that path even while the application hangs. That *refutes* the
test request, and those three kills count as RECOVERED instead of SURVIVED from then on. The report
applies this to each workload's kills, and so does a policy's ``after``, which demands a pass.

Each kill stores a ``Proxied``: the proxy's container, a hash of the test request, and its *reach*
(whether the request got through to the application). A request is trusted again once a crash or
freeze sees it fail, after 90 days, or when the workload's *setup* changes: the part of its manifest
that decides how it takes a failure. A ``Revision`` identifies the setup and the release.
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
    """What the kills of one workload saw of its proxy. They must be given oldest first."""

    def __init__(self, kills: Iterable[tuple[Revision, Proxied | None]]) -> None:
        self._proxies: dict[Revision, str] = {}
        """The name of the proxy's container, by setup."""
        self._reaches: dict[tuple[Revision, str], Reach] = {}
        """The last clear reach of each request, by setup and request. The newest is last."""
        for revision, proxied in kills:
            if proxied is None:
                continue
            setup = replace(revision, release="", template_hash="")
            if proxied.container:
                self._proxies[setup] = proxied.container
            # Only these two are proof: the request was answered, or it failed, while the
            # application was down.
            if proxied.request and proxied.reach in (Reach.REFUTED, Reach.SHOWN):
                self._reaches.pop((setup, proxied.request), None)  # to move it to the end
                self._reaches[setup, proxied.request] = proxied.reach

    def refuted_requests(self, setup: Revision) -> frozenset[str]:
        """Return the hashes of the requests that the proxy of this setup answers by itself."""
        newest = {
            request: reach
            for (then, request), reach in self._reaches.items()
            if has_same_setup(then, setup)
        }
        return frozenset(request for request, reach in newest.items() if reach is Reach.REFUTED)

    def correct(
        self, setup: Revision, method: Method | None, proxied: Proxied | None
    ) -> Proxied | None:
        """Return what a kill's pass really reached; None if the pass stands, or there is none.

        ``method`` and ``proxied`` come from :func:`method_of_pass` and :func:`proxy_of`.
        """
        if method is None:
            return None
        refuted = self.refuted_requests(setup)
        if proxied:
            return replace(proxied, reach=Reach.DISCREDITED) if proxied.request in refuted else None
        # This pass names neither a proxy nor its request, so go by the other kills of its setup.
        proxies = (name for then, name in self._proxies.items() if has_same_setup(then, setup))
        proxy = next(proxies, None)
        # The owner's path may have been any of the refuted requests.
        if method is Method.PATH:
            return Proxied(Reach.DISCREDITED, proxy) if refuted else None
        # Any other method may have used the proxy's own probe.
        return Proxied(Reach.NO_REQUEST, proxy) if proxy else None


def method_of_pass(assessed: WorkloadAssessment) -> Method | None:
    """Return how chaosd called a workload's Service in a pass that a proxy could have faked.

    Returns None for any other kill.
    """
    main = assessed.checks.main
    if main.result.is_unproxied:
        return None
    # A pass that rests on a witness (the owner's own client), or on another check, is safe.
    is_only_proof = isinstance(main, ServingCheck) and assessed.witnessed is None
    return main.result.method if is_only_proof and assessed.has_withstood else None


def proxy_of(assessed: WorkloadAssessment) -> Proxied | None:
    """Return what a kill's test requests saw of a proxy, even if they didn't decide the kill."""
    return (assessed.shown.outage or assessed.checks.main.result).proxied


def without_false_passes(assessments: list[WorkloadAssessment]) -> list[WorkloadAssessment]:
    """Judge the kills of one workload again, each in the light of the others, in the same order."""
    if not any(map(proxy_of, assessments)):
        return assessments
    oldest_first = sorted(assessments, key=lambda assessed: assessed.at)
    doubts = ProxyDoubts((assessed.revision, proxy_of(assessed)) for assessed in oldest_first)
    return [_withdraw_if_false(assessed, doubts) for assessed in assessments]


def _withdraw_if_false(assessed: WorkloadAssessment, doubts: ProxyDoubts) -> WorkloadAssessment:
    """Turn a pass that tested only the proxy into RECOVERED. Return any other kill as it is."""
    proxied = doubts.correct(assessed.revision, method_of_pass(assessed), proxy_of(assessed))
    if proxied is None:
        return assessed
    # Rebuild the measurement too, so that the result explains why it is no pass.
    main = assessed.checks.main
    shown = replace(main.shown, checks={main.workload: replace(main.result, proxied=proxied)})
    measurement = weigh((dataclasses.replace(main, shown=shown), *assessed.measurement.reported))
    return replace(assessed, outcome=Outcome.RECOVERED, measurement=measurement)
