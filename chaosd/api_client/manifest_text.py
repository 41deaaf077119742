"""Write YAML that kubectl reads back unchanged."""

import re
from collections.abc import Mapping
from typing import Any

import yaml
from msgspec import to_builtins


class _KubectlDumper(yaml.SafeDumper):
    """Quotes text that only kubectl takes for a boolean or a number: ``y``, ``1e3``, ``09``."""


_KubectlDumper.add_implicit_resolver(
    "!ambiguous",
    re.compile(r"(?i)(?:[yn]|[-+]?(?:0[box][0-9a-f_]+|\.?[0-9][0-9_.]*(?:e[-+]?[0-9]+)?))$"),
    None,
)


def format_yaml(plain: object, width: int | None = None) -> str:
    """Format built-in values in block style and ASCII."""
    return yaml.dump(plain, Dumper=_KubectlDumper, sort_keys=False, width=width)


def format_manifest(manifest: Mapping[str, Any]) -> str:
    """Format a manifest, or a part of one, in block style."""
    # A copy shares no parts, which YAML would write as anchors.
    return format_yaml(to_builtins(manifest))
