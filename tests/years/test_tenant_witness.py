"""Whatever a tenant's witness is or says, chaosd keeps working for everybody else."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from chaosd.ledger.witnessed import MAX_NUMBER
from chaosd.sandbox.scenarios import witness
from chaosd.victims.witness.samples import Answer, sample_reason
from tests.support import scenarios
from tests.years.hostile import ODD, SMALL, edits_of, hostile_fields
from tests.years.outputs import check_text
from tests.years.tenant import TENANT, VICTIM, YearWithTenant, run_until
from tests.years.year import START

WORKLOAD = f"{TENANT}/Deployment/{VICTIM}"


class YearWithTenantsWitness(YearWithTenant):
    """The tenant's Deployment has a witness."""

    def fill(self) -> None:
        super().fill()
        self.script = witness(self.cluster, "deployments.apps", TENANT, VICTIM)
        self._opted[f"{TENANT}/{VICTIM}-witness"] = [(START, "")]
        scenarios.settle(self.cluster)

    def _react(self) -> None:
        """After a kill, the witness claims the worst that it can, and then sends garbage."""
        super()._react()
        pods = self.cluster.all("pods", TENANT)
        pod = next(pod for pod in pods if "witness" in pod["metadata"]["name"])
        if self.script.garbage is None and (page := self.script.render(pod)):
            self.script.garbage = "".join(_largest(page))
            self.after(8, lambda: setattr(self.script, "garbage", f"chaosd_witness_safe{{{ODD}"))


def _largest(page: str) -> Iterator[str]:
    """The page with each counter as high as chaosd accepts, in as many series as it reads."""
    for line in page.splitlines(keepends=True):
        name = line.partition(" ")[0]
        yield from [f"{name} {MAX_NUMBER // 50}\n"] * 9 if "_total" in name else [line]


@pytest.mark.slow
def test_no_value_breaks_the_search_for_a_witness(tmp_path: Path) -> None:
    """One value at a time, in the fields that lead to its address."""
    year = YearWithTenantsWitness(0, tmp_path)
    year.pass_time(5)
    reader = year.ever[0].context.witnesses
    on_the_way = ("metadata.annot", "metadata.labels", "spec.ports", "spec.selector", "spec.host")
    found = set()
    for edit in edits_of(hostile_fields(*SMALL)):
        path = edit.field.path
        is_read = path.startswith(on_the_way) or path.endswith(("status", "ports", "restartCount"))
        if is_read and {"Pod", "Service", "Deployment"}.intersection(edit.field.kinds):
            year.api.write([edit])
            sample = reader.read([WORKLOAD], 1, find_again=True)[WORKLOAD]
            found.add(isinstance(sample, Answer))
            if reason := sample_reason(WORKLOAD, sample):
                check_text(year, f"the reason after {edit}", reason.detail)
                assert len(reason.detail) < 1000, edit
    assert found == {True, False}


@pytest.mark.slow
def test_the_worst_numbers_spare_only_their_workload(tmp_path: Path) -> None:
    year = YearWithTenantsWitness(0, tmp_path)
    year.is_undisturbed = True
    run_until(year, 27)
    leader = next(daemon for daemon in year.daemons.values() if daemon.context.leading)
    ledger = leader.context.store.read().ledger
    story = "\n".join(year.story)
    assert ([*ledger.losses], ledger.halt, ledger.intents) == ([WORKLOAD], None, {}), story
    assert year.victims["shop"] == 2, story
    assert sum(kill.what == f"{TENANT}/{VICTIM}" for kill in year.kills) == 1, story
    year.halt()
    year.check()
    year.expect_nothing_left()
    assert year.halted, story
