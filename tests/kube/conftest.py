"""Fixtures that the tests of this folder share."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

import pytest


@pytest.fixture(scope="module")
def kubectl() -> str:
    here = Path(__file__).parents[2] / ".tools/bin"
    result = shutil.which("kubectl", path=f"{here}:{os.environ.get('PATH', '')}")
    if result is None:
        assert "CI" not in os.environ, "kubectl is missing: nothing checks that chaosd is like it"
        pytest.skip("kubectl is missing")
    return result
