"""The advance check that helper pods can be created."""

import dataclasses
from typing import Any

import msgspec
import pytest

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Action, Configuration
from chaosd.victims.helper import describe_helper_readiness
from tests.support.clock import VirtualClock
from tests.support.lab import Lab
from tests.support.sandbox import Denial
from tests.support.scripted import NO_RETRIES, ScriptedTransport, reply
from tests.victims.helpers import HELPER, helper_lab
from tests.victims.scopes import scope

BY = "Helper pods run for web: as root of the node, from image registry.example.com/chaosd:1.0."


@pytest.fixture
def lab() -> Lab:
    return helper_lab()


def configured(lab: Lab, **policy: Any) -> Configuration:
    return scope(lab, **{"helper": HELPER, "action": Action.CRASH, **policy}).configuration


def test_a_helper_pod_can_be_created(lab: Lab) -> None:
    """By a dry run: nothing is made."""
    lab.requests()
    assert describe_helper_readiness(lab.reads, configured(lab)) == (
        BY,
        "A helper pod could be created in namespace chaosd-helper now.",
    )
    [asked] = lab.requests()
    assert (asked.verb, asked.path) == ("create", "/api/v1/namespaces/chaosd-helper/pods")
    assert lab.cluster.all("pods", HELPER.namespace) == []


@pytest.mark.parametrize("action", [Action.CRASH, Action.REBOOT])
def test_the_namespace_is_not_there(lab: Lab, action: Action) -> None:
    """What is missing, and the command that helps."""
    helper = dataclasses.replace(HELPER, namespace="nowhere")
    _, words = describe_helper_readiness(lab.reads, configured(lab, action=action, helper=helper))
    assert words == (
        "NO HELPER POD can be created in namespace nowhere now, so those policies can't act:"
        ' 404 NotFound: namespaces "nowhere" not found;'
        " create it with: kubectl create namespace nowhere"
    )


def test_no_permission_to_create_a_helper_pod(lab: Lab) -> None:
    """The server says which; the rule that grants it is reported with the other permissions."""
    lab.sandbox.access.deny(Denial("create", "", "pods"))
    _, words = describe_helper_readiness(lab.reads, configured(lab))
    assert words.startswith("NO HELPER POD can be created in namespace chaosd-helper now")
    assert 'cannot create resource "pods"' in words
    assert "kubectl" not in words


def test_a_namespace_that_allows_no_privileged_pods(lab: Lab) -> None:
    """As the admission of a real API server says it."""
    message = 'pods "chaosd-helper-trial" is forbidden: violates PodSecurity "restricted:latest"'
    status = {"kind": "Status", "code": 403, "reason": "Forbidden", "message": message}
    transport = ScriptedTransport([reply(403, msgspec.json.encode(status))])
    reads = ClusterClient(Api(transport, VirtualClock().server, retry=NO_RETRIES))
    _, words = describe_helper_readiness(reads, configured(lab))
    assert "violates PodSecurity" in words
    assert words.endswith(
        "; allow it with: kubectl label namespace chaosd-helper"
        " pod-security.kubernetes.io/enforce=privileged"
    )
    assert ("dryRun", "All") in transport.sent[0].query


@pytest.mark.parametrize("changes", [{"helper": None}, {"action": Action.EVICT}, {"dry_run": True}])
def test_a_policy_without_helpers_gets_no_finding(lab: Lab, changes: dict[str, Any]) -> None:
    """And nothing is asked."""
    lab.requests()
    assert describe_helper_readiness(lab.reads, configured(lab, **changes)) == ()
    assert lab.asked() == []


@pytest.mark.parametrize(
    ("is_chaosd", "start"), [(True, "NO HELPER POD"), (False, "Helper pods were not checked")]
)
def test_an_account_that_the_chart_does_not_admit(lab, is_chaosd, start):
    message = "ValidatingAdmissionPolicy 'a' denied request: only chaosd may create helper pods"
    status = {"kind": "Status", "code": 422, "reason": "Invalid", "message": message}
    transport = ScriptedTransport([reply(422, msgspec.json.encode(status))])
    reads = ClusterClient(Api(transport, VirtualClock().server, retry=NO_RETRIES))
    _, words = describe_helper_readiness(reads, configured(lab), is_chaosd=is_chaosd)
    assert words.startswith(start)
