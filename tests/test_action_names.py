"""Code outside a pod action's own modules asks for its facts, and never for its name."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from chaosd.actions import ACTIONS
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import StepAction
from chaosd.victims.pod.actions import POD_ACTIONS
from tests.support.syntax import walk

pytestmark = pytest.mark.static

PACKAGE = Path(__file__).parent.parent / "chaosd"
HOMES = (
    *(f"victims/pod/{action}.py" for action in POD_ACTIONS),
    "victims/pod/eviction.py",  # evict
    "victims/pod/take.py",  # evict
    "victims/pod/freeze_helpers.py",  # freeze
    # These kinds choose between the steps of pod actions for their own victims.
    "victims/etcd/",
    "victims/control_plane/",
    # These are other programs, which only know the names.
    "helper/",
    "sandbox/",
)
TABLES = ("actions.py", "victims/kinds.py", "victims/pod/actions.py", "victims/helper.py")
"""Here a name may be the key of a row."""

KINDS = [kind for kind in FailureKind if kind.action in POD_ACTIONS]
STEPS = [StepAction(step) for action in POD_ACTIONS for step in ACTIONS[action].steps]
MEMBERS = {f"{type(member).__name__}.{member.name}" for member in (*POD_ACTIONS, *KINDS, *STEPS)}
WORDS = {str(kind) for kind in KINDS}
MENTION = re.compile(rf"""Action|FailureKind|["']({"|".join(WORDS)})["']""")
"""A module without a match has no name, and needn't be parsed."""
COMPARING = (ast.Compare, ast.Tuple, ast.List, ast.Set, ast.Dict, ast.MatchValue)


def is_name(node: ast.AST | None) -> bool:
    if isinstance(node, ast.Attribute):
        owner = getattr(node.value, "attr", None) or getattr(node.value, "id", "")
        return f"{owner}.{node.attr}" in MEMBERS or is_name(node.value)
    return isinstance(node, ast.Constant) and node.value in WORDS


def comparisons(source: str, *, may_have_rows: bool = False) -> Iterator[int]:
    """The lines that compare with a name, or collect names to compare with them elsewhere."""
    if not MENTION.search(source):
        return
    for node in walk(ast.parse(source)):
        if not isinstance(node, COMPARING):  # quicker than a match that fails
            continue
        match node:
            case ast.Compare():
                operands = [node.left, *node.comparators]
                listed = [part for operand in operands for part in getattr(operand, "elts", ())]
                found = any(map(is_name, operands)) or any(
                    is_name(part) for part in listed if isinstance(part, ast.Constant)
                )
            case ast.Tuple() | ast.List() | ast.Set():  # of plain words, these may be prose
                found = any(is_name(part) for part in node.elts if isinstance(part, ast.Attribute))
            case ast.Dict():
                keys = (key for key in node.keys if isinstance(key, ast.Attribute))
                found = not may_have_rows and any(map(is_name, keys))
            case ast.MatchValue():
                found = is_name(node.value)
        if found:
            yield node.lineno


def test_no_module_compares_with_the_name_of_a_pod_action() -> None:
    modules = {path.relative_to(PACKAGE).as_posix(): path for path in PACKAGE.rglob("*.py")}
    assert all((PACKAGE / place).exists() for place in (*HOMES, *TABLES))
    found = [
        f"{name}:{line}"
        for name, path in sorted(modules.items())
        if not name.startswith(HOMES)
        for line in comparisons(path.read_text(), may_have_rows=name in TABLES)
    ]
    assert found == [], "ask chaosd.actions for a fact"


def test_no_template_quotes_the_name_of_a_pod_action() -> None:
    quoted = re.compile(rf"""\{{[{{%][^}}]*["']({"|".join(WORDS)})["']""")
    templates = [path for path in PACKAGE.rglob("templates/*") if path.is_file()]
    assert templates
    assert quoted.search('{% if kill.action == "freeze" %}')
    assert [path.name for path in templates if quoted.search(path.read_text())] == []


@pytest.mark.parametrize(
    "source",
    [
        "policy.action is Action.FREEZE",
        "model.Action.CRASH.value == word",
        "step.action not in (StepAction.EVICT, StepAction.DELETE)",
        "GRACEFUL = {FailureKind.EVICT_ALL}",
        "LABELS = {Action.EVICT: 'Told to stop'}",
        "kill.action == 'crash'",
        "kill.action in ('crash', 'reboot')",
        "match action:\n case Action.FREEZE: pass",
    ],
)
def test_each_way_to_compare_is_found(source: str) -> None:
    assert len([*comparisons(source)]) == 1
