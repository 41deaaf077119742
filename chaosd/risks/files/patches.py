"""The two kinds of patches that kustomize applies, for the fields that the rules read."""

from copy import deepcopy
from typing import Any

_MERGE_KEYS = {
    **dict.fromkeys(("containers", "initContainers", "env", "volumes", "webhooks"), ("name",)),
    "ports": ("containerPort", "port"),
    "topologySpreadConstraints": ("topologyKey",),
    "volumeMounts": ("mountPath",),
}
"""The lists that are merged, by the key that identifies an item. Other lists are replaced."""
_DIRECTIVE = "$patch"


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


def apply_operations(value: dict[str, Any], operations: list[Any]) -> None:
    """Apply a JSON patch (RFC 6902) in place.

    Raises ValueError, LookupError, TypeError or AttributeError if it doesn't fit the value.
    """
    for operation in operations:
        parent, key = _resolve(value, operation["path"])
        match operation["op"]:
            case "add" if isinstance(parent, list):
                parent.insert(key, deepcopy(operation["value"]))
            case "add" | "replace":
                parent[key] = deepcopy(operation["value"])
            case "remove":
                del parent[key]
            case "test" if parent[key] == operation["value"]:
                pass
            case other:
                raise ValueError(other)


def _resolve(value: Any, pointer: str) -> tuple[Any, Any]:
    """Return the map or list that a JSON pointer leads into, and the key or index in it."""
    *steps, last = (step.replace("~1", "/").replace("~0", "~") for step in pointer.split("/")[1:])
    for step in steps:
        value = value[int(step) if isinstance(value, list) else step]
    if isinstance(value, list):
        return value, len(value) if last == "-" else int(last)
    return value, last
