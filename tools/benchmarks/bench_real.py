"""Decisions and daemons on a real API server: 10,000 and 50,000 pods, all of them eligible.

5% opted in by a label on their workload, 5% by one on their pods, all by their namespaces; then all
nodes that carry them. The baseline is the official client, which lists the same objects with its
models; where all have opted in, it lists pods as programs commonly do (the first 10,000; CPU,
requests and bytes are taken as many times as there are more, memory is not).
"""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial

from rich.console import Console

from tools.benchmarks import attempts, bench_nodes, official
from tools.benchmarks.api_server import HOMES, ApiServer, missing
from tools.benchmarks.children import until
from tools.benchmarks.daemon import Daemon, zone_at_noon
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab
from tools.benchmarks.stock import BY_NAMESPACE, BY_NODE, BY_POD, BY_WORKLOAD, WAYS, OptIn, Stock

_MIB = 1024 * 1024
_TIMEOUT = 300.0
CPU = {BY_WORKLOAD: 0.1, BY_POD: 0.1, BY_NAMESPACE: 1.0}
"""Goals: CPU seconds of one decision."""
MAX_PROCESS_CPU = {BY_WORKLOAD: 1.6, BY_POD: 2.0}
"""Goals: CPU seconds of a whole process with one policy and its decisions."""
PEAK = 128.0
"""Goal: MiB of a whole daemon."""
CONSTANT = 30
"""Goal: requests of a decision beside the pages of its survey."""
DAEMON = """
dryRun: true
timezone: {zone}
windows: {{allow: always}}
limits: {{perHour: 1000, perDay: 1000, concurrent: 1000}}
optIn: {{label: {label}, value: "true"}}
policies:
  - {{name: often, target: {target}, action: {action}, schedule: {{every: {every}}}}}
"""
_AND_MEAN_TIMES = """
  - name: each
    target: {target}
    action: {action}
    schedule: {{meanTimeBetweenKills: 2000d, minGap: 12h}}
"""
IMAGE = {"MALLOC_ARENA_MAX": "2", "MALLOC_MMAP_THRESHOLD_": "131072"}
"""What the Dockerfile sets."""


def smaller(lab: Lab) -> Iterator[Figure]:
    """Measure the smaller cluster of the scale."""
    return measure(lab, lab.scale.real[0])


def larger(lab: Lab) -> Iterator[Figure]:
    """Measure the larger cluster of the scale."""
    return measure(lab, lab.scale.real[1])


def measure(lab: Lab, deployments: int) -> Iterator[Figure]:
    """For each way of opting in: a decision, a survey, and a whole daemon."""
    if not has_binaries():
        return
    stock = Stock(deployments)
    with show_progress() as progress, ApiServer(stock, progress, lab.scale.real_store) as server:
        for number, way in enumerate(WAYS):
            yield from _measure(lab, server, stock, way, number, progress)
        yield from _nodes(lab, server, stock, progress)


def has_binaries() -> bool:
    """Whether etcd and the API server are installed. If not, say how to get them."""
    if names := missing():
        print(f"LEFT OUT: `make tools` (it needs Go) builds {', '.join(names)}", file=sys.stderr)
    return not names


def _measure(
    lab: Lab,
    server: ApiServer,
    stock: Stock,
    way: OptIn,
    number: int,
    progress: Callable[[str], None],
) -> Iterator[Figure]:
    name = f"{stock.pods:,} pods, {way.name}"
    paths = {"kubeconfig": str(server.kubeconfig), "folder": str(server.folder)}
    progress(f"{name}: the official client")
    listed, factor = _list_baseline(lab, server, stock, way)
    progress(f"{name}: decisions")
    draws = ["*"] * lab.scale.repeat
    policy = {"label": way.label, "schedule": attempts.EVERY}
    decision = lab.run(attempts.attempts, home=HOMES[number], workloads=draws, **paths, **policy)
    if set(decision["results"]) != {"dryRun"}:
        raise RuntimeError(f"decisions should have ended as dry runs: {decision['results']}")
    yield from _decision(name, decision, listed, factor, way)
    policy["schedule"] = attempts.EACH
    survey = lab.run(attempts.surveys, home=HOMES[3 + number], repeat=2, **paths, **policy)
    expected = stock.deployments if way is BY_NAMESPACE else stock.opted_in_deployments
    if len(survey["results"]) != expected:
        raise RuntimeError(f"it found {len(survey['results'])} eligible workloads")
    yield Figure(f"{name}: a survey for mean times: CPU", survey["cpu"], "s")
    progress(f"{name}: a daemon")
    yield from _daemon(lab, server, name, way, "pod", HOMES[6 + number])
    if way in MAX_PROCESS_CPU:
        homes = HOMES[9:12] if way is BY_WORKLOAD else HOMES[14:17]
        measure_daemon = partial(
            _daemon, lab, server, f"{name}, one policy", way, "pod", one_policy=True
        )
        runs = [list(measure_daemon(home)) for home in homes[: lab.scale.repeat]]
        yield from min(runs, key=lambda figures: figures[0].value)


def _nodes(
    lab: Lab, server: ApiServer, stock: Stock, progress: Callable[[str], None]
) -> Iterator[Figure]:
    """A decision about all nodes, and a daemon with policies for them."""
    name = f"{stock.pods:,} pods on {stock.nodes:,} nodes"
    kubeconfig = str(server.kubeconfig)
    pages = lab.scale.real_pages
    progress(f"{name}: the official client")
    nodes = lab.run(official.nodes, kubeconfig=kubeconfig, labels="", pages=None)
    pods = lab.run(official.pods, kubeconfig=kubeconfig, labels="", pages=pages)
    progress(f"{name}: decisions")
    decision = lab.run(
        attempts.attempts,
        kubeconfig=kubeconfig,
        folder=str(server.folder),
        home=HOMES[12],
        workloads=["*"] * lab.scale.repeat,
        label=BY_NODE.label,
        schedule=attempts.EVERY,
        target="node",
    )
    factor = stock.pods / pods["objects"]
    yield from bench_nodes.figures(f"{name}: ", decision, nodes, pods, factor)
    yield Figure("  on the clock", decision["wall"], "s")
    progress(f"{name}: a daemon")
    yield from _daemon(lab, server, name, BY_NODE, "node", HOMES[13])


def _list_baseline(
    lab: Lab, server: ApiServer, stock: Stock, way: OptIn
) -> tuple[official.ListCost, float]:
    kubeconfig = str(server.kubeconfig)
    if way is BY_NAMESPACE:
        pages = lab.scale.real_pages
        sample = lab.run(official.pods, kubeconfig=kubeconfig, labels="", pages=pages)
        return sample, stock.pods / sample["objects"]
    function = official.pods if way is BY_POD else official.deployments
    return lab.run(function, kubeconfig=kubeconfig, labels=f"{way.label}=true", pages=None), 1.0


def _decision(
    name: str, decision: attempts.Cost, listed: official.ListCost, factor: float, way: OptIn
) -> Iterator[Figure]:
    against = "official client"
    cpu = decision["cpu"]
    baseline = listed["cpu"] * factor
    yield Figure(f"{name}: a decision: CPU", cpu, "s", baseline, against, at_most=CPU[way])
    yield Figure("  on the clock", decision["wall"], "s", listed["wall"] * factor, against)
    received = listed["received"] * factor / _MIB
    yield Figure(
        "  received", decision["received"] / _MIB, "MiB", received, against, is_watched=True
    )
    yield Figure("  peak memory", decision["peak"], "MiB", listed["peak"], against, is_watched=True)
    pages = sum(map(is_page, decision["requests"]))
    yield Figure("  requests: pages of its survey", pages, "requests", is_watched=True)
    yield Figure(
        "  requests: others", len(decision["requests"]) - pages, "requests", at_most=CONSTANT
    )


def is_page(request: str) -> bool:
    """Whether ``METHOD PATH?QUERY`` is a page of the workloads or pods that a survey lists."""
    path, _, query = request.partition(" ")[2].partition("?")
    parts = path.strip("/").split("/")
    if parts[-1] == "pods":  # those of one namespace are of a workload that has been drawn
        return "namespaces" not in parts
    return parts[-1] in ("deployments", "statefulsets") and "limit=1&" not in f"{query}&"


def _daemon(
    lab: Lab,
    server: ApiServer,
    name: str,
    way: OptIn,
    target: str,
    home: str,
    one_policy: bool = False,
) -> Iterator[Figure]:
    """Measure a daemon from its start until it has made a few decisions.

    Unless ``one_policy`` is set, it also has a policy with mean times.
    """
    configuration = (DAEMON + ("" if one_policy else _AND_MEAN_TIMES)).format(
        label=way.label,
        every=lab.scale.real_every,
        target=target,
        action=attempts.ACTIONS[target],
        zone=zone_at_noon(),
    )
    wanted = lab.scale.real_decisions
    with Daemon(server.folder, server.kubeconfig, home, configuration, IMAGE) as daemon:
        until(lambda: daemon.dry_runs() >= wanted, daemon, _TIMEOUT, 0.2)
        memory = daemon.memory()
        what = f"{name}: a daemon until its {wanted} decisions"
        yield Figure(
            f"{what}: CPU",
            daemon.cpu_seconds(),
            "s",
            at_most=MAX_PROCESS_CPU[way] if one_policy else None,
        )
        yield Figure("  of it, until it was ready", daemon.cpu, "s", daemon.cpu_seconds(), "all")
        yield Figure("  ready after", daemon.seconds, "s")
        yield Figure("  read, files too", daemon.read() / _MIB, "MiB")
        yield Figure("  requests", daemon.requests(), "requests")
        yield Figure("  resident", memory.resident, "MiB")
        yield Figure("  peak memory", memory.peak, "MiB", at_most=PEAK)


@contextmanager
def show_progress() -> Iterator[Callable[[str], None]]:
    """Yield a function that shows progress: one status line on a terminal, else a line a step."""
    console = Console(stderr=True)
    if console.is_terminal:
        with console.status("") as status:
            yield status.update
        return
    last_kind = ""

    def progress(text: str) -> None:
        nonlocal last_kind
        kind = text.partition(":")[0]
        if kind != last_kind or not text.startswith("filling"):
            console.print(text, highlight=False)
        last_kind = kind

    yield progress
