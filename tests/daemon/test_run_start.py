"""``chaosd run`` when the API server is not up yet, or refuses it."""

import json
from pathlib import Path

import pytest

from tests.daemon.child import Child
from tests.daemon.launch import Executed
from tests.daemon.site import Site
from tests.real.kubeconfig import write_kubeconfig
from tests.support.ports import steady_ports
from tests.support.sandbox import Rule, SandboxServer

pytestmark = pytest.mark.realtime

WAITING = "waiting for the API server: nothing is killed"


def test_an_unreachable_api_server_is_waited_for(tmp_path: Path) -> None:
    """Nobody listens: it says so, is alive and not ready, and goes on when somebody does, with
    every check of a start."""
    [port] = steady_ports(1)
    with Site(tmp_path) as site:
        write_kubeconfig(site.kubeconfig, f"http://127.0.0.1:{port}")
        with Child(site) as child:
            assert "Connection refused" in child.says(WAITING)["problems"][0]
            assert child.get("/readyz").status_code == 503
            assert "waiting for the API server: " in child.get("/readyz").text
            assert child.get("/healthz").text == "ok\n"
            page = child.get("/").text
            assert page.startswith("Unknown whether anything can be killed now: ")
            assert "waiting for the API server: " in page
            child.until(lambda: len(child.said(WAITING)) > 1)
            assert child.said("connected") == []
            with SandboxServer(site.cluster, port=port, api=site.api, controllers=None):
                child.ready()
                child.until(site.removals)
                child.until(lambda: any(" pod every 1s" in line["event"] for line in child.lines))
                child.terminate()
                assert child.wait() == 0
        assert child.words == []


@pytest.mark.parametrize("status", [401, 429, 503])
def test_temporary_errors_are_retried(tmp_path: Path, status: int) -> None:
    """Also a token that is not accepted: the next one may be."""
    with Site(tmp_path) as site:
        site.api.faults.add(Rule(do="status", status=status))
        with Child(site) as child:
            assert str(status) in child.says(WAITING)["problems"][0]
            site.api.faults.clear()
            child.ready()
            child.terminate()
            assert child.wait() == 0


def test_sigterm_while_it_waits(tmp_path: Path) -> None:
    """There is nothing to end: exit 0."""
    [port] = steady_ports(1)
    with Site(tmp_path) as site:
        write_kubeconfig(site.kubeconfig, f"http://127.0.0.1:{port}")
        with Child(site) as child:
            child.says(WAITING)
            child.terminate()
            assert child.wait() == 0
    assert child.words == []


def test_sigterm_while_it_signs_in(tmp_path: Path) -> None:
    """A credential plugin may take its time: nobody has to wait for it. By then the process may
    open more files than containers begin with."""
    with Site(tmp_path, secure=True) as site:
        content, asked = json.loads(site.kubeconfig.read_text()), tmp_path / "asked"
        plugin = {"command": "sh", "args": ["-c", f"ulimit -Sn > {asked}; exec sleep 50"]}
        version = "client.authentication.k8s.io/v1"
        content["users"][0]["user"] = {
            "exec": {**plugin, "apiVersion": version, "interactiveMode": "Never"}
        }
        site.kubeconfig.write_text(json.dumps(content))
        with Child(site) as child:
            assert child.until(lambda: asked.exists() and asked.read_text()) == "4096\n"
            child.terminate()
            assert child.wait(20) == 0
    assert child.words == []


def test_an_exec_plugin_that_is_missing(tmp_path: Path) -> None:
    """No credentials, no start: one line that names the plugin."""
    with Site(tmp_path, secure=True) as site:
        content = json.loads(site.kubeconfig.read_text())
        version = "client.authentication.k8s.io/v1beta1"
        content["users"][0]["user"] = {
            "exec": {"apiVersion": version, "command": "/nonexistent/plugin"}
        }
        site.kubeconfig.write_text(json.dumps(content))
        with Child(site, launch=Executed) as child:
            assert child.wait() == 2
        [words] = child.words
        assert "the credential plugin /nonexistent/plugin is not installed" in words
        assert site.api.journal.requests == []
