"""In every short history of a workload, what the report says is what the daemon then does."""

from datetime import timedelta
from itertools import product

import pytest
from msgspec.structs import replace

from chaosd.evidence.fleet.report import Running, judge_workloads
from chaosd.evidence.selection.known_failures import KnownFailures
from chaosd.evidence.selection.past_kills import PastKills, summarize_kills
from chaosd.evidence.selection.prerequisites import unearned_reasons
from chaosd.evidence.selection.queue import Turns
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision, workload_hash
from chaosd.review.spare import Sparing
from chaosd.victims.target import Scope
from tests.evidence.fleet.words import CRASH, KILLS
from tests.evidence.kills import NOW, WEB
from tests.support.scenes.scene import configured, policy

EVICT = policy(spare_failed=True, draw="evidence")
FAILURES = ("down", "drops", "early")
RESULTS = (*FAILURES, "pass", "hasty", "blind")
WORDS = (*RESULTS, "setup", "release", "rollback", "forgive")


class History:
    """Each word takes 15 days, so that no retest has to wait for the last one.

    A rollback undoes the last change, and gets a new number as in Kubernetes.
    """

    def __init__(self, story):
        self.kills, self.forgiven, self.failed = [], [], set()
        self._templates = [("first", "first")]
        self._number = 1
        for day, word in enumerate(story):
            self.play(word, NOW - timedelta(days=85 - 15 * day))

    def play(self, word, at=NOW):
        setup, template = self._templates[-1]
        self._number += word in ("setup", "release", "rollback")
        if word == "forgive":
            self.forgiven.append(int(at.timestamp()))
            self.failed.clear()
        elif word == "rollback":
            self._templates = self._templates[:-1] or self._templates
        elif word in ("setup", "release"):
            self._templates.append((str(at) if word == "setup" else setup, str(at)))
        else:
            self.kills.append(replace(KILLS[word], id=str(at), at=at, revision=self.present))
            if word in FAILURES:
                self.failed.add(template)
            elif word in ("pass", "hasty"):
                self.failed.discard(template)

    @property
    def present(self):
        setup, template = self._templates[-1]
        return Revision(str(self._number), setup, setup, template)

    def report(self):
        running = Running({WEB: self.present}, withdrawals=lambda _: self.forgiven)
        return judge_workloads(running, self.kills, NOW).workloads[0]

    def past(self):
        return PastKills(summarize_kills(self.kills), lambda _: self.forgiven)

    def why_spared(self, past):
        forgiven = {workload_hash(WEB): max(self.forgiven, default=0)}
        sparing = Sparing.of(EVICT, KnownFailures(past, forgiven, NOW, "UTC"))
        return sparing.reasons(None, Scope(configured(EVICT), EVICT, NOW), [WEB], self.present)


def check(story):
    history = History(story)
    web, past, present = history.report(), history.past(), history.present
    spared = history.why_spared(past)
    failures = [cause for cause in web.to_fix if cause.has_failed]

    # The template that failed is never evicted again, and never called fixed.
    if present.template_hash in history.failed:
        assert spared
        assert failures
        assert not web.is_fixed_since(FailureKind.EVICT)
    # The report explains all sparing. Only a release's one retest repeats what always fails.
    assert failures or not spared
    if not spared and not all(cause.fails_sometimes for cause in failures):
        assert {cause.code for cause in failures if not cause.fails_sometimes} == {"readyTooEarly"}

    withdrawals = history.forgiven
    waits = unearned_reasons(CRASH, past.all, present, NOW, is_asked=False, withdrawals=withdrawals)
    if not waits:
        assert web.has_passed(FailureKind.EVICT)
    elif web.status == "passed":
        assert [kill for kill in history.kills if kill.shown == KILLS["blind"].shown]

    retest = Turns(EVICT, past, NOW, {}).possible_fix(WEB, present)
    if web.status not in ("needsFix", "changed"):
        assert retest is None
    if web.status == "changed":
        assert not spared
        if story[-1] == "setup":
            assert retest is not None

    # Each step that the daemon names ends the sparing.
    steps = {"forgive", "setup"} if spared else set()
    if spared and all("Fix it, or run" in reason.detail for reason in spared):
        steps.add("release")
    for step in steps:
        later = History((*story, step))
        assert not later.why_spared(PastKills(past.all, lambda _, it=later: it.forgiven)), step


@pytest.mark.parametrize("length", [1, 2, 3, pytest.param(4, marks=pytest.mark.slow)])
@pytest.mark.parametrize("first", RESULTS)
def test_the_daemon_does_what_the_report_says(first, length):
    for rest in product(WORDS, repeat=length - 1):
        story = first, *rest
        try:
            check(story)
        except AssertionError as error:
            error.add_note(" ".join(story))
            raise


@pytest.mark.slow
@pytest.mark.parametrize("first", FAILURES)
def test_the_same_after_two_changes_with_a_kill_behind_each(first):
    changes = ("setup", "release", "rollback", "forgive")
    for rest in product(changes, RESULTS, changes, RESULTS):
        check((first, *rest))
