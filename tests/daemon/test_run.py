"""``chaosd run``: startup errors and startup logs."""

import socket
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import httpx
import pytest

from chaosd.daemon.run import split_address
from tests.cli.support import chaosd, config
from tests.daemon.child import Child
from tests.daemon.launch import Executed
from tests.daemon.site import FILE, Site
from tests.support import plain_http
from tests.support.sandbox import Denial, Rule

pytestmark = pytest.mark.realtime


@pytest.mark.parametrize(
    ("listen", "host", "port"),
    [
        ("0.0.0.0:8080", "0.0.0.0", 8080),
        ("127.0.0.1:0", "127.0.0.1", 0),
        ("localhost:65535", "localhost", 65535),
        (":8080", "0.0.0.0", 8080),
        ("[::1]:8080", "::1", 8080),
        ("[::]:8080", "::", 8080),
    ],
)
def test_valid_listen_addresses(listen: str, host: str, port: int) -> None:
    """HOST:PORT, with brackets for IPv6; without a host, all of IPv4."""
    assert split_address(listen) == (host, port)


@pytest.mark.parametrize(
    "listen", ["", "8080", "localhost", "localhost:", "localhost:http", "localhost:65536", "h:-1"]
)
def test_invalid_listen_addresses(listen: str) -> None:
    """Said with an example of what to write."""
    with pytest.raises(ValueError, match=r"is not HOST:PORT, like 0\.0\.0\.0:8080"):
        split_address(listen)


@pytest.mark.parametrize("listen", ["8080", "localhost:http"])
def test_an_invalid_listen_address_is_a_usage_error(tmp_path: Path, listen: str) -> None:
    """Exit 2, before anything is asked of the cluster (there is none here)."""
    answer = chaosd("run", config(tmp_path, FILE), "--listen", listen)
    assert answer.code == 2
    assert f"--listen '{listen}' is not HOST:PORT, like 0.0.0.0:8080" in answer.err


def test_a_port_in_use(tmp_path: Path) -> None:
    """Exit 1 with one clear line, and nothing was led or written."""
    with Site(tmp_path) as site, socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        with Child(site, listen=f"127.0.0.1:{port}", launch=Executed) as child:
            assert child.wait() == 1
        line = child.said("can't listen")[0]
        assert line["level"] == "warning"
        assert f"in use (while attempting to bind on address ('127.0.0.1', {port}))" in str(line)
        assert child.words == []
        assert site.cluster.keys("configmaps") == []


def test_other_machines_get_metrics_and_health_alone(tmp_path: Path) -> None:
    """At the pod's address, of which 127.0.0.2 is one here: for page and API it takes loopback."""
    with Site(tmp_path) as site, Child(site, listen="0.0.0.0:0") as child:
        serving = child.says("serving")
        public = f"http://127.0.0.2:{serving['address'].rpartition(':')[2]}"
        page_port = serving["page"].rpartition(":")[2]
        assert plain_http.get(f"{public}/healthz", headers={"Host": "10.0.0.7"}).text == "ok\n"
        assert "chaosd_build_info" in plain_http.get(f"{public}/metrics").text
        assert "port-forward deployment/chaosd 8081\n" in plain_http.get(public).text
        for path in ("/api/v1/status", "/api/v1/explain?target=shop/Deployment/web", "/why"):
            assert plain_http.get(f"{public}{path}").status_code == 404
            assert child.get(path).status_code != 404
        forwarded = public.replace("127.0.0.2", "127.0.0.1")
        for path in ("/api/v1/status", "/policies"):  # a sidecar connects from loopback
            assert plain_http.get(f"{forwarded}{path}").status_code == 404
        with pytest.raises(httpx.ConnectError):
            plain_http.get(f"http://127.0.0.2:{page_port}/")


def test_a_flood_of_silent_connections_leaves_it_working(tmp_path: Path) -> None:
    """With 1,024 files, as containers have, and 900 connections: health and the page answer, the
    configuration is read, kills go on, and the log has one line about it."""
    few = partial(Executed, before=("sh", "-c", 'ulimit -n 1024 && exec "$@"', "sh"))
    with Site(tmp_path) as site, Child(site, launch=few) as child, ExitStack() as held:
        child.ready()
        serving = child.says("serving")
        for number in range(900):
            host, port = serving["page" if number % 2 else "address"][7:].split(":")
            held.enter_context(socket.create_connection((host, int(port)), timeout=60))
        for address in (serving["address"], serving["page"]):
            assert plain_http.get(f"{address}/healthz").text == "ok\n"
        before = len(site.removals())
        child.until(lambda: len(site.removals()) > before)
        site.write(FILE + "cluster: renamed\n")
        child.says("loaded the configuration")
        assert child.metric("chaosd_configuration_valid") == 1
    crowded = [line for line in child.lines if "HTTP connections" in line["event"]]
    assert len(crowded) == 1
    assert child.words == []


def test_an_invalid_file(tmp_path: Path) -> None:
    """Exit 2 with all its errors at once, before anything is asked of the cluster."""
    spoiled = FILE.replace("policies", "polices").replace("allow: always", "allow: sometimes")
    with Site(tmp_path, spoiled) as site, Child(site, launch=Executed) as child:
        assert child.wait() == 2
        assert site.api.journal.requests == []
    words = " ".join(child.words)
    assert "polices" in words
    assert "policies" in words
    assert "windows.allow" in words
    assert "Traceback" not in words


def test_a_missing_permission(tmp_path: Path) -> None:
    """It is not Ready, and names each RBAC rule that grants what is missing; nothing is written."""
    with Site(tmp_path) as site:
        site.api.access.deny(
            Denial("create", "", "pods/eviction"), Denial("patch", "", "configmaps")
        )
        with Child(site) as child:
            child.until(lambda: "pods/eviction" in child.get("/readyz").text)
            assert child.get("/readyz").status_code == 503
            child.says("started")
            site.api.access.allow_all()
            child.ready()
            child.says("nothing that it needs is missing any more")
    assert not child.said("a permission is missing", required=True, level="info")
    missing = child.said("a permission is missing", required=True)
    ledger, history, evict = (line["why"] for line in missing)
    assert "chaosd-history-0" in history
    assert "chaosd may not create pods/eviction in the whole cluster" in evict
    assert "chaosd may not patch configmaps in namespace chaosd" in ledger


def test_a_namespace_without_its_binding(tmp_path: Path) -> None:
    """chaosd is Ready, and works elsewhere. There it kills nothing and names the missing rule."""
    text = FILE.replace("minAge: 0s", "minAge: 0s, namespaces: [shop, team]")
    with Site(tmp_path, text) as site:
        site.api.access.deny(Denial("create", "", "pods/eviction", "shop"))
        with Child(site) as child:
            child.ready()
            child.until(lambda: "forbidden" in str(child.said("attempt ended")))
            why = child.get("/api/v1/explain?target=shop/Deployment/web").text
        assert site.removals() == []
    [line] = child.said("a permission is missing")
    assert "in namespace shop" in line["why"]
    assert "chaosd may not create pods/eviction" in why
    assert "--serviceaccount=chaosd:chaosd" in why


def test_startup_logs_what_the_configuration_can_do(tmp_path: Path) -> None:
    """In plain words; a permission that is only wished for is named and does without."""
    with Site(tmp_path) as site:
        site.api.access.deny(Denial("create", "", "events"))
        with Child(site, launch=Executed) as child:
            child.ready()
            page = child.get("/")
            child.until(lambda: "  Candidates now: at most 2 of 2 workloads." in _events(child))
            child.terminate()
            assert child.wait() == 0
    wished = child.said("a permission is missing", required=False)
    assert len(wished) == 2  # its own, and those about pods
    assert "create events" in wished[0]["why"]
    assert any(" pod every 1s" in line for line in _events(child))
    assert page.headers["content-type"].startswith("text/plain")
    assert "web" in page.text
    assert child.words == []


def _events(child: Child) -> list[str]:
    return [line["event"] for line in child.lines]


def test_the_daemon_starts_although_the_api_server_is_silent(tmp_path: Path) -> None:
    """It is alive and not ready, says why, and is ready once the server answers."""
    with Site(tmp_path) as site:
        site.api.faults.add(Rule(do="status", status=403))
        with Child(site, launch=Executed) as child:
            child.says("started")
            child.until(lambda: child.get("/readyz").status_code == 503)
            assert "the lease has not been read yet" in child.get("/readyz").text
            assert child.get("/healthz").text == "ok\n"
            assert "403" in str(child.says("waiting for the API server: nothing is killed"))
            site.api.faults.clear()
            child.ready()
            child.terminate()
            assert child.wait() == 0


def test_a_signal_while_nothing_answers(tmp_path: Path) -> None:
    """It has not led yet, so nothing is under way: it doesn't use its grace period of 20 s."""
    with Site(tmp_path) as site:
        site.api.faults.add(Rule(do="delay", seconds=3600))
        with Child(site, launch=Executed) as child:
            child.until(lambda: site.waiting)
            child.terminate()
            assert child.wait(15) == 0
