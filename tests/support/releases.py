"""The files of a release, from the history of this repository."""

import subprocess
import tarfile
from io import BytesIO
from pathlib import Path

from tests.support.missing import lacks

LATEST = "bf5ddc24"
"""The commit of version 0.5.0. tools/cluster/run.sh reads it from here."""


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
