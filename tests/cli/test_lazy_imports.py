"""Each command answers the same as a process, where imports are lazy, as it does in this one."""

import json
import re
import socket
import ssl
from base64 import b64encode
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext, suppress
from functools import partial
from pathlib import Path
from select import select
from typing import NamedTuple
from urllib.parse import urlsplit

import pytest

from chaosd.cli.commands import COMMANDS
from chaosd.cli.interpreter import EAGER_COMMANDS
from chaosd.ledger.ledger import Ledger
from chaosd.sandbox.listener import Listener
from chaosd.sandbox.pod_server import http_port, serve_request
from chaosd.sandbox.scenarios import witness
from chaosd.sandbox.witness import witness_key
from tests.cli.held_nodes import holding
from tests.cli.shop import FILE, WEB, Shop, leading
from tests.cli.support import Answer, chaosd, config, installed
from tests.real.kubeconfig import write_kubeconfig
from tests.risks.repository import app, write
from tests.support import scenarios
from tests.support.etcd_members.authority import Authority, Tls
from tests.support.marks import linux_only
from tests.support.ports import steady_ports

pytestmark = pytest.mark.realtime

type Setup = Callable[[Shop], AbstractContextManager[object] | None]
"""Prepares a shop. What it returns lasts while the command runs."""


def empty(shop: Shop) -> None:
    shop.write(Ledger())


def unrecovered(shop: Shop) -> None:
    shop.write(shop.unrecovered())


def halted(shop: Shop) -> None:
    empty(shop)
    shop.annotate("incident")


def damaged(shop: Shop) -> None:
    shop.write("{")


def with_holidays(shop: Shop) -> None:
    empty(shop)
    shop.file.write_text(FILE.replace("always", "always, deny: [{holidays: {country: FR}}]"))


@contextmanager
def with_witness(shop: Shop) -> Iterator[None]:
    empty(shop)
    with shop.cluster.lock:
        witness(shop.cluster, "deployments.apps", "shop", "web")
        scenarios.settle(shop.cluster)
    (pod,) = (pod for pod in shop.cluster.all("pods") if witness_key(pod) == WEB)
    serve = partial(serve_request, shop.cluster, pod, shop.now)
    with closing(Listener((pod["status"]["podIP"], http_port(pod)), serve)):
        yield


@contextmanager
def with_address(shop: Shop) -> Iterator[None]:
    def accept(connection):
        with connection.makefile("rb") as request:
            headers = b"".join(iter(request.readline, b"\r\n"))
            request.read(int(re.search(rb"Content-Length: (\d+)", headers)[1]))
        connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")

    [port] = steady_ports(1)
    with closing(Listener(("127.0.0.1", port), accept)):
        write(shop.folder, {"addresses/platform": f"json://127.0.0.1:{port}/"})
        shop.file.write_text(f"{FILE}messages: {{addresses: {shop.folder / 'addresses'}}}")
        yield


class Case(NamedTuple):
    setup: Setup
    expected: str
    """A part of the answer, as text and as JSON."""
    code: int = 0


CASES = {
    "halt --reason incident": Case(empty, "incident"),
    "halt --policy web --for 2h": Case(empty, "ann@laptop"),
    "resume": Case(halted, "incident"),
    "undo": Case(holding, "node-a"),
    "undo --all --halt": Case(holding, "node-a"),
    f"forgive {WEB}": Case(unrecovered, WEB),
    "attempt web": Case(leading, "killed"),
    "message": Case(with_address, "sent"),
    "status": Case(unrecovered, WEB),
    "explain": Case(empty, "shop/Deployment/api"),
    f"explain {WEB}": Case(with_witness, "survived"),
    "history": Case(unrecovered, "web"),
    f"history {WEB}": Case(unrecovered, "web"),
    "report": Case(unrecovered, "web"),
    f"report {WEB}": Case(unrecovered, "web"),
    "risks -A": Case(empty, "api", 1),
    "blockers -A": Case(empty, "api", 1),
    "plan --days 1": Case(empty, "web"),
    "windows": Case(with_holidays, "open"),
    "ledger show": Case(unrecovered, "web"),
    "ledger init --yes": Case(lambda _: None, "chaosd"),
    "ledger repair --yes": Case(damaged, "ledger"),
}
WITHOUT_A_CLUSTER = ("schema", "probes")


def outline(answer: Answer) -> tuple[int, list[str]]:
    """Return the exit code, and the words of an answer that don't depend on time or chance."""
    words = re.findall(r"[\w/.:@-]+", answer.out + answer.err)
    changing = re.compile(r"\d|^(Mon|Tue|Wed|Thu|Fri|Sat|Sun)$|web-|tmp")
    return answer.code, [word for word in words if not changing.search(word)]


def ask(folder: Path, case: Case, method: Callable[..., Answer], words: list[str]) -> Answer:
    folder.mkdir()
    shop = Shop(folder)
    with shop.server:
        shop.server.kubeconfig(shop.kubeconfig)
        with case.setup(shop) or nullcontext():
            file = () if words[0] in ("risks", "blockers") else ("--file", shop.file)
            return method(shop, *words, *file)


def test_every_lazy_command_is_tested():
    tested = {line.split()[0] for line in CASES} | {*WITHOUT_A_CLUSTER}
    assert tested == COMMANDS.keys() - EAGER_COMMANDS


@linux_only
@pytest.mark.parametrize("output", ["text", "json"])
@pytest.mark.parametrize("line", CASES)
def test_a_command_answers_as_with_eager_imports(tmp_path, line, output):
    case, words = CASES[line], [*line.split(), f"--output={output}"]
    answer = ask(tmp_path / "1", case, Shop.run, words)
    assert (answer.code, case.expected in answer.out) == (case.code, True), answer
    assert output == "text" or json.loads(answer.out)
    assert outline(answer) == outline(ask(tmp_path / "2", case, Shop.say, words))


@contextmanager
def behind_tls(shop: Shop, tls: Tls) -> Iterator[str]:
    """Serve the shop's API with TLS, at the yielded URL."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tls.cert, tls.key)

    def relay(connection):
        with (
            suppress(OSError),
            context.wrap_socket(connection, server_side=True) as client,
            socket.create_connection(("127.0.0.1", urlsplit(shop.server.url).port)) as server,
        ):
            while True:
                source = select([client, server], [], [])[0][0]
                if not (data := source.recv(1 << 16)):
                    return
                (server if source is client else client).sendall(data)

    [port] = steady_ports(1)
    with closing(Listener(("127.0.0.1", port), relay)):
        yield f"https://127.0.0.1:{port}"


@pytest.mark.parametrize("sign_in", ["token", "certificate", "plug-in", "untrusted server"])
def test_halt_signs_in_as_on_a_real_cluster(shop, tmp_path, sign_in):
    empty(shop)
    authority = Authority(tmp_path)
    own = authority.issue("ann")
    version = {"apiVersion": "client.authentication.k8s.io/v1beta1"}
    credential = json.dumps({**version, "kind": "ExecCredential", "status": {"token": "t"}})
    users = {
        "certificate": {
            "client-certificate-data": b64encode(own.cert.read_bytes()).decode(),
            "client-key-data": b64encode(own.key.read_bytes()).decode(),
        },
        "plug-in": {"exec": {**version, "command": "/bin/echo", "args": [credential]}},
    }
    is_trusted = sign_in != "untrusted server"
    ca = authority.ca if is_trusted else Authority(tmp_path, "other").ca
    with behind_tls(shop, authority.issue("server")) as url:
        file = write_kubeconfig(tmp_path / "with-tls", url, ca=ca)
        kubeconfig = json.loads(file.read_text())
        kubeconfig["users"][0]["user"] = users.get(sign_in, {"token": "t"})
        file.write_text(json.dumps(kubeconfig))
        answer = installed("halt", "--timeout=1", "--kubeconfig", file)
    assert (answer.code == 0, shop.ledger().halt is not None) == (is_trusted, is_trusted), answer
    assert is_trusted or "not trusted" in answer.err


PROBE = {"type": "http", "url": "https://shop.example.com/"}
EXPERIMENT = {
    "steady-state-hypothesis": {"probes": [{"name": "up", "tolerance": 200, "provider": PROBE}]}
}


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("schema", 0),
        ("probes {}/experiment.json", 0),
        ("risks --file {}/live --output yaml", 1),
        ("risks --file {}/live --output sarif", 1),
        ("windows {}/invalid.yaml", 2),
        ("halt", 1),
    ],
)
def test_a_command_without_a_cluster_answers_as_with_eager_imports(tmp_path, line, code):
    files = {
        "experiment.json": json.dumps(EXPERIMENT),
        "invalid.yaml": "dryRun: perhaps\nlimts: {}",
        "live/app.yaml": app(1),
        "live/kustomization.yaml": "resources: [app.yaml]\n"
        "patches: [{path: more.yaml, target: {kind: Deployment}}]",
        "live/more.yaml": "[{op: replace, path: /spec/replicas, value: 2}]",
    }
    words = line.format(write(tmp_path, files)).split()
    answer = installed(*words)
    assert answer.code == code, answer
    assert outline(answer) == outline(chaosd(*words))


def test_a_plugin_gets_the_side_effects_of_its_imports(tmp_path):
    files = {
        "queues.py": "import queues_setup",
        "queues_setup.py": "raise RuntimeError('the setup ran')",
        "queues-1.dist-info/METADATA": "Name: queues\nVersion: 1\n",
        "queues-1.dist-info/entry_points.txt": "[chaosd.victims]\nexample.com/queue = queues:Kind",
    }
    file = config(write(tmp_path, files), FILE.replace("target: pod", "target: example.com/queue"))
    assert "the setup ran" in installed("windows", file, PYTHONPATH=str(tmp_path)).err
