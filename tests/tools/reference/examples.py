"""Finds the YAML examples of Markdown pages, and checks each as its program would."""

from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import yaml
from jsonschema import Draft202012Validator

from chaosd.loading.load import load_text
from chaosd.loading.schema import json_schema
from tests.tools.reference.blocks import Block, read_blocks
from tests.tools.reference.inputs import VALUES, plain
from tests.victims.example_plugin import checked
from tools.reference.chart import values_schema

NOW = datetime(2026, 11, 21, 12, tzinfo=UTC)
CONFIGURATION_KEYS = set(json_schema()["properties"])
OTHER_PROGRAMS = {
    "a patch for kubectl": {"spec"},
    "Prometheus's configuration": {"scrape_configs", "rule_files"},
    "Prometheus's rules": {"groups"},
    "Alertmanager's configuration": {"route", "routes", "inhibit_rules", "receivers"},
    "a profile of the descheduler": {"pluginConfig"},
}
"""The top-level keys of examples that are only parsed here."""
CHART_ENVIRONMENT = {"CHAOSD_HELPER__IMAGE": f"registry.example/chaosd@sha256:{'0' * 64}"}
POLICY = "{name: pods, target: pod, action: evict, schedule: {every: 1h}}"


def find_pages(root: Path) -> list[Path]:
    return sorted([*root.glob("*.md"), *root.glob("docs/**/*.md"), *root.glob("deploy/**/*.md")])


def read_examples(pages: list[Path]) -> list[Block]:
    return [block for page in pages for block in read_blocks(page) if is_yaml(block)]


def find_example_errors(example: Block, folder: Path) -> list[str]:
    if "target: example.com/" not in example.text:
        return find_errors(example.text)
    said = checked(folder, example.text, example.page)  # it needs the plug-in of its page
    return [] if "is valid" in said else [said]


def is_yaml(block: Block) -> bool:
    if block.language:
        return block.language in ("yaml", "yml")
    return block.text.partition(":")[0] in {*CONFIGURATION_KEYS, *VALUES, "apiVersion"}


def find_errors(text: str) -> list[str]:
    """Classify an example by its top-level keys, and check it as what it is."""
    documents = list(yaml.safe_load_all(text))
    if not documents or not all(isinstance(document, dict) for document in documents):
        return ["not a map: show the example from its top-level key"]
    if all({"apiVersion", "kind", "metadata"} <= set(document) for document in documents):
        return []
    keys = {key for document in documents for key in document}
    if keys <= CONFIGURATION_KEYS:
        return find_configuration_errors(text)
    if keys <= set(VALUES):
        return find_values_errors(documents[0])
    if any(keys <= known for known in OTHER_PROGRAMS.values()):
        return []
    return [f"no known kind of file has the keys {sorted(keys)}: fix them, or see OTHER_PROGRAMS"]


def find_configuration_errors(text: str) -> list[str]:
    """Load an example, with the top-level keys that a page may leave out."""
    document = plain(text)
    if "policies" not in document:
        text += f"\npolicies: [{POLICY}]"
    if "probes" in document and "prometheus" not in document:
        text += "\nprometheus: {url: 'http://prometheus:9090'}"
    environ = CHART_ENVIRONMENT if "helper" in document else {}
    return [str(problem) for problem in load_text(text, environ, NOW).problems]


def find_values_errors(values: dict[str, Any]) -> list[str]:
    merged = merge(VALUES, values)
    errors = [error.message for error in Draft202012Validator(values_schema()).iter_errors(merged)]
    return errors or find_configuration_errors(yaml.safe_dump(merged["config"]))


def merge(defaults: Any, values: Any) -> Any:
    """Lay values over their defaults, as Helm does."""
    if not (isinstance(defaults, dict) and isinstance(values, dict)):
        return values
    return defaults | {key: merge(defaults.get(key), value) for key, value in values.items()}
