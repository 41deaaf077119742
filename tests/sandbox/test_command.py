"""``chaosd sandbox`` with the scenario etcd, and a demo with a user's configuration."""

import re
import socket
import sys
from itertools import chain
from pathlib import Path

import pytest

from chaosd.cli.output import Failed
from chaosd.cli.sandbox_etcd import find_etcd
from chaosd.sandbox.members import CLIENT_PORT, Members
from tests.cli.sandbox_process import started
from tests.cli.support import chaosd, in_a_process
from tests.support.waiting import PATIENCE

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="members need all of 127.0.0.0/8")

OWN_FILE = """
dryRun: false
pauseAfterOutage: 0s
windows: {allow: always}
limits: {perHour: 100, perDay: 1000, concurrent: 3}
policies:
  - name: mine
    target: pod
    action: evict
    schedule: {every: 20s}
    select: {namespaces: [team-a]}
    cooldown: 10s
    deadline: 10m
"""


def script(path: Path, text: str) -> Path:
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)
    return path


@pytest.mark.realtime
def test_a_demo_with_a_file_ends_after_five_recoveries(tmp_path: Path) -> None:
    file = tmp_path / "mine.yaml"
    file.write_text(OWN_FILE)
    answer = in_a_process("sandbox", "--demo", "--file", file, "--speed", 20)
    assert answer.code == 0, answer
    assert len(re.findall(r"team-a/Deployment/\w+ RECOVERED", answer.out)) >= 5
    assert set(re.findall(r"(\w+): KILLED", answer.out)) == {"mine"}
    assert "$ chaosd report" in answer.out


def test_without_etcd_it_says_how_to_get_one(tmp_path: Path) -> None:
    with pytest.raises(Failed, match=r"(?s)etcd is not on the PATH.*--etcd PATH"):
        find_etcd(None, [str(tmp_path)])


@pytest.mark.parametrize(
    ("text", "words"), [("echo Python 3", "prints 'Python 3'"), (None, "No such file")]
)
def test_another_program_is_refused(tmp_path: Path, text: str | None, words: str) -> None:
    program = script(tmp_path / "etcd", text) if text else tmp_path / "nothing"
    answer = chaosd("sandbox", "--scenario", "etcd", "--etcd", program)
    assert answer.code == 2
    assert "is not etcd" in answer.err
    assert words in answer.err


@pytest.mark.realtime
def test_a_member_that_never_starts_is_reported_with_its_output(tmp_path: Path) -> None:
    """Once; and the sandbox goes on until it is ended."""
    text = 'echo "etcd Version: 0"; echo "no such flag: $1"; exit 1'
    program = script(tmp_path / "etcd", text)
    options = "--scenario=etcd", f"--etcd={program}", "--speed=20"
    opening = []  # on a busy machine, the members fail before the daemon has started
    with started(tmp_path, *options, opening=opening) as process:
        assert process.stdout is not None
        lines = chain(opening, process.stdout)
        assert any("keeps exiting before it is healthy" in line for line in lines)
        assert any("no such flag: --name=etcd-" in line for line in lines)
        process.terminate()
        assert "keeps exiting" not in process.stdout.read()
        assert process.wait(PATIENCE) == 0


def test_members_avoid_addresses_where_somebody_listens(tmp_path: Path) -> None:
    """Those of another sandbox, and those of a stranger's etcd."""
    with Members(Path("etcd"), tmp_path) as first:
        with Members(Path("etcd"), tmp_path) as second:
            assert second.network != first.network
        stranger = socket.create_server((first.addresses["etcd-1"], CLIENT_PORT))
    with stranger, Members(Path("etcd"), tmp_path) as third:
        assert third.network != first.network
