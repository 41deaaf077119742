"""The files that are generated."""

from __future__ import annotations

from pathlib import Path

import pytest

from tools.reference.files import wanted

FILES = wanted()


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.name)
def test_generated_files_are_up_to_date(path: Path) -> None:
    """It says what the code says."""
    assert path.read_text() == FILES[path], "stale: run `python -m tools.reference`"
