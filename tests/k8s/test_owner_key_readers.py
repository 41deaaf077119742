"""No key of owners is read outside the table."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

import chaosd
from chaosd.k8s import owner_keys
from tests.support.syntax import walk

pytestmark = pytest.mark.static

PACKAGE = Path(chaosd.__file__).parent
NAMES = {name for name, value in vars(owner_keys).items() if value in [*owner_keys.TABLE]}
# The sandbox plays the cluster and its tenants.
EXEMPT = ("k8s/owner_keys.py", "sandbox/")
ALREADY_READ = ("candidate", "consent")
"""Their ``annotations`` are what the reader has returned."""


def bypasses(source: str) -> Iterator[str]:
    """Each key that is spelt out, or looked up in an object's own labels or annotations."""
    if not any(word in source for word in ("chaosd.io", ".labels", ".annotations")):
        return  # parsing is slow
    for node in walk(ast.parse(source)):
        match node:
            case ast.Constant(value=str(text)) if re.fullmatch(r"chaosd\.io/[-a-z]*", text):
                if text not in owner_keys.OWN_KEYS:
                    yield text
            case (
                ast.Call(func=ast.Attribute(value=texts, attr="get"), args=[key, *_])
                | ast.Subscript(value=texts, slice=key)
                | ast.Compare(left=key, comparators=[texts])
            ) if isinstance(texts, ast.Attribute) and texts.attr in ("labels", "annotations"):
                is_owners = ast.unparse(key).rpartition(".")[2] in NAMES
                if is_owners and ast.unparse(texts.value) not in ALREADY_READ:
                    yield ast.unparse(node)


def test_no_module_bypasses_the_table() -> None:
    assert [
        f"{name}: {code}"
        for path in sorted(PACKAGE.rglob("*.py"))
        if not (name := path.relative_to(PACKAGE).as_posix()).startswith(EXEMPT)
        for code in bypasses(path.read_text())
    ] == []


@pytest.mark.parametrize(
    "source",
    ['NEW = "chaosd.io/new"', "pod.annotations.get(CUT)", "keys.CUT in a.labels", "a.labels[CUT]"],
)
def test_a_bypass_is_found(source: str) -> None:
    assert list(bypasses(source))
