"""What a caller that hangs does to the result of a node's death."""

from chaosd.evidence.assessment import assess_intent
from tests.evidence.dead_nodes import DEATHS, WEB


def test_a_hung_caller_withholds_only_the_nodes_pass():
    assert assess_intent(DEATHS["dead node"]).outcome == "survived"
    assessment = assess_intent(DEATHS["dead node, hung caller"])
    assert (assessment.outcome, assessment.workloads[WEB].outcome) == ("recovered", "survived")
