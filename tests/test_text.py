"""Tables and times as people read them."""

from datetime import UTC, datetime

import msgspec

from chaosd.text import OpenEnum, local, table_lines, wrap

LONG = f"{'n' * 40}/Deployment/{'w' * 63}"


def test_names_are_not_split_and_the_last_column_is_wrapped() -> None:
    """As kubectl has it, and people can copy them; a column without content takes no space."""
    rows = [
        ("shop/Deployment/web", "", "one reason and another one that is longer"),
        (LONG, "", ""),
    ]
    lines = table_lines(("workload", "note", "why"), rows, 80)
    beside = " " * (len(LONG) + 2)
    assert lines == [
        f"{'workload':{len(LONG)}}  why",
        f"{'shop/Deployment/web':{len(LONG)}}  one reason and another one",
        f"{beside}that is longer",
        LONG,
    ]
    assert table_lines(("workload",), []) == []


def test_a_sentence_is_wrapped_and_a_command_is_not() -> None:
    """People copy it, with or without the label before it."""
    assert wrap(f"  {LONG}: not now", 80) == [f"  {LONG}:", "    not now"]
    for command in (f"  kubectl get {LONG}", f"  To resume:  chaosd forgive {LONG}"):
        assert wrap(command, 80) == [command]
    granting = "kubectl create role a --verb=create --resource=pods/eviction -n shop"
    assert wrap(f"  web: missingRight: to allow it: {granting}", 80)[-1].strip() == granting
    assert wrap("chaosd touched nothing in shop", 20) == ["chaosd touched", "  nothing in shop"]


def test_an_indented_sentence_about_chaosd_is_no_command():
    assert wrap("  chaosd sent it no requests.", 20) == ["  chaosd sent it no", "    requests."]
    command = "  chaosd check --file config/web.yaml"
    assert wrap(command, 20) == [command]


def test_a_label_is_not_left_alone_above_its_command():
    line = "Fix: set keepalive and deadlines. Details: chaosd report shop/web"
    assert wrap(line, 35)[1:] == ["  Details: chaosd report shop/web"]
    line = "Fix: add a preStop sleep of ten seconds. Get the patch: chaosd report shop/web"
    assert wrap(line, 40)[1:] == ["  Get the patch: chaosd report shop/web"]


def test_user_input_cannot_control_the_terminal() -> None:
    """Control characters of reasons are no part of a table."""
    assert table_lines(("a", "b"), [("x\x1b[2J", "y\x07z")])[1] == "x [2J  y z"


def test_a_time_names_its_zone() -> None:
    """Winter and summer, as clocks there show it."""
    assert local(datetime(2026, 12, 17, 8, tzinfo=UTC), "Europe/Berlin") == (
        "Thu 2026-12-17 09:00:00 Europe/Berlin"
    )


def test_an_open_enum_can_be_decoded_after_it_got_a_member_of_another() -> None:
    class Verb(OpenEnum):
        EVICT = "evict"

    class Kind(OpenEnum):
        EVICT = "evict"

    assert Kind(Verb("stop")) is Kind("stop")
    assert msgspec.json.decode('"stop"', type=Kind) is Kind("stop")
