"""The limits on a file's size are the ones that the reference states."""

from __future__ import annotations

import pytest

from chaosd.loading import document


@pytest.mark.parametrize(("values", "is_valid"), [(20_000, True), (20_001, False)])
def test_a_file_has_at_most_20_000_values(values: int, is_valid: bool) -> None:
    """The file's own map and each list count too. A key doesn't count besides its value."""
    copies, rest = divmod(values - 102, 100)
    text = f"a: &a [{'1, ' * 99}]\nb: [{'*a, ' * copies}{'1, ' * rest}]\n"
    assert (document.read(text).problems == []) is is_valid
