"""An invalid file stops new kills and nothing else. A valid one resumes them."""

from datetime import timedelta

import pytest

from chaosd.config.model import Configuration
from chaosd.interfaces import Loaded
from chaosd.kill.attempt import SKIPPED
from chaosd.ledger.ledger import Verdict
from chaosd.sandbox.pods import Timings
from chaosd.schedule.times import Every, Slot
from chaosd.schedule.windows import Weekly, Windows
from tests.support.scenes import troubles as on
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, policy

MINUTELY = Every(timedelta(minutes=1))
LIVE = configured(policy(schedule=MINUTELY))


def since(process: Process, seen: int) -> list[str]:
    """The results of the slots after the first ``seen``."""
    return [ended.result for ended in process.ended[seen:]]


# ------------------------------------------------------------------ a bad file


def test_one_event_reports_an_invalid_file_and_another_the_fix() -> None:
    """Once each, however often the file is checked."""
    scene = Scene(LIVE, on.shop)
    scene.process()
    scene.run(10)
    scene.file.spoil()
    scene.run(60)
    (bad,) = scene.events("ConfigurationInvalid")
    assert (bad["type"], "it is spoiled" in bad["message"]) == ("Warning", True)
    scene.file.write(LIVE, "third")
    scene.run(60)
    assert [item["type"] for item in scene.events("ConfigurationLoaded")] == ["Normal"]
    assert len(scene.events("ConfigurationInvalid")) == 1
    asked = [request for request in scene.asked() if "/namespaces/chaosd/events" in request.path]
    assert len(asked) == 2


def test_a_failed_event_is_created_later() -> None:
    """The API server was away when the file went bad."""
    scene = Scene(LIVE, on.shop)
    scene.process()
    scene.run(10)
    scene.fault(do="lost", verbs=("create",), path="/events$", count=4)
    scene.file.spoil()
    scene.run(5)
    assert not scene.events("ConfigurationInvalid")
    scene.run(30)
    assert len(scene.events("ConfigurationInvalid")) == 1


def test_new_errors_in_an_already_invalid_file_are_reported_too() -> None:
    """Somebody repairs one error and makes another: people see the newest."""
    scene = Scene(LIVE, on.shop)
    process = scene.process()
    scene.run(5)
    scene.file.spoil()
    scene.run(5)
    scene.file.loaded = Loaded(LIVE, ("another mistake",), "worse")
    scene.run(70)
    messages = [item["message"] for item in scene.events("ConfigurationInvalid")]
    assert ["another mistake" in message for message in sorted(messages)].count(True) == 1
    assert "another mistake" in str(process.ended[-1].reasons)


def test_without_any_valid_file_nothing_is_planned() -> None:
    """There never was one: the process leads and observes, and that is all."""
    scene = Scene(LIVE, on.shop)
    scene.file.loaded = Loaded(None, ("it never was valid",), "bad")
    process = scene.process()
    scene.run(150)
    assert process.context.leading
    assert process.ended == []
    assert process.tape.last_status.problems
    assert process.attempt().result == SKIPPED


# ------------------------------------------------------------------ another good file


def planned(process: Process) -> list[Slot]:
    return sorted(process.planned, key=lambda slot: slot.at)


def test_the_slots_of_the_old_file_are_dropped_and_the_new_ones_planned_from_now() -> None:
    """From the next check on only the new schedule runs, and it runs from its next slot."""
    scene = Scene(LIVE, on.shop)
    process = scene.process()
    scene.run(100)
    assert len(planned(process)) >= 3
    new = configured(policy("other", schedule=Every(timedelta(minutes=2))))
    scene.file.write(new, "second")
    scene.run(4.5)
    assert {slot.policy for slot in planned(process)} == {"other"}
    assert all(slot.at > scene.now() - timedelta(seconds=5) for slot in planned(process))
    seen = len(process.ended)
    scene.run(250)
    assert {a.partition("/")[0] for a, _, _ in process.tape.attempts[seen:]} == {"other"}
    assert since(process, seen).count("killed") >= 2


def no_policy() -> Configuration:
    return configured(policy("another", schedule=Every(timedelta(days=300))))


def halted_file() -> Configuration:
    return configured(policy(schedule=MINUTELY), halted=True)


def closed_windows() -> Configuration:
    night = Windows("UTC", ((Weekly(frozenset(range(7)), 3600, 7200),),))
    return configured(policy(schedule=MINUTELY, windows=night))


def dry() -> Configuration:
    return configured(policy(schedule=MINUTELY, dry_run=True))


@pytest.mark.parametrize("new", [no_policy, halted_file, closed_windows, dry])
def test_a_running_kill_is_observed_whatever_the_new_file_says(new: object) -> None:
    """Its policy gone, halted, closed or in dry run: the observation is the intent's own."""
    assert callable(new)
    scene = Scene(LIVE, on.shop, Timings(schedule=(0, 0), start=(20, 20), stop=(0, 0)))
    process = scene.leader()
    process.attempt()
    scene.file.write(new(), "second")
    scene.run(40)
    (intent,) = [outcome for outcome in scene.ledger().outcomes.values() if not outcome.dry_run]
    assert intent.verdict is Verdict.RECOVERED
    assert len(scene.victims()) == 1
