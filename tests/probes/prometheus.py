"""Prometheus samples, queries and responses for tests of probes."""

import time
from contextlib import closing
from pathlib import Path
from typing import Any

from chaosd.config import model
from chaosd.probes.ask import ProbeChecker
from chaosd.probes.judge import State, probes
from tests.support.scenes.scene import configured
from tests.tools.monitoring.prometheus import Prometheus

STILL_SCRAPED = {"record": "up", "expr": "vector(1)"}
"""A rule that keeps the samples fresh, however long a server's tests take."""


def vector(*values: str) -> dict[str, Any]:
    result = [{"metric": {"n": str(n)}, "value": [1.5, text]} for n, text in enumerate(values)]
    return {"status": "success", "data": {"resultType": "vector", "result": result}}


def samples(folder: Path, *minutes_ago: float) -> Path:
    """Scrapes of the past."""
    now = time.time()
    lines = [f"up {{}} 1 {now - 60 * ago:.0f}" for ago in sorted(minutes_ago, reverse=True)]
    path = folder / "samples"
    path.write_text("\n".join(["# TYPE up gauge", *lines, "# EOF\n"]).replace(" {}", ""))
    return path


def ask(server: Prometheus, alerts: str = model.DEFAULT_ALERTS) -> tuple[State, str]:
    whole = configured(prometheus=model.Prometheus(url=server.url, alerts=alerts))
    (ready,) = probes(whole)
    with closing(ProbeChecker()) as asker:
        return asker.ask(whole, ready)[:2]
