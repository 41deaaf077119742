"""Merge the sources of the configuration. Strongest first, they are:

1. ``halted: true`` and ``dryRun: true`` in the file
2. the ``CHAOSD_*`` variables; ``CHAOSD_LIMITS__PER_HOUR`` wins over ``CHAOSD_LIMITS``
3. the rest of the file
4. the default global limits

The result is plain data. ``load`` validates it, and reports each error at its line or variable.
"""

import re
from collections.abc import Mapping
from dataclasses import fields
from typing import NamedTuple

from chaosd.config.model import Configuration
from chaosd.loading.schema import Json, to_yaml_value

# Importing pydantic-settings takes several times as long as loading a file.
lazy from chaosd.loading.variables import VariableSource, apply_variables, read_variables

PREFIX = "CHAOSD_"
_DEFAULT_LIMITS = next(field.default for field in fields(Configuration) if field.name == "limits")

# CHAOSD_FILE tells commands where the file is. Kubernetes sets the others for Services:
# https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables
_IGNORED = re.compile(r"CHAOSD_(FILE|(.+_)?(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT(_[0-9]+_.+)?))")


# An alias, because a NamedTuple evaluates its annotations, which would load the lazy import.
type _Variables = list[VariableSource]


class Merged(NamedTuple):
    """The keys of all sources, and the variables among those."""

    keys: Json
    variables: _Variables


def select_overrides(environ: Mapping[str, str]) -> dict[str, str]:
    """Return the variables that override keys, valid or not. An empty one counts as unset."""
    return {name: text for name, text in environ.items() if text.strip() and is_override(name)}


def is_override(name: str) -> bool:
    """Whether a variable of this name overrides a key, valid or not."""
    return name.upper().startswith(PREFIX) and not _IGNORED.fullmatch(name.upper())


def merge_sources(file_keys: Json, environ: Mapping[str, str]) -> Merged:
    """Merge the file with the variables. Maps are merged key by key; lists are replaced."""
    overrides = select_overrides(environ)
    if not overrides:
        return Merged(_add_default_limits(file_keys), [])
    variables = read_variables(overrides, PREFIX)
    return Merged(_add_default_limits(apply_variables(file_keys, variables)), variables)


def _add_default_limits(keys: Json) -> Json:
    """Complete the global limits. ``Limits`` can't hold the defaults: policies have none."""
    limits = keys.get("limits", {})
    if not isinstance(limits, dict):
        return keys  # validation reports it
    return {**keys, "limits": to_yaml_value(_DEFAULT_LIMITS) | limits}
