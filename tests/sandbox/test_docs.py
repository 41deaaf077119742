"""What docs/sandbox.md shows works."""

import re
import subprocess
import sys
from typing import Any

import pytest

from chaosd.sandbox import cuts, heartbeats, pods
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.examples import demo
from chaosd.sandbox.objects import is_ready
from tests.sandbox.manual import PAGE
from tests.support.clock import VirtualClock


def test_every_annotation_is_explained() -> None:
    """The page has those that there are, and no others."""
    known = {
        pods.SCHEDULE,
        pods.RUN,
        pods.START,
        pods.STOP,
        pods.ON_SIGTERM,
        pods.REBOOT,
        pods.NEVER_READY,
        pods.IMAGE_MISSING,
        pods.LISTEN_AFTER,
        pods.WARM_UP,
        pods.UNREADY_ON_SHUTDOWN,
        heartbeats.SILENT,
        cuts.WHEN_CUT,
    }
    assert set(re.findall(r"`(sandbox\.chaosd\.io/[a-z-]+)`", PAGE)) == known


@pytest.mark.parametrize(
    ("kind", "ns", "name"),
    [
        ("deployments.apps", "shop", "web"),
        ("deployments.apps", "shop", "api"),
        ("statefulsets.apps", "shop", "cart"),
        ("deployments.apps", "shop", "search"),
        ("daemonsets.apps", "logging", "agent"),
        ("deployments.apps", "billing", "statements"),
        ("deployments.apps", "media", "images"),
    ],
)
def test_the_demo_is_as_described(kind: str, ns: str, name: str) -> None:
    """Each workload in the table exists, with that many replicas."""
    item = demo(Cluster(VirtualClock().now)).get(kind, ns, name)
    assert item is not None
    row = re.search(rf"\| `{ns}/{name}` \| (\w+)(?: of (\d+))?", PAGE)
    assert row is not None
    assert row.group(1).lower() == kind.partition("s.")[0]
    assert row.group(2) in (None, str(item["spec"].get("replicas")))


def test_the_python_example_runs() -> None:
    """It lists four Ready pods, the same in each run, and half a minute passes."""
    (example,) = re.findall(r"```python\n(.*?)```", PAGE, re.DOTALL)
    first: dict[str, Any] = {}
    second: dict[str, Any] = {}
    exec(example, first)
    exec(example, second)
    assert first["response"].status == 200
    assert [is_ready(pod) for pod in first["response"].json()["items"]] == [True] * 4
    assert first["response"].body == second["response"].body
    assert (first["clock"].now() - VirtualClock().now()).total_seconds() == 30
    (budget,) = first["cluster"].all("poddisruptionbudgets.policy")
    assert budget["status"]["disruptionsAllowed"] == 1
    (web,) = first["cluster"].all("deployments.apps")
    assert web["metadata"]["labels"] == {"chaosd.io/enabled": "true"}


@pytest.mark.realtime
def test_other_commands_do_not_import_the_sandbox() -> None:
    """So it costs them no time."""
    program = (
        "import sys; from chaosd.cli.commands import LazyCommands\n"
        "dict(LazyCommands()); sys.exit('chaosd.sandbox' in sys.modules)"
    )
    subprocess.run([sys.executable, "-c", program], check=True)
