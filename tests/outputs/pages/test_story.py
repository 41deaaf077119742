"""The page of one kill draws what was measured, and names what was not."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.evidence.timeline.rows import Mark, Shape, Tone
from chaosd.history.records import Kill, read_piece
from chaosd.ledger.ledger import Intent, Ledger, Revision
from chaosd.ledger.rules import prune
from chaosd.ledger.shown import Failover, Moments, ServiceCheck, Shown, Weakness
from chaosd.outputs.pages.axis import Axis
from chaosd.outputs.pages.recent import describe_recent, recently_killed
from chaosd.outputs.pages.story import Story, story_of_intent, story_of_kill
from tests.outputs.rendering import home, page
from tests.outputs.stories import (
    CART,
    INTENTS,
    LATER,
    NOT_SERVED,
    SERVED,
    START,
    after,
    killed,
    measured,
)
from tests.stored import stored
from tests.support.intents import WEB


def told(name: str) -> Story:
    return story_of_intent(INTENTS[name], after(5) if name == "watched" else LATER)


def times(story: Story) -> dict[str, str]:
    return {row.code: row.when for row in story.timeline}


def unmeasured(story: Story) -> str:
    return " ".join(f"{gap.what} ({gap.why})" for gap in story.unmeasured)


@pytest.mark.parametrize(
    ("name", "tone", "word", "failure", "cost"),
    [
        ("good", Tone.GOOD, "SURVIVED", "eviction", "It was Ready again in 7 s."),
        ("dropped", Tone.BAD, "NOT SURVIVED", "eviction", "9 of 160 test connections failed"),
        ("watched", Tone.OPEN, "PENDING", "eviction", "It is still recovering."),
        ("down", Tone.BAD, "NOT RECOVERED", "eviction", "It has not recovered: "),
        (
            "healed",
            Tone.BAD,
            "NOT RECOVERED",
            "eviction",
            "It has recovered since, but missed its deadline",
        ),
        ("gone", Tone.BAD, "NOT RECOVERED", "eviction", "It did not recover in time"),
        ("crash", Tone.GOOD, "SURVIVED", "crash", "It was Ready again in 9 s."),
        ("freeze", Tone.BAD, "NOT SURVIVED", "freeze", "failed, over 58 s"),
        ("leader", Tone.GOOD, "SURVIVED", "eviction of the leader", "It had no leader for 17 s"),
        ("take", Tone.GOOD, "SURVIVED", "eviction of several pods", "It was Ready again in 12 s."),
        ("drain", Tone.BAD, "NOT SURVIVED", "drain", f"{CART}: 140 of 160 test connections failed"),
        ("reboot", Tone.NEUTRAL, "RECOVERED", "reboot", "The node was in service again in 95 s."),
        ("etcd", Tone.NEUTRAL, "RECOVERED", "kill of the member", "were healthy after 14 s."),
        (
            "unclear",
            Tone.NEUTRAL,
            "INCONCLUSIVE",
            "eviction",
            "couldn't confirm that its action took effect.",
        ),
        ("dryRun", Tone.NEUTRAL, "NOT KILLED", "eviction", "The policy is a dry run."),
    ],
)
def test_every_kind_of_kill_has_a_page_with_its_outcome(
    name: str, tone: Tone, word: str, failure: str, cost: str
) -> None:
    story = told(name)
    assert story.tone is tone
    assert story.summary.startswith(f"{word}  {story.workload}, {failure}")
    assert cost in story.summary
    words = page(story).words
    assert all(line in words for line in (word, *story.account.body))
    assert all(row.when in words for row in story.timeline)


def test_a_kill_that_dropped_requests_shows_when_and_the_fix() -> None:
    story = told("dropped")
    assert times(story) == {
        "signal": "by 0.1 s",
        "accepted": "at 0.1 s",
        "left": "by 1.1 s",
        "ended": "by 2.2 s",
        "requests": "0.2 s to 1.8 s",
        "successor": "by 7.4 s",
        "recovered": "about 7 s",
        "hurt": "within 44 s",
    }
    assert story.unmeasured == ()
    drawn = page(story)
    assert "preStop: {sleep" in drawn.texts["pre"]
    (failing,) = (line for line in drawn.all("line") if "span-failing" in line["class"])
    assert (failing["x1"], failing["x2"]) == ("2.5%", "22.5%")  # of 8 s


def test_a_pending_result_is_not_shown_as_fine() -> None:
    story = told("watched")
    assert not story.is_final
    assert times(story) == {"signal": "by 0.1 s", "waiting": "5 s so far", "deadline": "at 10m"}
    assert "failed test requests" in unmeasured(story)
    assert {gap.why for gap in story.unmeasured} == {"there is no result yet"}
    assert "no patch to apply" not in page(story).words.lower()


def test_uninformative_connections_are_named_with_their_cause() -> None:
    check = ServiceCheck(why="it failed before the kill, too")
    story = story_of_intent(
        killed(7, shown=measured(check, Moments(0.1, left=0.6), blind="a NetworkPolicy")), LATER
    )
    assert story.summary.startswith("NOT MEASURED  ")
    assert (
        "chaosd can't tell whether it kept serving: it failed before the kill, too."
        in story.summary
    )
    assert "the last connection accepted (a NetworkPolicy)" in unmeasured(story)
    assert "failed test requests (it failed before the kill, too)" in unmeasured(story)


def test_the_new_leader_after_a_crash_is_no_more_exact_than_the_crash() -> None:
    (row,) = (row for row in told("crashedLeader").timeline if row.code == "leader")
    assert (row.when, row.marks[0]) == ("by 22 s", Mark(Shape.SOMETIME, 17, 21.2))


def test_a_label_that_never_moved_shows_no_new_leader() -> None:
    shown = Shown(failover=Failover(2, tolerance=30, is_label_stale=True))
    story = story_of_intent(replace(INTENTS["crashedLeader"], shown=shown), LATER)
    assert "leader" not in times(story)
    assert "the new leader (the crashed pod kept the leader's label)" in unmeasured(story)


def test_the_signal_stays_when_the_ledger_drops_the_step() -> None:
    intent = killed(7)
    ledger = prune(Ledger(outcomes={intent.id: intent}), LATER, timedelta(0))
    compacted = ledger.outcomes[intent.id]
    assert compacted.steps == ()
    assert times(story_of_intent(compacted, LATER))["signal"] == "by 0.1 s"


def test_a_signal_without_a_time_is_not_called_unconfirmed() -> None:
    last_steps = INTENTS["take"].steps[1:]
    story = story_of_intent(replace(INTENTS["take"], steps=last_steps, shown=Shown()), LATER)
    assert "the signal (its time was not recorded)" in unmeasured(story)
    assert "the signal (it was not confirmed)" in unmeasured(told("unclear"))


def test_the_successor_is_ready_no_later_than_the_recovery() -> None:
    story = story_of_intent(killed(6, shown=measured(SERVED, Moments(successor=10.2))), LATER)
    (row,) = (row for row in story.timeline if row.code == "successor")
    assert (row.when, row.marks) == ("by about 6 s", (Mark(Shape.POINT, 6, 6),))
    assert row.note == "chaosd saw it in its Service by 10.2 s."


def test_a_failed_probe_is_not_an_all_clear() -> None:
    intent = replace(INTENTS["good"], probes={"errors": "0.4 is not < 0.01"})
    story = story_of_intent(intent, LATER)
    assert story.tone is Tone.OPEN
    assert "no patch to apply" not in page(story).words.lower()
    (row,) = recently_killed([record(intent)], LATER)
    assert [*row.fixes] == ["Find out why a probe failed"]


def test_hours_of_waiting_do_not_squeeze_the_picture() -> None:
    story = story_of_intent(INTENTS["down"], START + timedelta(days=3))
    assert Axis.of(story.timeline).end == 720
    assert f"chaosd forgive {WEB}" in page(story).words


def test_the_records_of_a_release_get_no_invented_times() -> None:
    kills = list(read_piece(stored("history-1-kills.txt")).kills())
    assert kills
    for kill in kills:
        story = story_of_kill(kill, LATER)
        assert {row.code for row in story.timeline if row.marks} <= {"recovered"}
        assert "earlier release" in page(story).words


def test_foreign_text_is_escaped() -> None:
    weakness = Weakness("<i>", "<i>seen", "<i>\n<i>")
    intent = killed(
        7, policy="<i>", shown=Shown((weakness,), checks={WEB: ServiceCheck(why="<i>")})
    )
    drawn = page(story_of_intent(intent, LATER))
    assert drawn.all("i") == []
    assert "<i>seen" in drawn.words


# ---- the first screen


def record(intent: Intent, hours: float = 0) -> Kill:
    kill = Kill.of(intent)
    assert kill is not None
    return replace(kill, id=str(hours), at=kill.at + timedelta(hours=hours))


def test_the_last_day_lists_the_worst_first() -> None:
    down = replace(record(INTENTS["down"], -30), workload="shop/Deployment/api")
    old = replace(record(INTENTS["good"], -30), workload="shop/Deployment/old")
    rows = recently_killed([record(INTENTS["drain"]), down, old], LATER)
    assert [(row.workload, row.back, [*row.fixes]) for row in rows] == [
        ("shop/Deployment/api", "no", ["Find out why it didn't recover"]),
        (CART, "yes, within 2m20s", ["Find out why it stopped serving"]),
        ("Node/n1", "yes, in 2m20s", []),
        (WEB, "yes, within 2m20s", []),
    ]
    assert describe_recent(rows).endswith(
        f"3 of 4 are known to be Ready again, but {rows[1].workload} failed a test."
        f" {rows[1].account.cost} First, find out why it didn't recover (shop/Deployment/api)."
    )
    results = [row.account.word for row in rows]
    assert results == ["not recovered", "not survived", "not survived", "survived"]
    # The node's row has the word of the whole drain, so it must say who failed.
    assert rows[2].account.cost.startswith(f"{CART}: 140 of 160 test connections failed")


def test_a_later_pass_has_its_own_word_and_does_not_hide_the_failure() -> None:
    failed = record(INTENTS["dropped"])
    rows = recently_killed([failed, record(INTENTS["good"], 1)], LATER)
    assert [(row.account.word, row.failed_before) for row in rows] == [("survived", failed)]
    drawn = home(recent=rows)
    assert f"survived {rows[0].account.cost} It failed an earlier kill, " in drawn.words
    assert "not survived" not in drawn.words
    assert "It is Ready again, but it failed a test. 9 of 160 test" in drawn.words
    assert {"kills/0", "kills/1"} <= {link["href"] for link in drawn.all("a")}


def test_the_failure_of_the_last_kill_is_not_called_an_earlier_one() -> None:
    rows = recently_killed([record(INTENTS["good"]), record(INTENTS["dropped"], 1)], LATER)
    words = home(recent=rows).words
    assert "not survived 9 of 160 test connections failed" in words
    assert "earlier kill" not in words


@pytest.mark.parametrize(("passed", "fixes"), [({}, ["0"]), ({"dropsConnections": "ok"}, [])])
def test_only_a_kill_that_checked_a_weakness_clears_it(
    passed: dict[str, str], fixes: list[str]
) -> None:
    later = killed(7, shown=measured(SERVED, Moments(), passed=passed))
    (row,) = recently_killed([record(INTENTS["dropped"]), record(later, 0.5)], LATER)
    assert (row.count, [*row.fixes.values()]) == (2, fixes)


@pytest.mark.parametrize(
    ("name", "back"), [("watched", "not yet"), ("healed", "yes, but late"), ("gone", "not known")]
)
def test_only_a_workload_that_was_seen_healthy_is_shown_as_back(name: str, back: str) -> None:
    assert [row.back for row in recently_killed([record(INTENTS[name])], LATER)] == [back]


@pytest.mark.parametrize(("setup", "fixes"), [("old", ["0"]), ("new", [])])
def test_a_later_survival_hides_a_failure_only_after_a_change(setup: str, fixes: list[str]) -> None:
    failed = killed(7, shown=measured(NOT_SERVED, Moments()), revision=Revision(setup="old"))
    later = replace(INTENTS["good"], revision=Revision(setup=setup))
    (row,) = recently_killed([record(failed), record(later, 0.5)], LATER)
    assert [*row.fixes.values()] == fixes


def test_an_old_kill_that_is_still_open_is_not_called_recent() -> None:
    rows = recently_killed([record(INTENTS["down"], -72)], LATER)
    assert describe_recent(rows).startswith(
        f"More than 24 hours ago, chaosd deliberately disrupted {WEB}."
    )


def test_a_late_drain_does_not_say_which_workload_was_late() -> None:
    late = INTENTS["healed"]
    drain = replace(INTENTS["drain"], verdict=late.verdict, healed_at=late.healed_at)
    backs = {row.workload: row.back for row in recently_killed([record(drain)], LATER)}
    assert backs == {"Node/n1": "yes, but late", WEB: "yes", CART: "yes"}
