"""The properties. Each yields a sentence for each way in which a result breaks it."""

import re
from collections.abc import Iterator
from random import Random
from typing import NamedTuple

from msgspec.structs import replace

from tests.properties.cases import (
    HOLD,
    draw_case,
    has_honest_names,
    rename,
    worsen_other_views,
    worsen_pods,
)
from tests.properties.oracle import find_harm, find_hollow_test, is_harmless, is_only_health_check
from tests.properties.product import Result, run

_OUTPUTS = {
    # word: exit code, exit code with --no-strict, report, metric
    "survived": (0, 0, "survived", "survived"),
    "recovered": (4, 0, "recovered", "recovered"),
    "not survived": (3, 3, "failed", "notSurvived"),
    "lost data": (3, 3, "failed", "lostData"),
    "not measured": (4, 4, "unmeasured", "notMeasured"),
    "inconclusive": (4, 4, "untested", "inconclusive"),
}
_NONE_FAILED = re.compile(r"\bnone of [^.;]* failed|\banswered all \d", re.IGNORECASE)


class Trial(NamedTuple):
    """One kill, and the same one with fewer failed calls, if that was carried out too."""

    result: Result
    milder: Result | None = None


def run_trials(seed: int) -> Iterator[Trial]:
    """Run a case, then with more failed calls, and then also with other names or as a worker."""
    random = Random(seed)
    drawn = draw_case(random)
    worse = worsen_pods(drawn, random)
    milder = None
    for case in (drawn, worse, rename(worse, random)):
        result = run(case)
        yield Trial(result, milder if case is worse else None)
        yield from (Trial(run(other), result) for other in worsen_other_views(case, random))
        milder = result
    if not drawn.pod.check_path:
        case = random.choice((drawn, worse))
        yield Trial(run(replace(case, pod=replace(case.pod, runs_jobs=True))))


def find_violations(trial: Trial) -> Iterator[str]:
    """Check all properties."""
    result, milder = trial
    if milder and result.has_withstood and result.claim != milder.claim:
        yield f"more failed calls turned {milder.claim} into {result.claim}"
    if result.word == "not survived" and is_harmless(result.world, result.calls):
        yield "it failed without harm"
    yield from _check_pass(result)
    yield from _check_none_failed(result)
    yield from _check_outputs_agree(result)


def _check_pass(result: Result) -> Iterator[str]:
    if result.word == "survived" and is_only_health_check(result.world.case):
        yield "it passed by a health check, or by connections"
    if result.has_withstood:
        for view in find_harm(result.world, result.calls):
            yield f"it passed despite harm in {view}"
        for reason in find_hollow_test(result.world):
            yield f"it passed although {reason}"


def _check_none_failed(result: Result) -> Iterator[str]:
    """A result may say that none failed if none did, or if it names the errors that it excuses."""
    case = result.world.case
    errors = [
        call.answer
        for call in result.calls
        if call.view == "service" and call.answer.is_error
        if call.at < HOLD or case.action != "freeze"
    ]
    for sentence in re.split(r"\. ", result.cost):
        if not _NONE_FAILED.search(sentence):
            continue
        if "Ingress" in sentence:
            if case.at_door.seconds >= 0.4:
                yield "it says that none failed at the front door, but some did"
        elif errors and not re.search(r"\b5(0\d|xx)\b|doesn't count", result.cost):
            kind = "got an excused 503" if all(each.says_unready for each in errors) else "did"
            yield f"it says that none failed, but some {kind}"


def _check_outputs_agree(result: Result) -> Iterator[str]:
    word, world = result.word, result.world
    said = (result.exit_code, result.lenient_exit_code, result.report, result.metric)
    if said != _OUTPUTS[word]:
        yield f"the command says {word}, but its exit codes, the report and the metric say {said}"
    if result.history != word:
        yield f"the command says {word}, but the history says {result.history}"
    if not result.message_title.startswith(word.upper()):
        yield f"the command says {word}, but the message says {result.message_title}"
    may_be_sidecar = world.case.aimed_at and len(world.case.pod.parts) > 1
    if word == "survived" and not result.has_earned_more and not may_be_sidecar:
        yield "it survived, but `after` waits"
    if word != "survived" and result.has_earned_more:
        yield f"the command says {word}, but `after` goes on"
    if result.has_earned_more and world.hit not in (None, "app") and has_honest_names(world.case):
        yield "`after` goes on, although the fault missed the application"
