"""``chaosd halt`` and ``chaosd resume``, over HTTP."""

from datetime import timedelta

import pytest

from chaosd.ledger.ledger import VERSION, Halt, Ledger, Resumed
from tests.cli.shop import WEB, Shop, leading
from tests.support.sandbox import Denial, Rule

LEDGER = "/configmaps/chaosd-ledger"


def test_a_halt_records_who_and_why_and_is_acknowledged(shop: Shop) -> None:
    """Nothing is under way, so nothing has to be awaited."""
    shop.write(Ledger())
    before = shop.now
    answer = shop.say("halt", "--reason", "release 4.2")
    assert answer.code == 0
    assert "nothing is killed until you run `chaosd resume`" in answer.out
    halt = shop.ledger().halt
    assert halt is not None
    assert (halt.who, halt.why) == ("ann@laptop", "release 4.2")
    assert abs((halt.at - before).total_seconds()) < 10


@pytest.mark.parametrize(("args", "why"), [((), "no reason given"), (("-r", "x" * 501), "x" * 500)])
def test_the_reason_is_optional_and_has_no_length_limit(
    shop: Shop, args: tuple[str, ...], why: str
) -> None:
    """Whoever wants it to stop at 3 a.m. is not sent back to write something else."""
    shop.write(Ledger())
    assert shop.say("halt", *args).code == 0
    halt = shop.ledger().halt
    assert halt is not None
    assert halt.why == why


def test_the_first_halt_stays(shop: Shop) -> None:
    """Who halts again is told of the first, which is not overwritten."""
    first = Halt("bob@desk", "incident", shop.now)
    shop.write(Ledger(halt=first))
    answer = shop.say("halt", "--reason", "release")
    assert answer.code == 0
    assert "halted everything by bob@desk at " in answer.out
    assert shop.ledger().halt == first


def test_halt_prints_json(shop: Shop) -> None:
    """Programs read whether it is acknowledged."""
    shop.write(Ledger())
    answer = shop.say("halt", "--reason", "release", "-o", "json")
    assert answer.json["acknowledged"] is True
    assert answer.json["halt"]["why"] == "release"
    assert answer.json["waitingFor"] == []


def test_halt_fences_a_step_that_no_leader_settles(shop: Shop) -> None:
    """A dead leader left a step behind: its pod is touched so that no late kill can land, and
    only then is the halt acknowledged."""
    intent = shop.intent(-30)
    shop.write(shop.holding(intent))
    answer = shop.say("halt", "--reason", "incident")
    assert answer.code == 0
    settled = shop.ledger().find(intent.id)
    assert settled is not None
    assert settled.result == "failed"
    pod = shop.cluster.get("pods", "shop", intent.victim.name)
    assert pod is not None
    assert pod["metadata"]["resourceVersion"] != intent.victim.resource_version


@pytest.mark.realtime
def test_halt_waits_for_a_kill_that_may_still_land(shop: Shop) -> None:
    """The halt is in force, but it is not acknowledged before the outcome is known: exit 1."""
    shop.write(shop.holding(shop.intent(600)))
    answer = shop.say("halt", "--reason", "incident", "--timeout", 1)
    assert answer.code == 1
    assert f"{1:020x}" in answer.err
    assert "The halt stays active" in answer.err
    assert shop.ledger().halt is not None


def test_pausing_one_policy_does_not_wait_for_others(shop: Shop) -> None:
    """What is under way for another policy does not matter."""
    shop.write(shop.holding(shop.intent(600)))
    assert shop.say("halt", "--policy", "mean", "-f", shop.file).code == 0
    assert set(shop.ledger().paused) == {"mean"}
    assert shop.ledger().halt is None


def test_halting_a_policy_that_may_not_exist_warns(shop: Shop) -> None:
    """With the file it is refused. Without it the pause is written, but it may stop nothing."""
    shop.write(Ledger())
    answer = shop.say("halt", "--policy", "maen", CHAOSD_FILE=str(shop.file))
    assert (answer.code, shop.ledger().paused) == (2, {})
    assert "there is no policy 'maen'" in answer.err
    assert "chaosd.yaml has mean, web" in answer.err
    for file in ((), ("-f", "/no/such.yaml")):
        answer = shop.say("halt", "--policy", "maen", *file)
        assert (answer.code, set(shop.ledger().paused)) == (0, {"maen"})
        assert "is there a policy maen?" in answer.err


def test_without_a_configuration_the_lease_tells_which_policies_there_are(shop: Shop) -> None:
    with leading(shop):
        known = shop.say("halt", "--policy", "mean")
        mistyped = shop.say("halt", "--policy", "maen")
    assert (known.code, "is there a policy" in known.err) == (0, False)
    assert mistyped.code == 1
    assert "no policy maen, so this pause stops nothing: name one of mean, web" in mistyped.err


@pytest.mark.parametrize(
    "args", [("resume", "--policy", ""), ("attempt", "web", "--target="), ("undo", "")]
)
def test_an_unset_shell_variable_does_not_mean_everything(
    shop: Shop, args: tuple[str, ...]
) -> None:
    """`chaosd resume --policy "$POLICY"` must not lift the halt of everything."""
    halted = Ledger(halt=Halt("bob@desk", "incident", shop.now))
    shop.write(halted)
    answer = shop.say(*args)
    assert answer.code == 2
    assert "empty" in answer.err
    assert shop.ledger() == halted


@pytest.mark.parametrize("when", ["before", "after"])
def test_a_halt_is_stored_although_its_response_is_lost(shop: Shop, when: str) -> None:
    """The swap is done again until it is certain."""
    shop.write(Ledger())
    rule = Rule(do="lost", when=when, verbs=("patch",), path=LEDGER, count=1)  # type: ignore[arg-type]
    shop.server.api.faults.add(rule)
    answer = shop.say("halt", "--reason", "incident")
    assert answer.code == 0
    assert shop.ledger().halt is not None


def test_a_missing_permission_is_reported_at_once(shop: Shop) -> None:
    """Exit 1, one line, and no halt."""
    shop.write(Ledger())
    shop.server.api.access.deny(Denial("patch", "", "configmaps"))
    answer = shop.say("halt", "--reason", "incident")
    assert answer.code == 1
    assert "does not allow it" in answer.err
    assert shop.ledger().halt is None


@pytest.mark.parametrize("gone", [True, False])
def test_without_a_usable_ledger_it_says_that_nothing_is_killed(shop: Shop, gone: bool) -> None:
    """Gone or damaged: chaosd does not kill without it, and the person hears that."""
    shop.write("{ broken")
    if gone:
        shop.cluster.remove("configmaps", "chaosd", "chaosd-ledger")
    answer = shop.say("halt", "--reason", "incident")
    assert answer.code == 1
    assert "nothing new is killed" in answer.err


@pytest.mark.parametrize("command", ["halt", "status"])
def test_a_ledger_of_a_newer_chaosd_is_not_taken_for_halted(shop: Shop, command: str) -> None:
    """An old command on a laptop must not say that all is quiet, but how to halt anyway."""
    shop.write(Ledger(version=VERSION + 1))
    answer = shop.say(command)
    assert answer.code == 1
    assert "kubectl annotate configmap chaosd-ledger -n chaosd chaosd.io/halt=why" in answer.err
    assert "othing " not in answer.out + answer.err


@pytest.mark.parametrize(
    "command",
    [
        ("halt", "--reason", "incident"),
        ("resume",),
        ("forgive", WEB),
    ],
)
def test_halting_in_the_wrong_namespace_fails(shop: Shop, command: tuple[str, ...]) -> None:
    """No ledger is made where none was, and nobody is told that all is well."""
    shop.write(Ledger())
    answer = shop.say(*command, "--namespace", "shop")
    assert answer.code == 1
    assert "chaosd has not started in namespace shop" in answer.err
    assert shop.cluster.get("configmaps", "shop", "chaosd-ledger") is None


def test_a_halt_does_not_need_the_lease(shop: Shop) -> None:
    """Who may change the ledger alone can halt."""
    shop.write(Ledger())
    shop.server.api.access.deny(Denial("*", "coordination.k8s.io", "leases"))
    assert shop.say("halt", "--reason", "incident").code == 0
    assert shop.ledger().halt is not None


def test_resume_clears_both_the_command_and_the_annotation(shop: Shop) -> None:
    """Both go with one swap, and who had halted is said."""
    shop.write(Ledger(halt=Halt("bob@desk", "incident", shop.now)))
    shop.annotate("by kubectl")
    answer = shop.say("resume")
    assert answer.code == 0
    assert "halted by bob@desk" in answer.out
    assert shop.ledger().halt is None
    assert shop.say("resume", "-o", "json").json == {
        "cluster": {"server": shop.server.url, "context": "chaosd-sandbox"},
        "resumed": False,
        "was": [],
        "stillHalted": [],
    }


def test_an_annotation_alone_can_be_resumed(shop: Shop) -> None:
    """It is named with its text."""
    shop.write(Ledger())
    shop.annotate("by kubectl")
    answer = shop.say("resume", "-o", "json")
    assert answer.json["resumed"] is True
    item = shop.cluster.get("configmaps", "chaosd", "chaosd-ledger")
    assert item is not None
    assert "chaosd.io/halt" not in item["metadata"].get("annotations", {})


def test_resume_ends_the_pause_after_an_outage(shop: Shop) -> None:
    """Also where limits were taken as used up, since the ledger might have been an old one."""
    shop.write(Ledger(resumed=Resumed(shop.now, 7200, shop.now)))
    answer = shop.say("resume")
    assert "the outage until" in answer.out
    assert shop.ledger().resumed is None


def test_resume_reports_halts_that_remain(shop: Shop) -> None:
    """Paused policies, and the configuration."""
    pause = Halt("bob@desk", "noisy", shop.now)
    shop.write(Ledger(halt=Halt("ann@laptop", "x", shop.now), paused={"mean": pause}))
    shop.file.write_text(shop.file.read_text() + "halted: true\n")
    answer = shop.say("resume", "--file", shop.file)
    assert answer.code == 0
    assert "not resumed: policy mean, paused by bob@desk: noisy" in answer.out
    assert "halted: true" in answer.out


def test_resume_where_only_policies_are_paused(shop: Shop) -> None:
    """Nothing is resumed, and what to type is said."""
    pause = Halt("bob@desk", "noisy", shop.now)
    shop.write(Ledger(paused={"mean": pause}))
    answer = shop.say("resume")
    assert answer.code == 0
    assert answer.out.splitlines() == [
        "no global halt was active: there was nothing to resume",
        "not resumed: policy mean, paused by bob@desk: noisy",
        "to resume policy mean: chaosd resume --policy mean",
    ]
    assert set(shop.ledger().paused) == {"mean"}
    other = shop.say("resume", "--policy", "web").out.splitlines()
    assert other[0] == "policy web was not paused: there was nothing to resume"
    mistyped = shop.say("resume", "--policy", "wbe", "-f", shop.file)
    assert (mistyped.code, "there is no policy 'wbe'" in mistyped.err) == (2, True)


def test_resume_one_policy(shop: Shop) -> None:
    """The halt of everything stays."""
    halt = Halt("bob@desk", "incident", shop.now)
    shop.write(Ledger(halt=halt, paused={"mean": halt, "web": halt}))
    assert shop.say("resume", "--policy", "mean").code == 0
    assert (shop.ledger().halt, set(shop.ledger().paused)) == (halt, {"web"})


@pytest.mark.realtime
def test_once_halted_an_attempt_is_not_made(shop: Shop) -> None:
    """The leader answers with the halt as its reason and every pod stays, until resume."""
    with leading(shop):
        before = shop.pods("web")
        assert shop.say("halt", "--reason", "incident").code == 0
        refused = shop.say("attempt", "web", "-o", "json")
        assert (refused.code, refused.json["result"]) == (1, "skipped")
        assert {"code": "halted", "detail": "by ann@laptop: incident"} in refused.json["reasons"]
        assert shop.pods("web") == before
        assert shop.say("resume").code == 0
        killed = shop.say("attempt", "web", "-o", "json")
        assert (killed.code, killed.json["result"]) == (0, "killed")
        assert killed.json["workload"] == WEB


def test_a_halt_with_a_duration(shop: Shop) -> None:
    """It ends by the API server's time, and everything that shows it says when."""
    shop.write(Ledger())
    answer = shop.say("halt", "--for", "2h", "--reason", "release", "-f", shop.file)
    halt = shop.ledger().halt
    assert halt is not None
    assert halt.until == halt.at + timedelta(hours=2)
    end = f"until {halt.until:%a %Y-%m-%d %H:%M:%S} UTC"
    assert f"nothing is killed {end}" in answer.out
    for command in ("status", "explain"):
        assert end in shop.say(command, "-f", shop.file).out
    assert shop.say("halt", "--for", "1h").code == 0
    assert shop.ledger().halt == halt
    assert "halted by ann@laptop" in shop.say("resume").out


def test_an_expired_halt_is_ignored(shop: Shop) -> None:
    """Nothing is said to be resumed."""
    at = shop.now - timedelta(hours=3)
    shop.write(Ledger(halt=Halt("bob@desk", "release", at, at + timedelta(hours=2))))
    assert "there was nothing to resume" in shop.say("resume").out


@pytest.mark.parametrize("text", ["2", "0h", "soon", "-1h", "2026-12-24"])
def test_an_invalid_duration_is_refused(shop: Shop, text: str) -> None:
    """With what to write, and before anything is halted."""
    shop.write(Ledger())
    answer = shop.say("halt", f"--for={text}")
    assert (answer.code, shop.ledger().halt) == (2, None)
    assert f"--for '{text}': " in answer.err


def test_user_input_cannot_control_the_terminal(shop: Shop) -> None:
    """Whoever can write to the ledger must not be able to fake what others read."""
    shop.write(Ledger(halt=Halt("bob", "\x1b[2Jall is well", shop.now)))
    assert "\x1b" not in shop.say("halt").out + shop.say("resume").out
