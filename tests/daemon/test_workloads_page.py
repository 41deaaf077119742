"""The page "Workloads" on a cluster: where owners come from, and what is kept between views."""

from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path

import pytest
from msgspec.structs import replace
from starlette.datastructures import QueryParams

from chaosd.api_client.clock import ServerClock
from chaosd.daemon.api import Api
from chaosd.daemon.queries import BadQuery
from chaosd.daemon.wiring import build_context, connect
from chaosd.daemon.workloads_page import MAX_AGE, WorkloadsPage
from chaosd.kill.lead import Lead
from chaosd.kill.observer import Observer
from chaosd.ledger import store
from chaosd.loading.load import FileSettings
from chaosd.outputs.pages.matrix import Matrix
from chaosd.sandbox import Cluster, ManualClock, scenarios
from tests.cli.support import config
from tests.history.kills import START, over
from tests.support.sandbox import Denial, SandboxServer
from tests.support.tape import Tape

WEB = "shop/Deployment/web"
API = "shop/Deployment/api"
LOST = "misc/Deployment/lost"
AGENT = "shop/DaemonSet/agent"


class Viewer:
    """The page of a daemon whose clock moves only when told to."""

    def __init__(self, server: SandboxServer, time: ManualClock, folder: Path) -> None:
        self.server = server
        self.time = time
        clock = ServerClock(time.now, lambda: time.now().timestamp())
        self._connection = connect(str(server.kubeconfig(folder / "kubeconfig")), clock=clock)
        settings = FileSettings(config(folder, "ownerLabel: squad\npolicies: []\n"), {})
        self._context = build_context(self._connection, settings, Tape(), "chaosd-0")
        Lead(self._context).step()
        self._observer = Observer(self._context)
        self._observer.step()
        self._page = WorkloadsPage(Api(self._context, self._connection), self._context)

    def matrix(self, query: str = "") -> Matrix:
        return self._page.lay_out(QueryParams(query))

    def owners(self, query: str = "") -> dict[str, str | None]:
        return {row.workload: row.owner for row in self.matrix(query).rows}

    def record_kill(self, workload: str) -> None:
        intent = over(START - timedelta(hours=1), workload)  # no measurement is awaited
        document = self._connection.ledger.read()
        assert document is not None
        ledger = replace(store.decode(document.text), outcomes={intent.id: intent})
        self._connection.ledger.swap(document, store.encode(ledger))
        self._observer.step()


@pytest.fixture
def viewer(tmp_path: Path) -> Iterator[Viewer]:
    time = ManualClock(START)
    cluster = Cluster(time.now, seed=5)
    scenarios.namespace(cluster, "chaosd")
    scenarios.namespace(cluster, "shop", labels={"squad": "sales"})
    scenarios.workload(cluster, "deployments.apps", "shop", "web", labels={"squad": "front"})
    scenarios.workload(cluster, "deployments.apps", "shop", "api", labels={"team": "ignored"})
    scenarios.workload(cluster, "deployments.apps", "misc", "lost")
    scenarios.daemon_set(cluster, "shop", "agent", labels={"squad": "platform"})
    with SandboxServer(cluster) as server:
        yield Viewer(server, time, tmp_path)


def test_owners_come_from_workloads_and_their_namespaces(viewer: Viewer) -> None:
    viewer.record_kill(AGENT)
    assert viewer.owners() == {WEB: "front", API: "sales", LOST: None, AGENT: "platform"}
    assert viewer.matrix().evidence.owners_complete
    assert viewer.owners("owner=-") == {LOST: None}
    assert viewer.owners("owner=sales&target=shop&show=untested&page=9") == {API: "sales"}


def test_an_unreadable_namespace_only_loses_its_owner(viewer: Viewer) -> None:
    unread = viewer.matrix("target=misc").evidence.unread
    for verb in ("list", "get"):
        viewer.server.api.access.deny(Denial(verb, "", "namespaces"))
    for query in ("", "target=shop"):
        evidence = viewer.matrix(query).evidence
        assert (evidence.owners_complete, evidence.unread) == (False, unread)
        assert viewer.owners(query).items() >= {(WEB, "front"), (API, None)}


def test_the_cluster_is_read_again_after_a_minute_or_a_kill(viewer: Viewer) -> None:
    assert viewer.matrix().evidence.services == 3
    scenarios.deployment(viewer.server.cluster, "shop", "new")
    assert list(viewer.owners("owner=sales")) == [API]
    viewer.time.advance(MAX_AGE)
    assert viewer.matrix().evidence.services == 4
    viewer.record_kill(WEB)
    assert list(viewer.owners("show=tested")) == [WEB]


def test_a_bad_query_names_each_error(viewer: Viewer) -> None:
    with pytest.raises(BadQuery) as raised:
        viewer.matrix("page=0&show=some&owner=a&owner=b")
    assert [error.parameter for error in raised.value.errors] == ["owner", "show", "page"]
