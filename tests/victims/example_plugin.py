"""Runs ``chaosd check`` with the example plug-in of docs/victims.md installed."""

import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

PAGE = Path(__file__).parents[2] / "docs" / "victims.md"


def shown(language: str, begin: str = "", page: Path = PAGE) -> str:
    """A block of code of the page."""
    match = re.search(rf"```{language}\n({begin}.*?)```", page.read_text(), re.DOTALL)
    assert match
    return match[1]


def checked(tmp_path: Path, text: str, page: Path = PAGE) -> str:
    """What ``chaosd check`` says of a configuration where the package of the page is installed."""
    (tmp_path / "outage.py").write_text(shown("python", page=page))
    about = tmp_path / "outage-1.0.dist-info"
    about.mkdir(exist_ok=True)
    (about / "METADATA").write_text("Metadata-Version: 2.1\nName: outage\nVersion: 1.0\n")
    points = tomllib.loads(shown("toml", page=page))["project"]["entry-points"]
    ((group, entries),) = points.items()
    lines = [f"[{group}]", *(f"{name} = {where}" for name, where in entries.items())]
    (about / "entry_points.txt").write_text("\n".join(lines))
    file = tmp_path / "chaosd.yaml"
    file.write_text(text)
    ran = subprocess.run(
        [sys.executable, "-m", "chaosd.cli.main", "check", str(file)],
        env={**os.environ, "PYTHONPATH": str(tmp_path)},
        cwd=PAGE.parents[1],
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    return ran.stdout + ran.stderr
