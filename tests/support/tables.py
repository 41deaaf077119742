"""Test tables whose rows have names, so that a failure reads well and `-k` finds a row."""

from collections.abc import Mapping, Sequence

import pytest


def named_rows(columns: str | Sequence[str], rows: Mapping[str, object]) -> pytest.MarkDecorator:
    """Like `pytest.mark.parametrize`, with each row's key as its id.

    Write the keys as literals: a repeated key drops a row, and ruff (F601) then reports it.
    """
    return pytest.mark.parametrize(columns, list(rows.values()), ids=list(rows))
