"""A new action with a new measurement needs only its own classes, and rows in tables.

The trial action flushes a pod's cache, and its check times how long the cache stays cold.
"""

import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from datetime import timedelta
from threading import Event

import pytest
from msgspec.structs import replace

from chaosd.actions import ACTIONS, CheckName
from chaosd.config.model import Action, Select, TargetKind
from chaosd.evidence.checks.base import Check
from chaosd.evidence.checks.table import CHECKS
from chaosd.evidence.coverage import CHECKED_BY, Basis, Coverage
from chaosd.evidence.survival import CAN_PASS
from chaosd.evidence.timeline.rows import seen_row
from chaosd.evidence.weakness_table import WEAKNESSES, facts_of_weakness
from chaosd.evidence.wording.checks.base import CheckWording
from chaosd.evidence.wording.checks.table import WORDINGS
from chaosd.ledger.ledger import StepAction
from chaosd.ledger.shown import Served, ServiceCheck, Shown, Weakness
from chaosd.measure.sampler import SAMPLERS, KillMeter
from chaosd.outputs.pages.story import story_of_intent
from chaosd.victims import helper
from chaosd.victims.kinds import KINDS
from chaosd.victims.pod.actions import POD_ACTIONS
from chaosd.victims.pod.base import PodAction, plan_kill
from tests.evidence.outputs import (
    FAILED,
    SURVIVED,
    UNMEASURED,
    gauge_labels,
    later,
    outputs,
    texts_of,
)
from tests.support import scenarios
from tests.support.intents import WEB
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.scene import Scene, configured, only, policy
from tests.support.tables import named_rows

FLUSH, WARMTH, HITS = Action("flush"), CheckName("warmth"), Basis("hits")
STAYS_COLD = "staysCold"


class Flush(PodAction):
    """The sandbox ends the container at any order that it doesn't know."""

    def plan(self, chosen):
        return plan_kill(chosen, StepAction("flush"))

    def strike(self, intent, step, timeout):
        return helper.strike(self._reads, intent, step, timeout)

    def fence(self, intent, step, now):
        return helper.fence(self._reads, intent, step, now)


class WarmthSampler:
    """Reports how long the cache was cold, once the test has let virtual time pass."""

    is_ready, needs_baseline, pause, baseline_error = True, False, 0.01, None

    def __init__(self, seconds):
        self.seconds = seconds
        self.is_over = Event()

    def begin(self, start, due): ...

    def take_samples(self, *, baseline):
        if not baseline:
            self.is_over.wait()

    def follow(self, intent):
        return self.is_over.is_set()

    def close(self): ...

    def evaluate(self, intent):
        if self.seconds is None:
            return Shown(checks={WEB: ServiceCheck(why="its cache counts no hits")})
        return Shown(checks={WEB: ServiceCheck(seconds=self.seconds)})

    def moments(self, intent, shown):
        return {}

    def hit_services(self, intent):
        return ()


class WarmthCheck(Check):
    could_have_failed = True
    coverage = Coverage(HITS)

    def judge(self):
        stored = self.shown.checks.get(self.workload, ServiceCheck())
        if not stored.seconds:
            return stored
        return replace(stored, served=Served.YES if stored.seconds <= 10 else Served.NO)

    @property
    def failure(self):
        return Weakness(STAYS_COLD, "its cache stays cold", "Load the hot keys at the start.")


class WarmthWording(CheckWording):
    measures = "warming"

    def outcome(self, *, is_proof):
        return "warmed up in time" if self.check.result.served is Served.YES else "stayed cold"

    def cost(self, *, in_full=False):
        return f"it had a cold cache for {self.check.result.seconds:g} s"

    def timeline(self, context):
        if self.check.is_measured:
            yield seen_row("warm", "Warm again", self.check.result.seconds)


@pytest.fixture(autouse=True)
def hits_can_pass():
    CAN_PASS.add(HITS)
    yield
    CAN_PASS.remove(HITS)


def flushed(rows, seconds):
    """Add the rows, and let a daemon flush one pod."""
    sampler = WarmthSampler(seconds)
    facts = replace(
        ACTIONS[Action.CRASH],
        verb="flush",
        nouns=("flush", "flushes"),
        steps=("flush",),
        check=WARMTH,
    )
    for table, key, value in (
        (ACTIONS, FLUSH, facts),
        (POD_ACTIONS, FLUSH, Flush),
        (KINDS[TargetKind.POD].actions, FLUSH, frozenset()),
        (helper.CAPABILITIES, StepAction("flush"), ("KILL",)),
        (SAMPLERS, WARMTH, lambda _api, _plan: sampler),
        (CHECKS, WARMTH, WarmthCheck),
        (WORDINGS, WarmthCheck, WarmthWording),
        (CHECKED_BY, HITS, "the hits of its cache"),
        (
            WEAKNESSES,
            STAYS_COLD,
            replace(facts_of_weakness(STAYS_COLD), fix="Warm the cache sooner"),
        ),
    ):
        table[key] = value
        rows.callback(table.pop, key)

    def fill(cluster):
        scenarios.namespace(cluster, HELPERS)
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)
        scenarios.service(cluster, "shop", "web")
        scenarios.settle(cluster)

    flushes = policy(
        action=FLUSH, select=Select(min_age=timedelta(0)), deadline=timedelta(minutes=2)
    )
    scene = Scene(configured(flushes, helper=HELPER), fill)
    process = scene.leader()
    with ThreadPoolExecutor() as threads:
        process.context.instruments.kill_meter = KillMeter(
            process.context, process.connection.api, threads.submit
        )
        try:
            process.attempt()
            scene.run(15)
        finally:
            sampler.is_over.set()
    scene.run(90)
    return scene


@pytest.fixture
def rows():
    with ExitStack() as added:
        yield added


@named_rows(
    ("seconds", "expected", "cost"),
    {
        "passed": (4, SURVIVED, "had a cold cache for 4 s"),
        "failed": (40, FAILED, "had a cold cache for 40 s"),
        "not measured": (None, UNMEASURED, "warming not measured: its cache counts no hits"),
    },
)
def test_it_is_right_in_all_eight_outputs(rows, seconds, expected, cost):
    scene = flushed(rows, seconds)
    intent = only(scene)
    assert outputs(intent) == expected
    texts = texts_of(intent)
    assert [name for name, text in texts.items() if cost not in text.lower()] == []
    assert [name for name, text in texts.items() if re.search("Service|serving", text)] == []
    (event,) = scene.events(expected.event)
    assert cost in event["message"].lower()


def test_its_fix_and_its_timeline_are_shown(rows):
    intent = only(flushed(rows, 40))
    story = story_of_intent(intent, later(intent))
    assert story.account.next_step.startswith("Fix: warm the cache sooner.")
    assert story.coverage == "Checked by the hits of its cache."
    assert "Warm again" in [row.label for row in story.timeline]
    assert gauge_labels(intent)["weakness"] == STAYS_COLD
