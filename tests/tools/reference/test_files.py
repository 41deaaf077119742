"""The files that are generated."""

import pytest

from tools.reference.files import wanted

pytestmark = pytest.mark.static


def test_generated_files_are_up_to_date() -> None:
    """They say what the code says. Not a row for each: every collection would generate them."""
    stale = [str(path) for path, text in wanted().items() if path.read_text() != text]
    assert not stale, "run `make docs`"
