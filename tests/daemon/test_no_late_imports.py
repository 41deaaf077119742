"""A daemon has loaded all that a kill and its undo need before it reserves one.

An import takes time and memory, waits for other threads' imports, and can fail.
"""

import json

import pytest

from tests.daemon.child import Child
from tests.daemon.launch import Executed
from tests.daemon.site import Site
from tests.support import scenarios
from tests.support.consent import TO_LOST_JOBS
from tests.support.scenes.helper_side import HELPERS
from tools.benchmarks.daemon import zone_at_noon

pytestmark = pytest.mark.realtime

POLICIES = {
    "evict": "target: pod",
    "crash": "target: pod",
    "freeze": "target: pod, hold: 10s",
    "drain": "target: node, hold: 1s",
}
IMPORT = "import time:"


def fill(cluster):
    scenarios.namespace(cluster, HELPERS)
    for number in range(3):
        with cluster.edit("nodes", "", f"node-{number}") as node:
            labels = {"chaosd.io/enabled": "true", "topology.kubernetes.io/zone": "a"}
            node["metadata"]["labels"] |= labels
    scenarios.deployment(cluster, "shop", "web", 3, opt_in=True, annotations=TO_LOST_JOBS)


def list_imports(arguments):
    return Executed(arguments, before=("env", "PYTHONPROFILEIMPORTTIME=1"))


@pytest.mark.parametrize("action", POLICIES)
def test_nothing_is_imported_from_the_reservation_to_the_verdict(tmp_path, action):
    # No nightly scan is due at noon.
    text = f"""
timezone: {zone_at_noon()}
dryRun: false
windows: {{allow: always}}
limits: {{perHour: 1}}
helper: {{namespace: {HELPERS}, image: "chaosd@sha256:{"a" * 64}"}}
policies:
  - {{name: web, action: {action}, {POLICIES[action]}, schedule: {{every: 1s}}, deadline: 2m}}
"""
    with Site(tmp_path, text, fill=fill) as site, Child(site, launch=list_imports) as child:
        assert child.says("verdict reported")["verdict"] == "recovered"
    events = [line if IMPORT in line else json.loads(line)["event"] for line in child.output]
    began, ended = events.index("reserved"), events.index("verdict reported")
    assert any("chaosd.kill.attempt" in event for event in events[:began])
    assert [event for event in events[began:ended] if IMPORT in event] == []
