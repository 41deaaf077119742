"""Manifests and configurations that are easy to misjudge. Each begins with its right answer."""

from pathlib import Path
from typing import Any

import yaml


def case_path(name: str) -> Path:
    """Return the file of the case `name`, such as `second-scheduler`."""
    return Path(__file__).with_name(f"{name}.yaml")


def load_case(name: str) -> list[dict[str, Any]]:
    """Return the objects of the case `name`, with its workload first."""
    return list(yaml.safe_load_all(case_path(name).read_text()))
