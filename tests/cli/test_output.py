"""Text that others wrote stays on its line, and can't control a terminal."""

from datetime import UTC, datetime

import pytest

from chaosd.api_client.events import KubeEvents
from chaosd.cli.output import print_error
from chaosd.interfaces import KubeEvent
from chaosd.ledger.ledger import Ledger
from tests.cli.shop import Shop
from tests.cli.support import chaosd
from tests.support import scenarios
from tests.support.lab import Lab

FORGED = "release\nresumed everything\x1b[2J\x9b\N{RIGHT-TO-LEFT OVERRIDE}"


def test_a_halt_reason_cannot_forge_a_line(shop: Shop) -> None:
    shop.write(Ledger())
    for command in (("halt", "--reason", FORGED), ("status",), ("resume",)):
        output = shop.say(*command).out
        assert "release resumed everything" in " ".join(output.split())
        assert not any(line.startswith("resumed everything [") for line in output.split("\n"))
        assert output.replace("\n", "").isprintable()


def test_json_has_no_control_characters_and_the_same_value(shop: Shop) -> None:
    """JSON itself only escapes those below the space."""
    shop.write(Ledger())
    shop.say("halt", "--reason", FORGED)
    for command in (("status", "-o", "json"), ("ledger", "show"), ("ledger", "show", "-o", "json")):
        assert shop.say(*command).out.replace("\n", "").isprintable()
    assert shop.say("ledger", "show", "-o", "json").json["ledger"]["halt"]["why"] == FORGED


def test_an_error_message_cannot_forge_a_second_one(capsys: pytest.CaptureFixture[str]) -> None:
    print_error("a\nchaosd: b")
    assert capsys.readouterr().err == "chaosd: a\n  chaosd: b\n"


def test_an_event_has_no_control_characters() -> None:
    """kubectl prints them as they are."""
    lab = Lab()
    scenarios.namespace(lab.cluster, "default")
    event = KubeEvent("e", "Node", "", "n1", "ChaosHalted", FORGED, datetime.now(UTC))
    KubeEvents(lab.api).make(event)
    (stored,) = lab.cluster.all("events")
    assert stored["message"].split() == ["release", "resumed", "everything", "[2J"]


@pytest.mark.parametrize(
    ("environ", "start"),
    [
        ({}, "chaosd: "),
        ({"FORCE_COLOR": "1"}, "\x1b[31mchaosd: "),
        ({"FORCE_COLOR": "1", "NO_COLOR": "1"}, "chaosd: "),
        ({"FORCE_COLOR": "1", "TERM": "dumb"}, "chaosd: "),
        ({"FORCE_COLOR": "1", "TTY_COMPATIBLE": "0"}, "chaosd: "),
    ],
)
def test_colours_go_only_to_a_terminal_that_wants_them(environ: dict[str, str], start: str) -> None:
    unset = dict.fromkeys(("FORCE_COLOR", "NO_COLOR", "TERM", "TTY_COMPATIBLE"), "")
    assert chaosd("status", **unset | environ).err.startswith(start)
