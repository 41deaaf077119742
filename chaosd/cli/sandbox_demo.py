"""``chaosd sandbox --demo``: one story. It asks for each kill, and the daemon gives the result."""

import math
import sys
from datetime import UTC, datetime
from functools import partial
from threading import Event

from chaosd.cli.output import Failed, write
from chaosd.cli.requests import Answer
from chaosd.cli.sandbox import Stage
from chaosd.cli.sandbox_output import make_silent_reporter, print_account, print_report
from chaosd.cli.sandbox_steps import Steps
from chaosd.evidence.wording.account import Word
from chaosd.k8s.meta import WorkloadKey
from chaosd.reasons import Code
from chaosd.sandbox import examples
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.paced_clock import PacedClock
from chaosd.sandbox.pods import Timings
from chaosd.sandbox.server import HttpPods

_START = datetime(2026, 3, 4, 8, 59, 40, tzinfo=UTC)
"""Shortly before the window of story.yaml opens."""
_TIMINGS = Timings(schedule=(0.1, 0.1), start=(3, 3), stop=(1, 1), proxy=(4, 4))
"""Routing lags for so long that a pod without a preStop sleep fails its callers in every run."""
_API = WorkloadKey.parse("shop/Deployment/api")
_WEB = WorkloadKey.parse("shop/Deployment/web")
_SEARCH = WorkloadKey.parse("shop/Deployment/search")
_DB = WorkloadKey.parse("orders/StatefulSet/db")


def run_demo(speed: float, port: int, listen: int, ended: Event) -> None:
    """Run the demo. Raises Failed if a result doesn't fit, and KeyboardInterrupt once ``ended``."""
    clock = PacedClock(_START, speed)
    controllers = partial(Controllers, timings=_TIMINGS, kubelet=HttpPods)
    reporting = make_silent_reporter
    with Stage(
        speed, None, None, port, listen, reporting, examples.story, controllers, clock=clock
    ) as stage:
        write(f"The real chaosd on a simulated cluster. Status page: {stage.address}/")
        write(f"  kubeconfig {stage.kubeconfig}", dim=True)
        try:
            tell_story(Steps(stage, clock, ended), has_traffic=sys.platform == "linux")
            print_report(stage)
        finally:
            clock.allow(math.inf)  # the daemon can't finish an attempt while time stands still


def tell_story(steps: Steps, *, has_traffic: bool) -> None:
    """``has_traffic``: pods have addresses of their own, which only Linux has on loopback."""
    steps.wait_for_daemon()
    _narrate("1. It is 08:59. chaosd may kill only in office hours.")
    _attempt(steps, _API, Code.WINDOW_CLOSED, with_step=False)  # the story itself waits
    steps.wait_for_window()
    _narrate("2. Office hours have begun, but search's disruption budget needs all its pods.")
    _attempt(steps, _SEARCH, Code.DISRUPTION_BUDGET)
    _narrate("3. chaosd evicts a pod of api, while it requests a page that api's owner named.")
    if not has_traffic:
        print_account(steps.attempt(_API)[1].account)
        _narrate("The rest needs Linux: here, the simulated pods can't take requests.")
        return
    _attempt(steps, _API, Word.SURVIVED, with_step=False)  # it would only refine the test
    _narrate("4. web has only the opt-in label, so chaosd tests its health check.")
    patch = _find_patch(_attempt(steps, _WEB, Word.NOT_SURVIVED))
    _narrate("5. web's team applies that patch. After the rollout, chaosd tests the fix.")
    steps.roll_out(_WEB, patch)
    # The old pods had no sleep, so the rollout itself fails callers. That would spoil the baseline.
    steps.wait_for_routing(max(_TIMINGS.proxy))
    _attempt(steps, _WEB, Word.RECOVERED)
    _narrate("6. Now a database. Its witness, a test client, writes to it and reads back.")
    _attempt(steps, _DB, Word.LOST_DATA, with_step=False)  # the report has the fix


def _narrate(line: str) -> None:
    write(f"\n{line}", bold=True)


def _attempt(
    steps: Steps, workload: WorkloadKey, expected: Word | Code, *, with_step: bool = True
) -> Answer:
    """Print the account of an attempt. Raises Failed if the story can't go on from it."""
    answer, state = steps.attempt(workload)
    print_account(state.account, with_step=with_step)
    if expected not in (state.account.word, *(reason.code for reason in answer.request.reasons)):
        raise Failed(f'the demo expected "{expected}" for {workload}: try a lower --speed')
    return answer


def _find_patch(answer: Answer) -> str:
    weaknesses = answer.intent.shown.weaknesses if answer.intent else ()
    for weakness in weaknesses:
        if weakness.remedy:
            return weakness.remedy
    raise Failed(f"the demo expected a patch for {answer.request.workload}: try a lower --speed")
