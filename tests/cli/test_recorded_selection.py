"""Selection, on the objects that a real control plane made."""

import json

import pytest

from tests.cli.support import chaosd
from tests.risks.recorded import load, serving
from tests.risks.repository import CASES


def ask(case, folder, *arguments):
    with serving(load(case), folder) as served:
        return served.ask(*arguments, "--file", CASES / "cluster" / f"{case}.config.yaml")


def test_a_pod_whose_only_node_is_cordoned_is_not_eligible(tmp_path):
    answer = ask("evicts-with-no-room", tmp_path, "explain")
    assert "node-0 is cordoned" in answer.out
    assert "[noCapacity]" in answer.out


def test_a_plan_follows_the_rate_of_a_namespace(tmp_path):
    answer = ask("rate-on-namespace", tmp_path, "plan", "--days", "365")
    assert 1 <= answer.out.count("monkey/Deployment/a") <= 20


@pytest.mark.slow
def test_the_schema_states_no_limit_on_policies_that_check_does_not_have(tmp_path):
    policy = {"target": "pod", "action": "evict", "schedule": {"every": "1d"}}
    file = tmp_path / "many.yaml"
    file.write_text(json.dumps({"policies": [{"name": f"p{n}", **policy} for n in range(501)]}))
    assert "is valid: 501 policies" in chaosd("check", file).out
    assert "most 500" not in str(json.loads(chaosd("schema").out)["properties"]["policies"])
