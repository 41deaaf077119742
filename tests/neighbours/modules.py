"""Finds the programs of tools/neighbours/go.mod, and their files in Go's module cache."""

import os
import shutil
import subprocess
from pathlib import Path

from tests.real.control_plane import binary
from tests.support.missing import lacks

_TOOLS = Path(__file__).parents[2] / "tools" / "neighbours"


def find_module(program: str) -> Path:
    """Return the folder with the source of "descheduler" or "karpenter", which must be built."""
    if binary(program) is None or shutil.which("go") is None:
        lacks(f"{program} or Go", "install Go, and run `tools/build.sh neighbours`")
    module = f"sigs.k8s.io/{program}"
    folder = subprocess.run(
        ["go", "list", "-m", "-f", "{{.Dir}}", module],
        cwd=_TOOLS,
        env=os.environ | {"GOPROXY": "off"},
        stdout=subprocess.PIPE,
        text=True,
        check=False,
    ).stdout.strip()
    if not folder:
        lacks(f"the source of {module}", "run `go mod download` in tools/neighbours")
    return Path(folder)
