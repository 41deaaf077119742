"""The plain text at `/`, which `chaosd status` prints too: what somebody reads at 3 a.m."""

import re
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest
from msgspec import structs

from chaosd.config.model import Configuration
from chaosd.kill.admission import Conditions
from chaosd.ledger.ledger import Halt, StepState
from chaosd.ledger.rules import halt
from chaosd.ledger.store import HALT_ANNOTATION
from chaosd.ledger.turns import Misses, Turn
from chaosd.outputs.pages.page import WIDTH, status_text
from chaosd.outputs.status import LimitUse, Status, StatusInputs, status
from chaosd.victims.target import Struck
from tests.outputs.scene import START, Scene, configuration, nights, policy
from tests.outputs.statuses import drain, ledger, section, seen, text_of, told


def stop(scene: Scene, why: str = "deploy freeze") -> None:
    at = scene.time.now()
    scene.context.store.change(lambda ledger: halt(ledger, Halt("alice", why, at)))


def test_it_begins_with_whether_victims_can_be_killed() -> None:
    """It names the policies that could kill, those that can't and why, and the next attempt."""
    scene = Scene(configuration(policy(), policy("night", windows=nights())))
    scene.context.plan.next_slots = {"web": START + timedelta(minutes=3)}
    text = text_of(scene)
    assert text.startswith(
        "Pods can be killed now, by policy web\n"
        "  policy night can't kill, because the window is closed ("
    )
    assert "  next attempt 10:03:00 (in 3m), by policy web" in text


def test_it_begins_with_why_nothing_can() -> None:
    """The first reason stands in the first line, the others right below."""
    scene = Scene(configuration(policy(windows=nights())))
    stop(scene)
    first, second, *_ = text_of(scene).splitlines()
    assert first == "Nothing can be killed now: chaosd was halted by alice: deploy freeze [halted]"
    assert second == "  the window is closed (outside every allow window (Mon-Sun 22:00-06:00 UTC))"


def test_it_names_a_silent_policy_and_the_next_step() -> None:
    scene = Scene()
    turns = {"web": Turn(misses=Misses(6, START, START, "limitPerDay"))}
    scene.context.store.change(lambda ledger: structs.replace(ledger, turns=turns))
    text = text_of(scene)
    assert "  SILENT: policy web has missed every kill since 10:00:00" in text
    assert "[limitPerDay]\n    next step: wait, or raise limits.perDay\n" in text


def test_it_says_how_to_stop() -> None:
    """Both ways stand there ready to be copied, on lines of their own, and really stop it."""
    lines = status_text(told(Scene()), "a-namespace-with-a-long-name").splitlines()
    assert "  chaosd halt" in lines
    where = "configmap chaosd-ledger -n a-namespace-with-a-long-name"
    assert f'  kubectl annotate {where} {HALT_ANNOTATION}="why"' in lines


def test_each_halt_says_how_to_resume() -> None:
    """A halt of each source comes with its own way out, with who, why and since when."""
    scene = Scene(configuration(halted=True))
    stop(scene)
    scene.time.passes(90)
    annotated = scene.ledger.read()
    assert annotated is not None
    scene.ledger.swap(annotated, annotated.text, {HALT_ANNOTATION: "by bob"})
    text = text_of(scene)
    assert (
        """
HALTED by alice, 10:00:00 (90s ago): deploy freeze
  To resume:  chaosd resume
HALTED by annotation, seen since 10:01:30 (now): by bob
  To resume:  kubectl annotate configmap chaosd-ledger -n chaosd chaosd.io/halt-
HALTED by the configuration, seen since 10:01:30 (now): halted: true
  To resume:  set `halted: false` in the configuration
"""
        in text
    )
    assert "To stop everything" not in text


def test_a_pause_of_an_unknown_policy_is_reported() -> None:
    """Somebody has mistyped the name: the policy that was meant goes on."""
    store = ledger(paused={"nope": Halt("alice", "x", START), "web": Halt("alice", "y", START)})
    text = status_text(status(store, configuration(), Conditions(now=START)), "chaosd")
    assert "PAUSED: policy nope (THERE IS NO POLICY OF THAT NAME) by alice" in text
    assert "PAUSED: policy web by alice" in text


def test_a_policy_whose_last_survey_found_no_victim_is_reported() -> None:
    """A policy that may kill and has no candidate is no promise of a kill."""
    scene = Scene(configuration(policy(), policy("other")))
    scene.context.surveyed("web", {"rollout": 2})
    first, second, *_ = text_of(scene).splitlines()
    assert first == "Pods can be killed now, by policies web, other"
    assert second == "  For policy web, no target was eligible when chaosd last looked"
    scene.context.surveyed("other", {})
    assert "but no target was eligible when chaosd last looked" in " ".join(text_of(scene).split())


def test_the_result_of_the_last_attempt_is_shown() -> None:
    """A policy may kill, and its budget refuses every time."""
    scene = Scene()
    refused = "The disruption budget web needs 2 healthy pods and has 2 currently"
    scene.pods.struck = Struck(StepState.REFUSED, refused)
    scene.attempt()
    first, *rest = text_of(scene).splitlines()
    assert first == "Pods can be killed now, by policy web, but the last attempt found no victim"
    sentence = f"web, the last attempt found no victim, because the kill was refused ({refused})"
    assert sentence in " ".join(map(str.strip, rest))
    assert f"  web: {refused}" in rest


def test_an_unrecovered_workload_comes_first() -> None:
    """With its name, since when, how to see why, and what to type once it is fine."""
    scene = Scene()
    scene.attempt()
    scene.watch(605, whole=False)
    text = text_of(scene)
    assert text.startswith(
        "NOT RECOVERED: shop/Deployment/web, killed 10:00:00 (10m ago) by policy"
    )
    assert (
        """
  See why:       kubectl describe deployment web -n shop
  Stop waiting:  chaosd forgive shop/Deployment/web
"""
        in text
    )
    assert section(text, "UNDER WAY")[1][2] == "unrecovered"


def test_tables_show_policies_limits_and_kills() -> None:
    """After a kill and its recovery everything stands in its column."""
    scene = Scene(configuration(policy(), policy("dry", dry_run=True, windows=nights())))
    scene.attempt()
    scene.watch(34)
    scene.attempt("dry")
    text = text_of(scene)
    assert section(text, "POLICIES") == [
        ["policy", "does", "window", "next", "last attempt"],
        ["web", "kill pod", "open", "-", "killed 34s ago"],
        ["dry", "kill pod, dry run", "closed until 22:00:00", "-", "skipped now"],
    ]
    assert section(text, "LIMITS")[1] == ["all policies", "kills per hour", "1 of 6"]
    _, (*columns, outcome), *wrapped = section(text, "LAST KILLS")
    assert columns == ["10:00:00", "web", "shop/web-7f9c-x2k4p"]
    assert " ".join((outcome, *(line for (line,) in wrapped))) == (
        "PENDING. It has recovered. chaosd is still measuring the effects."
    )
    assert section(text, "WHY THE LAST ATTEMPT KILLED NOTHING")[0][0].startswith(
        "dry: the window is closed"
    )


def test_an_unusable_ledger_and_a_bad_file_are_reported() -> None:
    """Both kinds of trouble stand near the top, with what is wrong."""
    conditions = Conditions(now=START, problems=("line 3: 25:00 is no time",))
    state = status(None, configuration(), conditions, ledger_problem="the ledger is gone")
    text = status_text(state, "chaosd")
    assert text.startswith("Nothing can be killed now: the ledger is gone [ledgerUnreadable]")
    assert "Ledger (chaosd's stored state): the ledger is gone" in text
    assert "CONFIGURATION INVALID" in text
    assert "  line 3: 25:00 is no time" in text


@pytest.mark.parametrize(
    ("why", "shown"),
    [
        ("a\n\nNOTHING to see", "a NOTHING to see"),
        ("\x1b[2Jgone\r\x07", " [2Jgone"),
        ("a\tb ¦ c", "a b | c"),
        ("[bold]look[/bold] :boom:", "[bold]look[/bold] :boom:"),
        ("ü 日本", "ü 日本"),
    ],
)
def test_user_input_cannot_break_the_layout(why: str, shown: str) -> None:
    """Reasons are shown as they are, on one line, and no terminal obeys them."""
    scene = Scene()
    stop(scene, why)
    text = text_of(scene)
    assert f"halted by alice: {shown}" in text.splitlines()[0]
    assert not re.search(r"[\x00-\x09\x0b-\x1f\x7f]", text)


def busy(settings: Configuration, **known: Any) -> Status:
    """A node that is drained, a halt with a long reason, and several policies."""
    long = Halt("somebody@a-machine.example.com", "because " * 30, START)
    store = ledger(drain(), halt=long, paused={"web": long})
    return status(store, settings, Conditions(START), known=StatusInputs(**known))


def test_it_fits_80_columns_in_the_zone_of_the_configuration() -> None:
    """Whatever people have typed; times are those of its readers, and the zone is named."""
    windows = replace(nights(), zone="Europe/Berlin")
    closed = [policy(name, windows=windows) for name in ("web", "payments", "weekly")]
    text = status_text(busy(configuration(*closed, windows=windows)), "chaosd")
    assert max(map(len, text.splitlines())) <= WIDTH
    assert not any(line.endswith(" ") for line in text.splitlines())
    assert "Thu 2026-11-05 11:00:00 Europe/Berlin" in text
    assert "closed until 22:00:00" in text


def test_nodes_out_of_service() -> None:
    """Who holds a node, since and until when, what is left on it, and how to have it back."""
    text = status_text(busy(configuration()), "chaosd")
    _, row, *more = section(text, "OUT OF SERVICE")
    assert row == ["n1", "weekly", "draining", "6m ago", "in 8m58s", "1"]
    assert ["To put it back now:", "chaosd undo n1"] in more


@pytest.mark.parametrize(
    ("changes", "against"),
    [
        ({}, {}),
        ({"halted": True}, {}),
        ({}, {"windows": nights()}),
        ({"halted": True}, {"windows": nights()}),
    ],
)
def test_the_status_and_an_attempt_agree(changes: dict[str, Any], against: dict[str, Any]) -> None:
    """What the status says about a policy is what its next attempt is skipped for."""
    scene = Scene(configuration(policy(**against), **changes))
    foretold = told(scene)
    scene.attempt()
    happened = told(scene).policies[0].last_attempt
    assert happened is not None
    assert foretold.policies[0].against == happened.reasons
    assert foretold.can_kill == (happened.result == "killed")


def test_a_text_that_fits_names_every_policy() -> None:
    closed = [policy(f"p{number}", windows=nights()) for number in range(14)]
    text = status_text(seen(settings=configuration(policy(), *closed)), "chaosd")
    assert text.count("can't kill, because") == 14
    assert len(section(text, "POLICIES")) == 1 + 15
    assert " more: see" not in text


def test_a_shortened_text_keeps_what_is_held_and_the_limit_that_is_used_up() -> None:
    policies = [policy(f"p{number}", windows=nights()) for number in range(100)]
    roomy = (LimitUse(each.name, "perDay", 5, 9, 4) for each in policies)
    limits = (*roomy, LimitUse("p99", "concurrent", 1, 1, 0))
    text = status_text(structs.replace(busy(configuration(*policies)), limits=limits), "chaosd")
    assert len(text.splitlines()) <= 100
    assert "chaosd undo n1" in text
    assert section(text, "LIMITS")[1][::2] == ["p99", "1 of 1"]
    assert "and 88 more: see `chaosd status -o json`" in text
