"""Commands in chaosd's pod wait for memory. tests/e2e runs them under a real limit."""

import subprocess
import sys
import uuid
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml

from chaosd.cli.pod_memory import MIB
from chaosd.cli.start import choose_share, choose_slots, take_slots, wait_for_slots

linux_only = pytest.mark.skipif(sys.platform != "linux", reason="pods run on Linux")


def count_admitted(stack: ExitStack, prefix: str, command: str, limit: int) -> int:
    """Start ten commands, and return how many of them run at once."""
    groups = [take_slots(choose_slots(command, limit), prefix) for _ in range(10)]
    return len([[*map(stack.enter_context, holders)] for holders in groups if holders])


@linux_only
@pytest.mark.parametrize(
    ("mib", "ordinary", "urgent"), [(128, 1, 1), (256, 1, 1), (512, 2, 3), (768, 3, 3)]
)
@pytest.mark.parametrize("command", ["halt", "undo"])
def test_ordinary_commands_leave_room_for_urgent_ones(
    mib: int, ordinary: int, urgent: int, command: str
) -> None:
    prefix = uuid.uuid4().hex
    with ExitStack() as stack:
        assert count_admitted(stack, prefix, "status", mib * MIB) == ordinary
        assert count_admitted(stack, prefix, command, mib * MIB) == urgent


@linux_only
def test_ten_halts_run_at_once_under_the_limit_of_the_chart() -> None:
    values = yaml.safe_load((Path(__file__).parents[2] / "deploy/chart/values.yaml").read_text())
    limit = int(values["resources"]["limits"]["memory"].removesuffix("Mi")) * MIB
    with ExitStack() as stack:
        assert count_admitted(stack, uuid.uuid4().hex, "halt", limit) == 10


@pytest.mark.parametrize(("mib", "share"), [(256, 96), (512, 96), (768, 144), (2048, 576)])
def test_a_share_is_what_the_manual_says(mib: int, share: int) -> None:
    assert choose_share(mib * MIB) == share * MIB


def test_all_shares_fit_beside_the_daemon_and_a_halt() -> None:
    for limit in range(304 * MIB, 40_000 * MIB, 16 * MIB):
        shares = len(choose_slots("explain", limit)) * choose_share(limit)
        assert shares + (160 + 48) * MIB <= limit


@linux_only
def test_a_killed_command_frees_its_slot(capsys: pytest.CaptureFixture[str]) -> None:
    prefix = uuid.uuid4().hex
    code = (
        "from chaosd.cli.start import wait_for_slots\n"
        f"held = wait_for_slots([range(1)], bool, prefix={prefix!r}); print(flush=True); input()"
    )
    with subprocess.Popen(
        [sys.executable, "-c", code], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as other:
        assert other.stdout.readline()
        with pytest.raises(SystemExit, match="this one did not run"):
            wait_for_slots([range(1)], lambda: True, 0, prefix)
        assert "waiting for other commands" in capsys.readouterr().err
        other.kill()
    wait_for_slots([range(1)], lambda: True, 0, prefix)[0].close()


@linux_only
def test_a_command_that_waits_holds_no_part_of_a_group() -> None:
    prefix = uuid.uuid4().hex
    with take_slots([range(1, 2)], prefix)[0]:
        assert not take_slots([range(2)], prefix)
        take_slots([range(1)], prefix)[0].close()


def test_a_waiting_command_has_imported_no_library() -> None:
    code = (
        "import sys; before = set(sys.modules); import chaosd.cli.start\n"
        "new = {name.partition('.')[0] for name in set(sys.modules) - before}\n"
        "print(*new - sys.stdlib_module_names)"
    )
    ran = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert ran.stdout.split() == ["chaosd"]
