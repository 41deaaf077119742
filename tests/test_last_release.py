"""What the docs of the last release teach still works: its examples, chart values and plug-ins."""

import re
import runpy
from datetime import timedelta
from importlib import import_module
from pathlib import Path

import pytest
import yaml

from chaosd.config.model import Action, TargetKind
from chaosd.ledger.ledger import Verdict
from chaosd.loading.kinds import guard_plugin
from chaosd.loading.load import load
from tests.support.releases import LATEST, check_out
from tests.support.scenes.scene import Scene, configured, only, policy
from tests.tools.reference.examples import (
    CHART_ENVIRONMENT,
    NOW,
    find_example_errors,
    find_pages,
    find_values_errors,
    read_examples,
)

PLUGIN = "tests/victims/plugin_of_all_types.py"
_ROW_OF_NAMES = re.compile(r"^\| `(chaosd\.[\w.]+)` \| ((?:`\w+`(?:, )?)+) \|$", re.MULTILINE)


@pytest.fixture(scope="module")
def released(tmp_path_factory: pytest.TempPathFactory) -> Path:
    paths = ("README.md", "docs", "config", "deploy/chart", PLUGIN)
    return check_out(LATEST, tmp_path_factory.mktemp("released"), *paths)


def test_its_example_files_are_valid(released: Path) -> None:
    files = list(released.glob("config/*.yaml"))
    assert files
    problems = {file.name: load(file, CHART_ENVIRONMENT, NOW).problems for file in files}
    assert problems == dict.fromkeys(problems, ())


@pytest.mark.realtime
def test_the_examples_in_its_docs_are_valid(released: Path, tmp_path: Path) -> None:
    examples = read_examples(find_pages(released))
    assert examples
    errors = {f"{it.page.name}:{it.line}": find_example_errors(it, tmp_path) for it in examples}
    assert {place: found for place, found in errors.items() if found} == {}


def test_a_copy_of_all_its_chart_values_is_valid(released: Path) -> None:
    """`helm upgrade --reuse-values` passes them all."""
    values = yaml.safe_load((released / "deploy/chart/values.yaml").read_text())
    assert find_values_errors(values) == []


def test_its_public_names_can_be_imported(released: Path) -> None:
    manual = "\n".join(page.read_text() for page in find_pages(released))
    rows = _ROW_OF_NAMES.findall(manual)
    names = [(module, name) for module, cell in rows for name in re.findall(r"\w+", cell)]
    assert ("chaosd.victims.base", "Target") in names
    missing = [(module, name) for module, name in names if not hasattr(import_module(module), name)]
    assert missing == []


def test_its_plugin_kills_and_undoes(released: Path) -> None:
    module = runpy.run_path(str(released / PLUGIN))
    plugin, kind = module["Consumers"](None, ""), TargetKind("tests.example.com/queue")
    pauses = policy(
        target=kind,
        action=Action("pause"),
        options=module["Options"](),
        hold=timedelta(minutes=1),
        deadline=timedelta(minutes=5),
    )
    scene = Scene(configured(pauses))
    process = scene.leader()
    process.context.targets[kind] = guard_plugin(plugin)
    process.attempt()
    scene.run(30)
    assert plugin.broker.paused == ["first", "second"]
    scene.run(90)
    assert plugin.broker.paused == []
    assert only(scene).verdict is Verdict.RECOVERED
