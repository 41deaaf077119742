"""Read the docstrings of a dataclass's fields, which describe the keys in the JSON schema.

Python drops these docstrings, so they have to be parsed from the source. Pydantic can do that, but
only while it builds the validator, where it would take most of the time of every load.
"""

import ast
import inspect
import sys
from functools import cache
from itertools import pairwise


def describe_fields(kind: type) -> dict[str, str]:
    """Return the docstring of each field that has one, including inherited fields."""
    descriptions: dict[str, str] = {}
    for base in reversed(kind.__mro__):
        if "__dataclass_fields__" in vars(base):
            descriptions |= _parse_module(base.__module__).get(base.__qualname__, {})
    return descriptions


@cache
def _parse_module(name: str) -> dict[str, dict[str, str]]:
    """Return the field docstrings of a module's classes; none if its source is missing."""
    try:
        tree = ast.parse(inspect.getsource(sys.modules[name]))
    except KeyError, OSError, TypeError, SyntaxError:
        return {}
    return {node.name: _parse_class(node) for node in tree.body if isinstance(node, ast.ClassDef)}


def _parse_class(node: ast.ClassDef) -> dict[str, str]:
    docstrings = {}
    for statements in pairwise(node.body):
        match statements:
            case ast.AnnAssign(target=ast.Name(id=field)), ast.Expr(ast.Constant(str(text))):
                docstrings[field] = inspect.cleandoc(text)
    return docstrings
