"""The two kinds of patches that kustomize applies, for the fields that the rules read."""

import re
from copy import deepcopy
from typing import Any

lazy from jsonpatch import JsonPatchException, apply_patch
lazy from jsonpointer import JsonPointer, JsonPointerException

_MERGE_KEYS = {
    **dict.fromkeys(("containers", "initContainers", "env", "volumes", "webhooks"), ("name",)),
    "ports": ("containerPort", "port"),
    "topologySpreadConstraints": ("topologyKey",),
    "volumeMounts": ("mountPath",),
}
"""The lists that are merged, by the key that identifies an item. Other lists are replaced."""
_DIRECTIVE = "$patch"
_ACTIONS = ("add", "replace", "remove", "test")
"""With ``copy`` or ``move``, each line of a patch could double an object's size or depth."""


def merge(value: Any, patch: Any, *, merges_lists: bool, field: str = "") -> Any:
    """Apply a strategic merge patch. Returns None if it deletes the value.

    Kustomize merges the lists of built-in kinds only, so pass ``merges_lists`` for those.
    """
    if isinstance(patch, list) and merges_lists and field in _MERGE_KEYS:
        return _merge_list(value if isinstance(value, list) else [], patch, _MERGE_KEYS[field])
    if not isinstance(patch, dict):
        return deepcopy(patch)
    directive = patch.get(_DIRECTIVE)
    if directive == "delete":
        return None
    merged = dict(value) if isinstance(value, dict) and directive != "replace" else {}
    for key, item in patch.items():
        if not key.startswith("$"):
            merged[key] = merge(merged.get(key), item, merges_lists=merges_lists, field=key)
    return {key: item for key, item in merged.items() if item is not None}


def _merge_list(items: list[Any], patches: list[Any], keys: tuple[str, ...]) -> list[Any]:
    def identify(item: dict[str, Any]) -> tuple[Any, ...]:
        return (*(item.get(key) for key in keys), item.get("protocol", "TCP"))

    if {_DIRECTIVE: "replace"} in patches:
        return [deepcopy(patch) for patch in patches if _DIRECTIVE not in patch]
    unpatched = {identify(item): item for item in items}
    patched = [
        merge(unpatched.pop(identify(patch), None), patch, merges_lists=True) for patch in patches
    ]
    return [item for item in (*patched, *unpatched.values()) if item is not None]


def apply_operations(value: Any, operations: list[Any]) -> dict[str, Any]:
    """Apply a JSON patch (RFC 6902) as kustomize does. Changes ``value``, and returns the result.

    Raises ValueError, LookupError, TypeError or AttributeError if it doesn't fit the value.
    """
    try:
        for operation in operations:
            value = apply_patch(value, [_to_standard(operation, value)], in_place=True)
    except (JsonPatchException, JsonPointerException) as error:
        raise ValueError(error) from error
    if not isinstance(value, dict) or not isinstance(value.get("kind"), str):
        raise TypeError("the result is no Kubernetes object")
    return value


def _to_standard(operation: dict[str, Any], value: dict[str, Any]) -> dict[str, Any]:
    """Rewrite what kustomize accepts in an operation on ``value``, and the RFC doesn't."""
    action = operation["op"]
    if action not in _ACTIONS:
        raise ValueError(action)
    # Kustomize ignores any text before the first slash, and takes a stray tilde literally.
    path = JsonPointer(re.sub("~(?![01])", "~0", re.sub("^[^/]+/", "/", operation["path"])))
    steps = path.parts
    parent: Any = value
    for depth, step in enumerate(steps):
        is_last = depth == len(steps) - 1
        if isinstance(parent, list) and step != "-":
            # A negative index counts from the end, so `add` at -1 appends.
            places = len(parent) + 1 if is_last and action == "add" else len(parent)
            steps[depth] = str(range(places)[int(step)] if step.startswith("-") else int(step))
        elif is_last and action == "replace" and isinstance(parent, dict):
            action = "add"  # the key may be missing
        if not is_last:
            parent = path.walk(parent, steps[depth])
    # A copy, because one patch may be applied to many objects.
    new = deepcopy(operation.get("value"))
    return {"op": action, "path": JsonPointer.from_parts(steps).path, "value": new}
