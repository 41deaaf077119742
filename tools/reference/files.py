"""Every generated file with its text."""

import json
from pathlib import Path
from typing import Any

import msgspec

from chaosd.loading.schema import json_schema
from chaosd.victims.rights import TABLE
from tools.reference import configuration, metrics, owner_keys, reasons, weaknesses
from tools.reference.chart import configuration_keys, values_schema

ROOT = Path(__file__).parents[2]
DOCS = ROOT / "docs"
CHART = ROOT / "deploy" / "chart"


def wanted() -> dict[Path, str]:
    """Return the text that each generated file should have."""
    permissions = ",\n".join(msgspec.json.encode(row).decode() for row in TABLE)
    return {
        DOCS / "annotations.md": owner_keys.markdown(),
        DOCS / "chaosd.schema.json": _json(json_schema()),
        DOCS / "configuration.md": configuration.markdown(),
        DOCS / "metrics.md": metrics.markdown(),
        DOCS / "reasons.md": reasons.markdown(),
        DOCS / "weaknesses.md": weaknesses.markdown(),
        CHART / "values.schema.json": _json(values_schema()),
        CHART / "files" / "keys.json": _json(configuration_keys()),
        CHART / "files" / "rights.json": f"[\n{permissions}\n]\n",
    }


def _json(schema: dict[str, Any]) -> str:
    return json.dumps(schema, indent=2, ensure_ascii=False) + "\n"
