"""Fixtures that the tests of this folder share."""

from pathlib import Path

import pytest

from tests.support.missing import find_program


@pytest.fixture(scope="module")
def kubectl() -> str:
    here = Path(__file__).parents[2] / ".tools/bin"
    return find_program("kubectl", "kubernetes-client", here)
