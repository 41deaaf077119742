"""Builds the JSON schema of the Helm chart's values from deploy/chart/values.yaml.

A default gives the type, and a comment gives the description. `RULES` adds the rest.
"""

import re
from pathlib import Path
from typing import Any

import yaml

from chaosd import duration
from chaosd.loading.schema import Json, json_schema, titled

VALUES = Path(__file__).parents[2] / "deploy" / "chart" / "values.yaml"
_PORT = {"type": "integer", "minimum": 1, "maximum": 65535}
_NAMESPACE = {"pattern": "^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)?$"}
_TEXTS = {"type": "object", "additionalProperties": {"type": "string"}}
_ALERT_OVERRIDE = {
    "type": "object",
    "additionalProperties": False,
    "properties": {
        "enabled": {"type": "boolean"},
        # Prometheus' durations: whole numbers, with the largest unit first.
        "for": {
            "type": "string",
            "minLength": 2,
            "pattern": "^([0-9]+w)?([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?$",
        },
        "labels": _TEXTS,
        "annotations": _TEXTS,
    },
}
RULES: dict[str, Json] = {
    "image.tag": {"type": ["string", "integer"]},
    "image.digest": {"pattern": "^(sha256:[0-9a-f]{64})?$"},
    "image.pullPolicy": {"enum": ["Always", "IfNotPresent", "Never"]},
    "replicaCount": {"enum": [0, 1, 2]},
    # At most 58 characters: with "etcd-" before it, it is the name of a volume, a DNS label.
    "etcdSecrets": {"items": {"type": "string", "pattern": "^[a-z0-9]([-a-z0-9]{0,56}[a-z0-9])?$"}},
    "http.port": _PORT,
    "page.port": _PORT,
    "page.names": {
        "items": {"type": "string", "pattern": "^[A-Za-z0-9]([-.A-Za-z0-9]{0,251}[A-Za-z0-9])?$"}
    },
    # The name of a CRD, whose group has a dot. The chart itself rejects Kubernetes' own groups.
    "rbac.customResources": {
        "items": {"type": "string", "pattern": r"^[a-z][-a-z0-9]*(\.[a-z0-9][-a-z0-9]*){2,}$"}
    },
    "podMonitor.namespace": _NAMESPACE,
    "serviceMonitor.namespace": _NAMESPACE,
    "prometheusRule.namespace": _NAMESPACE,
    "prometheusRule.overrides": {"additionalProperties": _ALERT_OVERRIDE},
    "dashboard.namespace": _NAMESPACE,
    "networkPolicy.apiServerPorts": {"items": _PORT},
    "restoreDrill.maxDataAge": {"pattern": f"^{duration.PATTERN}$"},
    "restoreDrill.timeoutSeconds": {"minimum": 1, "maximum": 86_400},
    "runAsUser": {"type": ["integer", "null"], "minimum": 1},
}
_STRING_MAPS = re.compile(r"(labels|annotations|nodeSelector)$", re.IGNORECASE)
"""Groups with any keys, whose values are strings."""
_FREE_FORM = (
    "resources",
    "podSecurityContext",
    "affinity",
    "global",
    "volume",
    "workVolume",
    "overrides",
)
"""The last keys of groups with any keys and values."""
_TYPES = {str: "string", bool: "boolean", int: "integer"}


def values_schema() -> Json:
    """The JSON schema (draft 2020-12) of the chart's values, with that of the configuration."""
    text = VALUES.read_text(encoding="utf-8")
    configuration = dict(json_schema())
    definitions = configuration.pop("$defs")
    for key in ("$schema", "title"):
        del configuration[key]
    schema = _group("", yaml.safe_load(text), _comments(text))
    description = schema["properties"]["config"]["description"]
    schema["properties"]["config"] = {"$ref": "#/$defs/Configuration", "description": description}
    schema["$defs"] = {**definitions, "Configuration": configuration}
    return titled(schema, "Values of the chaosd chart")


def configuration_keys() -> Json:
    """The keys of the configuration, nested, with which the chart checks a `configFile`.

    A list has the keys of its items. A value that has no fixed keys is `{}`.
    """
    schema = json_schema()

    def keys_of(node: Json) -> Json:
        if reference := node.get("$ref"):
            return keys_of(schema["$defs"][reference.rpartition("/")[2]])
        if node.get("additionalProperties") is False:
            return {key: keys_of(value) for key, value in node["properties"].items()}
        parts = [node["items"]] if "items" in node else node.get("anyOf", [])
        return {key: keys for part in parts for key, keys in keys_of(part).items()}

    return keys_of(schema)


def _group(path: str, values: Json, comments: dict[str, str]) -> Json:
    keys = {key: _value(f"{path}{key}", value, comments) for key, value in values.items()}
    return {"type": "object", "additionalProperties": False, "properties": keys}


def _value(path: str, value: Any, comments: dict[str, str]) -> Json:
    schema: Json = {"description": comments[path]} if comments.get(path) else {}
    is_free_form = path.rpartition(".")[2] in _FREE_FORM
    if isinstance(value, dict) and not _STRING_MAPS.search(path) and not is_free_form:
        return schema | _group(f"{path}.", value, comments)
    if isinstance(value, dict):
        additional = {"type": "string"} if _STRING_MAPS.search(path) else True
        schema |= {"type": "object", "additionalProperties": additional}
    elif isinstance(value, list):
        schema |= {"type": "array", "items": {"type": "object"}}
    else:
        schema["type"] = _TYPES[type(value)]
    return {**schema, "default": value, **RULES.get(path, {})}


def _comments(text: str) -> dict[str, str]:
    """Return each key's comment: the one on its line, or else the one above it."""
    comments: dict[str, str] = {}
    group = key = above = ""
    for line in text.splitlines():
        code, _, comment = line.partition("# ")
        if match := re.match(r"(  )?(\w+):", code):
            group = group if match[1] else match[2]
            key = f"{group}.{match[2]}" if match[1] else group
            comments[key] = comment or above
        elif code.isspace():  # the comment continues on this line
            comments[key] += f" {comment}"
        above = f"{above} {comment}".strip() if line.startswith("#") else ""
    return comments
