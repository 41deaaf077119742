"""The gRPC settings in the docs are those that the end-to-end tests run."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[1]


@pytest.mark.parametrize(
    ("language", "file"), [("go", "shop/*.go"), ("js", "cart.js"), ("python", "checkout.py")]
)
def test_the_docs_quote_the_shop(language: str, file: str) -> None:
    page = (ROOT / "docs/fixes.md").read_text()
    snippets = re.findall(f"```{language}\n(.+?)```", page, re.DOTALL)
    sources = "".join(path.read_text() for path in (ROOT / "tests/e2e/callers/image").glob(file))
    assert snippets
    for settings in snippets:
        assert settings in sources


def test_the_docs_quote_the_trial_of_java() -> None:
    page = (ROOT / "docs/fixes.md").read_text()
    (snippet,) = re.findall("```java\n(.+?)```", page, re.DOTALL)
    source = (ROOT / "tools/advice/Peer.java").read_text()
    assert [line for line in snippet.splitlines() if line.partition(" //")[0] not in source] == []
