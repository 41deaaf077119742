"""A tenant's pods on a drained node neither fill the ledger nor break a result."""

from pathlib import Path

import pytest

from chaosd.sandbox.cluster import Change
from chaosd.sandbox.scenarios import add
from tests.support import scenarios
from tests.years.hostile import LARGE, ODD, POD_NAMES, Edit, unschedulable
from tests.years.outputs import check_stored, run_command
from tests.years.tenant import TENANT, YearWithTenant, run_until

pytestmark = pytest.mark.slow


class YearWithPartialDrain(YearWithTenant):
    """Its only policy drains node-0 partially, at five past ten."""

    template = (
        YearWithTenant.template.partition("policies:")[0]
        + """policies:
  - {{name: all, target: node, action: drain, node: {{partial: true}}, hold: 20s,
     schedule: {{cron: "5 10 * * *"}}, deadline: 1m, cooldown: 0s, select: {{minAge: 0s}}}}
"""
    )


def run_into_drain(year: YearWithTenant) -> None:
    year.is_undisturbed = True
    run_until(year, 5)
    year.pass_time(6)
    assert year.victims["nodes"] == 1, "\n".join(year.story)


def result_of(year: YearWithTenant) -> str:
    text = run_command(year, "history", {"target": "Node/node-0", "verbose": True})
    return " ".join(text.split())


def test_hundreds_of_pods_with_the_longest_names_leave_during_a_drain(tmp_path: Path) -> None:
    year = YearWithPartialDrain(0, tmp_path)
    with year.cluster.edit("nodes", "", "node-0") as node:
        node["status"]["allocatable"]["pods"] = "1000"
    for name in POD_NAMES:
        pod = scenarios.pod_template("bystander", {})
        pod["spec"]["nodeName"] = "node-0"
        add(year.cluster, "pods", TENANT, name, pod)
    run_into_drain(year)
    check_stored(year)
    for name in POD_NAMES:
        year.cluster.remove("pods", TENANT, name)
    year.pass_time(6)
    check_stored(year)
    year.halt()
    run_until(year, 7)
    year.check()
    year.expect_nothing_left()
    assert year.halted
    result = result_of(year)
    assert "left the node without chaosd's eviction" in result
    assert "chaosd didn't watch" in result


@pytest.mark.parametrize("message", [ODD, "x" * LARGE[0]], ids=["odd", "long"])
def test_the_tenant_writes_the_schedulers_message(message: str, tmp_path: Path) -> None:
    year = YearWithPartialDrain(0, tmp_path)
    field = unschedulable([message])

    def write_after_eviction(change: Change) -> None:
        if change.resource == "pods" and change.key[0] == TENANT and not change.old:
            year.strike([Edit(field, field.values[0])])

    year.cluster.subscribe(write_after_eviction)
    run_into_drain(year)
    run_until(year, 7)
    year.strike([])
    year.check()
    year.expect_nothing_left()
    assert "had to wait for a node" in result_of(year)
