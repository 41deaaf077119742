"""A real Prometheus that scrapes the pods of a release, as the chart's PodMonitor has it do."""

import subprocess
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

import httpx
import yaml

from tests.e2e.manifests import Json
from tests.e2e.release import Release
from tests.support.ports import steady_ports
from tests.support.waiting import until
from tests.tools.monitoring.prometheus import program
from tools.monitoring.files import ALERTS


class Scraper:
    """Queries that Prometheus."""

    def __init__(self, client: httpx.Client) -> None:
        self._client = client

    def query(self, expression: str, at: float | None = None) -> list[Json]:
        """The series of an expression now, or at a Unix time. AssertionError if it is refused."""
        when = {} if at is None else {"time": at}
        return self._ask("query", expression, **when)

    def query_range(self, expression: str, start: float, end: float, step: float) -> list[Json]:
        """The series of an expression between two Unix times, as a chart asks for them."""
        return self._ask("query_range", expression, start=start, end=end, step=step)

    def _ask(self, path: str, expression: str, **times: float) -> list[Json]:
        answer = self._client.post(f"/api/v1/{path}", data={"query": expression, **times})
        assert answer.status_code == 200, f"{expression}: {answer.text}"
        return answer.json()["data"]["result"]

    def is_ready(self) -> bool:
        try:
            return self._client.get("/-/ready").status_code == 200
        except httpx.TransportError:
            return False


@contextmanager
def scraping(release: Release, folder: Path) -> Iterator[Scraper]:
    """Scrape the release's present pods, and evaluate the alerts."""
    with (
        _api_proxy(release) as proxy,
        _prometheus([_target(pod, proxy) for pod in release.pods()], folder) as scraper,
    ):
        yield scraper


@contextmanager
def _api_proxy(release: Release) -> Iterator[str]:
    """Serve the pods' metrics through the API server: kind has no route to their addresses."""
    paths = f"^/api/v1/namespaces/{release.namespace}/pods/[^/]+/proxy/metrics$"
    [port] = steady_ports(1)
    command = ["kubectl", "proxy", f"--port={port}", f"--accept-paths={paths}"]
    with subprocess.Popen(command, env=release.cluster.environ) as process:
        try:
            yield f"127.0.0.1:{port}"
        finally:
            process.kill()


def _prometheus(targets: list[Json], folder: Path) -> AbstractContextManager[Scraper]:
    job = {"job_name": "chaosd", "honor_labels": True, "static_configs": targets}
    settings = {
        # A scrape times out after its interval at most, and then all of its series are gone.
        "global": {"scrape_interval": "10s", "evaluation_interval": "5s"},
        "rule_files": [str(ALERTS)],
        "scrape_configs": [job],
    }
    return run_prometheus(settings, folder)


@contextmanager
def run_prometheus(settings: Json, folder: Path, *options: str) -> Iterator[Scraper]:
    """Run a Prometheus on loopback, with this configuration."""
    (folder / "prometheus.yaml").write_text(yaml.safe_dump(settings))
    [port] = steady_ports(1)
    command = [
        program("prometheus"),
        f"--config.file={folder / 'prometheus.yaml'}",
        f"--storage.tsdb.path={folder / 'samples'}",
        f"--web.listen-address=127.0.0.1:{port}",
        "--log.level=warn",
        *options,
    ]
    with (
        httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False) as client,
        subprocess.Popen(command) as process,
    ):
        try:
            scraper = Scraper(client)
            until(scraper.is_ready, "Prometheus")
            yield scraper
        finally:
            process.kill()


def _target(pod: Json, proxy: str) -> Json:
    """The target for a pod, with the labels that collide with a victim's."""
    ports = pod["spec"]["containers"][0]["ports"]
    [port] = (port["containerPort"] for port in ports if port["name"] == "http")
    namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
    labels = {
        "__metrics_path__": f"/api/v1/namespaces/{namespace}/pods/{name}:{port}/proxy/metrics",
        "instance": f"{pod['status']['podIP']}:{port}",
        "namespace": namespace,
        "pod": name,
        "node": pod["spec"]["nodeName"],
    }
    return {"targets": [proxy], "labels": labels}
