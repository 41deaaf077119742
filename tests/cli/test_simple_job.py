"""The manual's way from a schedule to the dashboard, without a cluster.

tests/e2e/test_tutorial.py runs the tutorial's kubectl and Helm commands.
"""

import json
import re
import shlex
from contextlib import chdir
from datetime import UTC, datetime
from pathlib import Path

import pytest
import yaml

from chaosd.loading.load import load_text
from chaosd.schedule.windows import open_intervals
from tests.cli.sandbox_process import started
from tests.cli.support import ROOT, chaosd, config
from tests.e2e.scraping import run_prometheus
from tests.support.waiting import until
from tests.tools.monitoring import prometheus
from tests.tools.monitoring.expressions import of_panel
from tests.tools.reference.blocks import read_blocks


def find_block(page: str, text: str) -> str:
    """The first code block of a page that has this text."""
    return next(block.text for block in read_blocks(ROOT / "docs" / page) if text in block.text)


def scheduled_configuration() -> str:
    """The tutorial's file, after each of its `sed` commands."""
    text = find_block("tutorial.md", "# chaosd.yaml")
    page = (ROOT / "docs" / "tutorial.md").read_text()
    for pattern, replacement in re.findall(r"sed -i.bak 's/(.*)/(.*)/' chaosd.yaml", page):
        text, count = re.subn(pattern, replacement, text)
        assert count == 1, pattern
    return text


@pytest.mark.realtime
@pytest.mark.timeout(600)
def test_a_scheduled_kill_reaches_prometheus_and_the_dashboard(tmp_path: Path) -> None:
    prometheus.program("prometheus")
    file = config(tmp_path, scheduled_configuration())
    with started(tmp_path, "--file", str(file), "--speed", "5") as sandbox:
        assert sandbox.stdout
        urls = (re.search(r"http://(\S+)/metrics", line) for line in sandbox.stdout)
        address = next(filter(None, urls))[1]
        settings = find_block("tutorial.md", "# prometheus.yaml").replace("localhost:8080", address)
        (tmp_path / "deploy").symlink_to(ROOT / "deploy")  # for the file with the alerts
        with run_prometheus(yaml.safe_load(settings), tmp_path) as server:
            kills = find_block("tutorial.md", "sum by (namespace)").strip()
            [counted] = until(lambda: server.query(f"{kills} > 0"), kills, 240)
            rows = until(lambda: server.query(of_panel("Recent kills A").asked), "the table", 240)
            [series, *_] = server.query('chaosd_kills_total{result="killed"}')
    assert counted["metric"] == {"namespace": "shop"}
    assert all(row["metric"]["name"].startswith("shop/") for row in rows)
    assert all(row["metric"]["kill_id"] for row in rows)
    shown = dict(re.findall(r'(\w+)="(\w+)"', find_block("tutorial.md", "chaosd_kills_total{")))
    assert shown.items() <= series["metric"].items()


@pytest.mark.realtime
def test_the_documented_scrape_job_keeps_only_the_port_with_metrics(tmp_path: Path) -> None:
    """Prometheus discovers one target for each port of a pod."""
    [job] = yaml.safe_load(find_block("monitoring.md", "scrape_configs"))["scrape_configs"]
    del job["kubernetes_sd_configs"]
    job["static_configs"] = [
        {
            "targets": [f"127.0.0.1:{port}"],
            "labels": {
                "__meta_kubernetes_pod_label_app_kubernetes_io_name": "chaosd",
                "__meta_kubernetes_pod_container_port_name": name,
            },
        }
        for name, port in (("http", 8080), ("page", 8081))
    ]
    file = config(tmp_path, yaml.safe_dump({"scrape_configs": [job]}))
    output = prometheus.run("check", "service-discovery", "--timeout=2s", file, "chaosd")
    kept = [target["labels"]["instance"] for target in json.loads(output) if target["labels"]]
    assert kept == ["127.0.0.1:8080"]


def test_the_guide_to_schedules_prints_what_it_shows(tmp_path: Path) -> None:
    config(tmp_path, find_block("schedules.md", "# chaosd.yaml"))
    commands = find_block("schedules.md", "$ chaosd check").splitlines()
    with chdir(tmp_path):
        check, windows, plan = (chaosd(*shlex.split(line)[2:]) for line in commands)
    assert (check.code, len(check.out.splitlines())) == (0, 1), "it has no warning"
    assert windows.out == find_block("schedules.md", "closed for all policies")
    assert set(re.findall(r"2027-06-\d\d \d\d", plan.out)) >= {"2027-06-11 14", "2027-06-14 08"}


def test_the_guides_weekend_lasts_from_friday_afternoon_to_monday_morning() -> None:
    loaded = load_text(find_block("schedules.md", "Fri-Sun") + "policies: []", {})
    assert loaded.configuration
    week = (datetime(2027, 6, day, tzinfo=UTC) for day in (9, 16))
    [(_, closes), (opens, _)] = open_intervals(loaded.configuration.windows, *week)
    assert f"{closes:%a %R}, {opens:%a %R}" == "Fri 15:00, Mon 08:00"
