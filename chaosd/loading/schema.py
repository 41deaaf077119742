"""Generate the configuration's JSON schema, and use it to explain validation errors."""

import json
import re
from dataclasses import fields
from datetime import timedelta
from functools import cache
from typing import Any, override

from pydantic import TypeAdapter, ValidationError
from pydantic.json_schema import GenerateJsonSchema

from chaosd.config.model import Configuration
from chaosd.config.types import (
    KeyPath,
    Keys,
    Mistakes,
    camel,
    describe_value,
    explain_wrong_word,
    quote,
)
from chaosd.duration import render
from chaosd.k8s.selector import Selector
from chaosd.loading.descriptions import describe_fields
from chaosd.schedule.windows import Windows
from chaosd.text import closest_match

type Json = dict[str, Any]
_PLAIN_WORD = re.compile(r"(?!true$|false$|null$)[a-z][-\w.*?]*", re.IGNORECASE)
"""What YAML reads as text without quotes."""


class Generator(GenerateJsonSchema):
    """Describes keys by their docstrings, writes defaults as they look in YAML, and omits titles
    that only repeat the key."""

    @override
    def dataclass_schema(self, schema: Any) -> Json:
        group = super().dataclass_schema(schema)
        for name, description in describe_fields(schema["cls"]).items():
            if camel(name) in keys(group):
                keys(group)[camel(name)]["description"] = description
        return group

    @override
    def encode_default(self, dft: Any) -> Any:
        return super().encode_default(to_yaml_value(dft))

    @override
    def field_title_should_be_set(self, schema: Any) -> bool:
        del schema
        return False


def to_yaml_value(value: Any) -> Any:
    """Convert a value to its YAML form. A group keeps only keys that differ from their defaults."""
    match value:
        case timedelta():
            return render(value)
        case Selector():
            return value.text
        case Windows():
            return {}
        case Keys():
            values = {field: getattr(value, field.name) for field in fields(value)}  # type: ignore[arg-type]
            return {
                camel(field.name): to_yaml_value(item)
                for field, item in values.items()
                if item != field.default
            }
    return value


@cache
def json_schema() -> Json:
    """Return the JSON schema (draft 2020-12) of the file. It omits the checks between keys."""
    return titled(TypeAdapter(Configuration).json_schema(schema_generator=Generator))


def titled(schema: Json, title: str = "chaosd configuration") -> Json:
    """Give a generated schema its dialect and a title, and drop the class names."""
    for definition in schema["$defs"].values():
        definition.pop("title", None)
    return {"$schema": Generator.schema_dialect, **schema, "title": title}


@cache
def about(kind: type = Configuration) -> Json:
    """Return the schema of a group of keys, with all references resolved.

    A key's schema also gets ``words``, the constants that it accepts, and ``group``, the
    description of its class.
    """
    schema = TypeAdapter(kind).json_schema(schema_generator=Generator)

    def resolve(node: Json) -> Json:
        resolved = {
            name: entry for name, entry in node.items() if name not in ("$ref", "anyOf", "$defs")
        }
        choices = node.get("anyOf", [])
        if "$ref" in node:
            choices = [schema["$defs"][node["$ref"].rpartition("/")[2]]]
        if "items" in node:
            resolved["items"] = resolve(node["items"])
        if "properties" in node:
            resolved["properties"] = {
                key: resolve(value) for key, value in node["properties"].items()
            }
        for choice in choices:
            if "const" not in choice and choice.get("type") != "null":
                value = resolve(choice)
                words = [word["const"] for word in choices if "const" in word]
                return {"group": value.get("description"), "words": words, **value, **resolved}
        return resolved

    return resolve(schema)


def keys(schema: Json) -> dict[str, Json]:
    """Return the schema of each key of a group, or of a list of groups."""
    properties: dict[str, Json] = schema.get("items", schema).get("properties", {})
    return properties


def explain_errors(error: ValidationError, kind: type = Configuration) -> Mistakes:
    """Turn pydantic's errors for the class `kind` into key paths and messages with advice."""
    details = error.errors(include_url=False)
    misspelled: set[tuple[str | int | None, ...]] = set()
    for detail in details:
        path = detail["loc"]
        if detail["type"] == "unexpected_keyword_argument":
            intended, advice = _guess_key(path, kind)
            misspelled.add((*path[:-1], intended))  # don't also report it as missing
            yield path, f"unknown key {quote(str(path[-1]))}: {advice}"
    for detail in details:
        path = detail["loc"]
        value = detail["input"]
        match detail["type"]:
            case "unexpected_keyword_argument":
                continue
            case "value_error":
                cause = detail["ctx"]["error"].args[0]
                # A group of keys raises a list of errors; a single value raises one message.
                errors = cause if isinstance(cause, list) else [((), cause)]
                for subpath, message in errors:
                    yield (*path, *subpath), message
            case "missing":
                if path not in misspelled:
                    yield (
                        path,
                        f"missing: write {path[-1]}: {_make_example(_schema_at(path, kind))}",
                    )
            case "tuple_type":
                yield path, _explain_not_a_list(path, kind, value)
            case "dataclass_type":
                known = ", ".join([*keys(_schema_at(path, kind))][:4])
                actual = "found something else" if _may_be_secret(path) else describe_value(value)
                yield path, f"expected a map with keys such as {known}, {actual}"
            case "enum" | "literal_error":
                yield (
                    path,
                    explain_wrong_word(value, re.findall("'(.*?)'", detail["ctx"]["expected"])),
                )
            case _:  # plain types in a plug-in's options
                yield path, f"{detail['msg']}, {describe_value(value)}"


def _may_be_secret(path: KeyPath) -> bool:
    """Whether people may write a secret here by mistake, as in ``auth: root:PASSWORD``."""
    return path[-1:] == ("auth",) or "headers" in path[-2:]


def _schema_at(path: KeyPath, kind: type) -> Json:
    """Return the schema of the value at `path`."""
    schema = about(kind)
    for part in path:
        schema = schema["items"] if isinstance(part, int) else keys(schema)[part]
    return schema


def _guess_key(path: KeyPath, kind: type) -> tuple[str | None, str]:
    """Guess which key was meant by an unknown one. Returns that key (or None) and advice."""
    key = str(path[-1])
    known = keys(_schema_at(path[:-1], kind))
    places = [name for name, schema in known.items() if key in keys(schema)]
    if places:
        return places[0], f"write it under {' or '.join(places)}"
    if closest := closest_match(key, known):
        return closest, f"write {closest}"
    if f"{key}File" in known:
        return f"{key}File", f"write {key}File, with the path of a file that holds it"
    for name, schema in known.items():  # CHAOSD_LIMITS_PER_HOUR, with one _ too few
        for inner in keys(schema):
            if (name + inner).lower() == key.lower():
                return name, f"write {name}, and {inner} under it (in a variable, join them by __)"
    return None, _find_key_above(path, kind) or f"valid keys are {', '.join(known)}"


def _find_key_above(path: KeyPath, kind: type) -> str | None:
    """Advise the nearest level that has the key: dryRun of a policy is not dryRun at the top."""
    key = path[-1]
    for length in reversed(range(len(path) - 1)):
        if not isinstance(path[length], int) and key in keys(_schema_at(path[:length], kind)):
            if length:
                return f"write it beside {path[length]}"
            scope = ", where it applies to all policies" if path[0] == "policies" else ""
            return f"write it at the top{scope}"
    return None


def _explain_not_a_list(path: KeyPath, kind: type, value: object) -> str:
    if _may_be_secret(path):
        return "expected a list, such as [{name: X-Scope-OrgID, value: team-a}]"
    schema = _schema_at(path, kind)
    if schema.get("words"):
        return f"expected a list of rules or the word {schema['words'][0]}, {describe_value(value)}"
    advice = ""
    if keys(schema) or isinstance(value, dict):
        advice = ": put a dash before the first key of each item"
    elif isinstance(value, str) and len(value) <= 80 and value.isprintable():
        words = value.replace(",", " ").split()
        has_numbers = schema.get("items", {}).get("type") in ("integer", "number")
        items = [
            word if has_numbers or _PLAIN_WORD.fullmatch(word) else json.dumps(word)
            for word in words
        ]
        # An empty list of namespaces would select all of them.
        advice = f": write [{', '.join(items)}]" if items else ""
    return f"expected a list, {describe_value(value)}{advice}"


def _make_example(schema: Json) -> str:
    """Return an example of a value, in YAML."""
    if "examples" in schema:
        return str(schema["examples"][0])
    if "enum" in schema:
        return " or ".join(schema["enum"])
    if schema.get("type") == "array":
        return "[]"
    required = schema.get("oneOf", [schema])[0]["required"]
    return f"{{{', '.join(f'{key}: {_make_example(keys(schema)[key])}' for key in required)}}}"
