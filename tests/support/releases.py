"""The files of earlier releases, from the history of this repository."""

from __future__ import annotations

import subprocess
import tarfile
from io import BytesIO
from pathlib import Path

from tests.support.missing import lacks

FIRST = "8e440519"
SECOND = "0b362c58"
THIRD = "657edd85"
FOURTH = "61055ed7"
FIFTH = "311aa7c9"
SIXTH = "c37f83af"
"""Version 0.2.0. The earlier releases all report 0.1.0."""
LATEST = "d919e2ac"
"""Version 0.3.0."""
RELEASES = (FIRST, SECOND, THIRD, FOURTH, FIFTH, SIXTH, LATEST)


def check_out(commit: str, folder: Path, *paths: str) -> Path:
    """Put ``paths`` of a release (none: all of it) into ``folder``, and return that."""
    command = ["git", "archive", commit, *paths]
    root = Path(__file__).parents[2]
    archive = subprocess.run(command, cwd=root, capture_output=True, check=False)
    if archive.returncode:
        lacks(f"commit {commit}", "`git fetch --unshallow` gets it")
    with tarfile.open(fileobj=BytesIO(archive.stdout)) as files:
        files.extractall(folder, filter="data")
    return folder
