"""Every YAML example in the Markdown pages is valid for the program that would read it."""

from pathlib import Path

import pytest

from tests.tools.reference.blocks import Block
from tests.tools.reference.examples import (
    find_errors,
    find_example_errors,
    find_pages,
    read_examples,
)

ROOT = Path(__file__).parents[3]
PAGES = find_pages(ROOT)
EXAMPLES = read_examples(PAGES)


@pytest.mark.parametrize(
    "example", EXAMPLES, ids=lambda block: f"{block.page.relative_to(ROOT)}:{block.line}"
)
def test_an_example_is_valid(example: Block, tmp_path: Path) -> None:
    assert find_example_errors(example, tmp_path) == []


def test_no_example_is_overlooked() -> None:
    fences = sum(page.read_text().count("```yaml") for page in PAGES)
    assert 0 < fences <= len(EXAMPLES)


@pytest.mark.parametrize(
    "text",
    [
        "dryrun: true",
        "limits: {perHuor: 1}",
        "dryRun: false",
        "replicaCount: 3",
        "config: {namespaces: [shop]}",
        "dashboard: {enabled: true}\ndryRun: true",
        "- name: pods",
        "kind: Deployment",
    ],
)
def test_a_wrong_example_is_noticed(text: str) -> None:
    assert find_errors(text)
