"""The requests that commands send and the lines that they print, with a year of kills."""

import re
from collections import Counter
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from chaosd.sandbox import scenarios
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.server import SandboxServer
from tests.cli.support import Answer, chaosd
from tests.risks.recorded import serving
from tests.support.work import count_calls
from tools.benchmarks.questions.catalog import write_configuration
from tools.benchmarks.questions.estate import HOME, Shape, fill
from tools.benchmarks.questions.past import add_past

pytestmark = pytest.mark.realtime

SHAPE = Shape(260, "own", seed=7)
WORKLOAD = SHAPE.key(0)
CONFIGURATION = write_configuration(3, {"seed": "large", "zone": "UTC"})


class Large:
    """A cluster in which each Deployment has a namespace of its own."""

    def __init__(self, server: SandboxServer, folder: Path) -> None:
        self._journal = server.api.journal
        kubeconfig = server.kubeconfig(folder / "kubeconfig", namespace=HOME)
        add_past(server.cluster, kubeconfig, HOME, SHAPE.seed)
        self._file = folder / "chaosd.yaml"
        self.configure(CONFIGURATION)
        self._environ = {"KUBECONFIG": str(kubeconfig), "CHAOSD_FILE": str(self._file)}

    def configure(self, text: str) -> None:
        self._file.write_text(text)

    def ask(self, command: str) -> Answer:
        self._journal.clear()
        return chaosd(*command.split(), **self._environ)

    @property
    def requests(self) -> list[str]:
        """Those of the last command."""
        return [f"{request.path}?{request.query}" for request in self._journal.requests]


@pytest.fixture(scope="module")
def large(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Large]:
    cluster = Cluster(lambda: datetime.now(UTC))
    fill(cluster, SHAPE)
    with SandboxServer(cluster, controllers=None) as server:
        yield Large(server, tmp_path_factory.mktemp("large"))


@pytest.mark.parametrize(
    ("command", "code", "way_on"),
    [
        ("risks", 1, "more, all of them with --rule no-budget"),
        ("risks --zone each", 1, "more, all of them with --rule zone-all-pods"),
        ("blockers", 1, "See all with --verbose"),
        ("history", 0, "add --continue"),
        ("report", 0, "chaosd report "),
        ("ledger show", 0, "See all of it with --output json"),
    ],
)
def test_a_question_about_the_cluster_is_short_and_cheap(
    large: Large, command: str, code: int, way_on: str
) -> None:
    answer = large.ask(command)
    assert answer.code == code
    assert len(answer.out.splitlines()) <= 100
    assert way_on in " ".join(answer.out.split())
    assert len(large.requests) <= 150  # far fewer than there are namespaces
    assert max(Counter(large.requests).values()) <= 2
    assert large.requests.count("/api/v1/pods?limit=250") <= 1


@pytest.mark.parametrize(
    ("command", "code"),
    [
        (f"history {WORKLOAD}", 0),
        (f"history {WORKLOAD.name}", 0),
        (f"history {WORKLOAD}x", 0),
        (f"report {WORKLOAD}", 0),
        (f"forgive {WORKLOAD}", 1),
        (f"forgive {WORKLOAD.namespace}/{WORKLOAD.name}", 1),
    ],
)
def test_a_question_about_a_workload_reads_the_history_once(
    large: Large, command: str, code: int
) -> None:
    assert large.ask(command).code == code
    assert len(large.requests) <= 30
    assert sum("chaosd-history" in request for request in large.requests) == 8


def test_a_node_is_explained_from_the_kills_of_its_own_workloads(large: Large) -> None:
    """A failover may involve any workload, so beside such a policy all kills are judged."""
    commands = (f"explain Node/node-{number:04} -o json" for number in range(20))
    command = next(it for it in commands if "did not survive" in large.ask(it).out)
    calls, narrow = count_calls(lambda: large.ask(command))
    leaders = "{name: leaders, target: pod, action: evict, member: leader, schedule: {every: 90d}}"
    large.configure(f"{CONFIGURATION}  - {leaders}\n")
    try:
        all_calls, whole = count_calls(lambda: large.ask(command))
    finally:
        large.configure(CONFIGURATION)
    assert narrow.json["policies"] == whole.json["policies"]
    assert 2 * calls < all_calls


def test_the_report_of_a_workload_is_its_part_of_the_whole(large: Large) -> None:
    whole = {entry["workload"]: entry for entry in large.ask("report -o json").json["workloads"]}
    for name in (next(iter(whole)), str(WORKLOAD)):  # the worst, and one that passes
        (entry,) = large.ask(f"report {name} -o json").json["workloads"]
        (listing,) = (request for request in large.requests if "/deployments?" in request)
        assert "fieldSelector=metadata.name" in listing
        for each in (entry, whole[name]):
            each.pop("statusChanges", None)  # these begin 90 days before the moment of asking
        assert entry == whole[name]


def test_blockers_counts_what_it_leaves_out_and_verbose_has_it(large: Large) -> None:
    outlook = large.ask("blockers -o json").json["outlook"]
    total = len(outlook["blockers"]) + len(outlook["down"])
    short, whole = (large.ask(command).out for command in ("blockers", "blockers --verbose"))
    left_out = sum(map(int, re.findall(r"and (\d+) more", short)))
    assert short.count("/Deployment/") + left_out == whole.count("/Deployment/") == total
    budgets = [blocker for blocker in outlook["blockers"] if blocker["cause"] == "budget"]
    assert max(budgets, key=lambda blocker: blocker["nodes"])["workload"] in short
    for text in (short, whole):
        assert text.count("change PodDisruptionBudget") == text.count("never allows") > 0


@pytest.mark.parametrize("command", ["risks", "risks --zone each"])
def test_verbose_has_each_finding(large: Large, command: str) -> None:
    document = large.ask(f"{command} -o json").json
    parts = document["forecast"]["zones"] if "forecast" in document else [document]
    count = sum(len(part["findings"]) for part in parts)
    text = large.ask(f"{command} --verbose").out
    assert len(re.findall(r"^  ns-\d+/Deployment/", text, re.MULTILINE)) == count > 20


def test_of_many_rules_only_the_worst_are_shown_with_fixes(tmp_path: Path) -> None:
    cluster = Cluster(lambda: datetime.now(UTC))
    probe = {"httpGet": {"path": "/ready", "port": 8080}, "periodSeconds": 1}
    with cluster.backdated(timedelta(days=1)):
        fill(cluster, Shape(40))
        pinned = {"nodeSelector": {"kubernetes.io/hostname": "node-0000"}}
        scenarios.deployment(cluster, "ns-000", "pinned", 2, pod_spec=pinned)
        scenarios.deployment(cluster, "ns-000", "old", 2, image="bitnami/nginx:1.25.0")
        container = {"readinessProbe": probe, "livenessProbe": probe}
        scenarios.deployment(cluster, "ns-000", "probed", 2, container=container)
        for name in ("first", "second"):
            scenarios.pdb(cluster, "ns-000", name, match={"app": "probed"}, max_unavailable=1)
        scenarios.settle(cluster)
    with serving(cluster, tmp_path) as served:
        findings = served.ask("risks", "-o", "json").json["findings"]
        lines = served.ask("risks").out.splitlines()
    counts = Counter(finding["rule"] for finding in findings)
    detailed = [line for line in lines if line in counts]
    assert len(lines) <= 100
    assert all([rule, str(count)] in map(str.split, lines) for rule, count in counts.items())
    assert detailed == list(counts)[: len(detailed)] != []
    assert f"The findings of {len(counts) - len(detailed)} more rule" in " ".join(lines)


def test_a_shortened_history_goes_on_with_the_next_kill(large: Large) -> None:
    text = " ".join(large.ask("history").out.split())
    shown = re.findall(r"/kills/(\w+)", text)
    (token,) = re.findall(r"--continue ([\w-]+)", text)
    kills = large.ask("history -o json --limit 21").json["kills"]
    (following,) = large.ask(f"history -o json --limit 1 --continue {token}").json["kills"]
    assert 1 < len(shown) < 20
    assert [*shown, following["id"]] == [kill["id"] for kill in kills[: len(shown) + 1]]
    assert large.ask("history --limit 20").out.count("/kills/") == 20
