"""A daemon on a simulated cluster that serves its page and its API over real HTTP.

Its time is virtual, and passes only in :meth:`Served.until`. So no lease runs out and no attempt is
too slow, however busy the machine is.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from typing import Any

import httpx

from chaosd.daemon.web import serve
from chaosd.daemon.web_routes import Web
from chaosd.sandbox.cluster import Cluster
from tests.daemon.inside import START, Inside
from tests.daemon.site import Site
from tests.support import plain_http, scenarios
from tests.support.clock import VirtualClock
from tests.support.sandbox import Faults

_MAX_WAIT_SECONDS = 1800
HTML = {"Accept": "text/html,application/xhtml+xml;q=0.9,*/*;q=0.8"}
FILE = """
cluster: test <b>eu</b>
dryRun: false
pauseAfterOutage: 0s
windows:
  allow: always
  deny: [{name: "<script>alert(1)</script>", dates: {first: 2026-12-24, last: 2026-12-26}}]
limits: {perHour: 100, perDay: 2, concurrent: 1}
policies:
  - name: web
    target: pod
    action: evict
    schedule: {every: 40s}
    select: {minAge: 0s, names: "^(web|cart)$"}
    deadline: 60s
    cooldown: 0s
  - name: slow
    target: pod
    action: evict
    dryRun: true
    schedule: {meanTimeBetweenKills: 5d, minGap: 12h}
    select: {minAge: 0s}
    deadline: 60s
"""


def shop(cluster: Cluster) -> None:
    """Two workloads that opted in, and one whose annotation is not what it should be."""
    scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)
    scenarios.deployment(cluster, "shop", "cart", 2, opt_in=True)
    scenarios.deployment(cluster, "shop", "other", 2, opt_in=True)
    with cluster.edit("deployments.apps", "shop", "other") as other:
        annotations = other["metadata"].setdefault("annotations", {})
        annotations["chaosd.io/min-gap"] = "<script>alert(2)</script>"


@dataclass
class Served:
    """The site, the daemon on it, and a client of its HTTP."""

    site: Site
    daemon: Inside
    client: httpx.Client
    web: Web
    clock: VirtualClock
    _wakes: dict[str, datetime] = field(default_factory=dict)

    def pass_second(self) -> None:
        """Do what the cluster and the daemon's threads would do in the next second."""
        now = self.clock.advance(1)
        process = self.daemon.process
        self.site.sandbox.controllers.step()
        for name, step in process.steps.items():
            if self._wakes.get(name, now) <= now:
                self._wakes[name] = step()
                if name == "observe":
                    self._wakes["review"] = now
        process.timetable.run()
        self.site.sandbox.controllers.step()

    def until(self, ask: Callable[[], Any], what: object = "") -> Any:
        """Let time pass until the answer is true, and return it."""
        for _ in range(_MAX_WAIT_SECONDS):
            if answer := ask():
                return answer
            self.pass_second()
        raise AssertionError(f"it never came: {what}\n{self.daemon.lines[-20:]}")

    @contextmanager
    def another(self, name: str) -> Iterator[Served]:
        """A second daemon on the same cluster. Only the one whose time passes does anything."""
        with _serving(self.site, self.clock, name) as other:
            yield other

    @property
    def address(self) -> str:
        """Where it serves."""
        return str(self.client.base_url).rstrip("/")

    def get(self, path: str, **query: str | int) -> httpx.Response:
        """One GET, as curl asks."""
        return self.client.get(path, params=query or None)

    def html(self, path: str, **query: str | int) -> str:
        """A page, as a browser asks for it."""
        answer = self.client.get(path, params=query or None, headers=HTML)
        assert answer.headers["content-type"] == "text/html; charset=utf-8", answer.text
        return answer.text

    def ready(self) -> None:
        """Wait until the daemon is."""
        self.until(lambda: self.get("/readyz").status_code == 200, "ready")

    def json(self, name: str, **query: str | int) -> Any:
        """An answer of the API."""
        answer = self.client.get(f"/api/v1/{name}", params=query or None)
        assert answer.status_code == 200, answer.text
        return answer.json()


@contextmanager
def served(
    folder: Path,
    text: str = FILE,
    faults: Faults | None = None,
    *,
    started: bool = True,
    fill: Callable[[Cluster], None] = shop,
    at: datetime = START,
) -> Iterator[Served]:
    """Serve from ``at`` on; ``started``: each of its loops has run once."""
    clock = VirtualClock(at)
    with (
        Site(folder, text, fill=fill, faults=faults, now=clock.now) as site,
        _serving(site, clock, "served") as result,
    ):
        if started:
            result.pass_second()
        yield result


@contextmanager
def _serving(site: Site, clock: VirtualClock, name: str) -> Iterator[Served]:
    daemon = Inside(site, clock, name)
    answers = daemon.process.answers(daemon.metrics)
    assert answers.web
    server = serve(answers, "127.0.0.1", 0)
    daemon.process.http.append(server)
    try:
        with plain_http.client(base_url=server.address) as client:
            yield Served(site, daemon, client, answers.web(), clock)
    finally:
        daemon.process.stop_serving()
