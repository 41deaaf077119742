"""Puts the daemon in the sandbox into the states that browser tests need."""

import json
from collections.abc import Mapping
from datetime import datetime
from pathlib import Path
from typing import Any

import httpx

from chaosd.cli.sandbox import NAMESPACE, SCENARIOS, SPEED, START, Stage
from tests.support.waiting import until
from tools.benchmarks.crowd import silent

_TLS = httpx.create_ssl_context()
"""Shared, because loading the certificates for each poll takes CPU from the daemon."""


def staged(
    file: Path | None = None,
    *,
    scenario: str = "shop",
    speed: float = SPEED,
    start: datetime = START,
) -> Stage:
    """A sandbox with a daemon that tells nothing on the terminal, not started yet."""
    return Stage(speed, start, file, 0, 0, silent, SCENARIOS[scenario])


def asked(stage: Stage, path: str) -> dict[str, Any]:
    """What the API answers."""
    answer = httpx.get(f"{stage.address}/api/v1/{path}", timeout=30, verify=_TLS)
    result: dict[str, Any] = answer.raise_for_status().json()
    return result


def recovered(stage: Stage, count: int) -> None:
    """Wait until that many kills have ended well."""

    def enough() -> bool:
        # Before the ledger was read nothing can be said.
        if stage.context.current is None:
            return False
        kills = asked(stage, "kills")["kills"]
        return len([item for item in kills if item["verdict"] == "recovered"]) >= count

    until(enough, f"{count} kills that recovered", 170)


def status_of(stage: Stage) -> dict[str, Any]:
    """How things stand."""
    return asked(stage, "status")


def annotated(stage: Stage, annotations: Mapping[str, str | None]) -> None:
    """Annotate the ledger, as ``kubectl annotate configmap chaosd-ledger`` does."""
    answer = httpx.patch(
        f"{stage.server.url}/api/v1/namespaces/{NAMESPACE}/configmaps/chaosd-ledger",
        content=json.dumps({"metadata": {"annotations": annotations}}),
        headers={"Content-Type": "application/merge-patch+json"},
        timeout=30,
    )
    answer.raise_for_status()
