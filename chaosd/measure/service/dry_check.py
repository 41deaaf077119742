"""Take the Service check's baseline without a kill, so that an owner can try a path."""

from collections import Counter
from threading import Event

from msgspec import Struct

from chaosd.api_client.api import Api
from chaosd.evidence.noise_rule import hides_limit
from chaosd.kill.measurement_plan import BASELINE, Subject
from chaosd.ledger.request_path import quotable_path
from chaosd.ledger.shown import Method
from chaosd.measure.client.dial import TRY_TIMEOUT, StartThread
from chaosd.measure.service.baseline import LONG_BASELINE
from chaosd.measure.service.kept_serving import baseline_problem, why_odd_baseline
from chaosd.measure.service.service_samples import ServiceSamples
from chaosd.measure.shutdown.stop_and_start import Sample
from chaosd.measure.timing import pause_after

_MAX_ANSWERS = 10


class DryCheck(Struct, frozen=True, rename="camel"):
    """What the test requests to a workload got.

    ``answers`` counts the most frequent ones. ``problem`` says why a kill would show less than
    ``method`` can. ``why`` says why there is no better method.
    """

    workload: str
    service: str
    port: str
    method: Method
    path: str | None
    answers: dict[str, int]
    problem: str | None
    why: str | None
    routed_path: str | None
    is_health_check: bool


def run_dry_check(api: Api, subject: Subject, start: StartThread) -> DryCheck:
    """Send what precedes a kill, for at most about 20 seconds. Raises CallFailed."""
    clock = api.clock
    samples = ServiceSamples(api, subject, None, start, longest_baseline=LONG_BASELINE)
    began = clock.boot()
    try:
        while samples.is_dialing and (passed := clock.boot() - began) < LONG_BASELINE + TRY_TIMEOUT:
            samples.give_up_if_failing()
            samples.take_snapshot()
            if samples.recheck_due <= clock.boot():
                samples.destination.recheck()
            if passed >= BASELINE and not (samples.awaits_first_try or samples.has_short_baseline):
                break
            Event().wait(clock.real(pause_after(clock, None)))
    finally:
        samples.stop()
    tries = samples.finished_tries()
    route, serving = samples.route, samples.serving
    request = route.request
    return DryCheck(
        str(subject.workload),
        serving.service,
        serving.shown_port,
        route.method,
        quotable_path(request.path) if request and not request.grpc else None,
        dict(Counter(map(_describe, tries)).most_common(_MAX_ANSWERS)),
        _find_problem(samples, tries),
        route.why if route.why and tries else None,
        serving.routed_path,
        is_health_check=request is not None and samples.pod.is_health_check(request.path),
    )


def _describe(tried: Sample) -> str:
    return tried.describe() if tried.error or tried.status else "connected"


def _find_problem(samples: ServiceSamples, tries: list[Sample]) -> str | None:
    route, destination = samples.route, samples.destination
    if destination.why_diverted:
        return destination.why_diverted.text
    if route.method is Method.ENDPOINTS:
        return route.why
    if samples.subject.path is not None and route.method is not Method.PATH:
        return route.why or f"port {samples.serving.shown_port} speaks gRPC, which has no paths"
    if route.method is Method.PATH and not samples.has_given_up:
        noise = sum(tried.may_be_noise for tried in tries)
        if hides_limit(noise, len(tries)):
            return "so many errors could hide an outage"
        tries = [tried for tried in tries if not tried.may_be_noise]
    if why := why_odd_baseline([tried for tried in tries if not tried.error], route.method):
        return why.text
    if why := baseline_problem(tries, route.method):
        return why.text if why.cause else destination.why_unread or _name_failure(samples, tries)
    return None


def _name_failure(samples: ServiceSamples, tries: list[Sample]) -> str:
    if samples.baseline_error != samples.first_error:  # it has found the likely cause
        return samples.baseline_error or ""
    has_failed = any(tried.error for tried in tries)
    return "test requests fail without a kill" if has_failed else "too few test requests ended"
