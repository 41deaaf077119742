"""The exposition that Prometheus scrapes."""

import re
import subprocess
from datetime import timedelta
from typing import Any

import pytest
from msgspec.structs import replace
from prometheus_client.openmetrics.parser import text_string_to_metric_families as parse_open
from prometheus_client.parser import text_string_to_metric_families as parse

from chaosd.config.model import Action, Select, TargetKind
from chaosd.evidence.fleet.report import Running, judge_workloads
from chaosd.evidence.fleet.rounds import Round
from chaosd.evidence.fleet.weekly_kills import count_weeks
from chaosd.evidence.outcome import Outcome
from chaosd.findings import Risks
from chaosd.history.answer import newest_kills
from chaosd.history.records import Kill
from chaosd.interfaces import Loaded
from chaosd.kill.log_events import Operation
from chaosd.kill.state import StrayTaint
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import UNKNOWN
from chaosd.ledger.shown import Failover, Method, Served, ServiceCheck, Shown
from chaosd.ledger.turns import Misses, Turn
from chaosd.ledger.witness_rules import note_witnessed
from chaosd.outputs.metrics import evidence_series, failure_series, kill_series
from chaosd.outputs.metrics.evidence_series import list_evidence
from chaosd.outputs.metrics.failure_series import find_failures, list_failures
from chaosd.outputs.metrics.metrics import DECLARED, Metrics
from tests.evidence.dead_nodes import NOTICED, died
from tests.history.kills import frozen_leader
from tests.measure.kubernetes_api.stacked import with_api_stall
from tests.outputs.etcd_scene import backed_up, drilled, saw, standing, with_sizes
from tests.outputs.scene import CART, START, WEB, Scene, configuration, nights, policy
from tests.outputs.witness_stories import LOST
from tests.support.scenes.cuts import as_cut
from tests.tools.monitoring.prometheus import program

OPEN_METRICS = "application/openmetrics-text; version=1.0.0; charset=utf-8"
FAILED_CALLERS = Shown(checks={str(WEB): ServiceCheck(Served.NO, "web", Method.PATH, 100, 9)})
UNITS = ("seconds", "bytes", "ratio", "info")


def busy(**changes: Any) -> Scene:
    """A scene in which every metric has been touched."""
    web = policy(cooldown=timedelta(0), spare_failed=False)  # it is killed again after a failure
    drain = policy("drain", target=TargetKind.NODE, action=Action.DRAIN)
    scene = Scene(configuration(web, policy("night", windows=nights()), drain, **changes))
    scene.context.plan.kill_intervals = {"web": 3600.0}
    scene.observe()
    scene.attempt()
    scene.watch(34)
    scene.context.showed(next(iter(scene.context.store.newest().ledger.outcomes)), FAILED_CALLERS)
    scene.attempt("night")
    scene.attempt()
    first = next(iter(scene.context.store.newest().ledger.outcomes.values()))
    loss = {first.workload: LOST}
    scene.context.change(lambda ledger: note_witnessed(ledger, first.id, loss, START))
    silent = {"drain": Turn(misses=Misses(6, START, START, "noCandidate", "outageNotAllowed"))}
    scene.context.change(lambda ledger: replace(ledger, turns=ledger.turns | silent))
    scene.context.plan.next_slots = {"web": scene.time.now() + timedelta(minutes=1)}
    scene.reporter.failed(Operation("fence intent", "d53f9ef077be5f3ddebc"), OSError("no"))
    scene.metrics.observe_request("get", "pods", "200", 0.2)
    scene.context.night.risks = Risks(START, {"one-replica": 1})
    scene.context.preflight.strays = (StrayTaint("n1", "lost", START),)
    scene.context.etcd.backups = {"main": backed_up()}
    scene.context.etcd.drill = drilled()
    saw(scene, with_sizes(standing()))
    scene.metrics.concluded(frozen_leader(START), Outcome.SURVIVED)
    scene.metrics.concluded(as_cut(frozen_leader(START)), Outcome.SURVIVED)
    scene.metrics.concluded(with_api_stall(START), Outcome.SURVIVED)
    scene.metrics.record_freezes([frozen_leader(START)])
    kills = list(newest_kills(scene.context.store.newest().ledger).values())
    kills.append(replace(Kill.of(died({str(WEB): NOTICED})), at=START))
    running = Running({str(WEB): UNKNOWN, str(CART): UNKNOWN}, failing_checks={str(CART): "503"})
    rounds = (Round("web", FailureKind.EVICT, services=2, kills_per_week=7, days=2),)
    evidence = replace(judge_workloads(running, kills, START), rounds=rounds)
    weeks = count_weeks(kills, START, "UTC")
    scene.metrics.record_evidence(list_evidence(evidence, weeks, lambda _: True))
    failures = find_failures(scene.context.store.newest().ledger, scene.time.now())
    scene.metrics.record_failures(list_failures(failures, {str(WEB): "shop"}))
    return scene


@pytest.mark.parametrize(("is_label_stale", "count"), [(False, 1), (True, 0)])
def test_a_failover_that_was_not_timed_is_not_in_the_histogram(
    is_label_stale: bool, count: int
) -> None:
    metrics = Metrics("test")
    shown = Shown(failover=Failover(2, tolerance=30, is_label_stale=is_label_stale))
    metrics.concluded(replace(frozen_leader(START), shown=shown), Outcome.RECOVERED)
    samples = (sample for family in metrics.collect() for sample in family.samples)
    assert sum(s.value for s in samples if s.name == "chaosd_failover_seconds_count") == count


def test_the_names_follow_the_conventions() -> None:
    """What `promtool check metrics` asks: help, base units and `_total` where they belong."""
    body, _ = busy().metrics.render()
    result = [item for item in parse(body.decode()) if item.name.startswith("chaosd_")]
    assert len(result) >= 25
    for entry in result:
        assert entry.documentation.endswith("."), (
            f"{entry.name}: end its help text with a full stop"
        )
        assert re.fullmatch(r"[a-z][a-z_]*", entry.name), (
            f"{entry.name}: use only lowercase letters and underscores"
        )
        assert entry.type in ("counter", "gauge", "histogram"), (
            f"{entry.name}: make it a counter, a gauge or a histogram"
        )
        # The parser takes the suffix of a counter off; nothing else may end like one.
        assert not re.search(r"_(total|count|sum|bucket|created)$", entry.name), (
            f"{entry.name}: rename it, Prometheus reserves this suffix"
        )
        assert not re.search(r"milli|micro|minutes|hours|_ms\b|kilobytes", entry.name), (
            f"{entry.name}: use a base unit, seconds or bytes"
        )
        if entry.type == "histogram":
            assert entry.name.endswith(UNITS), f"{entry.name}: end its name with one of {UNITS}"
        if entry.type == "counter":
            assert {sample.name for sample in entry.samples} == {f"{entry.name}_total"}


def test_promtool_lint_passes() -> None:
    """Prometheus' own linter agrees."""
    body, _ = busy().metrics.render()
    done = subprocess.run(
        [program("promtool"), "check", "metrics"],
        input=body,
        capture_output=True,
        check=False,
        timeout=120,
    )
    assert (done.returncode, done.stdout, done.stderr) == (0, b"", b"")


def test_everything_declared_is_served_under_its_name() -> None:
    """The reference lists the metrics that a busy process has, with their labels."""
    scene = busy()
    body, _ = scene.metrics.render()
    labels: dict[str, set[str]] = {}
    for family in parse(body.decode()):
        for sample in family.samples:
            name = re.sub(r"_(bucket|count|sum)$", "", sample.name)
            labels.setdefault(name, set()).update(sample.labels.keys() - {"le"})
    for declared in DECLARED:
        assert declared.name in labels, (
            f"{declared.name} has no series: give it a value in busy() in this file"
        )
        assert labels[declared.name] == set(declared.labels), (
            f"{declared.name}: declare the labels that it is served with, as name{{first,second}}"
        )
    names = [declared.name for declared in DECLARED]
    repeated = {name for name in names if names.count(name) > 1}
    assert not repeated, "declare each metric only once in chaosd/outputs/metrics/metrics.py"


def test_the_accept_header_chooses_the_format() -> None:
    """Prometheus gets OpenMetrics when it asks, everybody else the plain text format."""
    scene = busy()
    body, content_type = scene.metrics.render(OPEN_METRICS)
    assert content_type.startswith("application/openmetrics-text")
    families = parse_open(body.decode())  # type: ignore[no-untyped-call]
    units = {family.name: family.unit for family in families}
    assert units["chaosd_recovery_seconds"] == "seconds"
    assert units["chaosd_ledger_bytes"] == "bytes"
    plain, content_type = scene.metrics.render()
    assert content_type.startswith("text/plain")
    assert b"# EOF" not in plain


def test_the_cached_text_follows_the_evidence_and_the_format() -> None:
    scene = busy()
    untested = b'chaosd_workloads{status="untested"} '
    assert untested + b"1.0" in scene.metrics.render()[0]
    assert b"# UNIT chaosd_evidence_timestamp_seconds" in scene.metrics.render(OPEN_METRICS)[0]
    empty = judge_workloads(Running({}), (), START)
    scene.metrics.record_evidence(list_evidence(empty, {}, lambda _: None))
    assert untested + b"0.0" in scene.metrics.render(OPEN_METRICS)[0]


@pytest.mark.parametrize("accept", ["", OPEN_METRICS, "text/plain;version=1.0.0"])
def test_no_created_series(accept: str) -> None:
    """Nobody pays for a second series per counter."""
    body, _ = busy().metrics.render(accept)
    assert b"_created" not in body


@pytest.mark.parametrize("read", [True, False], ids=["usual", "the ledger was never read"])
def test_the_name_of_the_cluster_is_on_every_sample(read: bool) -> None:
    """As the configuration has it, whatever else is known; without one there is no such label."""
    scene = busy(cluster="prod-eu") if read else Scene(configuration(cluster="prod-eu"))
    samples = [
        sample for family in parse(scene.metrics.render()[0].decode()) for sample in family.samples
    ]
    assert {sample.labels.get("cluster") for sample in samples} == {"prod-eu"}
    assert b"cluster=" not in busy().metrics.render()[0]


def test_whether_anything_can_be_killed_is_what_the_status_says() -> None:
    """One series, with the reason why not."""
    scene = Scene()
    scene.observe()

    def shown() -> list[str]:
        text = scene.metrics.render()[0].decode()
        return [line for line in text.splitlines() if line.startswith("chaosd_can_kill{")]

    assert shown() == ['chaosd_can_kill{reason="none"} 1.0']
    scene.context.config.loaded = Loaded(configuration(halted=True), (), "another")
    scene.observe()
    assert shown() == ['chaosd_can_kill{reason="halted"} 0.0']


def test_the_first_event_after_a_start_is_an_increase() -> None:
    """Series begin at zero for what the policies name, and for what the ledger remembers."""
    named = policy(select=Select(namespaces=("shop", "team-*")))
    first = Scene(configuration(named))
    first.observe()
    of_web = {"policy": "web", "namespace": "shop"}
    killed = {**of_web, "target": "pod", "action": "evict", "result": "killed"}
    assert first.value("chaosd_recovery_seconds_count", **of_web) == 0
    assert first.value("chaosd_kills_total", **killed) == 0
    assert first.value("chaosd_attempts_total", policy="web", target="pod", result="killed") == 0
    assert first.value("chaosd_kills_total", **(killed | {"namespace": "team-*"})) is None

    first.attempt()
    next_ = Scene(configuration(policy()))
    next_.ledger.document = first.ledger.document
    assert next_.value("chaosd_recovery_seconds_count", **of_web) is None
    next_.observe()
    assert next_.value("chaosd_recovery_seconds_count", **of_web) == 0


def test_the_process_and_python_are_measured_too() -> None:
    """CPU, memory and garbage collections are on the same registry."""
    body, _ = Metrics("0.1.0").render()
    for name in (b"process_cpu_seconds_total", b"python_gc_collections_total", b"python_info"):
        assert name in body


def test_nothing_is_registered_globally() -> None:
    """Two processes' worth of metrics live side by side."""
    first, other = (Metrics(version) for version in ("1", "2"))
    assert b'chaosd_build_info{version="1"} 1.0' in first.render()[0]
    assert b'version="1"' not in other.render()[0]


def test_only_capped_gauges_name_a_pod_or_a_workload() -> None:
    """The number of series does not grow with the cluster."""
    capped = tuple(
        f"{gauge.name}{{".encode()
        for gauge in (*kill_series.DECLARED, *failure_series.DECLARED, *evidence_series.DECLARED)
    )
    lines = busy().metrics.render()[0].splitlines()
    body = b"\n".join(line for line in lines if not line.startswith(capped))
    assert b"web-7f9c-x2k4p" not in body
    assert b"shop/Deployment/web" not in body
    assert b"d53f9ef077be5f3ddebc" not in body


@pytest.mark.parametrize(
    ("what", "label", "doing"),
    [
        (Operation("fence intent", "d53f9ef0"), "fence intent", "fence intent d53f9ef0"),
        (Operation("plan policy", "web"), "plan policy", "plan policy web"),
        (
            Operation("write down what intent", "d53f9ef0", "showed"),
            "write down what intent showed",
            "write down what intent d53f9ef0 showed",
        ),
        ("loop observe", "loop observe", "loop observe"),
    ],
)
def test_failures_are_labelled_without_names(what: str | Operation, label: str, doing: str) -> None:
    """The label says what was done. Only the log says to which of a thousand intents."""
    scene = Scene()
    scene.reporter.failed(what, OSError("no"))
    assert scene.value("chaosd_failures_total", what=label) == 1
    assert scene.lines()[-1]["doing"] == doing


def test_the_labels_of_failures_are_bounded() -> None:
    """Whatever goes wrong in however many ways, there are 51 series at most."""
    scene = Scene()
    for number in range(200):
        scene.reporter.failed(f"new way {number}", OSError("no"))
    series = [
        sample
        for family in scene.metrics.collect()
        for sample in family.samples
        if sample.name == "chaosd_failures_total"
    ]
    assert len(series) == 51
    assert sum(sample.value for sample in series) == 200
    assert scene.value("chaosd_failures_total", what="other") == 150
