"""The text of docs/sandbox.md, for tests that run its examples."""

from pathlib import Path

PAGE = (Path(__file__).parents[2] / "docs" / "sandbox.md").read_text()
