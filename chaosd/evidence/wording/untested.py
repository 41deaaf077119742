"""Tells the reader of a pass what wasn't tested and how to test it, so that they don't overrate it.

Each way to measure a kill has *blind spots*: test connections, for example, can't show lost data. A
kill's ``Assessment`` lists them for each workload, each with the step that would test it if there
is one. This module chooses the most important for the last line of a result, and words single ones
for the report. Only that one gets a step, so that the reader has one thing to do.

For example: "Not tested: whether it lost data. To test that, run a client that writes and reads
back (a witness)".
"""

from collections.abc import Iterator

from chaosd.evidence.assessment import Assessment
from chaosd.evidence.coverage import BlindSpot, BlindSpotKind
from chaosd.evidence.next_steps import Step
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.workload_names import name_worst_first
from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.text import as_sentence

_PAGE_STEPS: dict[str | None, str] = {
    Step.ADD_PATH.text(): f" in the workload's annotation {CHECK_PATH}.",
    Step.OTHER_PATH.text(): (
        f", and that no Kubernetes probe requests, in the annotation {CHECK_PATH}."
    ),
}
"""How the request for a page ends, by its step, if chaosd knows no page to suggest."""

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
    """Choose the most important blind spot of a kill, which must have at least one."""
    # The spots of the workload that decided the outcome come first, since they limit it.
    deciding = assessment.deciding
    own = deciding.coverage.blind_spots if deciding else ()
    spots = (*own, *assessment.blind_spots)
    # Unchecked data outranks them, whichever workload has it.
    worst = next((spot for spot in spots if spot.code is BlindSpotKind.DATA), spots[0])
    # Whether real requests are answered at all matters more than those in flight, or sessions.
    if worst.code in (BlindSpotKind.IN_FLIGHT, BlindSpotKind.SESSIONS):
        return next((spot for spot in spots if spot.code is BlindSpotKind.REQUESTS), worst)
    return worst


def describe_untested(assessment: Assessment, workload: str) -> Iterator[str]:
    """Yield sentences on the most important blind spot and how to test it, and on the rest.

    ``workload`` is the one in the result's headline. Any other is named.
    """
    worst = find_worst_blind_spot(assessment)
    other_names = {spot.workload for spot in assessment.blind_spots} - {worst.workload, workload}
    others = [assessed for name, assessed in assessment.workloads.items() if name in other_names]
    without_pass = [assessed for assessed in others if assessed.outcome is not Outcome.SURVIVED]
    # Naming a page to request is the only step. It comes last, so that a command can be copied.
    lacks_requests = worst.code in (BlindSpotKind.REQUESTS, BlindSpotKind.CALLERS)
    if worst.command or (lacks_requests and worst.step in _PAGE_STEPS):
        if without_pass:
            yield f"{name_worst_first(without_pass)} got no pass either."
        users = "users" if worst.workload == workload else f"the users of {worst.workload}"
        how = f": {worst.command}" if worst.command else _PAGE_STEPS[worst.step]
        if worst.step == Step.OTHER_PATH.text():
            yield f"A Kubernetes probe requests the path in {CHECK_PATH}, so it is a health check."
        yield f"To test what {users} get, name a page that they request{how}"
        return
    whose = "" if worst.workload == workload else f" for {worst.workload}"
    yield f"Not tested{whose}: {spell_out(worst)}."
    yield from describe_how_to_test(worst)
    rest = [spot for spot in assessment.blind_spots if spot != worst]
    if same := [spell_out(spot) for spot in rest if spot.workload == worst.workload]:
        yield f"Also not tested: {'; '.join(same)}."
    if without_pass:
        yield f"chaosd didn't fully test {name_worst_first(others)} either."
    elif others:
        yield "To see what wasn't tested in the other workloads, run: chaosd report"


def describe_how_to_test(spot: BlindSpot) -> Iterator[str]:
    """Yield a sentence on how to test a blind spot, or on why chaosd can't, if either is known."""
    if spot.command:
        yield f"To test that, name a page that users request: {spot.command}"
    elif spot.step:
        # For a caller that stays on a frozen pod, the step may be a fix instead of a test.
        label = "Next:" if spot.code is BlindSpotKind.OPEN_CHANNELS else "To test that,"
        yield f"{label} {spot.step.removesuffix('.')}."
    elif spot.why:
        yield as_sentence(spot.why)


def spell_out(spot: BlindSpot) -> str:
    """Name a blind spot in words that follow "Not tested:"."""
    return _QUESTIONS.get(spot.what, spot.what)
