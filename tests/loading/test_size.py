"""A configuration past a limit is refused at the place where it passes it."""

import pytest

from chaosd.loading.document import read
from chaosd.loading.load import load_text
from tests.support.tables import named_rows

NEVER_READ = "\n]]] not YAML"
"""Its error would come first if the whole text were parsed."""
POLICY = "policies:\n- name: a\n  target: pod\n  action: evict\n"
MERGES = ", ".join(f"&a{n + 1} {{<<: [*a{n}, *a{n}]}}" for n in range(40))


@named_rows(
    ("text", "line", "words"),
    {
        "values": ("- a\n" * 30_000, 20_000, "more than 20,000 values"),
        "empty documents": ("---\n" * 30_000, 20_002, "more than 20,000 values"),
        "merges in a key": (f"a: 1\n? [&a0 {{x: 1}}, {MERGES}]", 2, "more than 20,000 values"),
        "text in aliases": (f"- &a {'x' * 400_000}\n- *a\n- *a", 3, "larger than 1024 KiB"),
        "depth": ("a: 1\nb: " + "[" * 5000, 2, "more than 100 levels"),
        "JSON that libyaml refuses": ('["\\ud83d\\ude00",\n' + "[" * 150, 2, "than 100 levels"),
    },
)
def test_parsing_stops_at_a_limit(text: str, line: int, words: str) -> None:
    (problem,) = read(text + NEVER_READ).problems
    assert problem.line == line
    assert words in problem.message


def test_depth_through_aliases_is_refused() -> None:
    text = "- &a0 [1]\n" + "".join(f"- &a{n + 1} {'[' * 90}*a{n}{']' * 90}\n" for n in range(15))
    (problem,) = read(text).problems
    assert "levels deep" in problem.message


@pytest.mark.slow
def test_keys_do_not_count_as_values() -> None:
    assert not read("".join(f"k{number}: 1\n" for number in range(19_999))).problems


@named_rows(
    ("keys", "path"),
    {
        "cron": (f"  schedule: {{cron: '{'1,' * 500}1 * * * *'}}", "schedule.cron"),
        "regex": (
            f"  select: {{names: {'a' * 50_001}}}\n  schedule: {{every: 1h}}",
            "select.names",
        ),
    },
)
def test_a_long_expression_is_refused(keys: str, path: str) -> None:
    (problem,) = load_text(POLICY + keys, {}).problems
    assert (problem.line, problem.path) == (5, f"policies[0].{path}")
    assert "characters: write a shorter one" in problem.message


def test_a_long_key_is_not_repeated_in_its_error() -> None:
    (problem,) = load_text(f"policies: []\n? {'a' * 5000}\n: 1", {}).problems
    assert len(str(problem)) < 1000
