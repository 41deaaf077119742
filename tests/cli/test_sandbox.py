"""``chaosd sandbox``: its scenarios and their configurations."""

import signal
import socket
from pathlib import Path

import pytest

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.cli.sandbox import SCENARIOS, SEED, SPEED, START, Stage
from chaosd.config.model import Configuration
from chaosd.loading.load import load_text
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.server import SandboxServer
from chaosd.victims.node.target import NodeTarget
from chaosd.victims.target import Scope
from tests.cli.sandbox_process import started
from tests.cli.support import ROOT, chaosd, in_a_process
from tests.support.clock import VirtualClock
from tests.support.inprocess import InProcessTransport
from tests.support.sandbox import Api as SandboxApi
from tests.support.waiting import PATIENCE
from tools.benchmarks.crowd import silent


def configuration(scenario: str) -> Configuration:
    path: Path = ROOT / "chaosd" / "cli" / f"{SCENARIOS[scenario].__name__}.yaml"
    loaded = load_text(path.read_text(), {})
    assert loaded.configuration is not None, loaded.problems
    return loaded.configuration


@pytest.mark.realtime
@pytest.mark.usefixtures("_hears_the_terminal")
@pytest.mark.parametrize("asked", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_the_sandbox_cleans_up_on_a_signal(tmp_path: Path, asked: signal.Signals) -> None:
    """By Ctrl-C, by a service manager, by a terminal that is closed, which may say it twice: exit
    0, and nothing of it is left."""
    with started(tmp_path) as process:
        process.send_signal(asked)
        if asked is not signal.SIGINT:
            process.send_signal(asked)
        output = process.communicate(timeout=PATIENCE)[0]
        assert process.returncode == 0, output
    assert "stopping" in output
    assert "Traceback" not in output
    assert [*tmp_path.iterdir()] == []


@pytest.mark.realtime
def test_it_outlives_its_terminal_when_told_to(tmp_path: Path) -> None:
    """As by nohup, which has SIGHUP ignored."""
    before = signal.signal(signal.SIGHUP, signal.SIG_IGN)
    try:
        with started(tmp_path) as process:
            process.send_signal(signal.SIGHUP)
            process.send_signal(signal.SIGTERM)
            output = process.communicate(timeout=PATIENCE)[0]
            assert process.returncode == 0, output
    finally:
        signal.signal(signal.SIGHUP, before)
    assert "stopping" in output


@pytest.mark.realtime
def test_a_demo_ends_on_a_signal(tmp_path: Path) -> None:
    """Cut short it has shown nothing: exit 130, as an interrupted command, and nothing is left."""
    with started(tmp_path, "--demo") as process:
        process.send_signal(signal.SIGTERM)
        output = process.communicate(timeout=PATIENCE)[0]
        assert process.returncode == 130, output
    assert "Traceback" not in output
    assert [*tmp_path.iterdir()] == []


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_each_scenario_has_a_valid_configuration(scenario: str) -> None:
    """It is live: nothing real is there to be hurt."""
    assert not configuration(scenario).dry_run


@pytest.mark.realtime
@pytest.mark.parametrize("option", ["--port", "--listen"])
def test_a_port_that_is_taken_is_named(option: str) -> None:
    """In a sentence, with the options that choose another."""
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        answer = in_a_process("sandbox", option, port)
    assert answer.code == 1
    assert f"already in use (while attempting to bind on address ('127.0.0.1', {port}))" in (
        " ".join(answer.err.split())
    )
    assert "--port and --listen choose" in " ".join(answer.err.split())
    assert "Traceback" not in answer.err
    assert chaosd("sandbox", option, 65536).code == 2


def test_options_that_do_not_fit_the_scenario() -> None:
    """Exit 2, and what may be written instead."""
    answer = chaosd("sandbox", "--demo", "--scenario", "nodes")
    assert (answer.code, "shop" in answer.err) == (2, True)
    assert chaosd("sandbox", "--etcd", "etcd").code == 2
    assert chaosd("sandbox", "--scenario", "moon").code == 2


def test_the_nodes_are_judged_as_the_page_says() -> None:
    """Two can be drained; each of the others is spared for its own reason."""
    clock = VirtualClock()
    cluster = SCENARIOS["nodes"](Cluster(clock.now, seed=11))
    reads = ClusterClient(Api(InProcessTransport(SandboxApi(cluster)), clock.server))
    known = configuration("nodes")
    scope = Scope(known, known.policies[0], clock.now())
    target = NodeTarget(reads)
    result: dict[str, set[Code]] = {}
    for candidate in target.candidates(scope, None):
        inside = [] if candidate.reasons else target.examine(scope, candidate).reasons
        result[candidate.workload.name] = {reason.code for reason in (*candidate.reasons, *inside)}
    assert result == {
        "general-1": set(),
        "general-2": {Code.NOT_OPTED_IN},
        "general-3": {Code.LOCAL_STORAGE},
        "spot-1": set(),
        "spot-2": {Code.DISRUPTION_BUDGET},
        "spot-3": {Code.NO_CONTROLLER},
    }
    page = (ROOT / "docs" / "sandbox.md").read_text()
    assert all(f"`{name}`" in page for name in result)


def test_the_example_for_production_has_something_to_kill(tmp_path: Path) -> None:
    """In the shop, so that whoever tries it there, sees a plan."""
    cluster = SCENARIOS["shop"](Cluster(lambda: START, seed=SEED))
    with SandboxServer(cluster, controllers=None) as server:
        reaches = ("--kubeconfig", server.kubeconfig(tmp_path / "kubeconfig"))
        file = ROOT / "config" / "production.yaml"
        answer = chaosd("plan", file, *reaches, "--days", 90, "--output", "json")
    assert "shop/Deployment/web" in {kill["workload"] for kill in answer.json}, answer


@pytest.mark.realtime
def test_commands_find_a_configuration_that_was_saved_as_utf_16(tmp_path: Path) -> None:
    file = tmp_path / "chaosd.yaml"
    file.write_text("policies: []\n", encoding="utf-16")
    with Stage(SPEED, START, file, 0, 0, silent) as stage:
        answer = chaosd("check", "--namespace", "chaosd", KUBECONFIG=str(stage.kubeconfig))
    assert (answer.code, "is valid: 0 policies" in answer.out) == (0, True), answer
