"""``chaosd sandbox --scenario etcd``: the real daemon kills real members, which end with it."""

import json
import signal
from contextlib import suppress
from pathlib import Path

import pytest

from tests.cli.sandbox_process import started
from tests.cli.support import ROOT
from tests.real.control_plane import binary
from tests.support.etcd_members import require_etcd
from tests.support.waiting import PATIENCE, until


def members_in(folder: Path) -> dict[str, int]:
    """The IDs of the processes that keep their data below a folder, by the members' names."""
    pids = {}
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):  # it has ended
            arguments = file.read_text(errors="replace").split("\0")
            for argument in arguments:
                if argument.startswith(f"--data-dir={folder}/"):
                    pids[argument.rpartition("/data-")[2]] = int(file.parent.name)
    return pids


@pytest.fixture
def options() -> tuple[str, ...]:
    require_etcd()
    return "--scenario=etcd", f"--etcd={binary('etcd')}"


def test_a_member_is_killed_and_recovers(tmp_path: Path, options: tuple[str, ...]) -> None:
    """The victim has a new process, and the others keep theirs. Nothing is left at the end."""
    # Members run in real time, so the deadline must hold on a slow machine too. With one kill a
    # day, no second one changes the processes while the test compares them.
    text = (ROOT / "chaosd/cli/etcd.yaml").read_text()
    for old, new in (
        ("every: 2m", "every: 30s"),
        ("deadline: 2m", "deadline: 20m"),
        ("perHour: 100, perDay: 1000", "perHour: 1, perDay: 1"),
    ):
        assert old in text
        text = text.replace(old, new)
    file = tmp_path / "chaosd.yaml"
    file.write_text(text.replace("dryRun: false", "dryRun: true"))
    with started(tmp_path, *options, "--speed=5", f"--file={file}") as process:
        assert process.stdout is not None
        until(lambda: len(members_in(tmp_path)) == 3)
        before = members_in(tmp_path)
        file.write_text(text)
        verdict = json.loads(next(line for line in process.stdout if "verdict reported" in line))
        after = members_in(tmp_path)
        process.terminate()
        output = process.communicate(timeout=PATIENCE)[0]
    assert verdict["verdict"] == "recovered"
    assert [f"etcd/{name}" for name in before if after[name] != before[name]] == [verdict["victim"]]
    assert (process.returncode, "Traceback" in output) == (0, False), output
    assert members_in(tmp_path) == {}
    assert [*tmp_path.iterdir()] == [file]


def test_the_members_end_when_the_sandbox_gets_sigkill(
    tmp_path: Path, options: tuple[str, ...]
) -> None:
    with started(tmp_path, *options, "--speed=10") as process:
        until(lambda: len([*tmp_path.glob("*/etcd/data-*/member")]) == 3)
        assert members_in(tmp_path)
        process.send_signal(signal.SIGKILL)
        until(lambda: not members_in(tmp_path), lambda: members_in(tmp_path))
