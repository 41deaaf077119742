"""The stable hash of a setup, beside the released one."""

import msgspec
import pytest
from msgspec.structs import replace

from chaosd.history.revision import FULL_WORKLOAD_TYPES, has_new_setup, revision_of


def revision(version="1", **spec):
    template = {"metadata": {"labels": {"version": version}}, "spec": spec}
    manifest = {
        "metadata": {"name": "web", "creationTimestamp": "2026-01-01T00:00:00Z"},
        "spec": {"replicas": 3, "template": template},
    }
    return revision_of(msgspec.convert(manifest, FULL_WORKLOAD_TYPES["Deployment"]))


def spread(version):
    return {"topologySpreadConstraints": [{"labelSelector": {"matchLabels": {"version": version}}}]}


def anti_affinity(version):
    rule = {"key": "version", "operator": "In", "values": [version]}
    terms = [{"podAffinityTerm": {"labelSelector": {"matchExpressions": [rule]}}}]
    preferred = {"preferredDuringSchedulingIgnoredDuringExecution": terms}
    return {"affinity": {"podAntiAffinity": preferred}}


@pytest.mark.parametrize("select", [spread, anti_affinity])
def test_a_version_label_is_no_new_setup(select):
    first, second = (revision(version, **select(version)) for version in "12")
    assert not has_new_setup(first, second)
    assert has_new_setup(first, revision("2", **select("1"))), "it no longer selects itself"


def test_the_pods_own_resources_count_only_if_both_sides_know_them():
    first, second = (revision(resources={"limits": {"cpu": cpu}}) for cpu in "12")
    assert has_new_setup(first, second)
    assert not has_new_setup(replace(first, stable_setup=""), second)


def test_the_released_hash_stays():
    assert revision(**spread("1"), **anti_affinity("1")).setup == "eb8c87e6"
