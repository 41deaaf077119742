"""Parses the YAML or JSON of a kubeconfig, for reading it and for saving tokens in it."""

from typing import Any

import yaml

_MAX_DEPTH = 100
NOT_YAML = (yaml.YAMLError, AttributeError, LookupError, RecursionError, ValueError)
"""PyYAML doesn't wrap the errors for a value that doesn't fit its tag."""
_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
"""libyaml accepts JSON with tabs, and is ten times as fast: a file may have hundreds of users."""


def load_yaml(content: bytes) -> Any:
    """Parse YAML. Raises RecursionError if it is nested too deeply.

    The depth is checked first: the loader in C crashes the process when its stack overflows.
    """
    depth = 0
    for event in yaml.parse(content, _LOADER):
        depth += isinstance(event, yaml.CollectionStartEvent)
        depth -= isinstance(event, yaml.CollectionEndEvent)
        if depth > _MAX_DEPTH:
            raise RecursionError
    return yaml.load(content, _LOADER)  # noqa: S506 - it is a safe one
