"""The console script as a whole."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.cli.support import EXAMPLES, chaosd, config
from tests.support.tables import named_rows

COMMANDS = "run halt resume forgive attempt status check plan windows schema history".split()
HEAVY = ("kubernetes", "apscheduler", "starlette", "uvicorn", "prometheus_client", "structlog")


def test_help_names_every_command_and_the_exit_codes() -> None:
    """It fits a reader who knows nothing."""
    answer = chaosd("--help")
    assert answer.code == 0
    assert [name for name in COMMANDS if f" {name} " not in answer.out] == []
    assert "0 success, 1 failure, 2 invalid input" in answer.out


@pytest.mark.parametrize("name", COMMANDS)
def test_every_command_explains_itself(name: str) -> None:
    """Each has help of its own, and its short form."""
    answer = chaosd(*name.split(), "-h")
    assert answer.code == 0
    assert "Usage:" in answer.out


def test_the_version() -> None:
    """One line, also from a source tree that is not installed."""
    answer = chaosd("--version")
    assert (answer.code, answer.out.startswith("chaosd "), answer.out.count("\n")) == (0, True, 1)


@named_rows(
    "args",
    {
        "unknown command": ("nope",),
        "windows without a file": ("windows",),
        "windows with two files": ("windows", "a", "b"),
        "unknown output format": ("check", "x", "--output", "xml"),
        "unknown option": ("attempt", "web", "--no-wait"),
        "schema with an argument": ("schema", "values"),
        "attempt without a policy": ("attempt",),
        "attempt with a bare target": ("attempt", "web", "--target", "web"),
        "forgive with a bare name": ("forgive", "web"),
        "status of a missing file": ("status", "--file", "/no/such.yaml"),
        "run without a file": ("run",),
        "run with a missing file": ("run", "/nonexistent.yaml"),
        "listen with a bare port": ("run", str(EXAMPLES[0]), "--listen", "8080"),
    },
)
def test_wrong_input_exits_2_without_a_traceback(args: tuple[str, ...]) -> None:
    """Missing and unknown arguments, and values that are none."""
    answer = chaosd(*args)
    assert answer.code == 2
    assert answer.err
    assert "Traceback" not in answer.err


@pytest.mark.parametrize(
    "args",
    [
        ("status",),
        ("halt", "--reason", "release"),
        ("resume",),
        ("forgive", "shop/Deployment/web"),
        ("attempt", "web"),
        ("explain", "-f", str(EXAMPLES[0])),
        ("run", str(EXAMPLES[0])),
    ],
)
def test_no_cluster_exits_1_in_one_line(args: tuple[str, ...]) -> None:
    """What went wrong and how to name a cluster."""
    answer = chaosd(*args)
    assert answer.code == 1
    assert len(answer.err.strip().splitlines()) == 1
    assert "kubeconfig" in answer.err


def imported_by(*args: str) -> set[str]:
    """The top-level modules that a command has imported at its end."""
    code = (
        "import sys\n"
        "from chaosd.cli.main import app\n"
        f"try: app({list(args)!r})\n"
        "except SystemExit: pass\n"
        "print(*{name.partition('.')[0] for name in sys.modules}, file=sys.stderr)\n"
    )
    ran = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, check=True, timeout=60
    )
    return set(ran.stderr.splitlines()[-1].split())


@pytest.mark.realtime
@pytest.mark.parametrize(
    "args",
    [("--help",), ("check", str(EXAMPLES[0])), ("windows", str(EXAMPLES[0]))],
    ids=["help", "check", "windows"],
)
def test_offline_commands_do_not_import_the_kubernetes_client(args: tuple[str, ...]) -> None:
    """They answer at once, also on a slow machine."""
    result = imported_by(*args)
    assert "typer" in result
    assert result.isdisjoint(HEAVY)


@pytest.mark.realtime
def test_the_daemon_does_not_start_with_a_mistyped_kubeconfig(tmp_path: Path) -> None:
    """It says so at once, as every other command."""
    file = config(tmp_path, "policies: []")
    words = ["run", str(file), "--kubeconfig", str(tmp_path / "nothing")]
    command = [sys.executable, "-m", "chaosd.cli.main", *words]
    ran = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
    assert (ran.returncode, ran.stdout) == (2, "")
    assert f"there is no kubeconfig {tmp_path / 'nothing'}" in ran.stderr.replace("\n", "")


@pytest.mark.realtime
def test_the_module_can_be_run(tmp_path: Path) -> None:
    """``python -m chaosd.cli.main`` is the console script, with its exit codes."""
    command = [sys.executable, "-m", "chaosd.cli.main", "check", str(tmp_path / "none.yaml")]
    ran = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
    assert (ran.returncode, ran.stdout) == (2, "")
    assert "No such file" in ran.stderr


@pytest.mark.parametrize("name", ["", "attempt", "ledger", "ledger repair"])
def test_help_shows_no_value_after_a_flag(name: str) -> None:
    text = chaosd(*name.split(), "--help").out
    assert "--help" in text
    assert "<bool>" not in text
