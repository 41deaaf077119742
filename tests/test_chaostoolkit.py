"""The experiment of docs/try.md, run by the real `chaos` against a daemon that kills."""

import json
import re
import subprocess
import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from chaosd.sandbox.server import AcceleratedClock
from tests.daemon.inside import Inside
from tests.daemon.launch import environment
from tests.daemon.site import FILE, Site, only_web

pytestmark = pytest.mark.realtime

PAGE = Path(__file__).parent.parent / "docs" / "try.md"
SELDOM = FILE.replace("every: 1s", "every: 52w")


def chaos_run(site: Site, experiment: str) -> Any:
    """The journal of an experiment."""
    (site.folder / "experiment.json").write_text(experiment)
    done = subprocess.run(
        [Path(sys.executable).with_name("chaos"), "run", "experiment.json"],
        cwd=site.folder,
        env={**environment(), "KUBECONFIG": str(site.kubeconfig)},
        capture_output=True,
        text=True,
        check=False,
        timeout=150,
    )
    journal = site.folder / "journal.json"
    assert journal.exists(), done.stdout + done.stderr
    return json.loads(journal.read_text())


def test_the_documented_experiment_runs(tmp_path: Path) -> None:
    """It kills one pod and completes; while chaosd is halted, the action fails and says why."""
    (experiment,) = re.findall(r"```json\n(.*?)```", PAGE.read_text(), re.DOTALL)
    clock = AcceleratedClock(datetime.now(UTC))
    with (
        Site(tmp_path, SELDOM, fill=only_web, now=clock.now) as site,
        Inside(site, clock, "one") as daemon,
    ):
        site.until(
            lambda: daemon.context.leading and not daemon.context.observer.ledger_error, "it leads"
        )
        journal = chaos_run(site, experiment)
        assert journal["status"] == "completed", journal
        (kill,) = journal["run"]
        after = journal["steady_states"]["after"]["probes"][0]
        assert (kill["output"]["result"], after["output"]) == ("killed", "recovered")
        with site.cluster.edit("configmaps", "chaosd", "chaosd-ledger") as ledger:
            ledger["metadata"].setdefault("annotations", {})["chaosd.io/halt"] = "no chaos today"
        (kill,) = chaos_run(site, experiment)["run"]
        assert kill["status"] == "failed"
        assert "no chaos today" in str(kill["exception"])
