"""``chaosd status`` says when a change of the configuration has not reached the daemon yet."""

from pathlib import Path

import pytest

from chaosd.cli.pending import read_pending_change
from chaosd.cli.session import Session
from chaosd.ledger.ledger import Ledger
from tests.cli.installation import install
from tests.cli.shop import FILE, Shop, leading
from tests.support.sandbox import Denial
from tests.support.waiting import until

DRY_RUN = FILE.replace("dryRun: false", "dryRun: true")


def mount(shop: Shop, text: str) -> str:
    """The file in the pod, laid out as the kubelet does."""
    volume = shop.folder / "volume"
    (volume / "..2026").mkdir(parents=True)
    (volume / "..2026" / "chaosd.yaml").write_text(text)
    (volume / "..data").symlink_to("..2026")
    (volume / "chaosd.yaml").symlink_to(Path("..data", "chaosd.yaml"))
    return str(volume / "chaosd.yaml")


@pytest.mark.parametrize(
    ("new", "summary"),
    [
        (FILE, "has LIVE policies"),
        (FILE + "halted: true\n", "halts chaosd"),
        (DRY_RUN + "cluster: prod\n", "has only dry runs"),
        ("policies: [", "is invalid"),
    ],
    ids=["live", "halted", "dry run", "invalid"],
)
def test_in_the_pod_it_says_what_the_config_map_will_change(
    shop: Shop, new: str, summary: str
) -> None:
    install(shop, new)
    shop.write(Ledger())
    file = mount(shop, DRY_RUN)
    text = " ".join(shop.say("status", CHAOSD_FILE=file).out.split())
    assert "every policy is a dry run" in text
    assert f"is pending: ConfigMap chaosd-config in namespace chaosd {summary}" in text


def test_a_file_that_arrives_while_the_command_runs_is_still_pending(shop: Shop) -> None:
    """The command has shown a dry run by then, and must not hide that the policies are live."""
    install(shop, FILE)
    file = Path(mount(shop, DRY_RUN))
    session = Session(file, kubeconfig=shop.kubeconfig, namespace="chaosd")
    assert all(policy.dry_run for policy in session.configuration.policies)
    file.write_text(FILE)
    assert "has LIVE policies" in read_pending_change(session, None).text


def test_nothing_is_reported_once_the_change_has_arrived(shop: Shop) -> None:
    """In the pod, and on a laptop."""
    install(shop, FILE)
    shop.file = Path(mount(shop, FILE))
    with leading(shop):
        for environ in ({"CHAOSD_FILE": str(shop.file)}, {}):
            assert shop.say("status", "-o", "json", **environ).json["pendingChange"] == ""


def test_on_a_laptop_it_says_that_the_leader_is_behind(shop: Shop) -> None:
    """The ConfigMap says dry run, and the leader is still live."""
    install(shop, DRY_RUN)
    with leading(shop):
        status = shop.say("status", "-o", "json").json
    assert (status["canKill"], status["whyNot"]) == (None, "unknown")
    assert status["pendingChange"].startswith("the leader uses a different configuration")


@pytest.mark.realtime
def test_it_says_that_the_leader_kills_nothing_while_its_file_lags(shop: Shop) -> None:
    install(shop, FILE + "# reviewed\n")
    shop.file = Path(mount(shop, FILE))
    with leading(shop):
        assert shop.say("attempt", "web", CHAOSD_FILE=str(shop.file)).code == 1
        until(lambda: shop.say("status", "-o", "json").json["whyNot"] == "configurationChanged")
        assert "has not reached chaosd's pod" in " ".join(shop.say("status").out.split())


def test_without_the_permission_it_says_that_it_cannot_know(shop: Shop) -> None:
    install(shop, FILE)
    shop.write(Ledger())
    shop.server.api.access.deny(Denial("list", "apps", "deployments"))
    status = shop.say("status", "-o", "json", CHAOSD_FILE=mount(shop, DRY_RUN)).json
    assert "may not be here yet" in status["pendingChange"]


@pytest.mark.parametrize("mount_path", ["/etc/chaosd", "/etc/chaosd/chaosd.yaml"])
def test_a_secret_over_the_config_map_leaves_the_configuration_unknown(
    shop: Shop, mount_path: str
) -> None:
    install(shop, DRY_RUN, secret_at=mount_path)
    shop.write(Ledger())
    status = shop.say("status")
    assert "dry run" not in status.out
    assert "from volume own, not a ConfigMap" in " ".join(status.err.split())
    assert shop.say("explain").code == 2


def test_a_secret_beside_the_configuration_hides_nothing(shop: Shop) -> None:
    install(shop, DRY_RUN, secret_at="/etc/chaosd/messages")
    shop.write(Ledger())
    assert shop.say("status", "-o", "json").json["whyNot"] == "dryRun"
