"""``chaosd status``, over HTTP."""

from chaosd.ledger.ledger import Halt, Ledger
from tests.cli.shop import WEB, Shop, leading
from tests.support.sandbox import Rule
from tests.support.waiting import until


def test_a_namespace_in_which_no_chaosd_ever_started(shop: Shop) -> None:
    """It is not claimed that nothing can be killed: chaosd may run in another namespace."""
    shop.write(Ledger())
    answer = shop.say("status", "--namespace", "shop")
    assert (answer.code, answer.out) == (1, "")
    assert "chaosd has not started in namespace shop" in answer.err
    assert "--namespace" in answer.err


def test_every_halt_with_who_when_and_why(shop: Shop) -> None:
    """By command, by annotation, in the configuration, and of one policy."""
    at = shop.now
    pause = Halt("bob@desk", "noisy", at)
    shop.write(Ledger(halt=Halt("ann@laptop", "release", at), paused={"mean": pause}))
    shop.annotate("by kubectl")
    shop.file.write_text(shop.file.read_text() + "halted: true\n")
    answer = shop.say("status", "--file", shop.file, "-o", "json").json
    assert [halt["source"] for halt in answer["halts"]] == [
        "command",
        "annotation",
        "configuration",
    ]
    assert (answer["halts"][0]["who"], answer["halts"][0]["why"]) == ("ann@laptop", "release")
    assert answer["halts"][0]["since"] == f"{at:%Y-%m-%dT%H:%M:%SZ}"
    assert answer["paused"][0]["who"] == "bob@desk"
    assert answer["canKill"] is False
    text = shop.say("status", "--file", shop.file).out
    for words in ("ann@laptop", "release", "by kubectl", "halted: true", "bob@desk", "noisy"):
        assert words in text


def test_a_running_chaosd_that_may_kill(shop: Shop) -> None:
    """With the file it is known that a live policy is open; the leader is named."""
    with leading(shop):
        answer = shop.say("status", "-f", shop.file, "-o", "json").json
    assert answer["canKill"] is True
    assert answer["leader"]["holder"] == "chaosd-0.test"
    assert {policy["name"]: policy["dryRun"] for policy in answer["policies"]} == {
        "web": False,
        "mean": True,
    }


def test_the_image_says_where_the_file_is(shop: Shop) -> None:
    """So that a command in the pod needs no path at 3 a.m."""
    with leading(shop):
        answer = shop.say("status", "-o", "json", CHAOSD_FILE=str(shop.file)).json
    assert answer["canKill"] is True


def test_status_shows_the_result_of_the_last_attempt(shop: Shop) -> None:
    """Also of one that was skipped, of which the ledger knows nothing."""
    with leading(shop):
        shop.say("halt", "--policy", "web", "--reason", "a drill")
        shop.say("attempt", "web")
        shop.say("resume", "--policy", "web")
        until(lambda: "skipped" in shop.say("status", "-f", shop.file).out, "the last attempt")
        text = shop.say("status", "-f", shop.file).out
    assert "web: the policy was paused by ann@laptop: a drill [policyPaused]" in text


def test_status_gives_the_real_reason_before_the_next_step(shop: Shop) -> None:
    """The Lease has room for two reasons only."""
    with leading(shop):
        shop.say("attempt", "web", "--target", "shop/Deployment/api")
        until(lambda: "skipped" in shop.say("status", "-f", shop.file).out, "the last attempt")
        text = shop.say("status", "-f", shop.file).out
    reason, step, name = text.partition("KILLED NOTHING\n")[2].splitlines()[:3]
    assert reason.startswith("  web: its name is not selected (api does not match")
    assert step.startswith("    next step: ")
    assert name == "    shop/Deployment/api was skipped"


def test_status_is_unknown_without_the_file(shop: Shop) -> None:
    """Windows and dry runs are in the configuration, so nothing is claimed."""
    with leading(shop):
        answer = shop.say("status")
    assert answer.out.startswith("Unknown whether anything can be killed now")


def test_status_reports_a_broken_file_and_still_shows_the_rest(shop: Shop) -> None:
    """The ledger is shown anyway."""
    shop.write(shop.unrecovered())
    shop.file.write_text("dryRun: maybe\n")
    answer = shop.say("status", "-f", shop.file)
    assert answer.code == 0
    assert "line 1: dryRun" in answer.out
    assert f"chaosd forgive {WEB}" in answer.out


def test_a_missing_file_says_nothing_about_the_cluster(shop: Shop) -> None:
    """A mistyped path is no reason why nothing can be killed."""
    answer = shop.say("status", "-f", "nowhere.yaml")
    assert (answer.code, answer.out) == (2, "")
    assert "nowhere.yaml" in answer.err


def test_a_damaged_ledger_is_reported(shop: Shop) -> None:
    """And that nothing is killed meanwhile."""
    shop.write("{ broken")
    answer = shop.say("status", "-f", shop.file)
    assert "the ledger was damaged" in answer.out
    assert answer.out.startswith("Nothing can be killed now")


def test_an_api_server_that_fails(shop: Shop) -> None:
    """Exit 1 and one line."""
    shop.server.api.faults.add(Rule(do="status", status=403, path="/leases"))
    answer = shop.say("status")
    assert answer.code == 1
    assert len(answer.err.strip().splitlines()) == 1
