"""Runs commands and captures their output."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from typer.main import get_command
from typer.testing import CliRunner

from chaosd.cli.main import app

ROOT = Path(__file__).parent.parent.parent
EXAMPLES = sorted((ROOT / "config").glob("*.yaml"))
NOWHERE = "/nonexistent/kubeconfig"
_ENVIRON = {"KUBECONFIG": NOWHERE, "USER": "ann", "HOSTNAME": "laptop"}
_PROGRAM = get_command(app)
"""Built once. `CliRunner.invoke` builds it for every call, which is a fifth of its time."""


class Answer:
    """What a command wrote and how it exited."""

    def __init__(self, code: int, out: str, err: str) -> None:
        self.code, self.out, self.err = code, out, err

    @property
    def json(self) -> Any:
        """Standard output as JSON."""
        return json.loads(self.out)

    def __repr__(self) -> str:
        return f"exit {self.code}\n--- out\n{self.out}--- err\n{self.err}"


def chaosd(*args: object, stdin: str | bytes = "", **environ: str) -> Answer:
    """Give a command; there is no cluster unless KUBECONFIG names one.

    What is not foreseen raises, as it would end in a traceback.
    """
    env = {**_ENVIRON, **environ}
    with CliRunner().isolation(input=stdin, env=env) as streams:
        with pytest.raises(SystemExit) as ended:
            _PROGRAM.main([str(arg) for arg in args], prog_name="chaosd")
        sys.stdout.flush()
        sys.stderr.flush()
        out, err, _ = (stream.getvalue().decode(errors="replace") for stream in streams)
    return Answer(int(ended.value.code or 0), out.replace("\r\n", "\n"), err.replace("\r\n", "\n"))


def in_a_process(*args: object) -> Answer:
    """The same in a process of its own, for commands that heed signals."""
    command = [sys.executable, "-m", "chaosd.cli.main", *map(str, args)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return Answer(done.returncode, done.stdout, done.stderr)


def installed(*args: object, **environ: str) -> Answer:
    """Run the console script. Only there are imports lazy."""
    command = [Path(sys.executable).with_name("chaosd"), *map(str, args)]
    env = {**_ENVIRON, "PYTHONUTF8": "1", **environ}
    done = subprocess.run(command, env=env, input="", capture_output=True, text=True, check=False)
    return Answer(done.returncode, done.stdout, done.stderr)


def config(folder: Path, text: str, name: str = "chaosd.yaml") -> Path:
    """Write a configuration file."""
    path = folder / name
    path.write_text(text, encoding="utf-8")
    return path
