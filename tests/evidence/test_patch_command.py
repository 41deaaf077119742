"""The command that the page gives for a suggested patch."""

import pytest

from chaosd.evidence.fixes.patch_command import command_for_change


@pytest.mark.parametrize(
    ("api_version", "kind", "flag"),
    [
        ("apps/v1", "Deployment", ""),
        ("apps.openshift.io/v1", "DeploymentConfig", ""),
        ("argoproj.io/v1alpha1", "Rollout", " --type merge"),
        ("keda.sh/v1alpha1", "ScaledObject", " --type merge"),
    ],
)
def test_only_custom_resources_get_a_merge_patch(api_version: str, kind: str, flag: str) -> None:
    """A merge patch of one container would replace them all."""
    metadata = {"namespace": "shop", "name": "web"}
    command = command_for_change({"apiVersion": api_version, "kind": kind, "metadata": metadata})
    assert command == f"kubectl -n shop patch {kind.lower()}/web --patch-file fix.yaml{flag}"
