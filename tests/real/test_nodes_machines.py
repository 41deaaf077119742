"""Reboots, terminations and crashes. The test plays the helper pod and the cloud."""

import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import pytest
from moto.server import ThreadedMotoServer

from chaosd.ledger.ledger import Intent, Result, StepAction, StepState, Verdict
from tests.contract.manifests import OPT_IN, Json, deployment
from tests.contract.site import Site
from tests.real.control_plane import ControlPlane
from tests.real.deployed import Deployed, live, policy
from tests.real.fleet import PATIENCE, Fleet, node_policy, path
from tests.real.machines import KEYS, PRIVILEGED, REGION, Machines, helper_pod, runs
from tests.real.scene import at_once
from tests.support.consent import TO_LOST_JOBS
from tests.support.loopback import Exchange, serving
from tests.support.waiting import until


def as_documented(pod: Json, intent: Intent, action: str, node: str, *told: str) -> None:
    """It is what docs/security.md says, and may no more."""
    spec, (container,) = pod["spec"], pod["spec"]["containers"]
    labels = pod["metadata"]["labels"]
    assert labels["chaosd.io/helper"] == action
    assert labels["chaosd.io/intent"] == intent.id
    assert (spec["nodeName"], spec["restartPolicy"]) == (node, "Never")
    assert spec["activeDeadlineSeconds"] == 60
    assert (spec["hostPID"], spec.get("hostNetwork", False)) == (True, False)
    assert spec["automountServiceAccountToken"] is False
    assert (spec.get("volumes", []), container.get("volumeMounts", [])) == ([], [])
    security = container["securityContext"]
    assert (security.get("privileged"), security["runAsUser"]) == (None, 0)
    assert security["readOnlyRootFilesystem"] is True
    assert container["resources"]["limits"] == {"memory": "64Mi"}
    assert container["image"].startswith("registry.example/chaosd:")
    assert container["command"] == ["python", "-m", "chaosd.helper"]
    assert container["args"][:3] == [action, *told]


def helpers_made(chaosd: Deployed) -> int:
    """How many pods it asked for, but for the dry run at its start."""
    asked = [item for item in chaosd.audited() if "dryRun" not in item["requestURI"]]
    made = [request["objectRef"] for request in asked if request["verb"] == "create"]
    return sum(ref["resource"] == "pods" and "subresource" not in ref for ref in made)


def rebooted(real: Site, plane: ControlPlane, folder: Path, *, happens: bool) -> None:
    """The node is empty when the helper comes; another boot ID is a reboot, and none a failure."""
    with Fleet(real, plane, folder) as fleet:
        fleet.fill(web=2)
        fleet.grow(1)
        home = real.namespace(**PRIVILEGED)
        chaosd = fleet.deploy(
            node_policy(action="reboot", deadline="300s"), helper={"namespace": home.name}
        )
        with chaosd.daemon() as daemon:
            daemon.takes_requests()
            begun = fleet.begin()
            pod = helper_pod(home, begun)
            assert fleet.on() == []
            boot = fleet.node()["status"]["nodeInfo"]["bootID"]
            as_documented(pod, begun, "reboot", fleet.first, "--boot-id", boot)
            assert fleet.drained_by() == [begun.id]
            if happens:
                fleet.boots("another")
            until(fleet.over, lambda: (chaosd.ledger(), daemon), PATIENCE)
            until(lambda: home.get("pods", pod["metadata"]["name"]) is None, daemon, PATIENCE)
            until(lambda: not fleet.drained_by(), daemon, PATIENCE)
            until(lambda: fleet.intent().closed_at, lambda: (chaosd.ledger(), daemon), PATIENCE)
        last = fleet.intent().steps[-1]
        assert last.action is StepAction.REBOOT
        if happens:
            assert last.state is StepState.KILLED
            assert "boot ID another" in last.detail
            assert fleet.intent().verdict is Verdict.RECOVERED
        else:
            assert last.state is StepState.FAILED
            assert "nothing was killed" in last.detail
        assert helpers_made(chaosd) == 1
        assert chaosd.denied() == []


def crashed(real: Site, plane: ControlPlane, folder: Path, *, happens: bool) -> None:
    """The helper is told one container of one pod; another container ID is a crash."""
    folder.mkdir()
    place, home = real.namespace(), real.namespace(**PRIVILEGED)
    web = deployment("web", 2, labels=OPT_IN)
    web["metadata"]["annotations"] = TO_LOST_JOBS
    place.workload("deployments", web)
    ids = {}
    for pod in place.pods():  # unique, since other scenes share the nodes
        ids[pod["metadata"]["name"]] = pod["metadata"]["uid"].replace("-", "") * 2
        runs(place, pod, ids[pod["metadata"]["name"]], 0)
    crash = policy(place.name, action="crash", deadline="300s", schedule={"every": "26w"})
    config = live(crash, helper={"namespace": home.name})
    chaosd = Deployed(real, plane, folder, config)
    with chaosd.daemon() as daemon:
        daemon.takes_requests()
        chaosd.ask_for_attempt("web")
        (begun,) = until(chaosd.intents, daemon)
        helper = helper_pod(home, begun)
        victim = begun.victim
        as_documented(
            helper,
            begun,
            "crash",
            victim.node,
            "--container-id",
            f"containerd://{ids[victim.name]}",
        )
        if happens:
            (hit,) = [pod for pod in place.pods() if pod["metadata"]["name"] == victim.name]
            runs(place, hit, "f" * 64, 1)
        until(lambda: chaosd.intents()[0].closed_at, lambda: (chaosd.ledger(), daemon), PATIENCE)
        until(lambda: home.get("pods", helper["metadata"]["name"]) is None, daemon)
    (intent,) = chaosd.intents()
    assert intent.result is (Result.KILLED if happens else Result.FAILED)
    assert intent.verdict is (Verdict.RECOVERED if happens else None)
    assert victim.uid in {pod["metadata"]["uid"] for pod in place.pods()}
    assert helpers_made(chaosd) == 1
    assert chaosd.denied() == []


# ------------------------------------------------------------------ EC2


@contextmanager
def before(address: str, *, losing: bool) -> Iterator[tuple[str, list[str]]]:
    """A proxy before EC2: its address, and the bodies of the ends that it passed on. When it is
    ``losing``, the answers to them are lost after they were done."""
    ends: list[str] = []

    def serve(exchange: Exchange) -> None:
        body = exchange.body()
        sent = Request(address, body, dict(exchange.headers.items()), method="POST")
        ending = b"Action=TerminateInstances" in body and b"DryRun=true" not in body
        if ending:
            ends.append(body.decode())
        status, text = _passed_on(sent)
        if ending and losing:
            exchange.close_connection = True
            exchange.connection.shutdown(socket.SHUT_RDWR)
            return
        exchange.answer(text, status)

    with serving(serve) as url:
        yield url, ends


def _passed_on(sent: Request) -> tuple[int, bytes]:
    try:
        with urlopen(sent, timeout=30) as answer:
            return answer.status, answer.read()
    except HTTPError as error:
        with error:
            return error.code, error.read()


def ended(
    real: Site, plane: ControlPlane, folder: Path, machines: Machines, *, losing: bool
) -> None:
    """The drained node's machine is ended once, whether its answer comes or not; with a new node in
    its place the pool is healthy."""
    ids = machines.start(3)
    providers = [f"aws:///{REGION}a/{item}" for item in ids]
    with (
        Fleet(real, plane, folder, providerID=providers[0]) as fleet,
        before(machines.address, losing=losing) as (address, ends),
    ):
        fleet.fill(web=2)
        fleet.grow(1, providerID=providers[1])
        pods = fleet.on()
        pool = {"pool": "scene", "minNodes": 1}
        entry = node_policy(action="terminate", deadline="300s", node=pool)
        chaosd = fleet.deploy(entry, env={"AWS_ENDPOINT_URL": address, **KEYS})
        with chaosd.daemon() as daemon:
            daemon.takes_requests()
            begun = fleet.begin()
            until(fleet.over, lambda: (chaosd.ledger(), daemon), PATIENCE)
            assert machines.states()[ids[0]] == "terminated"
            # What a cloud controller does; and then the Auto Scaling group's new machine joins.
            fleet.place.admin.ok("DELETE", path(fleet.first))
            until(lambda: "nodes of the pool Ready" in fleet.intent().seen, daemon)
            assert fleet.intent().verdict is None
            fleet.grow(1, providerID=providers[2])
            until(chaosd.recovered, lambda: (chaosd.ledger(), daemon), PATIENCE)
        assert fleet.intent().id == begun.id
        last = fleet.intent().steps[-1]
        assert (last.action, last.state) == (StepAction.TERMINATE, StepState.KILLED)
        assert ("the machine is" in last.detail) is losing
        assert len(ends) == 1
        assert ids[0] in ends[0]
        assert [machines.states()[item] for item in ids] == ["terminated", "running", "running"]
        fleet.went_once(pods)
        assert chaosd.denied() == []


@pytest.mark.timeout(400)
def test_reboots_terminations_and_crashes(
    real: Site, control_plane: ControlPlane, tmp_path: Path
) -> None:
    """Reboots and crashes are seen or come to nothing, and a machine is ended exactly once."""
    server = ThreadedMotoServer(ip_address="127.0.0.1", port=0, verbose=False)
    server.start()
    try:
        host, port = server.get_host_and_port()
        cloud = Machines(f"http://{host}:{port}")
        stories: list[Callable[[Site, ControlPlane, Path], None]] = []
        for so in (True, False):
            stories += [partial(rebooted, happens=so), partial(crashed, happens=so)]
            stories.append(partial(ended, machines=cloud, losing=so))
        reported = enumerate(stories)
        at_once(*(partial(tell, real, control_plane, tmp_path / str(n)) for n, tell in reported))
    finally:
        server.stop()
