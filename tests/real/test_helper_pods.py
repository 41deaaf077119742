"""Helper pods and the admission of a real API server: privileged pods need a namespace for them."""

from datetime import timedelta

import pytest

from chaosd.config.model import Action, Configuration, Helper, Limits, Policy, Select, TargetKind
from chaosd.schedule.times import Every
from chaosd.schedule.windows import Windows
from chaosd.victims.helper import describe_helper_readiness
from tests.contract.site import Site
from tests.support.waiting import until

ENFORCE = "pod-security.kubernetes.io/enforce"


def configuration(namespace: str) -> Configuration:
    """A live policy that crashes."""
    windows = Windows("UTC")
    policy = Policy(
        name="web",
        target=TargetKind.POD,
        action=Action.CRASH,
        schedule=Every(timedelta(hours=1)),
        select=Select(),
        windows=windows,
        limits=Limits(),
        dry_run=False,
    )
    helper = Helper(namespace, "registry.example.com/chaosd:1.0")
    return Configuration(windows=windows, policies=(policy,), helper=helper)


@pytest.mark.parametrize("level", ["baseline", "restricted"])
def test_a_namespace_that_forbids_privileged_pods_is_detected(real: Site, level: str) -> None:
    """Before anything is killed, with the command that allows them; then one could be made."""
    place = real.namespace(**{ENFORCE: level})
    _, words = describe_helper_readiness(place.reads, configuration(place.name))
    assert f'violates PodSecurity "{level}:latest"' in words
    assert words.endswith(f"kubectl label namespace {place.name} {ENFORCE}=privileged")
    patch = {"metadata": {"labels": {ENFORCE: "privileged"}}}
    path = f"/api/v1/namespaces/{place.name}"
    real.admin.ok("PATCH", path, patch, kind="application/merge-patch+json")
    # The API server's admission learns of the label a moment later.
    could = f"A helper pod could be created in namespace {place.name} now."
    until(lambda: describe_helper_readiness(place.reads, configuration(place.name))[1] == could)
    assert place.admin.ok("GET", place.path("pods"))["items"] == []


def test_a_missing_namespace_is_detected(real: Site) -> None:
    """With the command that makes it."""
    place = real.namespace()
    _, words = describe_helper_readiness(place.reads, configuration("nowhere"))
    assert words.endswith("create it with: kubectl create namespace nowhere")
