"""A simulated witness answers however its pod spells the workload."""

import pytest

from chaosd.sandbox.witness import WITNESS_FOR, witness_key


@pytest.mark.parametrize(
    ("written", "key"),
    [
        ("sts/db", "shop/StatefulSet/db"),
        (" statefulset/db\n", "shop/StatefulSet/db"),
        ("statefulsets.apps/db", "shop/StatefulSet/db"),
        ("STATEFULSET.v1.apps/DB", "shop/StatefulSet/db"),
        ("deploy/db", "shop/Deployment/db"),
        ("StatefulSet.apps.kruise.io/db", "shop/StatefulSet.apps.kruise.io/db"),
    ],
)
def test_the_spellings_of_kubectl_are_understood(written: str, key: str) -> None:
    pod = {"metadata": {"namespace": "shop", "annotations": {WITNESS_FOR: written}}}
    assert witness_key(pod) == key
