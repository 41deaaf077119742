"""Tells the reader of a pass what wasn't tested and how to test it, so that they don't overrate it.

For example: "Not tested: whether it lost data. To test that, run a client that writes and reads
back (a witness)". Only the most important blind spot gets a step.
"""

from collections.abc import Iterator

from chaosd.evidence.assessment import Assessment
from chaosd.evidence.coverage import Blind, BlindSpot
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.workload_names import name_worst_first
from chaosd.text import as_sentence

_QUESTIONS = {
    "data": "whether it lost data",
    "replicas": "whether its replicas were up to date",
    "replicas catching up": "whether its replicas caught up afterwards",
    "callers": "whether it answered requests",
    "clients": "whether its clients saw errors",
    "sessions": "whether its users lost their sessions",
    "its jobs": "whether it lost any work in progress",
    "responses": "whether requests get a good response",
    "error responses": "real pages, which can fail while a health check answers",
    "requests in flight": "whether a stopping pod finishes its requests",
    "reconnecting": "whether it reconnects to the dependency",
    "the failover": "how soon another pod takes over as the leader",
    "the application": "the application itself",
    "load balancer": "requests through its load balancer",
    "open gRPC channels": "whether connected gRPC clients leave a frozen pod",
    "open connections": "whether connected clients leave a frozen pod",
}
"""Spells out the short names that tables and JSON have. Other names are clear as they are."""


def find_worst_blind_spot(assessment: Assessment) -> BlindSpot:
    """Choose the most important blind spot.

    Data comes first, then those of the deciding workload, since they limit the outcome. Whether
    it answers real requests at all matters more than those in flight.
    """
    deciding = assessment.deciding
    own = deciding.coverage.blind_spots if deciding else ()
    spots = (*own, *assessment.blind_spots)
    worst = min(spots, key=lambda spot: spot.code is not Blind.DATA)
    if worst.code not in (Blind.IN_FLIGHT, Blind.SESSIONS):
        return worst
    return next((spot for spot in spots if spot.code is Blind.REQUESTS), worst)


def describe_untested(assessment: Assessment, workload: str) -> Iterator[str]:
    """Yield sentences on the most important blind spot and how to test it, and then on the rest.

    A command is the only step, and comes last, so that it can be copied.
    """
    worst = find_worst_blind_spot(assessment)
    whose = "" if worst.workload == workload else f" for {worst.workload}"
    if worst.command:
        yield from _describe_others(assessment, worst, workload)
        users = "users" if worst.workload == workload else f"the users of {worst.workload}"
        yield f"To test what {users} get, name a page that they request: {worst.command}"
        return
    yield f"Not tested{whose}: {spell_out(worst)}."
    yield from describe_how_to_test(worst)
    rest = [spot for spot in assessment.blind_spots if spot != worst]
    if same := [spell_out(spot) for spot in rest if spot.workload == worst.workload]:
        yield f"Also not tested: {'; '.join(same)}."
    yield from _describe_others(assessment, worst, workload)


def _describe_others(assessment: Assessment, worst: BlindSpot, workload: str) -> Iterator[str]:
    others = {spot.workload for spot in assessment.blind_spots} - {worst.workload, workload}
    hit = [assessed for name, assessed in assessment.workloads.items() if name in others]
    if worst.command:
        if without_pass := [each for each in hit if each.outcome is not Outcome.SURVIVED]:
            yield f"{name_worst_first(without_pass)} got no pass either."
    elif any(assessed.outcome is not Outcome.SURVIVED for assessed in hit):
        yield f"chaosd didn't fully test {name_worst_first(hit)} either."
    elif hit:
        yield "To see what wasn't tested in the other workloads, run: chaosd report"


def describe_how_to_test(spot: BlindSpot) -> Iterator[str]:
    """Yield a sentence on how to test a blind spot, or on why chaosd can't, if either is known."""
    if spot.command:
        yield f"To test that, name a page that users request: {spot.command}"
    elif spot.step:
        # For a caller that stays on a frozen pod, the step may be a fix instead of a test.
        label = "Next:" if spot.code is Blind.OPEN_CHANNELS else "To test that,"
        yield f"{label} {spot.step.removesuffix('.')}."
    elif spot.why:
        yield as_sentence(spot.why)


def spell_out(spot: BlindSpot) -> str:
    """Name a blind spot in words that follow "Not tested:"."""
    return _QUESTIONS.get(spot.what, spot.what)
