"""The JSON of commands and of the API, field by field.

A reader breaks when a field can suddenly be null or absent, so its line has its complete type.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import Any

from msgspec import NODEFAULT, Struct, inspect

from chaosd.api_client.transport import ClusterAddress
from chaosd.cli.platforms import Recognition
from chaosd.cli.verdict import VerdictDocument
from chaosd.daemon.api import Kills, Policies
from chaosd.daemon.explain import Explanation
from chaosd.daemon.openapi import Problem as ApiProblem
from chaosd.evidence.fixes.weaknesses import Fix
from chaosd.evidence.fleet.judgement import Evidence
from chaosd.evidence.wording.history_answer import JudgedAnswer
from chaosd.findings import Coverage, Finding, Risks, ZoneForecast
from chaosd.history.days import Days
from chaosd.kill import forecast
from chaosd.ledger.ledger import Halt
from chaosd.loading.document import Problem
from chaosd.outputs.pages import outlook
from chaosd.outputs.pages.agenda import Agenda
from chaosd.outputs.pages.story import Story
from chaosd.outputs.status import HaltNow, NodeHeld, Status
from chaosd.reasons import Reason
from chaosd.risks.baseline import Comparison
from chaosd.risks.blockers import blockers
from chaosd.victims.etcd.drill.result import DrillResult
from chaosd.victims.etcd.health import ClusterHealth

_MISSING_PERMISSION = {
    "verbs": [str],
    "resource": str,
    "namespace": str | None,
    "name": str,
    "why": str,
    "required": bool,
    "command": str,
    "group": str,
    "rule": str,
}
SHAPES: Mapping[str, object] = {
    "status": Status,
    "explain": Explanation,
    "history": JudgedAnswer,
    "report": Evidence,
    "risks": {
        "source": str,
        "findings": [Finding],
        "unread": [str],
        "coverage": Coverage,
        "baseline": Comparison | None,
    },
    "risks --zone": {"source": str, "forecast": ZoneForecast},
    "blockers": {
        "source": str,
        "outlook": blockers.Outlook,
        "unread": [str],
        "checked": blockers.Checked,
        "skipped": [str],
    },
    "check-backup": DrillResult,
    "check": [Problem],
    "check --cluster": {
        "mistakes": [Problem],
        "missing": [_MISSING_PERMISSION],
        "outlook": outlook.Outlook | None,
        "platform": Recognition,
        "helper": [str],
        "etcd": [ClusterHealth],
    },
    "windows": {
        "open": bool,
        "because": [str],
        "nextChange": datetime | None,
        "next_change": datetime | None,
    },
    "ledger show": {
        "exists": bool,
        "uid": str | None,
        "named": str | None,
        "bytes": int,
        "problems": [str],
        "lost": [str],
        "setAside": str | None,
        "ledger": dict[str, Any] | None,
    },
    "ledger init": {"cluster": ClusterAddress, "changed": bool, "uid": str},
    "ledger repair": {
        "cluster": ClusterAddress,
        "changed": bool,
        "lost": [str],
        "copy": str,
        "halted": bool,
    },
    "plan": [forecast.PlannedKill],
    "halt": {
        "cluster": ClusterAddress,
        "acknowledged": bool,
        "policy": str | None,
        "halt": Halt,
        "waitingFor": [str],
    },
    "resume": {
        "cluster": ClusterAddress,
        "resumed": bool,
        "was": [HaltNow],
        "stillHalted": [HaltNow],
    },
    "undo": {"owed": [NodeHeld]},
    "undo --all": {
        "cluster": ClusterAddress,
        "undone": [{"intent": str, "node": str, "detail": str}],
        "owed": [{"intent": str, "node": str, "why": str}],
    },
    "undo --stray": {
        "cluster": ClusterAddress,
        "removed": [{"node": str, "intent": str}],
        "left": [{"node": str, "why": str}],
    },
    "forgive": {"cluster": ClusterAddress, "workload": str, "by": str, "at": datetime},
    "attempt": {
        "cluster": ClusterAddress,
        "request": str,
        "result": str,
        "reasons": [Reason],
        "intent": str | None,
        "workload": str | None,
        "victim": str | None,
    },
    "attempt --verdict": {
        "cluster": ClusterAddress,
        "request": str,
        "result": str,
        "reasons": [Reason],
        "intent": str | None,
        "workload": str | None,
        "victim": str | None,
        "verdict": VerdictDocument,
    },
    "try": {
        "cluster": ClusterAddress,
        "request": str,
        "result": str,
        "reasons": [Reason],
        "intent": str | None,
        "workload": str | None,
        "victim": str | None,
        "verdict": VerdictDocument,
        "url": str | None,
        "suggestedUrl": str | None,
        "fixes": [Fix],
    },
    "attempt --no-wait": {"cluster": ClusterAddress, "request": str, "result": None},
    "message": {"to": str, "answers": [str]},
    "/api/v1/status": Status,
    "/api/v1/explain": Explanation,
    "/api/v1/history": JudgedAnswer,
    "/api/v1/workloads": Evidence,
    "/api/v1/risks": Risks,
    "/api/v1/plan": forecast.Forecast,
    "/api/v1/kills": Kills,
    "/api/v1/kill": Story,
    "/api/v1/policies": Policies,
    "/api/v1/windows": Agenda,
    "/api/v1/days": Days,
    "/api/v1 error": ApiProblem,
}
"""What each command and route answers: a type, or a dict or list of shapes where the code builds
its answer on the spot. tests/cli/test_surface.py compares them with real answers."""

_SCALARS: Mapping[type, str] = {
    inspect.StrType: "string",
    inspect.DateTimeType: "time",
    inspect.DateType: "date",
    inspect.TimeDeltaType: "duration",
    inspect.IntType: "integer",
    inspect.FloatType: "number",
    inspect.BoolType: "boolean",
    inspect.NoneType: "null",
    inspect.AnyType: "any",
}
_OBJECTS = (inspect.StructType, inspect.DataclassType, inspect.TypedDictType)


class Field(Struct, frozen=True):
    """One place in an answer, like ``.kills[].at``; ``*`` stands for any key of a map."""

    path: str
    types: frozenset[str]
    optional: bool = False
    words: tuple[object, ...] = ()


def facts() -> Iterator[str]:
    """All lines about JSON."""
    for answer, shape in SHAPES.items():
        yield from shape_facts(answer, shape)


def shape_facts(answer: str, shape: object) -> Iterator[str]:
    """The lines about one answer."""
    for field in fields(shape):
        name = f"json {answer} {field.path or '.'}"
        types = " or ".join(sorted(field.types))
        yield f"{name}: {types}{', may be absent' if field.optional else ''}"
        # Reason codes are listed once, not at each place that has one.
        if not field.path.endswith(".code"):
            yield from (f"{name}: can be {json.dumps(word)}" for word in field.words)


def fields(shape: Any, path: str = "") -> Iterator[Field]:
    """Every place in an answer of this shape."""
    if isinstance(shape, dict):
        yield Field(path, frozenset({"object"}))
        for key, value in shape.items():
            yield from fields(value, f"{path}.{key}")
    elif isinstance(shape, list):
        yield Field(path, frozenset({"array"}))
        yield from fields(shape[0], f"{path}[]")
    else:
        yield from _typed_fields(inspect.type_info(shape), path, optional=False)


def _typed_fields(info: inspect.Type, path: str, *, optional: bool) -> Iterator[Field]:
    choices = info.types if isinstance(info, inspect.UnionType) else (info,)
    words = tuple(word for choice in choices for word in _words(choice))
    yield Field(path, frozenset(map(_json_type, choices)), optional, words)
    for choice in choices:
        for step, inner, omitted in _members(choice):
            yield from _typed_fields(inner, path + step, optional=omitted)


def _members(info: inspect.Type) -> Iterator[tuple[str, inspect.Type, bool]]:
    """What a value holds: the step in the path, its type, and whether it can be left out."""
    if isinstance(info, inspect.CollectionType):
        yield "[]", info.item_type, False
    elif isinstance(info, inspect.TupleType):
        yield from ((f"[{index}]", item, False) for index, item in enumerate(info.item_types))
    elif isinstance(info, inspect.DictType):
        yield ".*", info.value_type, False
    elif isinstance(info, (*_OBJECTS, inspect.NamedTupleType)):
        omits = isinstance(info, inspect.StructType) and info.cls.__struct_config__.omit_defaults
        for index, field in enumerate(info.fields):
            step = f"[{index}]" if _json_type(info) == "array" else f".{field.encode_name}"
            has_default = field.default is not NODEFAULT or field.default_factory is not NODEFAULT
            may_be_unset = not (field.required or has_default)
            yield step, field.type, may_be_unset or (omits and has_default)


def _json_type(info: inspect.Type) -> str:
    if words := _words(info):
        return "string" if isinstance(words[0], str) else "integer"
    if isinstance(info, inspect.CollectionType | inspect.TupleType | inspect.NamedTupleType):
        return "array"
    if isinstance(info, (*_OBJECTS, inspect.DictType)):
        return "array" if getattr(info, "array_like", False) else "object"
    return _SCALARS[type(info)]


def _words(info: inspect.Type) -> tuple[object, ...]:
    if isinstance(info, inspect.EnumType):
        return tuple(member.value for member in info.cls)
    return info.values if isinstance(info, inspect.LiteralType) else ()
