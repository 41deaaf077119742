"""Chaos Toolkit experiments, and their translation by ``chaosd probes``."""

import json
from pathlib import Path
from typing import Any

from chaosd.config.model import Configuration
from chaosd.loading.load import load_text
from tests.cli.support import Answer, chaosd, config

VALUE = "$.data.result[*].value[1]"
VARIABLES = {"shop": "https://shop.example.com", "token": {"type": "env", "key": "HOME"}}


def prometheus(func: str, tolerance: Any, query: str = "up", **more: Any) -> dict[str, Any]:
    """A probe of chaostoolkit-prometheus."""
    provider = {"type": "python", "module": "chaosprometheus.probes", "func": func}
    arguments = {"query": query, **more}
    return {"name": func, "provider": {**provider, "arguments": arguments}, "tolerance": tolerance}


def translated(folder: Path, *probes: object, **variables: str) -> tuple[Answer, Configuration]:
    """What the command answers, and the configuration that this makes."""
    hypothesis = {"steady-state-hypothesis": {"probes": probes}}
    text = json.dumps({"configuration": VARIABLES | variables, **hypothesis}, indent="\t")
    answer = chaosd("probes", config(folder, text, "experiment.json"))
    loaded = load_text(f"policies: []\n{answer.out}", {})
    assert loaded.configuration is not None, (answer, loaded.problems)
    return answer, loaded.configuration
