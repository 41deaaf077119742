"""Each skip reason has one row, and everything that speaks of the reason goes by it."""

import json
import os
import pickle
import shutil
import subprocess
import sys
import textwrap
from pathlib import Path

import msgspec
import pytest

from chaosd.evidence.fleet.next_test import Obstacle
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.survey import survey_witnessed
from chaosd.reasons import Code, Reason, Table, has_permanent, is_lasting
from chaosd.refusals import describe_counts
from chaosd.tryout.advice import tell_refusal
from chaosd.victims.eligibility import CHAOSD_LABEL
from tests.support import scenarios
from tests.support.scenes.scene import Scene
from tests.support.treatment import treatment_of
from tests.tools.reference.blocks import read_blocks
from tests.victims.subjects import workload

ROOT = Path(__file__).parents[1]
WEB = WorkloadKey.parse("shop/Deployment/web")
ANOTHER = "Next: try another Deployment."
PLURAL_VERBS = {"are", "aren't", "have", "haven't", "were", "had", "lost", "didn't"}
PLURAL_VERBS |= {"can", "can't", "could", "may", "might", "must", "would"}
FIRST_ROW = "    NOT_LEADING = "
END_OF_RULES = "        return reasons + workload.against\n"


@pytest.mark.parametrize(
    ("changes", "treatment"),
    [
        ({}, (True, None, None)),
        ({"updated": 1}, (True, None, "Next: try again after the rollout.")),
        ({"priority_class": "system-cluster-critical"}, (False, "protected", ANOTHER)),
        ({"template_labels": dict([CHAOSD_LABEL])}, (False, "protected", ANOTHER)),
        ({"min_ready_seconds": 86400}, (False, "unsuited", ANOTHER)),
    ],
    ids=["eligible", "in a rollout", "critical", "chaosd itself", "slower than the deadline"],
)
def test_no_kill_is_planned_for_what_the_report_calls_spared(changes, treatment) -> None:
    assert treatment_of(workload(**changes)) == treatment


def test_every_row_can_be_put_into_words() -> None:
    for code in Code:
        reason = Reason(code, "a {detail}")
        assert "a {detail}" in reason.explanation
        assert "{" not in tell_refusal(WEB, reason).next_step
        assert describe_counts({code: 2}).split()[1] in PLURAL_VERBS, code


def test_a_code_is_still_only_its_string() -> None:
    assert (Code.MIN_GAP.value, str(Code.MIN_GAP)) == ("minGap", "minGap")
    assert Code("minGap") is pickle.loads(pickle.dumps(Code.MIN_GAP)) is Code.MIN_GAP
    assert msgspec.json.decode(b'"minGap"', type=Code) is Code.MIN_GAP


@pytest.mark.parametrize("code", [Code("ofAPlugIn"), "ofAPlugIn"], ids=["code", "string"])
def test_a_code_of_somebody_else_is_temporary(code) -> None:
    reason = Reason(code, "it is busy")
    assert reason.explanation == "it is busy [ofAPlugIn]"
    assert not has_permanent((reason,))
    assert tell_refusal(WEB, reason).next_step == "Next: try again."


def insert(file: Path, lines: str, before: str) -> None:
    text = file.read_text()
    assert text.count(before) == 1
    indent = before.removesuffix(before.lstrip())
    file.write_text(text.replace(before, textwrap.indent(lines, indent) + before))


def run_in(folder: Path, code: str) -> subprocess.CompletedProcess[str]:
    """Run Python with the folder's copy of chaosd, which hides the real one."""
    environ = {**os.environ, "PYTHONPATH": os.pathsep.join((str(folder), str(ROOT)))}
    command = [sys.executable, "-c", code]
    return subprocess.run(
        command, cwd=folder, env=environ, capture_output=True, text=True, check=False
    )


@pytest.mark.parametrize(
    ("row", "error"),
    [('"canary"', "needs a row"), ('ReasonFacts(code="gone", step=None, meanings={})', "two rows")],
)
def test_a_code_must_have_exactly_one_row(tmp_path: Path, row: str, error: str) -> None:
    copy = Path(shutil.copy(ROOT / "chaosd/reasons.py", tmp_path))
    insert(copy, f"CANARY = {row}\n", before=FIRST_ROW)
    done = run_in(tmp_path, "import reasons")
    assert (done.returncode, error in done.stderr) == (1, True)


@pytest.mark.realtime
def test_one_row_and_one_rule_add_a_reason(tmp_path: Path) -> None:
    """They are the two examples of the recipe in docs/maintainers/recipes.md."""
    blocks = read_blocks(ROOT / "docs/maintainers/recipes.md")
    row, rule = (block.text for block in blocks if "CANARY" in block.text)
    copy = shutil.copytree(ROOT / "chaosd", tmp_path / "chaosd")
    insert(copy / "reasons.py", row, before=FIRST_ROW)
    insert(copy / "victims/eligibility.py", rule, before=END_OF_RULES)
    code = """
import json
from chaosd.refusals import describe_counts
from tests.support.treatment import treatment_of
from tests.victims.subjects import workload
from tools.reference.reasons import markdown
treatments = [treatment_of(workload(name=name)) for name in ("web", "web-canary")]
print(json.dumps([*treatments, describe_counts({"canary": 2}), markdown()]))
"""
    done = run_in(tmp_path, code)
    assert done.returncode == 0, done.stderr
    stable, canary, counted, reference = json.loads(done.stdout)
    assert stable == [True, None, None]
    assert canary == [False, "unsuited", "Next: choose the stable Deployment."]
    assert counted == "2 have the name of a canary [canary]"
    assert "| `canary` | The workload's name ends in" in reference


def test_the_witness_of_a_critical_workload_is_still_read_for_drains() -> None:
    def fill(cluster):
        critical = {"priorityClassName": "system-cluster-critical"}
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True, pod_spec=critical)
        with cluster.edit("deployments.apps", "shop", "web") as web:
            web["metadata"].setdefault("annotations", {})["chaosd.io/witness"] = "client:http"

    scene = Scene(fill=fill)
    targets = scene.process().context.targets
    assert survey_witnessed(scene.configuration, targets, scene.now()) == {str(WEB)}


def test_each_reason_that_keeps_a_workload_for_good_has_a_group_and_a_step() -> None:
    lasting = [Reason(code) for code in Code if is_lasting((Reason(code),))]
    of_nodes = {Code.NOTHING_TO_MOVE, Code.NEEDS_SWITCHOVER}
    for reason in lasting:
        if Table.WORKLOAD in reason.facts.meanings and reason.code not in of_nodes:
            assert reason.facts.spared, reason
            assert "try again" not in Obstacle.of(reason, (), lasts=True).step, reason
