"""The logic in the page templates."""

import dataclasses
import re
from datetime import UTC, datetime
from importlib.resources import files

import msgspec
import pytest

from chaosd.config.model import TargetKind
from chaosd.daemon.explain import Explanation, PolicyExplained
from chaosd.daemon.explain_traffic import TrafficExplained
from chaosd.kill.state import Survey
from chaosd.ledger.ledger import Result
from chaosd.outputs.pages.banner import headline, tone
from chaosd.outputs.pages.page import few
from chaosd.outputs.status import KillView
from chaosd.reasons import Code, Reason
from tests.ledger.ledgers import LEADER, STOP, configuration, intent, led, policy, reserved, stuck
from tests.ledger.ledgers import NOW as LEDGERS_NOW
from tests.outputs.rendering import AROUND, HERE, home, look, shown
from tests.outputs.scene import nights
from tests.outputs.statuses import drain
from tests.outputs.stories import INTENTS
from tests.support.etcd import health, reply
from tests.support.tables import named_rows

NOW = datetime(2026, 3, 4, 12, tzinfo=UTC)


# ---- the sentence at the top


@named_rows(
    ("changes", "expected", "sentence", "why"),
    {
        "live": ({}, "live", "Pods can be killed now, by policy web", ""),
        "halted": (
            {"ledger": msgspec.structs.replace(led(), halt=STOP)},
            "calm",
            "Nothing can be killed now",
            "halted by ann: release",
        ),
        "dry run": (
            {"configuration": configuration(policy(dry_run=True))},
            "calm",
            "Nothing can be killed now",
            "every policy is a dry run: nothing is touched",
        ),
        "invalid configuration": (
            {"conditions": msgspec.structs.replace(AROUND, problems=("line 3: no",))},
            "trouble",
            "Nothing can be killed now",
            "configuration invalid line 3: no",
        ),
        "unreadable ledger": (
            {"ledger": None, "ledger_problem": "the ledger is gone"},
            "trouble",
            "Nothing can be killed now",
            "ledger unreadable the ledger is gone",
        ),
        "no configuration": (
            {"configuration": None},
            "trouble",
            "Unknown whether anything can be killed now",
            "no configuration was read here",
        ),
        "no policy": (
            {"configuration": dataclasses.replace(configuration(), policies=())},
            "calm",
            "Nothing can be killed now",
            "there is no policy",
        ),
        "halted during an action": (
            {"ledger": reserved(led(), intent()), "configuration": configuration(halted=True)},
            "live",
            "Nothing new can be killed now, 1 action under way",
            "halted by the configuration: halted: true",
        ),
    },
)
def test_whether_anything_can_be_killed(
    changes: dict[str, object], expected: str, sentence: str, why: str
) -> None:
    """The sentence, its tone, and the first reason."""
    state = look(**changes)
    assert (tone(state), headline(state)) == (expected, sentence)
    words = home(**changes).words
    assert words.index(sentence) < words.index(why or "To stop everything")


def test_the_page_says_when_there_is_no_victim() -> None:
    """The headline still names the policy, since its next attempt may find a victim."""
    settings = configuration(policy("a"), policy("b"))
    known = msgspec.structs.replace(HERE, surveys={"b": Survey(LEDGERS_NOW, {"cooldown": 3})})
    assert headline(look(configuration=settings, known=known)) == (
        "Pods can be killed now, by policies a, b"
    )
    assert (
        "b, no target was eligible when chaosd last looked"
        in home(configuration=settings, known=known).words
    )


def test_many_policies_are_counted() -> None:
    """The first few are named."""
    many = configuration(*(policy(f"p{n}") for n in range(50)))
    expected = "Pods can be killed now, by policies p0, p1, p2 and 47 more"
    assert headline(look(configuration=many)) == expected
    assert few(range(13)) == {"shown": range(10), "more": 3}


def test_each_halt_says_how_to_resume() -> None:
    """All three must be lifted, before anything goes on."""
    conditions = msgspec.structs.replace(AROUND, annotation_halt="drill")
    halted = msgspec.structs.replace(led(), halt=STOP)
    words = home(
        ledger=halted, conditions=conditions, configuration=configuration(halted=True)
    ).words
    for text in (
        *("chaosd resume", "halted: false", "Halted by ann release", "drill, seen since"),
        "kubectl annotate configmap chaosd-ledger -n chaosd chaosd.io/halt-",
    ):
        assert text in words
    assert "To stop everything" not in words


def test_the_page_shows_the_basic_facts() -> None:
    """Leader, windows and dry run, each in words; the worst in red."""
    words = home().words
    for text in (
        *(f"leader {LEADER.holder} this process, since", "windows for kills open no change"),
        "Dry run no: kills are real",
    ):
        assert text in words
    known = configuration(policy("a", windows=nights()), policy("b", dry_run=True))
    paused = msgspec.structs.replace(led(), paused={"nope": STOP}, leader=None)
    words = home(configuration=known, ledger=paused).words
    for text in (
        *("leader none", "windows for kills open for 1 of 2 policies next change 22:00:00"),
        *("Dry run for 1 of 2 policies", "Policy nope paused by ann there is no policy of that"),
    ):
        assert text in words


# ---- the rest


def test_unrecovered_workloads_come_first_and_in_red() -> None:
    """Its name, since when, how to see why, and how to stop waiting, before all else."""
    assert tone(look(ledger=stuck())) == "trouble"
    words = home(ledger=stuck()).words
    places = [
        words.index(text)
        for text in (
            "shop/Deployment/web has not recovered",
            "disrupted shop/Deployment/web at 10:00:00",
            "kubectl describe deployment web -n shop",
            "chaosd forgive shop/Deployment/web",
            "can be killed now",
        )
    ]
    assert places == sorted(places)


def test_a_held_node_comes_with_its_pods_and_its_command() -> None:
    """How far a drain is, and how to put the node back."""
    item = drain()
    words = home(ledger=msgspec.structs.replace(led(), intents={item.id: item})).words
    assert "Out of service" in words
    assert "chaosd undo" in words


def test_a_plan_that_is_not_known_says_why() -> None:
    """Instead of an empty list, which would say that nothing comes."""
    assert "Next kills Not known: not yet" in home().words


def test_many_policies_have_a_page_of_their_own() -> None:
    """The first page shows a dozen."""
    page = home(configuration=configuration(*(policy(f"p{n}") for n in range(40))))
    assert "and 28 more policies" in page.words
    assert len(page.all("article")) == 12


def test_dry_runs_are_marked() -> None:
    """Among kills nobody takes one for a kill, also one that was refused."""
    dry = KillView.of(intent(dry_run=True, result=Result.DRY_RUN))
    refused = KillView.of(intent(dry_run=True, result=Result.REFUSED, detail="a budget"))
    kill = KillView.of(INTENTS["good"])
    for kills, tags in (((kill,), 0), ((kill, dry), 1), ((dry, refused), 2)):
        page = home(*kills)
        marked = [result for result in page.all("span") if result.get("class") == "tag"]
        assert len(marked) == tags
        assert ("Last kills and dry runs" in page.words) == bool(tags)
    assert "dry run The dry run was refused: a budget." in page.words
    assert "would have" not in refused.account.cost


def test_an_etcd_cluster_is_explained() -> None:
    """Its members, and why none may be taken down."""
    leader = reply("a", alarms={"a": "NOSPACE"})
    cluster = health(leader, "<timeout>", reply("c", leader="b"))
    against = (Reason(Code.UNREADABLE, "etcd-0 did not answer"),)
    answer = PolicyExplained("etcd", TargetKind.ETCD, False, against)
    result = Explanation("Etcd/main", (answer,), (cluster,))
    words = shown(
        "why.html",
        NOW,
        target="Etcd/main",
        at="",
        history_lines=(),
        asked={},
        kills=(),
        trouble="",
        explanation=result,
    ).words
    for item in ("No leader is known.", "<timeout>", "NOSPACE", "No member may be killed now"):
        assert item in words


def test_a_workload_is_explained_with_its_counter() -> None:
    traffic = TrafficExplained("Prometheus warns: <b>partial</b>")
    words = shown(
        "why.html",
        NOW,
        target="shop/web",
        at="",
        history_lines=(),
        asked={},
        kills=(),
        trouble="",
        explanation=Explanation("shop/Deployment/web", (), real_traffic=traffic),
    ).words
    assert f"Real traffic: {traffic.summary}" in words


def test_a_member_of_an_etcd_cluster_is_marked() -> None:
    """Before all else; and that no policy names its cluster."""
    result = Explanation("etcd/StatefulSet/etcd", (), (), ["main"])
    words = shown(
        "why.html",
        NOW,
        target="etcd/etcd-0",
        at="",
        history_lines=(),
        asked={},
        kills=(),
        trouble="",
        explanation=result,
    ).words
    assert "Part of etcd cluster main." in words
    assert "No policy applies to it, and none names etcd cluster main." in words


STATIC = {
    file.name: file.read_text() for file in (files("chaosd.outputs.pages") / "static").iterdir()
}


@pytest.mark.parametrize("name", STATIC)
def test_assets_load_nothing_else(name: str) -> None:
    """No font, picture or script of another host, and no name of one."""
    text = STATIC[name].replace("http://www.w3.org/2000/svg", "")
    for forbidden in ("http:", "https:", "//cdn", "@import", "url(", "innerHTML = "):
        assert forbidden not in text


def colours() -> list[dict[str, str]]:
    """The colours by name, in light and in dark."""
    light, dark = STATIC["chaosd.css"].split("@media screen and (prefers-color-scheme: dark)")
    return [dict(re.findall(r"--([\w-]+): (#[0-9a-f]{6});", text)) for text in (light, dark)]


def brightness(colour: str) -> float:
    """The relative luminance of WCAG 2."""
    parts = [int(colour[n : n + 2], 16) / 255 for n in (1, 3, 5)]
    red, green, blue = (p / 12.92 if p <= 0.04045 else ((p + 0.055) / 1.055) ** 2.4 for p in parts)
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


@pytest.mark.parametrize("mode", colours(), ids=["light", "dark"])
def test_text_has_enough_contrast(mode: dict[str, str]) -> None:
    """By 4.5 to 1 at least (WCAG 2, AA)."""
    plain = [(ink, on) for ink in ("ink", "soft", "link") for on in ("paper", "sheet", "code")]
    toned = [(tone, on) for tone in ("calm", "live", "trouble") for on in ("sheet", f"{tone}-tint")]
    inked = [("ink", f"{tone}-tint") for tone in ("calm", "live", "trouble")]
    for ink, on in (*plain, *toned, *inked, ("trouble", "paper")):
        low, high = sorted((brightness(mode[ink]), brightness(mode[on])))
        assert (high + 0.05) / (low + 0.05) >= 4.5, (ink, on)
