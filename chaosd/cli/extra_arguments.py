"""Suggest the right command line when a command gets too many arguments."""

import os
import shlex
from typing import Any

from chaosd.cli.habits import retype
from chaosd.k8s.names import find_kind

_MANIFEST_SUFFIXES = (".yaml", ".yml", ".json")


def describe_extra_arguments(context: Any, extra: list[str]) -> str:
    """The error for the words that a Typer context has left over, with the command to run."""
    command = context.info_name
    problem = f"too many arguments for {command}"  # not listed: a URL can have a password
    if command == "halt":
        problem += ", so nothing was halted"
        has_policy = context.params["policy"]
        problem += (
            ". It takes one --policy" if has_policy else ". Without --policy, it halts everything"
        )
    meant = _find_meant_command(context, extra)
    return f"{problem}. Run: {meant}" if meant else f"{problem}. See: {context.command_path} --help"


def _find_meant_command(context: Any, extra: list[str]) -> str | None:
    def with_option(option: str, *values: str) -> str:
        words = (word for value in values for word in (option, value))
        return f"{retype(context, {})} {shlex.join(words)}"

    name = _as_name(extra)
    match context.info_name:
        case "halt" if reason := context.params["reason"]:
            return retype(context, {"reason": " ".join([reason, *extra])})
        case "halt":
            return with_option("--reason", " ".join(extra))
        case "attempt" if name and not context.params["target"]:
            return with_option("--target", name)
        case "status" if name and "/" in name:
            explain = shlex.join(["explain", name])
            return retype(context, {"watch": ""}).replace("status", explain, 1)
        case "status":
            return retype(context, {})
        case "risks" if context.params["file"] or all(map(_is_manifest, extra)):
            return with_option("--file", *extra)
        case "risks" | "blockers" if name and not name.endswith(_MANIFEST_SUFFIXES):
            first = name.partition("/")[0]
            has_scope = context.params["namespace"] or context.params["all_namespaces"]
            is_namespace = not (has_scope or find_kind(first) or first == "all")
            return with_option("--namespace", first) if is_namespace else retype(context, {})
    return None


def _as_name(words: list[str]) -> str | None:
    """One word, or ``KIND NAME`` as one."""
    is_name = len(words) == 1 or (len(words) == 2 and find_kind(words[0]))
    return "/".join(words) if is_name else None


def _is_manifest(word: str) -> bool:
    is_path = (
        word == "-" or word.startswith((".", "/")) or word.endswith((*_MANIFEST_SUFFIXES, "/"))
    )
    return is_path or os.access(word, os.F_OK)
