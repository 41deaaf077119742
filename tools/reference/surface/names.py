"""The names that programs match: routes, metrics, alerts, Events, log events, codes and labels."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import yaml

from chaosd.config.model import Action
from chaosd.daemon.web import Answers, Web, application
from chaosd.evidence.codes import WEAKNESSES
from chaosd.kill.log_events import IntentEvent
from chaosd.ledger.ledger import Result, Verdict
from chaosd.ledger.verbs import verb
from chaosd.outputs.metrics.metrics import DECLARED
from chaosd.reasons import Code
from chaosd.risks.rules import RULES

ROOT = Path(__file__).parents[3]
_EVENT = re.compile(r"Chaos[A-Z][A-Za-z]+|Configuration(Loaded|Invalid)")
_LABEL = re.compile(r"([a-z]+\.)?chaosd\.io/[a-z][-a-z]*")
_CONFIG_MAP = re.compile(r"chaosd-(ledger|history|risks|messages)[-a-z]*")
_LOG_CALLS = {"noted": 0, "stepped": 1, "LoggedState": 3, "info": 0, "warning": 0, "error": 0}
"""The calls that write a log line, and which of their arguments is its event."""


def facts() -> Iterator[str]:
    """All lines about names."""
    yield from _routes()
    yield from _metrics()
    yield from _alerts()
    yield from (f"reason {code}" for code in Code)
    yield from (f"result {result}" for result in Result)
    yield from (f"verdict {verdict.word}" for verdict in Verdict)
    yield from (f"weakness {code}" for code in WEAKNESSES)
    yield from (f"risk {rule}" for rule in RULES)
    yield from (f"event Chaos{verb(action).in_reason}" for action in Action)
    yield from (f"log {event}" for event in IntentEvent)
    yield from _in_source()


def _routes() -> Iterator[str]:
    # No request is made, so nothing is needed to answer one.
    unused: Any = SimpleNamespace(namespace="")
    for port, web in (("listen", None), ("page", Web(unused, unused))):
        app: Any = application(Answers(unused, unused, unused, web))
        while not hasattr(app, "routes"):  # middleware
            app = getattr(app, "app", None) or app._app
        yield from (f"route {port} {route.path}" for route in app.routes)


def _metrics() -> Iterator[str]:
    for metric in DECLARED:
        yield f"metric {metric.name}: {metric.kind}"
        yield from (f"metric {metric.name}: label {label}" for label in metric.labels)


def _alerts() -> Iterator[str]:
    text = (ROOT / "deploy" / "monitoring" / "alerts.yaml").read_text(encoding="utf-8")
    for group in yaml.safe_load(text)["groups"]:
        for rule in group["rules"]:
            name = f"alert {rule['alert']}" if "alert" in rule else f"record {rule['record']}"
            yield name
            yield from (f"{name}: {key}={value}" for key, value in rule.get("labels", {}).items())


def _in_source() -> Iterator[str]:
    """The names that have no table, because the source writes them where it uses them."""
    for file in sorted((ROOT / "chaosd").rglob("*.py")):
        tree = ast.parse(file.read_text(encoding="utf-8"))
        has_log_call = False
        functions = []
        for node in ast.walk(tree):
            if isinstance(node, ast.Constant | ast.BinOp):
                for text in _texts(node, tree):
                    yield from _named(text)
            elif isinstance(node, ast.FunctionDef):
                functions.append(node)
            elif isinstance(node, ast.Call) and _called_name(node) in _LOG_CALLS:
                has_log_call = True
        for function in functions if has_log_call else ():
            yield from _calls(function, tree)


def _called_name(call: ast.Call) -> str:
    """The name of the function or method, without its object."""
    return getattr(call.func, "attr", "") or getattr(call.func, "id", "")


def _named(text: str) -> Iterator[str]:
    for section, pattern in (("event", _EVENT), ("label", _LABEL), ("configmap", _CONFIG_MAP)):
        if pattern.fullmatch(text):
            yield f"{section} {text}"


def _calls(function: ast.FunctionDef, module: ast.Module) -> Iterator[str]:
    """The log events that a function writes."""
    for call in ast.walk(function):
        if not isinstance(call, ast.Call) or not call.args:
            continue
        method = _called_name(call)
        if method in _LOG_CALLS and len(call.args) > _LOG_CALLS[method]:
            events = _texts(call.args[_LOG_CALLS[method]], module, function)
            yield from (f"log {event}" for event in events if "%" not in event)


def _texts(node: ast.expr, module: ast.Module, function: ast.AST | None = None) -> list[str]:
    """The constant strings that an expression can be, as far as its module tells."""
    match node:
        case ast.Constant(value=str(text)):
            return [text]
        case ast.IfExp(body=first, orelse=second):
            return _texts(first, module, function) + _texts(second, module, function)
        case ast.BinOp(left=left, op=ast.Add(), right=ast.Constant(value=str(suffix))):
            return [prefix + suffix for prefix in _texts(left, module, function)]
        case ast.Name(id=name):
            local = _assigned(name, ast.walk(function)) if function else []
            values = local or _assigned(name, iter(module.body))
            return [text for value in values for text in _texts(value, module)]
    return []


def _assigned(name: str, nodes: Iterator[ast.AST]) -> list[ast.expr]:
    assignments = (node for node in nodes if isinstance(node, ast.Assign))
    return [node.value for node in assignments if getattr(node.targets[0], "id", None) == name]
