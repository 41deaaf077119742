"""The sandbox applies a JSON patch to a copy, and answers 422 if the patch doesn't fit."""

import pytest

from chaosd.sandbox.requests import ApiError
from chaosd.sandbox.writes import JSON_PATCH, apply_patch


def test_a_patch_leaves_its_target_alone():
    target = {"spec": {"taints": ["a"]}}
    operations = [
        {"op": "test", "path": "/spec/taints/0", "value": "a"},
        {"op": "add", "path": "/spec/taints/-", "value": "b"},
    ]
    assert apply_patch(JSON_PATCH, target, operations) == {"spec": {"taints": ["a", "b"]}}
    assert target == {"spec": {"taints": ["a"]}}


@pytest.mark.parametrize(
    "operation",
    [
        {"op": "remove", "path": "/spec/taints/1"},
        {"op": "add", "path": "/status/phase", "value": "x"},
        {"op": "add", "path": "/spec/taints/0/key", "value": "x"},
        {"op": "test", "path": "/spec/taints/0", "value": "b"},
        {"op": "replace", "path": "", "value": "no object"},
        {"op": "move", "from": 1, "path": "/spec"},
        {"op": "copy", "from": "/spec/taints/-", "path": "/spec"},
        {"op": "add", "path": 1, "value": "x"},
        {"op": ["add"], "path": "/spec"},
        {"op": "add"},
        "text",
        None,
    ],
)
def test_an_operation_that_does_not_fit_is_refused(operation):
    with pytest.raises(ApiError, match="rejected our request"):
        apply_patch(JSON_PATCH, {"spec": {"taints": ["a"]}}, [operation])
