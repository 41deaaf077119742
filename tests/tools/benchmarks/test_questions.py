"""The benchmark of commands, pages and routes: that it asks all of them, and measures truly."""

import shutil
from pathlib import Path

import pytest

from chaosd.cli.commands import COMMANDS
from chaosd.cli.help import INSPECT
from tools.benchmarks.children import ROOT
from tools.benchmarks.questions.__main__ import main
from tools.benchmarks.questions.asking import Cost
from tools.benchmarks.questions.catalog import QUESTIONS, Question, Reach
from tools.benchmarks.questions.table import format_row
from tools.benchmarks.timing import HAS_PROC

_CHEAP = Cost(code=0, requests=30, cpu=0.5, wall=0.9, peak=50, lines=100, size=4096, digest=None)


def test_each_command_that_inspects_a_cluster_is_asked() -> None:
    asked = {question.text.split()[0] for question in QUESTIONS}
    inspecting = {name for name, entry in COMMANDS.items() if entry.panel == INSPECT}
    assert inspecting - asked == {"schema", "probes", "check-backup"}


@pytest.mark.parametrize(
    ("text", "reach", "cost", "remarks"),
    [
        ("report WORKLOAD", Reach.WORKLOAD, _CHEAP, ""),
        ("report WORKLOAD", Reach.WORKLOAD, _CHEAP._replace(requests=31), "misses 30 requests"),
        ("report WORKLOAD", Reach.WORKLOAD, _CHEAP._replace(wall=1.2), "misses 1 s"),
        ("risks", Reach.CLUSTER, _CHEAP._replace(requests=600, wall=9), ""),
        ("risks", Reach.CLUSTER, _CHEAP._replace(requests=601), "misses 600 requests"),
        ("risks", Reach.CLUSTER, _CHEAP._replace(lines=101), "misses 100 lines"),
        ("risks -o json", Reach.CLUSTER, _CHEAP._replace(lines=101), ""),
    ],
)
def test_a_row_names_its_missed_goals(text: str, reach: Reach, cost: Cost, remarks: str) -> None:
    assert format_row(Question(text, reach), [cost], 1000).endswith(f"| {remarks} |")


@pytest.mark.realtime
@pytest.mark.skipif(not HAS_PROC, reason="needs Linux's /proc")
def test_another_checkout_runs_its_own_code(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Its commands do, and its daemon."""
    other = shutil.copytree(ROOT / "chaosd", tmp_path / "chaosd")
    answer = other / "history" / "answer.py"
    answer.write_text(answer.read_text().replace("DEFAULT_LIMIT = 20", "DEFAULT_LIMIT = 2"))
    only = "^(history WORKLOAD -o json|history|/api/v1/history)$"
    main(["--deployments", "5", "--policies", "2", "--only", only, "--against", str(tmp_path)])
    # The remark about time depends on the machine's load.
    lines = capsys.readouterr().out.replace("misses 1 s, ", "").splitlines()
    of_workload, text, route = (line.split(" | ") for line in lines if line.startswith("| `"))
    assert (of_workload[1], of_workload[-1]) == ("0", "same JSON |")
    assert 8 <= int(of_workload[2]) <= 30  # the history alone has eight ConfigMaps
    fewer, more = map(int, text[6].split(" → "))
    assert fewer < more
    assert (route[1], route[2], route[-1]) == ("200", "8", "other JSON |")
