"""How commands find their configuration, cluster, clock and user name."""

from datetime import timedelta
from pathlib import Path

import pytest

from chaosd.cli.session import identify_user
from chaosd.ledger.ledger import LastKill, Ledger, workload_hash
from tests.cli.installation import install
from tests.cli.shop import FILE, WEB, Shop
from tests.cli.support import chaosd, config
from tests.support.sandbox import Denial


def test_a_laptop_uses_the_configuration_of_the_daemon(shop: Shop) -> None:
    """The ConfigMap that its Deployment mounts, under that one's variables; it is said which."""
    install(shop, CHAOSD_HALTED="true")
    shop.write(Ledger())
    answer = shop.say("resume")
    assert "by the configuration: halted: true" in answer.out
    assert "ConfigMap chaosd-config in namespace chaosd" in answer.err


def test_a_policy_that_does_not_exist_is_named(shop: Shop) -> None:
    """By whoever acts on one, before anything is changed, with those that there are."""
    install(shop)
    shop.write(Ledger())
    for command in (("attempt", "nope"), ("halt", "--policy", "nope")):
        answer = shop.say(*command)
        assert answer.code == 2
        assert "there is no policy 'nope'" in answer.err
        assert "has mean, web" in answer.err
    assert shop.ledger() == Ledger()


def test_an_explicit_file_wins(shop: Shop) -> None:
    """Over the image's, and that over the cluster's."""
    install(shop)
    shop.write(Ledger())
    other = config(shop.folder, FILE.replace("name: web", "name: other"), "other.yaml")
    third = config(shop.folder, FILE.replace("name: web", "name: third"), "third.yaml")
    environ = {"CHAOSD_FILE": str(other)}
    assert "has mean, other" in shop.say("halt", "--policy", "nope", **environ).err
    assert "has mean, third" in shop.say("halt", "--policy", "nope", "-f", third, **environ).err


@pytest.mark.parametrize("denied", [True, False])
def test_halt_works_without_a_configuration(shop: Shop, denied: bool) -> None:
    """Not being allowed to read it, or a broken one, keeps nobody from stopping chaosd."""
    install(shop, "{ broken")
    shop.write(Ledger())
    if denied:
        shop.server.api.access.deny(Denial("list", "apps", "deployments"))
    assert shop.say("halt", "--for", "2h").code == 0
    assert shop.ledger().halt is not None


@pytest.mark.parametrize("command", ["check", "windows", "status", "explain", "plan"])
def test_every_answer_says_which_configuration_it_is_about(shop: Shop, command: str) -> None:
    """Nobody named one; a named one is taken with and without -f."""
    install(shop)
    shop.write(Ledger())
    answer = shop.say(command)
    assert answer.code == 0
    assert "ConfigMap chaosd-config in namespace chaosd" in answer.out + answer.err
    bare = command in ("check", "windows", "plan")
    for named in (("-f", shop.file), *([(shop.file,)] if bare else [])):
        answer = shop.say(command, *named)
        assert (answer.code, "ConfigMap" in answer.out + answer.err) == (0, False)


@pytest.mark.parametrize(
    "command",
    [
        "halt",
        "resume",
        "undo --all",
        "attempt web",
        "forgive shop/Deployment/web",
    ],
)
def test_a_command_that_writes_names_the_cluster(shop: Shop, command: str) -> None:
    """Before it does: whoever has several clusters sees at once that it is the wrong one."""
    answer = chaosd(*command.split(), "--kubeconfig", shop.kubeconfig)
    place = f"{shop.server.url} (context chaosd-sandbox)"
    assert answer.err.splitlines()[0] == f"cluster: {place}"


@pytest.mark.parametrize(
    ("environ", "name"),
    [
        ({"USER": "ann", "HOSTNAME": "laptop"}, "ann@laptop"),
        (
            {"USER": "root", "HOSTNAME": "chaosd-0", "KUBERNETES_SERVICE_HOST": "10.0.0.1"},
            "pod chaosd-0",
        ),
    ],
)
def test_the_user_name_that_is_recorded(environ: dict[str, str], name: str) -> None:
    """A person on a machine, or a pod."""
    assert identify_user(environ) == name


@pytest.mark.parametrize("ahead", [timedelta(hours=2), timedelta(hours=-2)])
def test_a_wrong_clock_of_the_machine_does_not_matter(tmp_path: Path, ahead: timedelta) -> None:
    """What is written down is in the server's time."""
    shop = Shop(tmp_path, ahead)
    with shop.server:
        shop.server.kubeconfig(shop.kubeconfig)
        shop.write(Ledger())
        answer = shop.say("halt", "--reason", "release")
        halt = shop.ledger().halt
        assert answer.code == 0
        assert halt is not None
        assert abs((halt.at - shop.now).total_seconds()) < 10


def test_explain_uses_the_servers_clock(tmp_path: Path) -> None:
    """A cooldown that is over there is over, though this machine is two hours behind."""
    shop = Shop(tmp_path, timedelta(hours=2))
    with shop.server:
        shop.server.kubeconfig(shop.kubeconfig)
        struck = LastKill(int((shop.now - timedelta(minutes=90)).timestamp()), 5)
        shop.write(Ledger(last_kills={workload_hash(WEB): struck}))
        answer = shop.say("explain", WEB, "--file", shop.file, "--output", "json")
        assert answer.code == 0
        assert "cooldown" not in answer.out
