"""Asks a world's chaosd everything: each command, page, API route, message and the metrics."""

import asyncio
import io
import re
from collections.abc import Iterator
from contextlib import redirect_stderr, redirect_stdout, suppress
from functools import lru_cache
from importlib import import_module
from typing import Any
from urllib.parse import urlencode

import httpx
import msgspec
import typer
from prometheus_client.parser import text_string_to_metric_families

from chaosd.api_client.clock import ServerClock
from chaosd.api_client.documents import RISKS_NAME
from chaosd.api_client.resources import DEPLOYMENTS
from chaosd.cli.commands import COMMANDS
from chaosd.cli.session import Session
from chaosd.config.model import Configuration
from chaosd.daemon.evidence_watch import EvidenceWatch
from chaosd.daemon.failure_watch import FailureWatch
from chaosd.daemon.web import application
from chaosd.daemon.web_routes import API
from chaosd.daemon.wiring import ExternalClients, connect
from chaosd.history.records import unpack
from chaosd.history.store import NAMES
from chaosd.k8s.meta import Object, WorkloadKey
from chaosd.kill.measurement_plan import CHECK_PATH, Subject
from chaosd.ledger.ledger import Ledger
from chaosd.loading.load import load_text
from chaosd.measure.freeze.readiness import suggest_probe
from chaosd.measure.service.service_samples import ServiceSamples
from chaosd.measure.shutdown.pod_exit import PodExit, evaluate_ending
from chaosd.notify.cascades import RecentCascades
from chaosd.notify.layout import Layout, Markup, mark_up, split
from chaosd.notify.messenger import Messenger
from chaosd.notify.notifications import SentLog, Situation, compose_messages, pending_notifications
from chaosd.risks.night import NightlyScanner
from chaosd.risks.status_recorder import StatusRecorder
from tests.real.kubeconfig import write_kubeconfig
from tests.support.daemon import Daemon
from tests.support.inprocess import InProcessTransport
from tests.support.offline import OfflineClient
from tests.support.scripted import NO_RETRIES
from tests.years.world import World

_CONTROLS = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u202e]")
_UNCLIPPED = re.compile(r"x{2500}|finalizer-39\b")
_MAX_LEDGER_BYTES = 150_000
NOT_ASKED = {
    **dict.fromkeys(("run", "sandbox", "schema", "probes", "check-backup"), "reads no object"),
    **dict.fromkeys(("windows", "message", "forgive", "resume", "witness"), "reads no object"),
    **dict.fromkeys(("halt", "attempt", "try"), "waits in real time: the year does what it does"),
}


def check_stored(world: World) -> None:
    """The ledger is small, and neither it nor the history holds a tenant's whole text or list."""
    stored = world.cluster.get("configmaps", "chaosd", "chaosd-ledger")
    text = stored["data"]["ledger.json"] if stored else ""
    if len(text.encode()) > _MAX_LEDGER_BYTES:
        world.fail(f"the ledger has {len(text.encode()):,} bytes")
    texts = {"ledger": text}
    for name in (*NAMES, RISKS_NAME):
        item = world.cluster.get("configmaps", "chaosd", name) or {}
        with suppress(ValueError):  # people damage them
            texts[name] = "".join(map(unpack, item.get("binaryData", {}).values()))
    for name, content in texts.items():
        if match := _UNCLIPPED.search(content):
            world.fail(f"unclipped in {name}: {_around(content, match)}")


def _around(text: str, match: re.Match[str]) -> str:
    return ascii(text[max(0, match.start() - 200) : match.start() + 30])


def check_outputs(world: World, namespace: str) -> None:
    """Everything answers, and nothing that a terminal or a browser would act on comes through."""
    leader = next(daemon for daemon in world.daemons.values() if daemon.context.leading)
    ledger = leader.context.store.read().ledger
    targets = [namespace, f"{namespace}/Deployment/victim", "Node/node-0"]
    for command, variants in questions(targets).items():
        for options in variants:
            run_command(world, command, options)
        msgspec.json.decode(run_command(world, command, variants[0], "json"))
    outputs = (
        *_pages(world, leader, ledger, targets),
        ("the log", leader.tape.log.getvalue()),
    )
    for name, text in outputs:
        check_text(world, name, text)


def check_text(world: World, name: str, text: str) -> None:
    if match := _CONTROLS.search(text):
        world.fail(f"{name} has a control character: {_around(text, match)}")


def measurements(world: World, namespace: str, name: str) -> Iterator[str]:
    """Prepare the Service check of a Deployment's pod, and yield the fixes that it could suggest.

    The thread that would send traffic never starts.
    """
    api = _Session(world, "text").connection.api
    key = WorkloadKey(namespace, "Deployment", name)
    pod = next(pod for _, pod in world.cluster.keys("pods", namespace) if pod.startswith(name))
    path = api.get(DEPLOYMENTS, namespace, name, Object).annotations.get(CHECK_PATH)
    subject = Subject(key, pod, replicas=2, path=path, requests=True)
    samples = ServiceSamples(api, subject, None, lambda _: None)
    samples.take_snapshot()
    ending = evaluate_ending(samples.pod, 30, PodExit(30, 31, samples.pod.statuses))
    yield from (weakness.remedy for weakness in ending.weaknesses)
    for container in samples.pod.spec.containers or ():
        for is_blind in (False, True):
            yield suggest_probe(container, 80, samples.route.request, 30, is_blind=is_blind)


@lru_cache(maxsize=1)
def _parse(text: bytes) -> Configuration | None:
    return load_text(text, {}).configuration


class _Session(Session):
    def __init__(self, world: World, output: Any) -> None:
        super().__init__(world.file, output=output)
        # Parsing the same file for each of thousands of commands would take half of their time.
        if configuration := _parse(world.file.read_bytes()):
            self.source, self.configuration = str(world.file), configuration
        # The address is only printed: requests never leave this process.
        kubeconfig = write_kubeconfig(world.file.with_name("kubeconfig"), "http://sandbox.invalid")
        self.access = self.connection = connect(
            kubeconfig=str(kubeconfig),
            clock=ServerClock(world.now, world.boot),
            environ={},
            retry=NO_RETRIES,
            outside=ExternalClients(
                transport=InProcessTransport(world.api), new_prometheus_client=OfflineClient
            ),
        )


def questions(targets: list[str]) -> dict[str, list[dict[str, Any]]]:
    """The options with which each command is run."""
    return {
        "status": [{}],
        "explain": [{}, *({"target": target} for target in targets[1:])],
        "history": [{}, {"target": targets[0], "verbose": True}],
        "report": [{}, {"verbose": True}],
        "risks": [{}, {"zone": "each"}],
        "blockers": [{}],
        "check": [{"cluster": True}],
        "plan": [{"days": 1}],
        "undo": [{}],
        "ledger": [{}],
    }


def run_command(world: World, name: str, options: dict[str, Any], form: str = "text") -> str:
    """Run a command, or its first subcommand. Returns what it printed, which a terminal may see."""
    entry = COMMANDS[name]
    module = import_module(f"chaosd.cli.{entry.module}")
    function = getattr(module, (*entry.subcommands, name)[0]).__wrapped__
    if name == "risks":
        options = {**options, "output": form}
    out, err = (io.TextIOWrapper(io.BytesIO(), "utf-8", newline="") for _ in range(2))
    with redirect_stdout(out), redirect_stderr(err), suppress(typer.Exit):  # findings exit with 1
        function(_Session(world, form), **options)
    out.seek(0)
    err.seek(0)
    printed = out.read()
    check_text(world, f"chaosd {name} {options}", printed + err.read())
    return printed


def _pages(
    world: World, leader: Daemon, ledger: Ledger, targets: list[str]
) -> Iterator[tuple[str, str]]:
    context, connection, metrics = leader.context, leader.connection, leader.tape.metrics
    assert context.loaded.configuration
    night = NightlyScanner(context, connection.api, "chaosd", "")
    night.scan(context.loaded.configuration)
    StatusRecorder(context, connection.api, "chaosd").record(context.loaded.configuration, ledger)
    metrics.render()
    EvidenceWatch(context, connection, metrics).step()
    FailureWatch(context, connection.api, metrics).step()
    yield from _messages(world, leader, ledger, night)
    answers = leader.process.answers(metrics)
    assert answers.web
    kills = [intent.id for intent in ledger.all_intents()]
    about = [f"?{urlencode({'target': target})}" for target in targets]
    queries = {"kill": [f"?{urlencode({'id': kill})}" for kill in kills], "explain": about[1:]}
    paths = [
        *("/", "/policies", "/policies/all", "/risks", "/workloads", "/metrics"),
        *(f"/kills/{kill}" for kill in kills),
        *(f"/{page}{query}" for page in ("why", "workloads") for query in about[1:2]),
        *(
            f"{API}/{endpoint.name}{query}"
            for endpoint in answers.web().api.endpoints()
            for query in queries.get(endpoint.name, [""])
        ),
        "/calendar",
    ]
    for path, response in asyncio.run(_get(application(answers), paths)).items():
        if response.status_code != httpx.codes.OK:
            world.fail(f"{path} answers {response.status_code}: {response.text[-600:]!a}")
        if path == "/metrics":
            list(text_string_to_metric_families(response.text))
            yield path, response.text
        elif path.startswith(API):
            response.json()
        elif "<script>alert" in response.text:
            world.fail(f"{path} has the tenant's markup")


async def _get(app: Any, paths: list[str]) -> dict[str, httpx.Response]:
    transport = httpx.ASGITransport(app)
    headers = {"Accept": "text/html"}
    async with httpx.AsyncClient(
        transport=transport, base_url="http://localhost", follow_redirects=True
    ) as client:
        return {path: await client.get(path, headers=headers) for path in paths}


def _messages(
    world: World, leader: Daemon, ledger: Ledger, night: NightlyScanner
) -> Iterator[tuple[str, str]]:
    # It looks up the owners. None of them has this address, so nothing is sent.
    address = world.file.with_name("addresses") / "nobody"
    address.write_text("none://")
    Messenger(leader.context, leader.connection.api, "chaosd", lambda: night.blockers).step()
    address.unlink()
    now = world.now()
    cascades = RecentCascades(leader.context.history).weaknesses(ledger, now)
    situation = Situation(now, ledger, blockers=night.blockers, kills=True, cascades=cascades)
    pending = [(item, "platform") for item in pending_notifications(situation, SentLog())]
    for message in compose_messages(pending, SentLog(), {"platform": ["json://"]}, now):
        for markup in Markup:
            layout = Layout(markup, 2000, has_title=True)
            for part in split(message.title, message.text, layout):
                yield "a message", "".join(mark_up(*part, layout))
