"""A cluster of its own for each test."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.tryout.laptop import Laptop


@pytest.fixture
def laptop(tmp_path: Path) -> Iterator[Laptop]:
    made = Laptop(tmp_path)
    with made.server:
        yield made
