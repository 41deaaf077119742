"""Prometheus and promtool: a missing one is a loud skip on a laptop, and a failure in CI."""

import subprocess
from datetime import datetime
from pathlib import Path
from typing import Any, Self

import httpx
import yaml

from tests.support import plain_http
from tests.support.missing import find_program
from tests.support.ports import steady_ports
from tests.support.waiting import until

type Json = dict[str, Any]
_BUILT = Path(__file__).parents[3] / ".tools" / "bin"


def program(name: str) -> str:
    """The path of ``prometheus``, ``promtool`` or ``prometheus-alertmanager``.

    Users run Prometheus 3, so that of ``tools/build.sh prometheus`` comes before Debian's.
    """
    return find_program(name, "prometheus" if name == "promtool" else name, _BUILT)


def run(*arguments: str | Path, given: str = "") -> str:
    """What promtool says to what is given on its standard input; fails unless it is content."""
    command = [program("promtool"), *map(str, arguments)]
    done = subprocess.run(
        command, input=given, capture_output=True, text=True, check=False, timeout=120
    )
    output = done.stdout + done.stderr
    assert done.returncode == 0, output
    return output


def rules_hold(folder: Path, document: dict[str, Any]) -> None:
    """`promtool test rules` on a document."""
    path = folder / "test.yaml"
    path.write_text(yaml.safe_dump(document))
    run("test", "rules", path)


class Prometheus:
    """A server of its own over recorded samples; ended with the ``with`` block. It evaluates
    ``rules`` every second, and scrapes ``target`` (HOST:PORT) as often. A query may load
    ``max_samples``."""

    def __init__(
        self,
        folder: Path,
        samples: Path | None,
        rules: Json | None = None,
        target: str = "",
        max_samples: int = 50_000_000,
    ) -> None:
        self._max_samples = max_samples
        self._data = folder / "data"
        if samples:
            run("tsdb", "create-blocks-from", "openmetrics", samples, self._data)
        [port] = steady_ports(1)
        self.url = f"http://127.0.0.1:{port}"
        self._settings = folder / "prometheus.yaml"
        (folder / "rules.yaml").write_text(yaml.safe_dump(rules or {}))
        job = {"job_name": "chaosd", "static_configs": [{"targets": [target]}]}
        settings = {
            "global": {"evaluation_interval": "1s", "scrape_interval": "1s"},
            "rule_files": ["rules.yaml"],
            "scrape_configs": [job] if target else [],
        }
        self._settings.write_text(yaml.safe_dump(settings))

    def __enter__(self) -> Self:
        command = [
            program("prometheus"),
            f"--config.file={self._settings}",
            f"--storage.tsdb.path={self._data}",
            "--storage.tsdb.retention.time=100y",
            # What is not scraped any more is gone soon, as in a Prometheus that scrapes.
            "--query.lookback-delta=150s",
            f"--query.max-samples={self._max_samples}",
            f"--web.listen-address={self.url.removeprefix('http://')}",
            "--log.level=warn",
        ]
        # One client for all queries: making one takes longer than most queries.
        self._client = plain_http.client(base_url=self.url)
        self._log = self._settings.with_suffix(".log").open("w")
        self._process = subprocess.Popen(command, stdout=self._log, stderr=subprocess.STDOUT)
        try:
            until(self._ready, self._said)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.wait()
        self._log.close()
        self._client.close()

    def _said(self) -> str:
        return Path(self._log.name).read_text()

    def _ready(self) -> bool:
        assert self._process.poll() is None, self._said()
        try:
            return self._client.get("/-/ready", timeout=10).status_code == 200
        except httpx.TransportError:
            return False

    def during(
        self, expression: str, start: datetime, end: datetime, step: float = 60
    ) -> list[Json]:
        """The series of an expression between two times; AssertionError if it is wrong."""
        asked = {"start": start.timestamp(), "end": end.timestamp(), "step": step}
        answer = self._client.post("/api/v1/query_range", data={"query": expression, **asked})
        assert answer.status_code == 200, answer.text
        result: list[Json] = answer.json()["data"]["result"]
        return result

    def firing(self) -> list[Json]:
        """The alerts that are firing, with their labels and annotations."""
        alerts = self._client.get("/api/v1/alerts").json()["data"]["alerts"]
        return [alert for alert in alerts if alert["state"] == "firing"]

    def metrics(self) -> set[str]:
        """The names of all that was recorded."""
        answer = self._client.get("/api/v1/label/__name__/values")
        return set(answer.json()["data"])
